//! The subcommands of `tidelog queue` that only AMQP has, and the option that selects a virtual host for the others.

use std::path::PathBuf;

use admin::{AmqpQueue, Listing, Queue, describe_import, import_definitions};
use clap::Args;
use client::Client;
use queue_api::QueueName;

use super::super::Failure;
use super::super::connect::Connect;
use super::super::output::{Output, Table};

/// The option that selects a virtual host.
#[derive(Args)]
pub struct Vhost {
    /// The virtual host of AMQP queues [default: /]
    #[arg(long, value_name = "NAME")]
    vhost: Option<String>,
}

/// Arguments of the subcommands that list exchanges, bindings, connections or consumers.
#[derive(Args)]
pub struct ListAmqp {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// Arguments of `tidelog queue import`.
#[derive(Args)]
pub struct Import {
    /// The file from `rabbitmqctl export_definitions`
    file: PathBuf,
    /// Import into this virtual host, instead of those in the file, and without users
    #[arg(long, value_name = "NAME")]
    vhost: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Vhost {
    pub(super) fn name(&self) -> &str {
        self.vhost.as_deref().unwrap_or("/")
    }

    pub(super) fn name_of(&self, queue: &str) -> QueueName {
        QueueName { vhost: self.name().to_owned(), name: queue.to_owned() }
    }

    /// Returns the queue that a name means. Without `--vhost`, a share group with this name has precedence.
    pub(super) async fn find(&self, client: &Client, name: &str) -> Result<Queue, Failure> {
        Ok(Queue::find(client, self.vhost.as_deref(), name).await?)
    }

    /// Returns true if a queue of either kind has this name.
    pub(super) async fn exists(&self, client: &Client, name: &str) -> Result<bool, Failure> {
        if self.vhost.is_none() {
            match client.share_group(name).await {
                Err(err) if err.code() == Some(model::ErrorCode::GroupIdNotFound) => {}
                found => return Ok(found.map(|_| true)?),
            }
        }
        Ok(AmqpQueue::find(client, &self.name_of(name).vhost, name).await?.is_some())
    }

    /// Like [`find`](Self::find), but an AMQP queue has precedence.
    pub(super) async fn find_amqp_first(&self, client: &Client, name: &str) -> Result<Queue, Failure> {
        match AmqpQueue::find(client, &self.name_of(name).vhost, name).await? {
            Some(queue) => Ok(Queue::Amqp(queue)),
            None => self.find(client, name).await,
        }
    }
}

impl ListAmqp {
    pub(super) async fn print(&self, client: Client, listing: &Listing) -> Result<(), Failure> {
        Ok(self.output.print_table(&table(listing, &listing.fetch(&client).await?))?)
    }
}

impl Import {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let file = text_file::read(&self.file).map_err(|err| format!("cannot read {}: {err}", self.file.display()))?;
        let counts = import_definitions(&client, self.vhost.as_deref(), file.into_bytes()).await?;
        for warning in counts["warnings"].as_array().into_iter().flatten().filter_map(serde_json::Value::as_str) {
            eprintln!("tidelog: {warning}");
        }
        let mut report = self.output.step_report();
        report.step(&describe_import(&counts), counts)?;
        report.end(Ok(()))
    }
}

/// Returns objects of the management API in the columns of their list.
pub(super) fn table(listing: &Listing, objects: &[serde_json::Value]) -> Table {
    let headings: Vec<&str> = listing.columns.iter().map(|(heading, _)| *heading).collect();
    let mut table = Table::new(listing.name, &headings);
    objects.iter().for_each(|object| table.row(listing.row(object)));
    table
}
