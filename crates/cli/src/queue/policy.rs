//! `tidelog queue policy` and `tidelog queue vhost`.

use std::error::Error;

use admin::{Listing, manage};
use clap::{Args, Subcommand};
use client::Client;
use model::ErrorCode;
use serde_json::{Map, Value, json};

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::deletion::{IfExists, NotDeleted};
use super::super::output::Output;
use super::amqp::{ListAmqp, Vhost};

/// Subcommands of `tidelog queue policy`.
#[derive(Subcommand)]
pub enum Policy {
    /// Create or replace a policy
    #[command(after_help = "\
The settings are message-ttl and expires (in ms), max-length, max-length-bytes, overflow, dead-letter-exchange, \
dead-letter-routing-key, delivery-limit and alternate-exchange.

Example:
  tidelog queue policy set retries '^orders\\.' message-ttl=60000 dead-letter-exchange=failed")]
    Set(SetPolicy),
    /// List policies
    #[command(alias = "ls")]
    List(ListAmqp),
    /// Delete policies
    #[command(alias = "rm")]
    Delete {
        #[command(flatten)]
        names: Delete,
        #[command(flatten)]
        vhost: Vhost,
    },
}

/// Subcommands of `tidelog queue vhost`.
#[derive(Subcommand)]
pub enum Vhosts {
    /// Declare a virtual host, or change its default queue type
    Add(AddVhost),
    /// List virtual hosts
    #[command(alias = "ls")]
    List(ListAmqp),
    /// Delete virtual hosts with their queues, exchanges, policies and permissions
    #[command(alias = "rm")]
    Delete {
        #[command(flatten)]
        names: Delete,
        #[command(flatten)]
        confirm: Confirm,
    },
}

#[derive(Args)]
pub struct SetPolicy {
    /// Name of the policy
    name: String,
    /// Regular expression for the names of queues and exchanges
    pattern: String,
    /// Its settings
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = admin::parse_policy_setting)]
    settings: Vec<(String, Value)>,
    /// Only the matching policy with the highest priority applies
    #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
    priority: i64,
    /// The things to which it applies
    #[arg(long, value_name = "KIND", default_value = "all", value_parser = ["all", "exchanges", "queues", "classic_queues", "quorum_queues"])]
    apply_to: String,
    #[command(flatten)]
    vhost: Vhost,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Args)]
pub struct AddVhost {
    /// Name of the virtual host
    name: String,
    /// The type of durable queues that are declared without one
    #[arg(long, value_name = "TYPE", value_parser = ["classic", "quorum"])]
    default_queue_type: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Args)]
#[group(id = "deleted")]
pub struct Delete {
    /// Their names
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    #[command(flatten)]
    if_exists: IfExists,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Policy {
    pub(super) fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Policy::Set(set) => set.connect.run(async |client| {
                let settings = Map::from_iter(set.settings.clone());
                let body = json!({ "pattern": set.pattern, "definition": settings, "priority": set.priority, "apply-to": set.apply_to });
                put(&client, set.output, "policy", &["policies", set.vhost.name(), &set.name], &body).await
            }),
            Policy::List(list) => list.connect.run(|client| list.print(client, &Listing::POLICIES)),
            Policy::Delete { names, vhost } => names.run("policy", &["policies", vhost.name()]),
        }
    }
}

impl Vhosts {
    pub(super) fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Vhosts::Add(add) => add.connect.run(async |client| {
                let body = json!({ "default_queue_type": add.default_queue_type });
                put(&client, add.output, "vhost", &["vhosts", &add.name], &body).await
            }),
            Vhosts::List(list) => list.connect.run(|client| list.print(client, &Listing::VHOSTS)),
            Vhosts::Delete { names, confirm } => {
                let question = format!("This deletes all queues and messages in: {}", names.names.join(", "));
                confirm.ask(&question).map_err(|error| error.to_string())?;
                names.run("vhost", &["vhosts"])
            }
        }
    }
}

impl Delete {
    fn run(&self, kind: &str, parent: &[&str]) -> Result<(), Box<dyn Error>> {
        self.connect.run(async |client| {
            let delete = async |name: &str| {
                let deleted =
                    admin::delete_object(&client, &format!("{kind} {name}"), &[parent, &[name]].concat()).await;
                deleted
                    .map_err(|error| NotDeleted::new(error.code() == Some(ErrorCode::UnknownTopicOrPartition), error))
            };
            self.if_exists.delete_each(self.output, kind, &self.names, delete).await
        })
    }
}

async fn put(client: &Client, output: Output, kind: &str, path: &[&str], body: &Value) -> Result<(), Failure> {
    let name = path[path.len() - 1];
    manage(client, &format!("storing the {kind} {name}"), "PUT", path, body).await?;
    let mut report = output.step_report();
    report.step(&format!("stored the {kind} {name}"), json!({ kind: name }))?;
    report.end(Ok(()))
}
