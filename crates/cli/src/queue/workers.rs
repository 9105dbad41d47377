//! `tidelog queue workers`: the messages in flight with their workers, and the consumers of an AMQP queue.

use admin::{ConnectedWorkers, Queue, print_moment};
use clap::Args;
use client::Client;
use serde_json::Value;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, Table, warn};
use super::amqp::Vhost;

/// Arguments of `tidelog queue workers`.
#[derive(Args)]
pub struct Workers {
    /// Name of the queue, or of another share group
    queue: String,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Workers {
    pub(super) async fn print(&self, client: Client) -> Result<(), Failure> {
        let headings = ["client", "host", "topic", "partition", "offset", "records", "attempt", "until", "member"];
        let mut table = Table::new("workers", &headings).columns_in_text(8);
        let queue = self.vhost.find(&client, &self.queue).await?;
        let status = queue.status(&client).await?;
        if let Queue::Amqp(amqp) = &queue {
            let connected = ConnectedWorkers::fetch(&client, [&status]).await;
            if let Some(err) = connected.error {
                return Err(err.into());
            }
            // The others are known only by their locks.
            for worker in connected.of(&queue, &status).into_iter().filter(|worker| worker.protocol.is_some()) {
                let client = [worker.client.into(), worker.host.into(), amqp.topic().into()];
                let no_lock = std::iter::repeat_n(Value::Null, 5);
                table.row(client.into_iter().chain(no_lock).chain([worker.member.into()]));
            }
        }
        for partition in &status.partitions {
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
        self.output.print_table(&table)?;
        let listed: i64 =
            status.partitions.iter().flat_map(|it| &it.locks).map(|lock| lock.last - lock.first + 1).sum();
        if let Some(all) = status.counts.in_work.filter(|all| listed > 0 && *all > listed) {
            warn(format!("only {listed} of the {all} messages in flight are listed")).await;
        }
        Ok(())
    }
}
