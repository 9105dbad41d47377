//! `tidelog cluster replicate`: raises all topics to three replicas.

use std::error::Error;
use std::time::Duration;

use clap::Args;
use cli::Failure;
use cli::connect::Connect;
use cli::output::{Output, print_if_terminal};
use client::{Client, Partition, Topic};
use serde_json::json;
use tokio::time::sleep;

/// The smallest replication factor that survives the loss of a broker.
const REPLICAS: u8 = 3;

/// The interval at which `--wait` checks the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `tidelog cluster replicate`.
#[derive(Args)]
pub(crate) struct Replicate {
    /// Wait until all partitions have three in-sync replicas
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Replicate {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| replicate(client, self.wait, self.output))
    }
}

async fn replicate(client: Client, waits: bool, output: Output) -> Result<(), Failure> {
    let has_too_few = |partition: &Partition| partition.replicas.len() < REPLICAS.into();
    let before = topics_with(&client, has_too_few).await?;
    client.raise_replication_factor(REPLICAS).await?;
    let remaining = topics_with(&client, has_too_few).await?;
    let mut report = output.step_report();
    if before.is_empty() {
        report.step("all topics already have three replicas or more", json!({ "topic": null }))?;
    }
    for topic in before.iter().filter(|topic| !remaining.contains(topic)) {
        report.step(&format!("{topic} has three replicas now"), json!({ "topic": topic, "replicas": REPLICAS }))?;
    }
    if !remaining.is_empty() {
        let err = format!(
            "these topics still have fewer than three replicas: {}; each partition needs a leader (see `tidelog \
             cluster status`), and the brokers must run a version of Tidelog that has this command",
            remaining.join(", ")
        );
        return report.end(Err(err.into()));
    }
    if waits {
        wait_for_copies(&client).await?;
    }
    report.end(Ok(()))
}

async fn wait_for_copies(client: &Client) -> Result<(), Failure> {
    loop {
        let behind = topics_with(client, |partition| partition.in_sync.len() < REPLICAS.into()).await?;
        let Some(first) = behind.first() else { return Ok(()) };
        print_if_terminal(&format!("waiting for the replicas of {first}, and of {} other topics", behind.len() - 1));
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the names of the topics in which a partition meets a condition.
async fn topics_with(client: &Client, condition: impl Fn(&Partition) -> bool) -> Result<Vec<String>, Failure> {
    let topics: Vec<Topic> = client.known_topics().await?;
    Ok(topics.into_iter().filter(|topic| topic.partitions.iter().any(&condition)).map(|topic| topic.name).collect())
}
