//! `tidelog queue replay`: delivers the messages of a queue again.

use admin::{Target, parse_target};
use clap::Args;
use client::Client;
use serde_json::{Value, json};

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::output::Output;
use super::amqp::Vhost;

/// Arguments of `tidelog queue replay`.
#[derive(Args)]
pub struct Replay {
    /// Name of the queue
    queue: String,
    /// The first message to deliver: start, an offset, or a time such as 2h or 2026-05-01T12:30
    #[arg(long, value_name = "POSITION", value_parser = parse_target)]
    from: Target,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Replay {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let name = &self.queue;
        // Scripts rely on this command to mean the AMQP queue, even if a share group has the same name.
        let queue = self.vhost.find_amqp_first(&client, name).await?;
        self.confirm
            .ask(&format!("This delivers the messages of {name} from that position again, and skips earlier ones"))?;
        let offsets = queue.replay(&client, self.from).await?;
        let only_offset = offsets.values().next().filter(|_| offsets.len() == 1);
        let line = match only_offset {
            Some(offset) => format!("{name} continues at offset {offset}"),
            None => format!("{name} continues at that position in {} partitions", offsets.len()),
        };
        let partitions: Vec<Value> = offsets
            .iter()
            .map(|((topic, partition), offset)| json!({ "topic": topic, "partition": partition, "offset": offset }))
            .collect();
        let mut report = self.output.step_report();
        report.step(&line, json!({ "queue": name, "offset": only_offset, "partitions": partitions }))?;
        report.end(Ok(()))
    }
}
