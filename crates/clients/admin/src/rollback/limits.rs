//! The records that a topic accepts and keeps, according to its settings.

use std::cmp::min_by_key;
use std::collections::BTreeMap;

use client::{Client, ClientError, Resource};
use model::{Clock, ErrorCode, SystemClock};
use record::{Compression, RecordView};

/// The problem of a topic that stores records in a format from before Kafka 0.11, with its fix.
pub(super) const OLD_FORMAT: &str =
    "a format at the source that can't detect duplicates; raise message.format.version there";

/// A setting's name, and its value. No limit is the maximum.
type Limit = (&'static str, u64);

/// The limits of one topic.
pub(super) struct Limits {
    /// False if the user may not read the settings. There are no limits to check then.
    are_known: bool,
    /// The size limit of a batch, and of a record before its compression.
    pub(super) batch: Limit,
    pub(super) record: Limit,
    /// The compression in which the topic stores all batches, if it has one. The size limit applies after it.
    pub(super) compression: Option<Compression>,
    pub(super) min_in_sync: usize,
    pub(super) replaces_timestamps: bool,
    /// True if the topic stores records in a format from before Kafka 0.11, which has no producer ids.
    has_old_format: bool,
    compacts: bool,
    deletes: bool,
    retention: [Limit; 2],
    /// The distance of a timestamp from `now_ms`: in both directions, and since Kafka 3.6 in each.
    difference: Limit,
    before: Limit,
    after: Limit,
    now_ms: i64,
}

impl Limits {
    /// Reads the settings of a topic.
    pub(super) async fn of(client: &Client, topic: &str) -> Result<Self, ClientError> {
        let settings = match client.settings(&Resource::Topic(topic.to_owned())).await {
            Err(err) if err.code() == Some(ErrorCode::TopicAuthorizationFailed) => Vec::new(),
            settings => settings?,
        };
        Ok(Limits::parse(&settings.iter().filter_map(|it| Some((it.name.as_str(), it.value.as_deref()?))).collect()))
    }

    fn parse(settings: &BTreeMap<&str, &str>) -> Self {
        let limit = |name| (name, settings.get(name).and_then(|value| value.parse().ok()).unwrap_or(u64::MAX));
        let has = |name, word| settings.get(name).is_some_and(|value| value.contains(word));
        Limits {
            are_known: !settings.is_empty(),
            batch: min_by_key(limit("max.message.bytes"), limit("segment.bytes"), |(_, bytes)| *bytes),
            record: limit("max.decompressed.message.bytes"),
            compression: match settings.get("compression.type") {
                Some(&"uncompressed") => Some(Compression::None),
                name => Compression::ALL.into_iter().find(|it| name == Some(&it.name())),
            },
            min_in_sync: settings.get("min.insync.replicas").and_then(|value| value.parse().ok()).unwrap_or(0),
            replaces_timestamps: has("message.timestamp.type", "LogAppendTime"),
            has_old_format: settings
                .get("message.format.version")
                .is_some_and(|version| ["0.8", "0.9", "0.10"].iter().any(|old| version.starts_with(old))),
            compacts: has("cleanup.policy", "compact"),
            deletes: has("cleanup.policy", "delete"),
            retention: ["retention.ms", "retention.bytes"].map(limit),
            difference: limit("message.timestamp.difference.max.ms"),
            before: limit("message.timestamp.before.max.ms"),
            after: limit("message.timestamp.after.max.ms"),
            now_ms: SystemClock.now_ms(),
        }
    }

    /// Checks the key and the timestamp of a record for the source. The error has the fix.
    pub(super) fn check(&self, RecordView { offset, timestamp, key, .. }: &RecordView<'_>) -> Result<(), String> {
        if self.has_old_format {
            return Err(OLD_FORMAT.to_owned());
        }
        if key.is_none() && self.compacts {
            return Err(format!(
                "a record without a key at offset {offset}, but is compacted at the source; give it a retention there \
                 that keeps its oldest keys, and then set cleanup.policy=delete"
            ));
        }
        if *timestamp == record::NONE || self.replaces_timestamps {
            return Ok(());
        }
        let side = if *timestamp < self.now_ms { self.before } else { self.after };
        match [self.difference, side].into_iter().find(|(_, limit)| timestamp.abs_diff(self.now_ms) > *limit) {
            Some((name, _)) => Err(format!("a timestamp that the source rejects; raise {name} there")),
            None => Ok(()),
        }
    }

    /// Checks that the source keeps all records that the local topic keeps. The error is the fix.
    pub(super) fn check_keeps_as_much_as(&self, local: &Limits) -> Result<(), String> {
        if !self.are_known || !local.are_known {
            let side = if self.are_known { "here" } else { "there" };
            return Err(format!("grant DescribeConfigs on the topic {side} to check that"));
        }
        let compacts_alone = self.compacts && !local.compacts;
        // The retention is fixed first, since it begins to apply with the new policy.
        for ((name, limit), (_, local_limit)) in self.retention.into_iter().zip(local.retention) {
            let needed = if local.deletes { local_limit } else { u64::MAX };
            if (compacts_alone || self.deletes) && limit < needed {
                return Err(format!("set {name}={} there", i64::try_from(needed).unwrap_or(-1)));
            }
        }
        if compacts_alone { Err("set cleanup.policy=delete there".to_owned()) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use record::{BatchBuilder, BatchView, MAX_DECOMPRESSED_BATCH_BYTES, Records};

    use super::super::batches::Batches;
    use super::*;

    #[test]
    fn the_limit_for_decompressed_records_applies_only_to_compressed_ones() {
        let limits = Limits::parse(&[("max.decompressed.message.bytes", "100")].into());
        let batch = BatchBuilder::new().record(0, None, Some(&[0; 101])).build().unwrap();
        let records = Records::of(&BatchView::new(&batch).unwrap(), MAX_DECOMPRESSED_BATCH_BYTES).unwrap();
        let record = records.iter().next().unwrap().unwrap();
        let push = |compression| Batches::new(&limits).push(&record, compression);
        assert_eq!(push(Compression::None), Ok(()));
        assert!(push(Compression::Zstd).unwrap_err().contains("raise max.decompressed.message.bytes"));
    }

    #[test]
    fn unreadable_settings_of_either_side_fail_the_check() {
        let (known, unknown) = (Limits::parse(&[("cleanup.policy", "delete")].into()), Limits::parse(&[].into()));
        assert_eq!(known.check_keeps_as_much_as(&known), Ok(()));
        assert!(known.check_keeps_as_much_as(&unknown).unwrap_err().contains("on the topic here"));
        assert!(unknown.check_keeps_as_much_as(&known).unwrap_err().contains("on the topic there"));
    }
}
