//! `tidelog queue purge`: skips all records that a queue has.

use clap::Args;
use client::Client;
use serde_json::json;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::output::Output;
use super::amqp::Vhost;

/// Arguments of `tidelog queue purge`.
#[derive(Args)]
pub struct Purge {
    /// Names of the queues
    #[arg(required = true, value_name = "QUEUE")]
    queues: Vec<String>,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Purge {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        self.confirm.ask(&format!("This discards all pending records of these queues: {}", self.queues.join(", ")))?;
        let mut report = self.output.step_report();
        for queue in &self.queues {
            if let Err(err) = self.purge(&client, queue).await {
                return report.end(Err(err));
            }
            report.step(&format!("emptied {queue}"), json!({ "queue": queue, "purged": true }))?;
        }
        report.end(Ok(()))
    }

    async fn purge(&self, client: &Client, name: &str) -> Result<(), Failure> {
        Ok(self.vhost.find(client, name).await?.purge(client).await?)
    }
}
