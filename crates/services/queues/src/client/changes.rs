//! Applies a client's change of the definitions, and gives a new queue its storage.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use amqp_routing::{Change, Definition, Destination, Name, QueueDefinition, Storage};
use backup_sync::{BackupSync, Confirmed};
use controller::{Layout, SubmitError, TopicImage, TopicSpec};
use model::{ErrorCode, TopicName};
use node::is_queue;
use push_queue::QueueId;
use queue_spec::MAX_RECORD_BYTES;
use security::{Operation, ResourceType};

use super::QueueClient;
use super::error::ClientError;
use crate::topics::has_own_topic;

/// The number of attempts while other clients create and delete the same topic.
const MAX_ATTEMPTS: usize = 5;

/// The place that must have a change before it is confirmed.
#[derive(Clone, Copy)]
pub(super) enum Scope {
    /// The change concerns a queue in memory, which no restore brings back.
    Memory,
    Backup,
}

impl Scope {
    fn of(queue: &QueueDefinition) -> Self {
        if queue.partition().is_some() { Scope::Backup } else { Scope::Memory }
    }

    pub(super) async fn confirmed<T>(self, backups: &BackupSync, change: impl Future<Output = T>) -> Confirmed<T> {
        match self {
            Scope::Memory => {
                backups.check_fence()?;
                Ok(change.await)
            }
            Scope::Backup => backups.confirmed(change).await,
        }
    }
}

impl QueueClient {
    /// Applies a change, which may need a new topic. Returns when all live brokers route by it.
    pub(super) async fn apply(&self, change: Change, topic: Option<TopicSpec>) -> Result<(), ClientError> {
        self.check_enabled()?;
        self.topology().check_routes(&change)?; // the controller does it only from `queue.version` 4 on
        let apply = async {
            self.service.apply_change(change.clone(), topic).await??;
            self.client().log_change(|| self.describe_change(&change));
            Ok(())
        };
        self.scope_of(&change).confirmed(&self.service.backups, apply).await?
    }

    /// Applies a change of the routing if that is needed, and otherwise confirms it.
    pub(super) async fn apply_if(&self, is_needed: bool, change: Change) -> Result<(), ClientError> {
        if is_needed { self.apply(change, None).await } else { self.confirm_applied(&change).await }
    }

    /// Replaces a definition. Fails with [`ChangeError::Conflict`](amqp_routing::ChangeError) if it has changed.
    pub(super) async fn replace(&self, old: Definition, new: Definition) -> Result<(), ClientError> {
        self.check_has_leases()?;
        self.apply_if(old != new, Change::Replace(Box::new([old, new]))).await
    }

    /// Confirms a change that is applied already. Other brokers may not know it yet.
    async fn confirm_applied(&self, change: &Change) -> Result<(), ClientError> {
        self.service.spread_to_present().await;
        self.confirm_existing(self.scope_of(change)).await
    }

    /// Confirms definitions that need no change. Another client may have made them a moment ago, and still wait for the
    /// backup.
    pub(super) async fn confirm_existing(&self, scope: Scope) -> Result<(), ClientError> {
        match scope {
            Scope::Memory => Ok(self.service.backups.check_fence()?),
            Scope::Backup => Ok(self.service.backups.confirm_image().await?),
        }
    }

    fn scope_of(&self, change: &Change) -> Scope {
        match change {
            Change::Declare(Definition::Queue(queue)) | Change::AlterQueue(queue) => Scope::of(queue),
            Change::Declare(Definition::Binding(binding)) | Change::Unbind(binding) => match binding.destination {
                Destination::Queue(id) => self.scope_of_queue(id),
                Destination::Exchange(_) => Scope::Backup,
            },
            Change::Replace(both) => self.scope_of(&Change::Declare(both[1].clone())),
            _ => Scope::Backup,
        }
    }

    pub(super) fn scope_of_queue(&self, id: QueueId) -> Scope {
        self.topology().queue_by_id(id).map_or(Scope::Backup, |queue| Scope::of(queue))
    }

    /// Creates a queue in this broker's memory, unless its name is taken.
    pub(super) async fn create_in_memory(&self, queue: QueueDefinition) -> Result<(), ClientError> {
        if let Some(connection) = self.connection.as_ref().filter(|_| queue.exclusive_to.is_some()) {
            connection.has_exclusive_queues.store(true, Ordering::Relaxed);
        }
        let storage = Storage::Memory { broker: self.service.id(), process: self.service.push.process };
        self.apply(declare(QueueDefinition { storage, ..queue }), None).await
    }

    /// Creates a queue on the topic that has its name, or on a new one. Does nothing if the queue's name is taken.
    pub(super) async fn create_on_topic(&self, mut queue: QueueDefinition) -> Result<(), ClientError> {
        self.wait_for_mutation_quota().await;
        for _ in 0..MAX_ATTEMPTS {
            let image = self.service.image();
            if image.topology().queue(&queue.name).is_some() {
                return self.confirm_applied(&declare(queue)).await;
            }
            let mut name = queue.name.topic_name();
            if has_own_topic(&image, name.as_str()) {
                let reason = "a queue for Kafka clients has this name; repeat its `tidelog queue create`, or delete it";
                return Err(ClientError::NoTopic(queue.name, reason.to_owned()));
            }
            let is_taken =
                image.topic(name.as_str()).is_some_and(|it| image.topology().queue_of_topic(it.id).is_some());
            if is_taken || image.colliding_topic(&name).is_some() {
                name = queue.name.suffixed_topic_name();
            }
            let new_topic = match image.topic(name.as_str()) {
                Some(topic) => {
                    self.check_existing(&queue.name, topic)?;
                    queue.storage = Storage::Topic { id: topic.id, is_owned: false };
                    queue.options.empty_timeout_ms = None; // the topic has other writers
                    None
                }
                None => Some(self.topic_spec(name)),
            };
            match self.apply(declare(queue.clone()), new_topic).await {
                Err(ClientError::Controller(SubmitError::Rejected(rejection))) => {
                    let is_race =
                        matches!(rejection.code, ErrorCode::TopicAlreadyExists | ErrorCode::InvalidTopicException);
                    if !is_race && !rejection.is_stale() {
                        return Err(ClientError::NoTopic(queue.name, rejection.message));
                    }
                }
                result => return result,
            }
        }
        Err(ClientError::NoTopic(queue.name, "the name of its topic is taken; choose another name".to_owned()))
    }

    /// Checks that a queue can deliver the records of an existing topic.
    fn check_existing(&self, queue: &Name, topic: &Arc<TopicImage>) -> Result<(), ClientError> {
        let name = &topic.name;
        let partitions = topic.partitions.len();
        if !self.client().permissions(&self.service.image()).authorize(
            Operation::Read,
            ResourceType::Topic,
            name.as_str(),
        ) {
            return Err(ClientError::TopicDenied(queue.clone(), name.clone()));
        }
        let problem = if is_queue(topic) {
            "is a queue for Kafka's clients".to_owned()
        } else if partitions != 1 {
            format!("has {partitions} partitions, and a queue needs one")
        } else if self.service.topics.settings(topic).config.cleanup_policy.compact {
            "is compacted, which would delete messages".to_owned()
        } else {
            return Ok(());
        };
        Err(ClientError::NoTopic(queue.clone(), format!("the topic {name} {problem}; choose another name")))
    }

    fn topic_spec(&self, name: TopicName) -> TopicSpec {
        let mut configs = self.service.new_topic_settings();
        configs.insert("cleanup.policy".to_owned(), "delete".to_owned());
        configs.insert("max.message.bytes".to_owned(), MAX_RECORD_BYTES.to_string());
        self.service.use_queue_segments(&mut configs);
        let replication_factor = self.service.layout_defaults().replication_factor;
        TopicSpec { name, layout: Layout::Spread { partitions: 1, replication_factor }, configs }
    }

    /// Describes a change for the audit log.
    fn describe_change(&self, change: &Change) -> String {
        let (verb, binding) = match change {
            Change::Declare(Definition::Exchange(name, _)) => return format!("declared exchange {name}"),
            Change::Declare(Definition::Queue(queue)) => return format!("declared queue {}", queue.name),
            Change::AlterQueue(queue) => return format!("altered queue {}", queue.name),
            Change::Replace(both) => match &both[1] {
                Definition::Exchange(name, _) => return format!("altered exchange {name}"),
                Definition::Queue(queue) => return format!("altered queue {}", queue.name),
                Definition::Binding(binding) => ("rebound", binding),
                other => return self.describe_change(&Change::Declare(other.clone())),
            },
            Change::Declare(Definition::Policy(name, _)) => return format!("set policy {name}"),
            Change::Declare(Definition::Vhost(name, _)) => return format!("declared vhost '{name}'"),
            Change::DeletePolicy(name) => return format!("deleted policy {name}"),
            Change::DeleteVhost(name) => return format!("deleted vhost '{name}'"),
            Change::Declare(Definition::Awaited(name)) => return format!("awaited queue {name}"),
            Change::PruneAwaited => return "forgot the names of deleted queues".to_owned(),
            Change::KeepTopic(_) => return "kept the topic of a queue".to_owned(),
            Change::DeleteExchange { name, .. } => return format!("deleted exchange {name}"),
            Change::DeleteQueues(ids) => return format!("deleted {} queues", ids.len()),
            Change::Declare(Definition::Binding(binding)) => ("bound", binding),
            Change::Unbind(binding) => ("unbound", binding),
        };
        let destination = self.topology().destination_of(binding).map(|it| it.name.clone());
        format!(
            "{verb} '{}' and exchange {} with key '{}'",
            destination.unwrap_or_default(),
            binding.source,
            binding.key
        )
    }
}

fn declare(queue: QueueDefinition) -> Change {
    Change::Declare(Definition::Queue(Arc::new(queue)))
}
