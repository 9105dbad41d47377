//! `tidelog queue delete`: deletes the topic that workers read, the share group with its progress, and its settings.

use clap::Args;
use client::Client;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::deletion::{IfExists, NotDeleted};
use super::super::output::Output;
use super::amqp::Vhost;

/// Arguments of `tidelog queue delete`.
#[derive(Args)]
pub struct Delete {
    /// Names of the queues, or of other share groups
    #[arg(required = true, value_name = "QUEUE")]
    queues: Vec<String>,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    if_exists: IfExists,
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
        let delete = async |name: &str| {
            let Err(err) = self.delete(&client, name).await else { return Ok(()) };
            Err(NotDeleted::new(matches!(self.vhost.exists(&client, name).await, Ok(false)), err))
        };
        self.if_exists.delete_each(self.output, "queue", &self.queues, delete).await
    }

    async fn delete(&self, client: &Client, name: &str) -> Result<(), Failure> {
        Ok(self.vhost.find(client, name).await?.delete(client).await?)
    }
}
