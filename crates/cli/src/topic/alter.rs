//! `tidelog topic alter`: changes settings, and adds partitions.

use std::error::Error;

use clap::Args;
use client::{Client, Resource, SettingChange};
use serde_json::json;

use super::super::Failure;
use super::super::confirm::Confirm;
use super::super::connect::Connect;
use super::super::output::{Output, StepReport, count};
use super::parse_setting;

/// Arguments of `tidelog topic alter`.
#[derive(Args)]
#[group(id = "change", required = true, multiple = true, args = ["settings", "unset", "partitions"])]
pub struct Alter {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    /// A setting with Kafka's name, such as retention.ms=7d; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_setting)]
    settings: Vec<(String, String)>,
    /// Remove a setting, so that the topic uses the broker's value; may be given several times
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
    /// New number of partitions; it can only grow
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Alter {
    pub(super) fn run(&self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| self.alter(client))
    }

    async fn alter(&self, client: Client) -> Result<(), Failure> {
        let mut now = Vec::new();
        for name in &self.topics {
            now.push(client.topic(name).await?.partitions.len());
        }
        if let Some(to) = self.partitions {
            let each = self.topics.iter().zip(&now);
            let each: Vec<String> =
                each.map(|(name, now)| format!("{name} gets {to} partitions instead of {now}")).collect();
            self.confirm.ask(&format!(
                "{}, which can't be undone. New records may then go to another partition than older records with the \
                 same key.",
                each.join(", ")
            ))?;
        }
        let mut report = self.output.step_report();
        for name in &self.topics {
            if let Err(err) = self.alter_one(&client, name, &mut report).await {
                return report.end(Err(err));
            }
        }
        report.end(Ok(()))
    }

    /// Alters one topic. Settings are changed first, because they may be rejected and can be reverted, whereas added
    /// partitions can't be removed.
    async fn alter_one(&self, client: &Client, name: &str, report: &mut StepReport) -> Result<(), Failure> {
        client.change_settings(&Resource::Topic(name.to_owned()), &self.changes(), false).await?;
        for (key, value) in &self.settings {
            report
                .step(&format!("set {key}={value} of {name}"), json!({ "topic": name, "set": key, "value": value }))?;
        }
        for key in &self.unset {
            report.step(&format!("unset {key} of {name}"), json!({ "topic": name, "unset": key }))?;
        }
        if let Some(to) = self.partitions {
            client.add_partitions(name, to).await?;
            let line = format!("{name} has {} now", count(to, "partition"));
            report.step(&line, json!({ "topic": name, "partitions": to }))?;
        }
        Ok(())
    }

    fn changes(&self) -> Vec<SettingChange> {
        let set = self.settings.iter().map(|(name, value)| (name, Some(value.clone())));
        let unset = self.unset.iter().map(|name| (name, None));
        set.chain(unset).map(|(name, value)| SettingChange { name: name.clone(), value }).collect()
    }
}
