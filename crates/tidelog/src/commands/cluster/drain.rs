//! `tidelog cluster drain` and `undrain`: moving all replicas off a broker, and letting the broker take replicas again.

use std::collections::BTreeSet;
use std::error::Error;
use std::time::Duration;

use admin::{ClusterState, Problem};
use clap::Args;
use cli::Failure;
use cli::connect::Connect;
use cli::output::{Output, count, print_if_terminal, warn};
use client::Client;
use model::BrokerId;
use serde_json::json;
use tokio::time::sleep;

/// The interval at which `--wait` checks the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `tidelog cluster drain`.
#[derive(Args)]
pub(crate) struct Drain {
    /// The broker's id
    broker: i32,
    /// Wait until the broker has no replicas
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog cluster undrain`.
#[derive(Args)]
pub(crate) struct Undrain {
    /// The broker's id
    broker: i32,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Drain {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| drain(client, BrokerId(self.broker), self.wait, self.output))
    }
}

impl Undrain {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| undrain(client, BrokerId(self.broker), self.output))
    }
}

async fn drain(client: Client, id: BrokerId, waits: bool, output: Output) -> Result<(), Failure> {
    let mut state = ClusterState::fetch(&client).await?;
    check_broker_exists(&state, id)?;
    client.drain_broker(id, true).await?;
    if !state.has_successors(id) {
        let err = format!(
            "broker {id} gets no new replicas, but keeps its old ones: there are too few other brokers to take them \
             over; add a broker (`tidelog cluster add`), or cancel the drain (`tidelog cluster undrain {id}`)"
        );
        return Err(err.into());
    }
    let mut remaining = state.count_groups(id);
    let mut reported = BTreeSet::new();
    while waits && remaining > 0 {
        // Lost partitions and bad disks hold up a drain until someone acts, so a script's log must show them too.
        for Problem { what, hint } in state.lost().into_iter().chain(state.reported(false)) {
            let subject = what.split(':').next().map(str::to_owned); // the figures behind it keep changing
            if reported.insert((subject, hint.clone())) {
                warn(format!("{what}; {hint}")).await;
            }
        }
        let groups = count(i64::try_from(remaining).unwrap_or(i64::MAX), "group");
        let away = if state.cluster.away.is_empty() { "" } else { "; some brokers are offline" };
        print_if_terminal(&format!("broker {id} is still in {groups}{away}{}", state.ids_away()));
        sleep(POLL_INTERVAL).await;
        state = ClusterState::fetch(&client).await?;
        remaining = state.count_groups(id);
    }
    let progress = if remaining == 0 { "drained" } else { "draining" };
    let mut report = output.step_report();
    report.step(
        &format!("broker {id} is {progress}"),
        json!({ "broker": id.0, "state": progress, "groups": remaining }),
    )?;
    report.end(Ok(()))
}

async fn undrain(client: Client, id: BrokerId, output: Output) -> Result<(), Failure> {
    check_broker_exists(&ClusterState::fetch(&client).await?, id)?;
    client.drain_broker(id, false).await?;
    let mut report = output.step_report();
    report.step(&format!("broker {id} accepts replicas again"), json!({ "broker": id.0, "state": "serves" }))?;
    report.end(Ok(()))
}

/// Fails if the cluster has no broker with this id.
pub(super) fn check_broker_exists(state: &ClusterState, id: BrokerId) -> Result<(), Failure> {
    let all: Vec<BrokerId> = state.cluster.brokers.iter().chain(&state.cluster.away).map(|broker| broker.id).collect();
    if all.contains(&id) {
        return Ok(());
    }
    let all: Vec<String> = all.iter().map(BrokerId::to_string).collect();
    Err(format!("there is no broker {id}; the cluster has {}", all.join(", ")).into())
}
