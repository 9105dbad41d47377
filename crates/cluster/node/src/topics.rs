//! The settings of each topic, combined with the broker's defaults. They are computed once for each change.

use std::sync::Arc;

use config::{BrokerConfig, TopicConfig};
use controller::TopicImage;
use log::LogSettings;
use model::TopicId;
use shard::entry::PartitionSettings;

use crate::host::read_mostly::ReadMostly;
use crate::live_config::LiveConfig;

/// The settings of a topic, as typed values.
pub struct TopicSettings {
    /// All settings.
    pub config: TopicConfig,
    /// The settings that the shard's state machine needs. They reach it through an entry in the shard's Raft log.
    pub partition: PartitionSettings,
}

/// A cache of all topics' settings. An entry stays valid until the topic changes in the cluster image, or the broker's
/// settings, which supply the defaults, change.
pub struct Topics {
    broker: Arc<LiveConfig>,
    cache: ReadMostly<TopicId, CachedSettings>,
}

/// The topic and the broker's settings from which an entry was computed, and the result.
type CachedSettings = (Arc<TopicImage>, Arc<BrokerConfig>, Arc<TopicSettings>);

impl Topics {
    pub(crate) fn new(broker: Arc<LiveConfig>) -> Self {
        Topics { broker, cache: ReadMostly::default() }
    }

    /// Returns the settings of a topic from the cluster image.
    pub fn settings(&self, topic: &Arc<TopicImage>) -> Arc<TopicSettings> {
        let broker = self.broker.load();
        if let Some((of, by, settings)) = self.cache.load().get(&topic.id)
            && Arc::ptr_eq(of, topic)
            && Arc::ptr_eq(by, &broker)
        {
            return settings.clone();
        }
        let settings = Arc::new(compute_settings(topic, &broker));
        self.cache.change(|cache| cache.insert(topic.id, (topic.clone(), broker, settings.clone())));
        settings
    }

    /// Removes the topics that no longer exist.
    pub fn retain(&self, exists: impl Fn(TopicId) -> bool) {
        self.cache.remove_if(|id, _| !exists(*id));
    }
}

fn compute_settings(topic: &TopicImage, broker: &BrokerConfig) -> TopicSettings {
    let config = TopicConfig::from_stored(&topic.configs, broker);
    let partition = PartitionSettings {
        log: LogSettings {
            segment_bytes: bytes(config.segment_bytes),
            segment_ms: config.roll_ms(),
            segment_jitter_ms: config.segment_jitter_ms,
            index_interval_bytes: bytes(config.index_interval_bytes),
            segment_index_bytes: bytes(config.segment_index_bytes),
        },
        producer_expiration_ms: i64::from(broker.producer_id_expiration_ms()),
        file_delete_delay_ms: config.file_delete_delay_ms,
    };
    TopicSettings { config, partition }
}

/// Converts a size. Kafka's sizes are signed numbers, and the settings are checked not to be negative.
fn bytes(size: i32) -> u64 {
    u64::try_from(size).unwrap_or(0)
}
