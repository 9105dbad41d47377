//! `tidelog queue workers`: the records in flight, and who has them.

use admin::{AmqpQueue, print_moment};
use clap::Args;
use client::Client;
use serde_json::Value;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, Table};

/// Arguments of `tidelog queue workers`.
#[derive(Args)]
pub(crate) struct Workers {
    /// Name of the queue, or of another share group
    queue: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Workers {
    pub(super) async fn print(&self, client: Client) -> Result<(), Failure> {
        let headings = ["client", "host", "topic", "partition", "offset", "records", "attempt", "until", "member"];
        let mut table = Table::new("workers", &headings).columns_in_text(8);
        let partitions = match client.share_group(&self.queue).await {
            Err(_) if AmqpQueue::find(&client, "/", &self.queue).await?.is_some() => {
                return Err(format!("{} is an AMQP queue: see `tidelog queue consumers`", self.queue).into());
            }
            partitions => partitions?,
        };
        for partition in partitions {
            for lock in &partition.locks {
                let known = |text: &str| Some(text).filter(|text| !text.is_empty()).map_or(Value::Null, Value::from);
                table.row([
                    known(&lock.client_id),
                    known(&lock.host),
                    partition.topic.as_str().into(),
                    partition.partition.into(),
                    lock.first.into(),
                    (lock.last - lock.first + 1).into(),
                    lock.attempt.into(),
                    print_moment(lock.until_ms).into(),
                    lock.member.as_str().into(),
                ]);
            }
        }
        Ok(self.output.print_table(&table)?)
    }
}
