//! Creates topics and partitions, and waits until they can be used.

use std::sync::Arc;
use std::time::Duration;

use config::{QUEUE_OWNER, QUEUE_SEGMENT_BYTES, TopicConfig};
use controller::placement::internal_replicas;
use controller::{ClusterImage, Defaults, Growth, Layout, Rejection, Settings, SubmitError, TopicImage, TopicSpec};
use model::{ErrorCode, PartitionId, TopicName};
use tokio::time::{sleep, timeout};

use super::reserved_names::ReservedNames;
use crate::node::Node;

/// The maximum wait for new partitions to open. After it, the client gets its response anyway.
const OPENING_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum time between two checks if new partitions have leaders.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

impl Node {
    /// Creates topics, and waits until their partitions have leaders. Each topic succeeds or fails by itself.
    pub async fn create(&self, specs: Vec<TopicSpec>) -> Result<Vec<Result<Arc<TopicImage>, Rejection>>, SubmitError> {
        let image = self.image();
        let check = |image: &ClusterImage, specs: &[&TopicSpec]| {
            let reserved = ReservedNames::of(image);
            specs.iter().map(|spec| reserved.check(spec)).collect()
        };
        let created = self.controller.create_topics(specs, check).await?;
        let topics: Vec<Arc<TopicImage>> = created.iter().flatten().cloned().collect();
        if timeout(OPENING_TIMEOUT, self.wait_until_open(&topics, &image)).await.is_err() {
            tracing::warn!(topics = topics.len(), "new topics are not open yet");
        }
        Ok(created)
    }

    /// Adds partitions to topics, and waits until these have leaders. Each topic succeeds or fails by itself.
    pub async fn grow(&self, growths: Vec<Growth>) -> Result<Vec<Result<Arc<TopicImage>, Rejection>>, SubmitError> {
        let image = self.image();
        let grown = self.controller.create_partitions(growths).await?;
        let topics: Vec<Arc<TopicImage>> = grown.iter().flatten().cloned().collect();
        if timeout(OPENING_TIMEOUT, self.wait_until_open(&topics, &image)).await.is_err() {
            tracing::warn!(topics = topics.len(), "new partitions are not open yet");
        }
        Ok(grown)
    }

    /// Creates topics that a client asked for by name, with the broker's defaults. A failure is only logged: the client
    /// sees it when the topic is still missing.
    pub async fn create_automatically(&self, names: Vec<TopicName>) {
        let mut specs: Vec<TopicSpec> = names.into_iter().map(|name| self.default_spec(name)).collect();
        // Clients ask for a reserved name until its copy exists, and each rejection would cost a request to the controller.
        let image = self.image();
        let reserved = ReservedNames::of(&image);
        specs.retain(|spec| reserved.check(spec).is_ok());
        match self.create(specs).await {
            Ok(results) => results.into_iter().filter_map(Result::err).for_each(|rejection| {
                if ![ErrorCode::TopicAlreadyExists, ErrorCode::PolicyViolation].contains(&rejection.code) {
                    tracing::warn!(reason = %rejection.message, "a topic was not created");
                }
            }),
            Err(reason) => tracing::warn!(%reason, "topics were not created"),
        }
    }

    /// Creates an internal topic if it is missing.
    pub async fn ensure_internal(&self, name: &str) {
        let missing = self.image().topic(name).is_none();
        if missing && let Ok(name) = TopicName::parse(name) {
            self.create_automatically(vec![name]).await;
        }
    }

    /// Returns the number of partitions and replicas that -1 in a request stands for.
    pub fn layout_defaults(&self) -> Defaults {
        let count = |value: i32| usize::try_from(value).unwrap_or(1);
        Defaults {
            partitions: count(self.config().num_partitions()),
            replication_factor: count(self.config().default_replication_factor()),
        }
    }

    /// Returns the topic-level settings that a new topic gets, unless its creator overrides them.
    pub fn new_topic_settings(&self) -> Settings {
        let uses_bucket = self.config().default_remote_storage_enable();
        uses_bucket.then(|| ("remote.storage.enable".to_owned(), "true".to_owned())).into_iter().collect()
    }

    /// Returns the settings of a new topic whose creator has asked for these.
    pub fn settings_for_new(&self, requested: impl IntoIterator<Item = (String, String)>) -> Settings {
        let mut configs = self.new_topic_settings();
        configs.extend(requested);
        if configs.contains_key(QUEUE_OWNER) {
            configs.entry("cleanup.policy".to_owned()).or_insert_with(|| "delete".to_owned());
            self.use_queue_segments(&mut configs);
        }
        configs
    }

    /// Gives a queue's own topic small segments, so that acknowledged messages can be deleted early. Tiered topics keep theirs.
    pub fn use_queue_segments(&self, configs: &mut Settings) {
        let defaults = TopicConfig::from_stored(configs, &self.config());
        if defaults.segment_bytes > QUEUE_SEGMENT_BYTES && !defaults.remote_storage_enable {
            configs.entry("segment.bytes".to_owned()).or_insert_with(|| QUEUE_SEGMENT_BYTES.to_string());
        }
    }

    fn default_spec(&self, name: TopicName) -> TopicSpec {
        // A tool that copies schemas from another registry gets the topic that the registry would create.
        if name.as_str() == schemas::TOPIC {
            let replication_factor = internal_replicas(&self.image(), schemas::REPLICAS);
            let configs = [("cleanup.policy".to_owned(), "compact".to_owned())].into_iter().collect();
            return TopicSpec { name, layout: Layout::Spread { partitions: 1, replication_factor }, configs };
        }
        if !name.is_internal() {
            let Defaults { partitions, replication_factor } = self.layout_defaults();
            return TopicSpec {
                name,
                layout: Layout::Spread { partitions, replication_factor },
                configs: self.new_topic_settings(),
            };
        }
        let config = self.config();
        let (partitions, replicas, segment_bytes) = match name.as_str() {
            TopicName::TRANSACTION_STATE => (
                config.transaction_state_log_num_partitions(),
                config.transaction_state_log_replication_factor(),
                config.transaction_state_log_segment_bytes(),
            ),
            TopicName::SHARE_GROUP_STATE => (
                config.share_state_num_partitions(),
                config.share_state_replication_factor(),
                config.share_state_segment_bytes(),
            ),
            _ => (
                config.offsets_topic_num_partitions(),
                config.offsets_topic_replication_factor(),
                config.offsets_topic_segment_bytes(),
            ),
        };
        let partitions = usize::try_from(partitions).unwrap_or(1);
        let replicas = usize::try_from(replicas).unwrap_or(1);
        let layout = Layout::Spread { partitions, replication_factor: internal_replicas(&self.image(), replicas) };
        let configs = Settings::from([
            ("cleanup.policy".to_owned(), "compact".to_owned()),
            ("compression.type".to_owned(), "producer".to_owned()),
            ("segment.bytes".to_owned(), segment_bytes.to_string()),
        ]);
        TopicSpec { name, layout, configs }
    }

    /// Waits until each partition that is new since the image `before` has a leader. A partition that this broker leads
    /// must also be open here.
    pub(crate) async fn wait_until_open(&self, topics: &[Arc<TopicImage>], before: &ClusterImage) {
        let mut leaders = self.links.leaders.changes(); // as other brokers report them
        for topic in topics {
            for (index, place) in topic.numbered() {
                if before.partition(PartitionId { topic: topic.id, index }).is_some_and(|old| old.shard == place.shard)
                {
                    continue;
                }
                while self.leader_of(&self.image(), topic, index).is_none() {
                    let here = self.shards.load().get(&place.shard).cloned();
                    let changed_here = async {
                        match here {
                            Some(mut here) => {
                                let mut changes = here.shard.view().changes();
                                // A cloned receiver has seen no value yet, and would return at once.
                                here.status.mark_unchanged();
                                // The channels of a stopped group are closed. Their errors must not end the wait.
                                tokio::select! {
                                    biased;
                                    Ok(()) = changes.changed() => {}
                                    Ok(()) = here.status.changed() => {}
                                    else => std::future::pending().await,
                                }
                            }
                            None => std::future::pending().await,
                        }
                    };
                    tokio::select! {
                        biased;
                        () = changed_here => {}
                        _ = leaders.changed() => {}
                        // Poll as well, in case a change happened between the check above and this wait.
                        () = sleep(CHECK_INTERVAL) => {}
                    }
                }
            }
        }
    }
}
