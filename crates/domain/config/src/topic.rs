//! A topic's settings, with types.

use crate::error::ConfigError;

macro_rules! topic_config {
    ($($field:ident: $type:ty = $key:literal,)*) => {
        /// The topic settings that the log and the produce path use. Each field is the setting of that name. Times are
        /// in milliseconds, sizes in bytes.
        #[derive(Clone, Copy, Debug, PartialEq)]
        pub struct TopicConfig {
            $(#[doc = concat!("`", $key, "`")] pub $field: $type,)*
        }

        impl TopicConfig {
            #[cfg(test)]
            pub(crate) const KEYS: &'static [&'static str] = &[$($key),*];

            /// Reads each setting from a text that was checked before.
            pub(crate) fn read(value: impl Fn(&'static str) -> String) -> Self {
                TopicConfig { $($field: value($key).parse().expect(CHECKED),)* }
            }

            /// Sets one value that was checked before. Settings that no code reads are ignored.
            pub(crate) fn set(&mut self, key: &str, value: &str) {
                match key {
                    $($key => self.$field = value.parse().expect(CHECKED),)*
                    _ => {}
                }
            }
        }
    };
}

const CHECKED: &str = "values are checked against their setting before they are stored";

topic_config! {
    cleanup_policy: CleanupPolicy = "cleanup.policy",
    compression_gzip_level: i32 = "compression.gzip.level",
    compression_lz4_level: i32 = "compression.lz4.level",
    compression_type: CompressionType = "compression.type",
    compression_zstd_level: i32 = "compression.zstd.level",
    confluent_key_schema_validation: bool = "confluent.key.schema.validation",
    confluent_value_schema_validation: bool = "confluent.value.schema.validation",
    delete_retention_ms: i64 = "delete.retention.ms",
    file_delete_delay_ms: i64 = "file.delete.delay.ms",
    flush_messages: i64 = "flush.messages",
    flush_ms: i64 = "flush.ms",
    index_interval_bytes: i32 = "index.interval.bytes",
    local_retention_bytes: i64 = "local.retention.bytes",
    local_retention_ms: i64 = "local.retention.ms",
    max_compaction_lag_ms: i64 = "max.compaction.lag.ms",
    max_decompressed_message_bytes: i32 = "max.decompressed.message.bytes",
    max_message_bytes: i32 = "max.message.bytes",
    message_timestamp_after_max_ms: i64 = "message.timestamp.after.max.ms",
    message_timestamp_before_max_ms: i64 = "message.timestamp.before.max.ms",
    message_timestamp_type: TimestampType = "message.timestamp.type",
    min_cleanable_dirty_ratio: f64 = "min.cleanable.dirty.ratio",
    min_compaction_lag_ms: i64 = "min.compaction.lag.ms",
    min_insync_replicas: i32 = "min.insync.replicas",
    remote_copy_lag_bytes: i64 = "remote.copy.lag.bytes",
    remote_copy_lag_ms: i64 = "remote.copy.lag.ms",
    remote_log_copy_disable: bool = "remote.log.copy.disable",
    remote_log_delete_on_disable: bool = "remote.log.delete.on.disable",
    remote_storage_enable: bool = "remote.storage.enable",
    retention_bytes: i64 = "retention.bytes",
    retention_ms: i64 = "retention.ms",
    segment_bytes: i32 = "segment.bytes",
    segment_index_bytes: i32 = "segment.index.bytes",
    segment_jitter_ms: i64 = "segment.jitter.ms",
    segment_ms: i64 = "segment.ms",
}

impl TopicConfig {
    pub(crate) fn check_compaction_lags(&self) -> Result<(), ConfigError> {
        if self.min_compaction_lag_ms <= self.max_compaction_lag_ms {
            return Ok(());
        }
        Err(ConfigError::Conflict(format!(
            "conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
            self.min_compaction_lag_ms, self.max_compaction_lag_ms
        )))
    }

    /// Checks the settings for tiered storage, in Kafka's words.
    pub(crate) fn check_tiers(&self, has_bucket: bool) -> Result<(), ConfigError> {
        if !self.remote_storage_enable {
            return Ok(());
        }
        if !has_bucket {
            return Err(ConfigError::NoTieredStorage);
        }
        for (name, local, all) in [
            ("retention.ms", self.local_retention_ms, self.retention_ms),
            ("retention.bytes", self.local_retention_bytes, self.retention_bytes),
        ] {
            let problem = match local {
                -1 if all > -1 => format!("Value must not be -1 as {name} value is set as {all}."),
                local if all > -1 && local > all => {
                    format!("Value must not be more than {name} property value: {all}")
                }
                _ => continue,
            };
            return Err(ConfigError::Conflict(format!(
                "Invalid value {local} for configuration local.{name}: {problem}"
            )));
        }
        Ok(())
    }

    /// Returns true if closed segments are copied to the bucket.
    pub fn is_uploaded(&self) -> bool {
        self.remote_storage_enable && !self.remote_log_copy_disable
    }

    /// Checks that a change of settings leaves no compacted topic half in the bucket. Only uploads compact what is there.
    ///
    /// # Errors
    /// The topic is compacted, and its uploads would end.
    pub fn check_change_from(&self, before: &TopicConfig) -> Result<(), ConfigError> {
        let was_stuck = before.cleanup_policy.compact && !before.is_uploaded();
        if self.cleanup_policy.compact && before.remote_storage_enable && !self.is_uploaded() && !was_stuck {
            let reason = "a compacted topic can't stop using the bucket, where its segments are compacted: keep \
                       remote.storage.enable=true and remote.log.copy.disable=false, or copy its records to a new topic";
            return Err(ConfigError::Conflict(reason.to_owned()));
        }
        Ok(())
    }

    /// The age in milliseconds, and the size, up to which segments stay on the disk if the bucket has them. -1 means no
    /// limit.
    pub fn local_retention(&self) -> (i64, i64) {
        let of = |local, all| if local == -2 { all } else { local };
        (of(self.local_retention_ms, self.retention_ms), of(self.local_retention_bytes, self.retention_bytes))
    }

    /// The age in milliseconds, and the number of newer bytes, at which a closed segment is uploaded. -1 means never.
    pub fn copy_lag(&self) -> (i64, i64) {
        let (local_ms, local_bytes) = self.local_retention();
        let of = |lag, local| if lag == -1 { local } else { lag };
        (of(self.remote_copy_lag_ms, local_ms), of(self.remote_copy_lag_bytes, local_bytes))
    }

    /// The age at which the active segment is closed. Compaction never touches the active segment, so a compacted topic
    /// must close it in time for `max.compaction.lag.ms`.
    pub fn roll_ms(&self) -> i64 {
        if self.cleanup_policy.compact { self.segment_ms.min(self.max_compaction_lag_ms) } else { self.segment_ms }
    }
}

/// The treatment of old records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Keeps the last record of each key.
    pub compact: bool,
    /// Deletes segments by age and size.
    pub delete: bool,
}

impl std::str::FromStr for CleanupPolicy {
    type Err = !;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let has = |policy| text.split(',').any(|word| word == policy);
        Ok(CleanupPolicy { compact: has("compact"), delete: has("delete") })
    }
}

/// The codec of stored batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are the codecs'")]
pub enum CompressionType {
    /// The producer's codec.
    Producer,
    Uncompressed,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

/// An error for a word that is not one of Kafka's.
#[derive(Debug, thiserror::Error)]
#[error("no such word: {0}")]
pub struct UnknownWord(String);

impl std::str::FromStr for CompressionType {
    type Err = UnknownWord;

    fn from_str(text: &str) -> Result<Self, UnknownWord> {
        Ok(match text {
            "producer" => CompressionType::Producer,
            "uncompressed" => CompressionType::Uncompressed,
            "gzip" => CompressionType::Gzip,
            "snappy" => CompressionType::Snappy,
            "lz4" => CompressionType::Lz4,
            "zstd" => CompressionType::Zstd,
            other => return Err(UnknownWord(other.to_owned())),
        })
    }
}

/// The clock that sets the timestamps of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer's clock.
    CreateTime,
    /// The broker's clock.
    LogAppendTime,
}

impl std::str::FromStr for TimestampType {
    type Err = UnknownWord;

    fn from_str(text: &str) -> Result<Self, UnknownWord> {
        match text {
            "CreateTime" => Ok(TimestampType::CreateTime),
            "LogAppendTime" => Ok(TimestampType::LogAppendTime),
            other => Err(UnknownWord(other.to_owned())),
        }
    }
}
