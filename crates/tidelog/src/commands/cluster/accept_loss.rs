//! `tidelog cluster accept-loss`: recreates partitions empty, after the disks with all their replicas are lost.

use std::error::Error;

use admin::ClusterState;
use clap::Args;
use cli::Failure;
use cli::confirm::Confirm;
use cli::connect::Connect;
use cli::output::Output;
use client::Client;
use serde_json::json;

/// Arguments of `tidelog cluster accept-loss`.
#[derive(Args)]
pub(crate) struct AcceptLoss {
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl AcceptLoss {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| accept(client, self.confirm, self.output))
    }
}

async fn accept(client: Client, confirm: Confirm, output: Output) -> Result<(), Failure> {
    let state = ClusterState::fetch(&client).await?;
    let lost: Vec<&str> = state.lost_partitions().collect();
    if lost.is_empty() {
        return Err("no partition has lost all of its replicas; `tidelog cluster status` shows other problems".into());
    }
    confirm.ask(&format!("These partitions will be recreated empty: {}.", lost.join(", ")))?;
    let mut report = output.step_report();
    let recreated = client.accept_loss().await?;
    for (topic, partition) in &recreated {
        let line = format!("{topic}-{partition} was recreated empty");
        report.step(&line, json!({ "topic": topic, "partition": partition }))?;
    }
    let warn = |groups: &str, err| {
        eprintln!(
            "warning: {groups} may skip new records of these partitions, unless you run `tidelog group reset-offsets` \
             with `--to start` for them: {err}"
        );
    };
    let results = admin::rewind_groups(&client, &recreated).await.map_err(|err| warn("consumer groups", err));
    for (group, result) in results.unwrap_or_default() {
        match result {
            Ok(()) => eprintln!("note: group {group} was moved to the start of these partitions"),
            Err(err) => warn(&format!("group {group}"), err),
        }
    }
    report.end(Ok(()))
}
