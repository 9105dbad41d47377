//! `tidelog acl`: lists, adds and removes ACLs.

use std::error::Error;

use admin::{filter_of, principal, rule_of};
use clap::{Args, Subcommand};
use client::Client;
use security::{Acl as Rule, AclFilter, Operation, Pattern, Permission, ResourceType};
use serde_json::json;

use super::Failure;
use super::connect::Connect;
use super::output::{Output, Table, count};

/// Subcommands of `tidelog acl`.
#[derive(Subcommand)]
pub enum Acl {
    /// List ACLs
    #[command(alias = "ls")]
    List(List),
    /// Allow or deny operations for a user
    #[command(after_help = "\
Examples:
  tidelog acl add shop --allow read --topic orders --group shop
  tidelog acl add '*' --deny delete --topic 'audit-*'
  tidelog acl add ops --allow all --cluster")]
    Add(Change),
    /// Remove ACLs; use the same arguments as for adding them
    Remove(Change),
}

/// Arguments of `tidelog acl list`.
#[derive(Args)]
pub struct List {
    /// User whose ACLs are listed [default: all]
    #[arg(value_name = "USER")]
    name: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog acl add` and `tidelog acl remove`.
#[derive(Args)]
pub struct Change {
    /// User, or * for all users
    #[arg(value_name = "USER")]
    name: String,
    /// Operations to allow, separated by commas: all, read, write, create, delete, alter, describe, describe-configs, ...
    #[arg(long, value_name = "OPERATION,...", value_delimiter = ',', value_parser = operation)]
    allow: Vec<Operation>,
    /// Operations to deny, separated by commas; a deny takes precedence over an allow
    #[arg(long, value_name = "OPERATION,...", value_delimiter = ',', value_parser = operation)]
    deny: Vec<Operation>,
    /// Topic; a name that ends in * matches by prefix; may be given several times
    #[arg(long, value_name = "TOPIC")]
    topic: Vec<String>,
    /// All queues and exchanges of a virtual host other than /; may be given several times
    #[arg(long, value_name = "NAME", value_parser = topics_of_vhost)]
    vhost: Vec<String>,
    /// Group; may be given several times
    #[arg(long, value_name = "GROUP")]
    group: Vec<String>,
    /// Transactional id; may be given several times
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The cluster resource: settings, users, ACLs, topic creation
    #[arg(long)]
    cluster: bool,
    /// Address of the clients, or a range such as 10.0.0.0/8 [default: any]
    #[arg(long, value_name = "ADDRESS", default_value = "*", hide_default_value = true)]
    host: String,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Acl {
    /// Runs the command.
    pub fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Acl::List(list) => list.connect.run(|client| list.print(client)),
            Acl::Add(change) => change.connect.run(|client| change.add(client)),
            Acl::Remove(change) => change.connect.run(|client| change.remove(client)),
        }
    }
}

impl List {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let principal = self.name.as_deref().map(principal);
        let rules = client.acls(&AclFilter { principal, ..AclFilter::default() }).await?;
        Ok(self.output.print_table(&table(rules))?)
    }
}

impl Change {
    fn rules(&self) -> Result<Vec<Rule>, Failure> {
        let cluster = if self.cluster { vec![security::CLUSTER.to_owned()] } else { Vec::new() };
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Topic, &self.vhost),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::Cluster, &cluster),
        ];
        let resources = named.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name)));
        let effects = [(Permission::Allow, &self.allow), (Permission::Deny, &self.deny)];
        let effects = effects.into_iter().flat_map(|(permission, all)| all.iter().map(move |one| (permission, *one)));
        let effects: Vec<(Permission, Operation)> = effects.collect();
        let rules = resources.flat_map(|(kind, name)| {
            let rule = move |(permission, operation): &(Permission, Operation)| Rule {
                host: self.host.clone(),
                ..rule_of(&self.name, kind, name, *operation, *permission)
            };
            effects.iter().map(rule).collect::<Vec<_>>()
        });
        let rules: Vec<Rule> = rules.collect();
        match (effects.is_empty(), rules.is_empty()) {
            (true, _) => Err("specify the operations to allow or deny, such as --allow read".into()),
            (_, true) => Err("specify a resource, such as --topic orders or --cluster".into()),
            _ => Ok(rules),
        }
    }

    async fn add(&self, client: Client) -> Result<(), Failure> {
        let rules = self.rules()?;
        client.add_acls(&rules).await?;
        let mut report = self.output.step_report();
        report.step(&format!("added {}", count_rules(rules.len())), json!({ "added": rules.len() }))?;
        report.end(Ok(()))
    }

    async fn remove(&self, client: Client) -> Result<(), Failure> {
        let mut removed = 0;
        for rule in self.rules()? {
            removed += client.remove_acls(&filter_of(rule)).await?;
        }
        let mut report = self.output.step_report();
        report.step(&format!("removed {}", count_rules(removed)), json!({ "removed": removed }))?;
        report.end(Ok(()))
    }
}

/// Returns a table of ACLs.
pub(super) fn table(rules: Vec<Rule>) -> Table {
    let mut table = Table::new("rules", &["user", "permission", "operation", "resource", "name", "host"]);
    for rule in rules {
        let star = if rule.pattern == Pattern::Prefixed { "*" } else { "" };
        let user = security::user_of(&rule.principal).unwrap_or(&rule.principal);
        table.row([
            user.into(),
            rule.permission.name().into(),
            rule.operation.name().into(),
            rule.resource.name().into(),
            format!("{}{star}", rule.name).into(),
            rule.host.into(),
        ]);
    }
    table
}

/// Returns the pattern that matches the topic names of a virtual host.
fn topics_of_vhost(vhost: &str) -> Result<String, &'static str> {
    match vhost {
        "" | "/" => Err("the queues and exchanges of / have the names of topics: use --topic"),
        _ => Ok(format!("{}*", amqp_routing::topic_prefix(vhost))),
    }
}

fn operation(text: &str) -> Result<Operation, String> {
    let all = || Operation::ALL.iter().map(|operation| operation.name()).collect::<Vec<_>>().join(", ");
    Operation::from_name(text).ok_or_else(|| format!("must be one of {}", all()))
}

/// Formats a number of ACLs, such as `3 rules`.
pub(super) fn count_rules(number: usize) -> String {
    count(i64::try_from(number).unwrap_or(i64::MAX), "rule")
}
