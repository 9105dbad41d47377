//! `tidelog cluster upgrade`: switches on what a new version brings, after all brokers run it.

use std::error::Error;

use clap::Args;
use cli::Failure;
use cli::connect::Connect;
use cli::output::{Output, Table};
use client::{Client, FeatureUpgrade};
use serde_json::json;

/// Arguments of `tidelog cluster upgrade`.
#[derive(Args)]
pub(crate) struct Upgrade {
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connect: Connect,
}

impl Upgrade {
    pub(crate) fn run(self) -> Result<(), Box<dyn Error>> {
        self.connect.run(|client| upgrade(client, self.output))
    }
}

async fn upgrade(client: Client, output: Output) -> Result<(), Failure> {
    let upgrades = client.feature_upgrades().await?;
    let mut report = output.step_report();
    if upgrades.is_empty() {
        report.step("all features are already at their highest levels", json!({ "feature": null }))?;
        return report.end(Ok(()));
    }
    client.raise_features(&upgrades, false).await?;
    for upgrade in &upgrades {
        let FeatureUpgrade { name, from, to } = upgrade;
        let line = format!("{name} has level {to} now: {}", gains(upgrade));
        report.step(&line, json!({ "feature": name, "from": from, "to": to }))?;
    }
    report.end(Ok(()))
}

/// Returns the features that all brokers support at a higher level than the cluster uses. The list is empty while some
/// brokers still run an older version, or if the user isn't authorized.
pub(super) async fn possible_upgrades(client: &Client) -> Result<Vec<FeatureUpgrade>, Failure> {
    let upgrades = client.feature_upgrades().await?;
    let is_possible = !upgrades.is_empty() && client.raise_features(&upgrades, true).await.is_ok();
    Ok(if is_possible { upgrades } else { Vec::new() })
}

pub(super) fn upgrade_table(upgrades: &[FeatureUpgrade]) -> Table {
    let mut table = Table::new("upgrades", &["feature", "level", "possible", "brings"]);
    for upgrade in upgrades {
        let FeatureUpgrade { name, from, to } = upgrade;
        table.row([name.as_str().into(), (*from).into(), (*to).into(), gains(upgrade).into()]);
    }
    table
}

/// Returns a message that describes the available upgrades and the command to apply them, or an empty string if there
/// are none.
pub(super) fn upgrade_text(upgrades: &[FeatureUpgrade]) -> String {
    let line = |upgrade: &FeatureUpgrade| format!("\n    {} {}: {}", upgrade.name, upgrade.to, gains(upgrade));
    match upgrades.iter().map(line).collect::<String>() {
        none if none.is_empty() => none,
        lines => {
            format!("\n* `tidelog cluster upgrade` enables these features, which all brokers now support:{lines}\n")
        }
    }
}

/// The gains of each level of a feature.
const GAINS: &[(&str, i16, &str)] = &[
    ("group.version", 1, "consumer groups for which the broker assigns partitions (KIP-848)"),
    ("queue.version", 1, "queues that continue behind more than a million delayed records"),
    ("queue.version", 2, "queues that are checked before they are created, and by one client at a time"),
    ("queue.version", 3, "the protocols of Amazon SQS and SNS, and access keys"),
    ("queue.version", 4, "the lists of Redis"),
    ("queue.version", 5, "replayed messages that keep their new TTL after a restart"),
    ("queue.version", 6, "dead letters that wait while their queue is replaced"),
    ("share.version", 1, "queues and share groups (KIP-932)"),
    ("share.version", 2, "dead letters, delays and backoff for queues"),
    ("streams.version", 1, "groups of Kafka Streams for which the broker assigns tasks (KIP-1071)"),
    ("transaction.version", 2, "a new producer epoch for each transaction (KIP-890)"),
];

fn gains(FeatureUpgrade { name, from, to }: &FeatureUpgrade) -> String {
    let is_gained = |(feature, level, _): &&(&str, i16, &str)| feature == name && level > from && level <= to;
    let gains: Vec<&str> = GAINS.iter().filter(is_gained).map(|(.., gain)| *gain).collect();
    if gains.is_empty() { "see the new version's changelog".to_owned() } else { gains.join("; ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upgrade_lists_the_features_of_each_level_in_between() {
        let upgrade = |from, to| FeatureUpgrade { name: "share.version".to_owned(), from, to };
        assert_eq!(gains(&upgrade(1, 2)), "dead letters, delays and backoff for queues");
        assert!(gains(&upgrade(0, 2)).starts_with("queues and share groups (KIP-932); dead letters"));
    }

    #[test]
    fn the_manual_lists_every_level_and_gain() {
        let manual = include_str!("../../../../../docs/upgrades.md");
        for (feature, level, _) in GAINS {
            assert!(manual.contains(&format!("| `{feature}` | {level} |")), "{feature} {level}");
        }
    }
}
