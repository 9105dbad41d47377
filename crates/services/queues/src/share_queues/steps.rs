//! The steps that several operations share. Topics and settings are changed through their own services, which check the ACLs
//! again, charge the quota and write the audit log.

use std::sync::Arc;

use access::Client;
use config::{ALLOWS_DEAD_LETTERS, DEAD_LETTER_TOPIC, Owner};
use controller::{Layout, Rejection, Settings, TopicImage, TopicSpec};
use model::{ErrorCode, TopicName};
use node::{accepts_dead_letters, check_keeps_dead_letters};
use queue_spec::{DeadLetterRoute, QueueSpec, ShareParts};
use security::{Operation, ResourceType};
use settings::resource_type::TOPIC;
use settings::{ConfigChange, Operation as Edit, require_dead_letter_topic};

use super::error::ShareQueueError;
use crate::service::Queues;
use crate::topics::topic_created_for;

/// The room for the headers that a dead letter has besides those of its record.
const DEAD_LETTER_HEADER_BYTES: i32 = 4096;

/// The partition count or replication factor that stands for the broker's default.
pub(super) const DEFAULT: i16 = -1;

impl Queues {
    /// Returns the stored form of a definition. Dead letters for another queue go to that queue's own topic.
    pub(super) fn parts_of(&self, spec: &QueueSpec) -> Result<ShareParts, Rejection> {
        let mut spec = spec.clone();
        if let Some(DeadLetterRoute::Queue(name)) = &spec.dead_letters {
            let (image, name) = (self.image(), spec.name.sibling(name.clone()));
            let missing = || format!("dead letters need a queue with a topic of its own, and {name} is none");
            let topic = topic_created_for(&image, &name).ok_or_else(missing).map_err(Rejection::invalid_request)?;
            spec.dead_letters = Some(DeadLetterRoute::Topic(topic.name.to_string()));
        }
        spec.to_parts().map_err(Rejection::invalid_request)
    }

    /// Returns a topic that the client may create, and that the controller would accept now.
    pub(super) fn plan_topic(
        &self,
        client: Client<'_>,
        name: &str,
        (partitions, replicas): (i32, i16),
        settings: impl IntoIterator<Item = (String, String)>,
    ) -> Result<TopicSpec, Rejection> {
        require_create(client, name)?;
        let name = TopicName::parse(name).map_err(|err| Rejection::invalid_request(err.to_string()))?;
        let layout = Layout::from_request(partitions, replicas, Vec::new(), self.layout_defaults())?;
        let spec = TopicSpec { name, layout, configs: self.settings_for_new(settings) };
        match self.metadata.check_topic(&spec) {
            Err(rejection) if rejection.code != ErrorCode::TopicAlreadyExists => Err(rejection),
            _ => Ok(spec),
        }
    }

    /// Creates a topic. Returns the topic that has its name, if there is one already.
    pub(super) async fn create_unless_taken(
        &self,
        client: Client<'_>,
        spec: TopicSpec,
    ) -> Result<Option<Arc<TopicImage>>, ShareQueueError> {
        let name = spec.name.clone();
        if let Some(existing) = self.image().topic(name.as_str()) {
            return Ok(Some(existing.clone()));
        }
        match only(self.metadata.create_topics(&mut client.mutations(true), vec![Ok(spec)], false).await?) {
            Err(rejection) if rejection.code == ErrorCode::TopicAlreadyExists => {
                self.metadata.current_image().await?.topic(name.as_str()).cloned().map(Some).ok_or(rejection.into())
            }
            created => Ok(created.map(|_| None)?),
        }
    }

    /// Returns a queue's dead-letter topic, if it has one that the client can make accept them.
    pub(super) fn plan_dead_letters(
        &self,
        client: Client<'_>,
        parts: &ShareParts,
        replicas: i16,
    ) -> Result<Option<TopicSpec>, Rejection> {
        let Some(name) = parts.dead_letters() else { return Ok(None) };
        let settings = DEAD_LETTER_TOPIC.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let source_limit =
            self.image().topic(&parts.source).map(|it| self.topics.settings(it).config.max_message_bytes);
        let is_raised = |bytes: &i32| *bytes > self.config().topic_defaults().max_message_bytes;
        let limit = source_limit.filter(is_raised).map(|bytes| bytes.saturating_add(DEAD_LETTER_HEADER_BYTES));
        let settings =
            settings.into_iter().chain(limit.map(|bytes| ("max.message.bytes".to_owned(), bytes.to_string())));
        let spec = self.plan_topic(client, name, (DEFAULT.into(), replicas), settings)?;
        require_dead_letter_topic(client, &self.image(), name)?;
        if let Some(existing) = self.image().topic(name) {
            if !accepts_dead_letters(existing) {
                require_on_topic(client, Operation::AlterConfigs, name)?;
            }
            let checked = check_keeps_dead_letters(existing, &self.config());
            checked.map_err(|reason| Rejection::new(ErrorCode::InvalidConfig, reason))?;
        }
        Ok(Some(spec))
    }

    /// Creates a planned dead-letter topic, or makes the existing one accept dead letters.
    pub(super) async fn prepare_dead_letters(
        &self,
        client: Client<'_>,
        planned: Option<TopicSpec>,
    ) -> Result<(), ShareQueueError> {
        let Some(spec) = planned else { return Ok(()) };
        let existing = self.create_unless_taken(client, spec).await?;
        let Some(topic) = existing.filter(|topic| !accepts_dead_letters(topic)) else { return Ok(()) };
        let allowed = Settings::from([(ALLOWS_DEAD_LETTERS.to_owned(), "true".to_owned())]);
        self.change_settings(client, &[difference(TOPIC, topic.name.as_str(), &Settings::new(), &allowed)], false).await
    }

    /// Checks that the client may give a queue's group its settings, and that their values are valid.
    pub(super) fn check_group_settings(&self, client: Client<'_>, parts: &ShareParts) -> Result<(), Rejection> {
        require_on_group(client, Operation::AlterConfigs, &parts.name)?;
        let checked = Owner::Group.check_new(&parts.group_settings, &self.config());
        checked.map_err(|err| Rejection::new(err.code(), err.to_string()))
    }

    pub(super) async fn change_settings(
        &self,
        client: Client<'_>,
        changes: &[ConfigChange],
        validate_only: bool,
    ) -> Result<(), ShareQueueError> {
        Ok(self.settings_service.alter(client, changes, validate_only).await?.into_iter().collect::<Result<(), _>>()?)
    }

    /// Returns the number of a topic's replicas. The other topics of a queue get as many as its source.
    pub(super) fn replicas_of(&self, topic: &str) -> i16 {
        let image = self.image();
        let replicas = image.topic(topic).and_then(|topic| topic.partitions.first()).map(|it| image.replicas(it).len());
        replicas.and_then(|count| count.try_into().ok()).filter(|count| *count > 0).unwrap_or(DEFAULT)
    }
}

/// Returns the change that turns the settings `old` into `new`, and leaves all others alone.
pub(super) fn difference(kind: i8, name: &str, old: &Settings, new: &Settings) -> ConfigChange {
    let set = new.iter().filter(|(name, value)| old.get(*name) != Some(value));
    let set = set.map(|(name, value)| (name.clone(), Edit::Set(Some(value.clone()))));
    let deleted = old.keys().filter(|name| !new.contains_key(*name)).map(|name| (name.clone(), Edit::Delete));
    ConfigChange { kind, name: name.to_owned(), replace: false, settings: set.chain(deleted).collect() }
}

/// Checks that the client may send to the queue that gets its dead letters, as for a push queue.
pub(super) fn require_route(client: Client<'_>, spec: &QueueSpec) -> Result<(), Rejection> {
    let Some(DeadLetterRoute::Queue(name)) = &spec.dead_letters else { return Ok(()) };
    require_on_topic(client, Operation::Write, spec.name.sibling(name.clone()).topic_name().as_str())
}

pub(super) fn require_create(client: Client<'_>, topic: &str) -> Result<(), Rejection> {
    let allowed = client.permissions(&client.access.image()).require_create_topic(topic);
    allowed.map_err(|code| denied(code, Operation::Create, "topic", topic))
}

pub(super) fn require_on_topic(client: Client<'_>, operation: Operation, name: &str) -> Result<(), Rejection> {
    client.require(operation, ResourceType::Topic, name).map_err(|code| denied(code, operation, "topic", name))
}

pub(super) fn require_on_group(client: Client<'_>, operation: Operation, name: &str) -> Result<(), Rejection> {
    client.require(operation, ResourceType::Group, name).map_err(|code| denied(code, operation, "group", name))
}

fn denied(code: ErrorCode, operation: Operation, kind: &str, name: &str) -> Rejection {
    Rejection::new(code, format!("it needs an ACL for {operation:?} on the {kind} {name}"))
}

fn only<T>(mut results: Vec<T>) -> T {
    results.pop().expect("each item has a result")
}
