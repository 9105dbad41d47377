//! The settings that a topic overrides. They take precedence over the broker's.

use std::collections::BTreeMap;

use crate::broker::BrokerConfig;
use crate::error::ConfigError;
use crate::table;
use crate::topic::TopicConfig;

/// Kafka's tests use this setting for segments that are smaller than `segment.bytes` allows. If it is set, it wins.
const INTERNAL_SEGMENT_BYTES: &str = "internal.segment.bytes";

impl TopicConfig {
    /// Returns the settings of a topic that is created or altered, after checking all of them.
    ///
    /// # Errors
    /// Returns the first unknown name, bad value, conflict or unsupported value, in Kafka's words. All are
    /// INVALID_CONFIG (40).
    pub fn from_overrides(overrides: &BTreeMap<String, String>, broker: &BrokerConfig) -> Result<Self, ConfigError> {
        if let Some(unknown) = overrides.keys().find(|name| table::find_topic(name).is_none()) {
            return Err(ConfigError::UnknownTopicSetting(unknown.clone()));
        }
        let mut config = *broker.topic_defaults();
        for (name, value) in overrides {
            config.set(name, &validate_topic_override(name, value)?);
        }
        config.set_internal_segment_bytes(overrides);
        if let Some(name) = ["flush.messages", "flush.ms"].into_iter().find(|name| overrides.contains_key(*name)) {
            broker.check_flush_interval(name, &overrides[name])?;
        }
        config.check_compaction_lags()?;
        config.check_tiers(broker.remote_storage_url().is_some())?;
        Ok(config)
    }

    /// Returns the settings of a stored topic. Another version, or another mode of durability, may have stored them. So
    /// a value that is no longer valid counts as not set.
    pub fn from_stored(overrides: &BTreeMap<String, String>, broker: &BrokerConfig) -> Self {
        let mut config = *broker.topic_defaults();
        for (name, value) in overrides {
            if let Ok(value) = validate_topic_override(name, value) {
                config.set(name, &value);
            }
        }
        config.set_internal_segment_bytes(overrides);
        config
    }

    /// Applies `internal.segment.bytes`, if it is set.
    fn set_internal_segment_bytes(&mut self, overrides: &BTreeMap<String, String>) {
        let given = overrides.get(INTERNAL_SEGMENT_BYTES).and_then(|value| value.trim().parse().ok());
        self.segment_bytes = given.unwrap_or(self.segment_bytes);
    }
}

/// Checks one topic setting by itself. Returns the value as Kafka would print it.
///
/// # Errors
/// The errors of [`TopicConfig::from_overrides`], except conflicts between settings.
pub fn validate_topic_override(name: &str, value: &str) -> Result<String, ConfigError> {
    let setting = table::find_topic(name).ok_or_else(|| ConfigError::UnknownTopicSetting(name.to_owned()))?;
    setting.normalize_supported(value)
}
