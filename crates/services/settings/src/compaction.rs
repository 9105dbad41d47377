//! Rejects settings with which a topic would never be compacted. Segments in the bucket are compacted only by uploading
//! new ones, so a compacted topic with such segments must keep uploading.

use std::sync::Arc;

use config::TopicConfig;
use controller::{ClusterImage, Rejection, Resource, Settings, SettingsChange, TopicImage};
use futures::future::join_all;
use model::{ErrorCode, PartitionId};

use crate::alter::outcome;
use crate::service::SettingsService;

impl SettingsService {
    /// Checks a change to a topic's settings, or to the brokers' defaults for them.
    pub(crate) async fn check_compaction(
        self: &Arc<Self>,
        image: &ClusterImage,
        change: &SettingsChange,
    ) -> Result<(), Rejection> {
        if self.bucket.is_none() {
            return Ok(());
        }
        let invalid = |message: String| Rejection::new(ErrorCode::InvalidConfig, message);
        let mut partitions: Vec<PartitionId> = Vec::new();
        for (topic, after) in self.affected_topics(image, change) {
            let before = self.topics.settings(topic).config;
            after.check_change_from(&before).map_err(|err| invalid(format!("{}: {err}", topic.name)))?;
            if after.cleanup_policy.compact && !before.cleanup_policy.compact && !after.is_uploaded() {
                partitions.extend(topic.ids());
            }
        }
        if partitions.is_empty() {
            return Ok(());
        }
        let responses =
            join_all(image.live_brokers().map(|it| self.partitions.tiered_replicas(it.id, partitions.clone()))).await;
        match responses.iter().flatten().find_map(|replica| image.topic_by_id(replica.partition.topic)) {
            Some(topic) => Err(invalid(format!(
                "{} would never be compacted, because it has segments in the bucket and has stopped its uploads: also \
                 set remote.storage.enable=true and remote.log.copy.disable=false",
                topic.name
            ))),
            None => Ok(()),
        }
    }

    /// Returns the topics that a change may affect, each with its configuration after the change.
    fn affected_topics<'a>(
        &self,
        image: &'a ClusterImage,
        change: &SettingsChange,
    ) -> Vec<(&'a Arc<TopicImage>, TopicConfig)> {
        let stored = |resource: &Resource| -> Settings { image.settings(resource).cloned().unwrap_or_default() };
        let (after, _) = outcome(&stored(&change.resource), &change.changes, change.replace);
        let defaults = match &change.resource {
            Resource::Topic(name) => {
                let config = TopicConfig::from_stored(&after, &self.config());
                return Vec::from_iter(image.topic(name.as_str()).map(|topic| (topic, config)));
            }
            Resource::ClusterDefault => self.settings.with(&after, &stored(&Resource::Broker(self.id()))),
            Resource::Broker(_) => self.settings.with(&stored(&Resource::ClusterDefault), &after),
            _ => return Vec::new(),
        };
        let Ok(defaults) = defaults else { return Vec::new() }; // planning has rejected such a change
        image.topics().map(|topic| (topic, TopicConfig::from_stored(&topic.configs, &defaults))).collect()
    }
}
