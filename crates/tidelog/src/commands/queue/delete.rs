//! `tidelog queue delete`: deletes the topic that workers read, the share group with its progress, and its settings.

use clap::Args;
use client::Client;
use serde_json::json;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::output::Output;
use super::amqp::Vhost;

/// Arguments of `tidelog queue delete`.
#[derive(Args)]
pub(crate) struct Delete {
    /// Names of the queues, or of other share groups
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

impl Delete {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        self.confirm.ask(&format!(
            "This deletes the queues and their progress, and the topics that were created for them: {}",
            self.queues.join(", ")
        ))?;
        let mut report = self.output.step_report();
        for queue in &self.queues {
            if let Err(err) = self.delete(&client, queue).await {
                return report.end(Err(err));
            }
            report.step(&format!("deleted {queue}"), json!({ "queue": queue, "deleted": true }))?;
        }
        report.end(Ok(()))
    }

    async fn delete(&self, client: &Client, name: &str) -> Result<(), Failure> {
        Ok(self.vhost.find(client, name).await?.delete(client).await?)
    }
}
