//! The records that a topic accepts and keeps, according to its settings.

use std::collections::BTreeMap;

use client::{Client, ClientError, Resource};
use model::{Clock, ErrorCode, SystemClock};
use record::RecordView;

/// The limit for timestamps in both directions. Kafka has one for each direction since 3.6.
const DIFFERENCE: &str = "message.timestamp.difference.max.ms";
const BEFORE: &str = "message.timestamp.before.max.ms";
const AFTER: &str = "message.timestamp.after.max.ms";

/// The settings that end compaction safely. With the last one alone, retention would delete old keys.
const KEEP_ALL: &str = "retention.ms=-1, retention.bytes=-1 and cleanup.policy=delete";

/// The limits of one topic.
pub(super) struct Limits {
    settings: BTreeMap<String, String>,
    now_ms: i64,
}

impl Limits {
    /// Reads the settings of a topic. If the user may not, there are no limits to check.
    pub(super) async fn of(client: &Client, topic: &str) -> Result<Self, ClientError> {
        let settings = match client.settings(&Resource::Topic(topic.to_owned())).await {
            Err(err) if err.code() == Some(ErrorCode::TopicAuthorizationFailed) => Vec::new(),
            settings => settings?,
        };
        let settings = settings.into_iter().filter_map(|setting| Some((setting.name, setting.value?))).collect();
        Ok(Limits { settings, now_ms: SystemClock.now_ms() })
    }

    /// Returns true if the user may not read the settings.
    pub(super) fn are_unknown(&self) -> bool {
        self.settings.is_empty()
    }

    pub(super) fn max_batch_bytes(&self) -> usize {
        usize::try_from(self.limit("max.message.bytes")).unwrap_or(usize::MAX)
    }

    pub(super) fn replaces_timestamps(&self) -> bool {
        self.has("message.timestamp.type", "LogAppendTime")
    }

    /// Checks the key and the timestamp of a record for the source. The error has the fix.
    pub(super) fn check(&self, RecordView { offset, timestamp, key, .. }: &RecordView<'_>) -> Result<(), String> {
        if key.is_none() && self.has("cleanup.policy", "compact") {
            return Err(format!(
                "a record without a key at offset {offset}, but is compacted at the source; set {KEEP_ALL} there"
            ));
        }
        if *timestamp == record::NONE || self.replaces_timestamps() {
            return Ok(());
        }
        let side = if *timestamp < self.now_ms { BEFORE } else { AFTER };
        match [DIFFERENCE, side].into_iter().find(|name| timestamp.abs_diff(self.now_ms) > self.limit(name)) {
            Some(name) => Err(format!("a timestamp that the source rejects; raise {name} there")),
            None => Ok(()),
        }
    }

    /// Returns a setting, with its value, that this topic needs to keep all records that another one keeps.
    pub(super) fn setting_to_keep_as_much_as(&self, other: &Limits) -> Option<String> {
        if other.are_unknown() {
            return None;
        }
        let compacts_alone = self.has("cleanup.policy", "compact") && !other.has("cleanup.policy", "compact");
        // The retention is fixed first, since it begins to apply with the new policy.
        let will_delete = compacts_alone || self.has("cleanup.policy", "delete");
        for name in ["retention.ms", "retention.bytes"] {
            let needed = if other.has("cleanup.policy", "delete") { other.limit(name) } else { u64::MAX };
            if will_delete && self.limit(name) < needed {
                return Some(format!("{name}={}", i64::try_from(needed).unwrap_or(-1)));
            }
        }
        compacts_alone.then(|| "cleanup.policy=delete".to_owned())
    }

    /// Returns the value of a limit, or the maximum if there is none.
    fn limit(&self, name: &str) -> u64 {
        self.settings.get(name).and_then(|value| value.parse().ok()).unwrap_or(u64::MAX)
    }

    fn has(&self, name: &str, word: &str) -> bool {
        self.settings.get(name).is_some_and(|value| value.contains(word))
    }
}
