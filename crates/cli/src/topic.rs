//! `tidelog topic`: creating, listing, describing, changing and deleting topics.

use std::error::Error;

use admin::{plain_value, sources_of_queues};
use clap::{Args, Subcommand};
use client::{Client, ClientError, NewTopic};
use model::ErrorCode;
use serde_json::json;

mod accept_loss;
mod alter;
mod delete_records;
mod describe;

use super::Failure;
use super::confirm::Confirm;
use super::connect::Connect;
use super::deletion::{IfExists, NotDeleted};
use super::output::{Output, Table, count};
use accept_loss::AcceptLoss;
use alter::Alter;
use delete_records::DeleteRecords;
use describe::Describe;

/// Subcommands of `tidelog topic`.
#[derive(Subcommand)]
pub enum Topic {
    /// Create topics
    #[command(after_help = "\
Examples:
  tidelog topic create orders
  tidelog topic create orders --partitions 3 --set retention.ms=7d
  tidelog topic create users --set cleanup.policy=compact")]
    Create(Create),
    /// List topics: name, partitions, replicas, and a queue's source topic
    #[command(alias = "ls")]
    List(List),
    /// Show the settings and partitions of topics: leader, replicas, offsets
    #[command(alias = "show")]
    Describe(Describe),
    /// Change the settings of topics, or add partitions to them
    #[command(after_help = "\
Examples:
  tidelog topic alter orders --set retention.ms=7d --unset max.message.bytes
  tidelog topic alter orders --partitions 6")]
    Alter(Alter),
    /// Delete the first records of a topic, up to an offset or a time
    #[command(after_help = "\
Examples:
  tidelog topic delete-records orders --before 30d            (records older than 30 days)
  tidelog topic delete-records orders --partition 2 --before 1000
  tidelog topic delete-records orders --before end            (all records)")]
    DeleteRecords(DeleteRecords),
    /// Give up the records that are corrupt on all replicas, so that consumers continue after them
    #[command(after_help = "\
Examples:
  tidelog topic accept-loss orders --partition 2 --dry-run    (only show the offsets)
  tidelog topic accept-loss orders --partition 2")]
    AcceptLoss(AcceptLoss),
    /// Delete topics with all their records
    #[command(alias = "rm")]
    Delete(Delete),
}

/// Arguments of `tidelog topic create`.
#[derive(Args)]
pub struct Create {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    /// Number of partitions, which limits how many consumers of one consumer group can share the work [default: the
    /// broker's num.partitions]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Number of replicas of each partition [default: the broker's default.replication.factor]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A setting with Kafka's name, such as retention.ms=7d; may be given several times
    #[arg(long = "set", alias = "config", value_name = "KEY=VALUE", value_parser = parse_setting)]
    settings: Vec<(String, String)>,
    /// Skip topics that exist, instead of failing
    #[arg(long)]
    if_not_exists: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog topic list`.
#[derive(Args)]
pub struct List {
    /// Also list internal topics, to which only brokers write
    #[arg(long)]
    internal: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog topic delete`.
#[derive(Args)]
pub struct Delete {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    #[command(flatten)]
    if_exists: IfExists,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Topic {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Topic::Create(create) => create.connect.run(|client| create.create(client)),
            Topic::List(list) => list.connect.run(|client| list.print(client)),
            Topic::Describe(describe) => describe.connect.run(|client| describe.print(client)),
            Topic::Alter(alter) => alter.run(),
            Topic::DeleteRecords(delete) => delete.run(),
            Topic::AcceptLoss(accept) => accept.run(),
            Topic::Delete(delete) => delete.connect.run(|client| delete.delete(client)),
        }
    }
}

impl Create {
    async fn create(&self, client: Client) -> Result<(), Failure> {
        let mut report = self.output.step_report();
        for name in &self.topics {
            let (line, object) = match self.create_one(&client, name).await {
                Ok(Some((partitions, replicas))) => (
                    format!("created {name}: {}, {}", count(partitions, "partition"), count(replicas, "replica")),
                    json!({ "topic": name, "created": true, "partitions": partitions, "replicas": replicas }),
                ),
                Ok(None) => (format!("{name} already exists"), json!({ "topic": name, "created": false })),
                Err(err) => return report.end(Err(err)),
            };
            report.step(&line, object)?;
        }
        report.end(Ok(()))
    }

    /// Creates a topic, and returns the number of partitions and replicas. Returns `None` if the topic exists and
    /// `--if-not-exists` is given.
    async fn create_one(&self, client: &Client, name: &str) -> Result<Option<(i32, i16)>, Failure> {
        let new = NewTopic {
            name: name.to_owned(),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            settings: self.settings.clone(),
        };
        match client.create_topic(&new).await {
            Ok(created) => Ok(Some(created)),
            Err(err) if self.if_not_exists && err.code() == Some(ErrorCode::TopicAlreadyExists) => Ok(None),
            Err(err) => Err(err.into()),
        }
    }
}

impl List {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let headings = ["topic", "partitions", "replicas", "queue of", "id", "internal"];
        let topics: Vec<_> = client.topics().await?.into_iter().filter(|it| self.internal || !it.is_internal).collect();
        let sources = sources_of_queues(&client, &topics).await;
        let columns = if sources.is_empty() { 3 } else { 4 };
        let mut table = Table::new("topics", &headings).columns_in_text(columns).columns_in_pipe(3);
        for topic in topics {
            let replicas = topic.min_replicas();
            let id = topic.id.to_string();
            let source = sources.get(&topic.name).map(String::as_str);
            table.row([
                topic.name.into(),
                topic.partitions.len().into(),
                replicas.into(),
                source.into(),
                id.into(),
                topic.is_internal.into(),
            ]);
        }
        Ok(self.output.print_table(&table)?)
    }
}

impl Delete {
    async fn delete(&self, client: Client) -> Result<(), Failure> {
        self.confirm.ask(&format!("This deletes the topics and all their records: {}", self.topics.join(", ")))?;
        let failed = |err| match err {
            ClientError::UnknownTopic { topic, nearest } => NotDeleted::Missing(Failure::from(match nearest {
                Some(near) if near == topic => {
                    format!("the topic '{topic}' is already deleted; a new one has its name")
                }
                Some(near) => format!("there is no topic '{topic}'; did you mean '{near}'?"),
                None => format!("there is no topic '{topic}'; `tidelog topic list` lists all topics"),
            })),
            err => NotDeleted::Failed(err.into()),
        };
        let delete = async |name: &str| client.delete_topic(name).await.map_err(failed);
        self.if_exists.delete_each(self.output, "topic", &self.topics, delete).await
    }
}

/// Parses `KEY=VALUE`. Times may be written as `7d`, and sizes as `1GB`.
pub fn parse_setting(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), plain_value(name, value))),
        _ => Err("use KEY=VALUE, such as retention.ms=7d".to_owned()),
    }
}
