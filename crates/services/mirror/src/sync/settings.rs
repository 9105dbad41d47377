//! Translates the settings of a source topic.

use std::collections::BTreeMap;

use client::{Setting, SettingSource};
use config::{BrokerConfig, describe_topic, validate_topic_override};
use controller::{SettingChange, Settings};

/// The topic settings that follow the source. The others depend on the cluster, such as those for replicas and tiering.
pub const COPIED_SETTINGS: &[&str] = &[
    "cleanup.policy",
    "compression.gzip.level",
    "compression.lz4.level",
    "compression.type",
    "compression.zstd.level",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
    "segment.bytes",
    "segment.jitter.ms",
    "segment.ms",
];

/// The limit for timestamps in both directions, up to Kafka 3.9. The newer settings take precedence if they are set.
pub(crate) const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";

/// Replaces [`TIMESTAMP_DIFFERENCE`] by the two settings that have succeeded it.
pub(super) fn modernized(mut settings: Vec<Setting>) -> Vec<Setting> {
    let Some(old) = settings.extract_if(.., |it| it.name == TIMESTAMP_DIFFERENCE).next() else { return settings };
    for name in ["message.timestamp.after.max.ms", "message.timestamp.before.max.ms"] {
        settings.retain(|it| it.name != name || it.value != Some(i64::MAX.to_string()));
        if !settings.iter().any(|it| it.name == name) {
            settings.push(Setting { name: name.to_owned(), ..old.clone() });
        }
    }
    settings
}

/// The default values of topic settings in this cluster.
pub(crate) struct Defaults(BTreeMap<String, Option<String>>);

impl Defaults {
    pub(crate) fn of(config: &BrokerConfig) -> Self {
        Defaults(describe_topic(&Settings::new(), config).into_iter().map(|it| (it.name, it.value)).collect())
    }

    /// Returns the changes that give a topic with the overrides `current` the source's values, and a message for each
    /// value that is not valid here.
    ///
    /// A default of the source becomes an override if this cluster has another default. Otherwise a shorter default
    /// retention would delete records after the promotion.
    pub(crate) fn translate(&self, source: &[Setting], current: &Settings) -> (Vec<SettingChange>, Vec<String>) {
        let (mut changes, mut rejected) = (Vec::new(), Vec::new());
        for Setting { name, value, source, .. } in source.iter().filter(|it| COPIED_SETTINGS.contains(&&*it.name)) {
            let Some(value) = value else { continue };
            let Ok(valid) = validate_topic_override(name, value) else {
                rejected.push(format!("{name}={value}"));
                continue;
            };
            let is_default = self.0.get(name).is_some_and(|default| default.as_ref() == Some(&valid));
            let value = (*source == SettingSource::Topic || !is_default).then_some(valid);
            if value.as_ref() != current.get(name) {
                changes.push(SettingChange { name: name.clone(), value, expected: None });
            }
        }
        (changes, rejected)
    }
}
