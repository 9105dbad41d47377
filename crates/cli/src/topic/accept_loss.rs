//! `tidelog topic accept-loss`: gives up the records of a partition that are corrupt on all replicas.

use std::error::Error;

use clap::Args;
use client::Client;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::output::{Output, Table};

/// Arguments of `tidelog topic accept-loss`.
#[derive(Args)]
pub struct AcceptLoss {
    /// Name of the topic
    topic: String,
    /// The partition that `tidelog cluster status` names
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partition: i32,
    /// Show the lost offsets, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl AcceptLoss {
    pub(super) fn run(&self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| self.accept(client))
    }

    async fn accept(&self, client: Client) -> Result<(), Failure> {
        let AcceptLoss { topic, partition, .. } = self;
        client.topic(topic).await?.choose(&[*partition])?;
        let lost = client.lost_records(topic, *partition, &[]).await?;
        if !self.dry_run {
            let offsets: Vec<String> =
                lost.iter().map(|range| format!("{} to {}", range.start, range.end - 1)).collect();
            let offsets = offsets.join(", ");
            self.confirm.ask(&format!("This gives up the records {offsets} of {topic}-{partition} permanently."))?;
            client.lost_records(topic, *partition, &lost).await?;
        }
        let mut table = Table::new("lost", &["partition", "first offset", "last offset"]);
        for range in lost {
            table.row([(*partition).into(), range.start.into(), (range.end - 1).into()]);
        }
        Ok(self.output.print_table(&table)?)
    }
}
