//! Creating and deleting topics, and deleting records.

use std::sync::Arc;

use model::{ErrorCode, TopicId};
use tokio::time::sleep;
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::{CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, TopicName};
use wire::{ApiKey, StrBytes};

use super::Context;
use super::connection::{NoResponse, REQUEST_TIMEOUT};
use super::contacts::{Contacts, metadata_request};
use crate::sim::promises::Rule;
use crate::sim::rng::Rng;
use crate::sim::topics::{SimPartition, Topic};

/// A topic to create.
#[derive(Debug, Clone)]
pub(crate) struct NewTopic {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    pub(crate) replicas: i16,
    pub(crate) configs: Vec<(String, String)>,
    /// The number of earlier topics with this name.
    pub(crate) nth: usize,
}

/// A client for administration. `reassignment` has more of its requests.
pub(crate) struct Admin {
    pub(super) context: Context,
    name: String,
    pub(super) rng: Rng,
    pub(super) contacts: Contacts,
}

impl Admin {
    pub(crate) fn new(context: &Context, name: &str) -> Admin {
        let contacts = Contacts::new(context, name);
        Admin { context: context.clone(), name: name.to_owned(), rng: context.world.rng(), contacts }
    }

    /// Avoids all requests to this broker.
    #[cfg(test)]
    pub(crate) fn without(mut self, broker: i32) -> Admin {
        self.contacts = self.contacts.without(Some(broker));
        self
    }

    /// Creates a topic, and retries until the topic exists.
    pub(crate) async fn create(&mut self, new_topic: &NewTopic) -> Arc<Topic> {
        loop {
            if let Ok(Some(topic)) = self.try_create(new_topic).await {
                self.context.world.count("topics created");
                return topic;
            }
            sleep(self.rng.millis(20..200)).await;
        }
    }

    /// Deletes a topic, and retries until the topic is gone.
    pub(crate) async fn delete(&mut self, topic: &Topic) {
        for place in Arc::new(topic.clone()).places() {
            self.context.world.history.removed(&place.at, i64::MAX);
        }
        loop {
            if let Ok(true) = self.try_delete(topic).await {
                self.context.world.count("topics deleted");
                return;
            }
            sleep(self.rng.millis(20..200)).await;
        }
    }

    /// Requests the deletion of records below an offset, once.
    pub(crate) async fn delete_records(&mut self, place: &SimPartition, offset: i64) {
        self.context.world.history.removed(&place.at, offset);
        self.context.world.promises(|promises| promises.bounds.record_deletion(&place.at, offset));
        self.try_delete_records(place, offset).await.ok(); // the promises allow either outcome
    }

    /// Looks up the leaders of a topic. This checks that their epochs only grow.
    pub(crate) async fn look_up_leaders(&mut self, topic: &Arc<Topic>) {
        self.contacts.look_up(topic).await.ok();
    }

    pub(super) fn check_error(&self, api: ApiKey, code: i16, expected: &[ErrorCode]) -> Result<(), ErrorCode> {
        self.context.check_error(&self.name, api, code, expected)
    }

    /// Requests the topic once, and looks it up. Returns `Ok(None)` if the broker can't say that the topic exists.
    async fn try_create(&mut self, new_topic: &NewTopic) -> Result<Option<Arc<Topic>>, NoResponse> {
        let configs = new_topic
            .configs
            .iter()
            .map(|(name, value)| CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value))));
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(&new_topic.name)))
            .with_num_partitions(new_topic.partitions)
            .with_replication_factor(new_topic.replicas)
            .with_configs(configs.collect());
        let request = CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(10_000);
        let address = self.contacts.any_broker().await;
        let (_, response) = self.contacts.call(&address, (4, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        let Some(result) = response.topics.first() else { return Ok(None) };
        // An earlier attempt may have succeeded.
        let checked = self.check_error(ApiKey::CreateTopics, result.error_code, &[ErrorCode::TopicAlreadyExists]);
        if !matches!(checked, Ok(()) | Err(ErrorCode::TopicAlreadyExists)) {
            return Ok(None);
        }
        // Version 10 is the first with topic ids.
        let request = |_| metadata_request(&new_topic.name);
        let (_, described) = self.contacts.call(&address, (10, i16::MAX), request, REQUEST_TIMEOUT).await?;
        let Some(topic) = described.topics.first().filter(|topic| topic.error_code == 0) else { return Ok(None) };
        let shape =
            (topic.partitions.len() as i32, topic.partitions.first().map_or(0, |it| it.replica_nodes.len() as i16));
        // In a cluster, a delayed request through another broker may have created an earlier topic with this name.
        let may_be_late = new_topic.nth > 0 && !self.context.fleet.is_alone();
        let is_as_wanted =
            shape.0 == new_topic.partitions && self.context.may_have_replicas(new_topic.replicas, shape.1 as usize);
        if !is_as_wanted && !may_be_late {
            let expected = (new_topic.partitions, new_topic.replicas);
            let what = format!("{} has {shape:?} partitions and replicas, not {expected:?}", new_topic.name);
            self.context.world.report(Rule::UnexpectedAnswer, what);
        }
        Ok(Some(Topic::new(&new_topic.name, TopicId(topic.topic_id), shape, new_topic.nth)))
    }

    /// Requests the deletion once. Returns true if the topic is gone.
    async fn try_delete(&mut self, topic: &Topic) -> Result<bool, NoResponse> {
        // Version 6 is the first with topic ids.
        let state = DeleteTopicState::default().with_name(None).with_topic_id(topic.id.0);
        let request = DeleteTopicsRequest::default().with_topics(vec![state]).with_timeout_ms(10_000);
        let address = self.contacts.any_broker().await;
        let (_, response) = self.contacts.call(&address, (6, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        let code = response.responses.first().map_or(-1, |result| result.error_code);
        let checked = self.check_error(ApiKey::DeleteTopics, code, &[]);
        // An earlier attempt may have succeeded.
        Ok(matches!(checked, Ok(()) | Err(ErrorCode::UnknownTopicId)))
    }

    async fn try_delete_records(&mut self, place: &SimPartition, offset: i64) -> Result<(), NoResponse> {
        let world = self.context.world.clone();
        let leader = self.contacts.leader(place).await.ok_or(NoResponse)?;
        let before = world.promises(|promises| promises.bounds.known_at_send(&place.at));
        let partition = DeleteRecordsPartition::default().with_partition_index(place.index).with_offset(offset);
        let name = TopicName(text(&place.topic.name));
        let topic = DeleteRecordsTopic::default().with_name(name).with_partitions(vec![partition]);
        let request = DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(5_000);
        let (_, response) = self.contacts.call(&leader.address, (0, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        let Some(result) = response.topics.first().and_then(|topic| topic.partitions.first()) else { return Ok(()) };
        if self.check_error(ApiKey::DeleteRecords, result.error_code, &[]).is_ok() {
            world.count("deletions of records");
            world.check(|promises| promises.bounds.check_start(&place.at, before, result.low_watermark));
            if result.low_watermark < offset {
                let what = format!(
                    "records of {} below {offset} were deleted, but it starts at {}",
                    place.at, result.low_watermark
                );
                world.report(Rule::StartMoved, what);
            }
        } else {
            self.contacts.forget_leader(place);
        }
        Ok(())
    }
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
