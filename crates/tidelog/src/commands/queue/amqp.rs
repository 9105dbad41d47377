//! The subcommands of `tidelog queue` that only AMQP has, and the lookup of an AMQP queue for the others.

use std::path::PathBuf;

use admin::{AmqpQueue, Listing, Target, import_definitions, parse_target};
use clap::Args;
use client::Client;
use queue_api::QueueName;
use serde_json::json;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::output::{Details, Output, Table, count};
use crate::text;

/// The option that selects a virtual host.
#[derive(Args)]
pub(super) struct Vhost {
    /// The virtual host of AMQP queues [default: /]
    #[arg(long, value_name = "NAME")]
    vhost: Option<String>,
}

/// Arguments of the subcommands that list exchanges, bindings, connections or consumers.
#[derive(Args)]
pub(crate) struct ListAmqp {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

/// Arguments of `tidelog queue replay`.
#[derive(Args)]
pub(crate) struct Replay {
    /// Name of the AMQP queue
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

/// Arguments of `tidelog queue import`.
#[derive(Args)]
pub(crate) struct Import {
    /// The file from `rabbitmqctl export_definitions`
    file: PathBuf,
    /// Import everything into this virtual host, instead of those in the file
    #[arg(long, value_name = "NAME")]
    vhost: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl Vhost {
    pub(super) fn name_of(&self, queue: &str) -> QueueName {
        QueueName { vhost: self.vhost.clone().unwrap_or_else(|| "/".to_owned()), name: queue.to_owned() }
    }

    /// Returns the AMQP queue that a name means. Without `--vhost`, a share group with this name has precedence.
    pub(super) async fn find(&self, client: &Client, name: &str) -> Result<Option<AmqpQueue>, Failure> {
        match &self.vhost {
            Some(_) => self.get(client, name).await.map(Some),
            None if client.share_group(name).await.is_ok() => Ok(None),
            None => Ok(AmqpQueue::find(client, "/", name).await?),
        }
    }

    async fn get(&self, client: &Client, name: &str) -> Result<AmqpQueue, Failure> {
        let vhost = self.vhost.as_deref().unwrap_or("/");
        let missing =
            || format!("there is no AMQP queue '{name}' in the virtual host '{vhost}'; see `tidelog queue list`");
        Ok(AmqpQueue::find(client, vhost, name).await?.ok_or_else(missing)?)
    }
}

impl ListAmqp {
    pub(super) async fn print(&self, client: Client, listing: &Listing) -> Result<(), Failure> {
        Ok(self.output.print_table(&table(listing, &listing.fetch(&client).await?))?)
    }
}

impl Replay {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let queue = self.vhost.get(&client, &self.queue).await?;
        let name = &queue.name;
        self.confirm
            .ask(&format!("This delivers the messages of {name} from that position again, and skips earlier ones"))?;
        let offset = queue.replay(&client, self.from).await?;
        let mut report = self.output.step_report();
        report.step(&format!("{name} continues at offset {offset}"), json!({ "queue": name, "offset": offset }))?;
        report.end(Ok(()))
    }
}

impl Import {
    pub(super) async fn run(&self, client: Client) -> Result<(), Failure> {
        let file = text::read(&self.file).map_err(|err| format!("cannot read {}: {err}", self.file.display()))?;
        let counts = import_definitions(&client, self.vhost.as_deref(), file.into_bytes()).await?;
        let counted = |key: &str, noun| count(counts[key].as_i64().unwrap_or_default(), noun);
        let declared = [("exchanges", "exchange"), ("queues", "queue"), ("bindings", "binding")];
        let mut line = format!("declared {}", declared.map(|(key, noun)| counted(key, noun)).join(", "));
        if counts["skipped_users"] != 0 {
            line += &format!("; skipped {}: see `tidelog user add`", counted("skipped_users", "user"));
        }
        if counts["skipped_queue_types"] != 0 {
            let vhosts = counted("skipped_queue_types", "virtual host");
            line += &format!("; skipped the default queue type of {vhosts}: declare new queues with x-queue-type");
        }
        let mut report = self.output.step_report();
        report.step(&line, counts)?;
        report.end(Ok(()))
    }
}

/// Returns the figures and the bindings of a queue.
pub(super) async fn describe(client: &Client, queue: &AmqpQueue) -> Result<(Details, Table), Failure> {
    let mut details = Details::new();
    for ((heading, _), value) in Listing::QUEUES.columns.iter().zip(Listing::QUEUES.row(&queue.details)) {
        details.field(heading, value);
    }
    for (heading, key) in [("exclusive", "exclusive"), ("auto delete", "auto_delete"), ("arguments", "arguments")] {
        details.field(heading, queue.details[key].clone());
    }
    if let Some(problem) = queue.problem() {
        details.field("problem", problem);
    }
    Ok((details, table(&Listing::BINDINGS, &queue.bindings(client).await?)))
}

fn table(listing: &Listing, objects: &[serde_json::Value]) -> Table {
    let headings: Vec<&str> = listing.columns.iter().map(|(heading, _)| *heading).collect();
    let mut table = Table::new(listing.name, &headings);
    objects.iter().for_each(|object| table.row(listing.row(object)));
    table
}
