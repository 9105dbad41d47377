//! `tidelog config`: settings of running brokers, and of a broker before it starts.

use std::error::Error;

use clap::{Args, Subcommand, ValueEnum};
use cli::Failure;
use cli::connect::Connect;
use cli::output::{Output, Table};
use cli::parse_setting;
use client::{Client, Resource, Setting, SettingChange, SettingSource, nearest};
use config::shown_value;
use model::BrokerId;
use serde_json::json;

mod effective;

use effective::Effective;

/// Subcommands of `tidelog config`.
#[derive(Subcommand)]
pub(crate) enum Config {
    /// Show the settings of a topic, a broker, a group or another resource, and the source of each value
    #[command(after_help = "\
Examples:
  tidelog config get topic orders
  tidelog config get topic orders retention.ms --docs
  tidelog config get broker 1 --all --output json")]
    Get(Get),
    /// Change settings while the broker runs; the changes survive restarts
    #[command(after_help = "\
Examples:
  tidelog config set topic orders retention.ms=7d cleanup.policy=compact
  tidelog config set broker all log.retention.ms=7d
  tidelog config set loggers 1 broker=DEBUG")]
    Set(Set),
    /// Remove settings, so that the next source or the default applies
    Unset(Unset),
    /// Print the settings that a broker would start with here, and the source of each value
    Effective(Effective),
}

/// The arguments that name the resource with the settings.
#[derive(Args)]
struct ResourceArgs {
    /// Kind of resource: topic, broker, loggers, group, client-metrics
    #[arg(value_name = "KIND", hide_possible_values = true)]
    kind: Kind,
    /// Name of the topic, group or subscription; or a broker's id, or all for all brokers
    #[arg(value_name = "NAME")]
    name: String,
}

#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    Topic,
    Broker,
    Loggers,
    Group,
    ClientMetrics,
}

/// Arguments of `tidelog config get`.
#[derive(Args)]
pub(crate) struct Get {
    #[command(flatten)]
    resource: ResourceArgs,
    /// Show only these settings [default: those that differ from their default]
    #[arg(value_name = "KEY", conflicts_with = "all")]
    keys: Vec<String>,
    /// Show settings with their default value too
    #[arg(long)]
    all: bool,
    /// Show a description of each setting too
    #[arg(long)]
    docs: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

/// Arguments of `tidelog config set`.
#[derive(Args)]
pub(crate) struct Set {
    #[command(flatten)]
    resource: ResourceArgs,
    /// Settings with Kafka's names; either all are changed or none
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = parse_setting)]
    settings: Vec<(String, String)>,
    #[command(flatten)]
    change: Change,
}

/// Arguments of `tidelog config unset`.
#[derive(Args)]
pub(crate) struct Unset {
    #[command(flatten)]
    resource: ResourceArgs,
    /// Settings with Kafka's names; either all are removed or none
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    change: Change,
}

#[derive(Args)]
struct Change {
    /// Only check the changes, without making them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Config {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        match self {
            Config::Get(get) => get.connect.run(|client| get.print(client)),
            Config::Set(set) => {
                let changes = set.settings.iter().map(|(name, value)| (name.clone(), Some(value.clone())));
                set.change.run(&set.resource, changes)
            }
            Config::Unset(unset) => unset.change.run(&unset.resource, unset.keys.iter().map(|key| (key.clone(), None))),
            Config::Effective(effective) => effective.run(),
        }
    }
}

impl ResourceArgs {
    fn parse(&self) -> Result<Resource, Failure> {
        let broker = || match self.name.parse() {
            Ok(id @ 0..) => Ok(BrokerId(id)),
            _ => Err(format!("'{}' is not a broker: specify its id", self.name)),
        };
        Ok(match self.kind {
            Kind::Topic => Resource::Topic(self.name.clone()),
            Kind::Broker if self.name == "all" => Resource::AllBrokers,
            Kind::Broker => Resource::Broker(broker().map_err(|err| err + ", or all for all brokers")?),
            Kind::Loggers => Resource::Loggers(broker()?),
            Kind::Group => Resource::Group(self.name.clone()),
            Kind::ClientMetrics => Resource::ClientMetrics(self.name.clone()),
        })
    }
}

impl Get {
    async fn print(&self, client: Client) -> Result<(), Failure> {
        let resource = self.resource.parse()?;
        let settings = client.settings(&resource).await?;
        let headings = ["setting", "value", "source", "about", "type", "read only", "secret"];
        let mut table = Table::new("settings", &headings).columns_in_text(if self.docs { 4 } else { 3 });
        for setting in self.select(&resource, settings)? {
            table.row([
                setting.name.into(),
                setting.value.into(),
                setting.source.name().into(),
                setting.about.into(),
                setting.kind.into(),
                setting.is_read_only.into(),
                setting.is_secret.into(),
            ]);
        }
        Ok(self.output.print_table(&table)?)
    }

    /// Returns the requested settings. Without a list of keys or `--all`, returns those with non-default values.
    fn select(&self, resource: &Resource, settings: Vec<Setting>) -> Result<Vec<Setting>, Failure> {
        for key in &self.keys {
            if !settings.iter().any(|setting| setting.name == *key) {
                let near = nearest(key, settings.iter().map(|setting| setting.name.as_str()));
                let hint = match near {
                    Some(near) => format!("did you mean '{near}'?"),
                    None => "--all lists all of them".to_owned(),
                };
                return Err(format!("{resource} has no setting '{key}'; {hint}").into());
            }
        }
        let is_shown = |setting: &Setting| {
            if self.keys.is_empty() {
                self.all || setting.source != SettingSource::Default
            } else {
                self.keys.contains(&setting.name)
            }
        };
        Ok(settings.into_iter().filter(is_shown).collect())
    }
}

impl Change {
    fn run(
        &self,
        resource: &ResourceArgs,
        changes: impl Iterator<Item = (String, Option<String>)>,
    ) -> Result<(), Box<dyn Error>> {
        let changes: Vec<SettingChange> = changes.map(|(name, value)| SettingChange { name, value }).collect();
        self.connect.run(|client| self.change(client, resource, &changes))
    }

    async fn change(&self, client: Client, resource: &ResourceArgs, changes: &[SettingChange]) -> Result<(), Failure> {
        let resource = resource.parse()?;
        let mut report = self.output.step_report();
        if let Err(err) = client.change_settings(&resource, changes, self.dry_run).await {
            return report.end(Err(err.into()));
        }
        let would = if self.dry_run { "would " } else { "" };
        for SettingChange { name, value } in changes {
            let value = value.as_deref().map(|value| shown_value(name, value));
            let line = match &value {
                Some(value) => format!("{would}set {name}={value} of {resource}"),
                None => format!("{would}unset {name} of {resource}"),
            };
            let changed = !self.dry_run;
            report.step(
                &line,
                json!({ "of": resource.to_string(), "setting": name, "value": value, "changed": changed }),
            )?;
        }
        report.end(Ok(()))
    }
}
