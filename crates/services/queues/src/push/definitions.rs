//! Creates queues, and changes exchanges and bindings for a client. A change is rejected on a fenced broker. It returns
//! when all live brokers route by it and the backup allows its confirmation, and it is written to the audit log.

use std::sync::Arc;
use std::time::Duration;

use access::Client;
use amqp_routing::{Change, ChangeError, Definition, Destination, QueueDefinition, Storage};
use backup_sync::Unconfirmed;
use controller::{Layout, SubmitError, TopicImage, TopicSpec};
use model::{ErrorCode, TopicName};
use node::is_queue;
use security::{Operation, ResourceType};
use tokio::time::sleep;

use crate::service::Queues;

/// The number of attempts while other clients create and delete the same topic.
const MAX_ATTEMPTS: usize = 5;

/// The reason why a definition was not changed, or why the change is not confirmed.
#[derive(Debug)]
pub enum DefinitionError {
    /// The change contradicts the existing definitions.
    Invalid(ChangeError),
    /// The queue can't have a topic, for this reason.
    NoTopic(String),
    /// The topic with the queue's name exists, and the client may not read it.
    TopicDenied(TopicName),
    /// The controller is not available.
    Unavailable(SubmitError),
    /// The backup allows no confirmation.
    Unconfirmed(Unconfirmed),
}

impl Queues {
    /// Applies a change.
    pub async fn change_definitions(&self, client: Client<'_>, change: Change) -> Result<(), DefinitionError> {
        self.apply_for_client(client, change, None).await
    }

    /// Creates a queue in this broker's memory, unless its name is taken.
    pub async fn create_in_memory(&self, client: Client<'_>, queue: QueueDefinition) -> Result<(), DefinitionError> {
        let storage = Storage::Memory { broker: self.id(), process: self.push.process };
        self.change_definitions(client, declare(QueueDefinition { storage, ..queue })).await
    }

    /// Creates a queue on the topic that has its name, or on a new one for records of up to `max_record_bytes`. Does
    /// nothing if the queue's name is taken.
    pub async fn create_on_topic(
        &self,
        client: Client<'_>,
        mut queue: QueueDefinition,
        max_record_bytes: usize,
    ) -> Result<(), DefinitionError> {
        let mut mutations = client.mutations(false);
        mutations.allow(1);
        if mutations.wait_ms > 0 {
            sleep(Duration::from_millis(mutations.wait_ms.unsigned_abs().into())).await;
        }
        for _ in 0..MAX_ATTEMPTS {
            let image = self.image();
            if image.topology().queue(&queue.name).is_some() {
                // Another client has just created it, so it may not be in the bucket yet.
                return self.backups.confirmed(async {}).await.map_err(DefinitionError::Unconfirmed);
            }
            let mut name = queue.name.topic_name();
            let is_taken =
                image.topic(name.as_str()).is_some_and(|it| image.topology().queue_of_topic(it.id).is_some());
            if is_taken || image.colliding_topic(&name).is_some() {
                name = queue.name.suffixed_topic_name();
            }
            let new_topic = match image.topic(name.as_str()) {
                Some(topic) => {
                    self.check_existing(client, topic)?;
                    queue.storage = Storage::Topic { id: topic.id, is_owned: false };
                    None
                }
                None => Some(self.topic_spec(name, max_record_bytes)),
            };
            match self.apply_for_client(client, declare(queue.clone()), new_topic).await {
                Err(DefinitionError::Unavailable(SubmitError::Rejected(rejection))) => {
                    let is_race =
                        matches!(rejection.code, ErrorCode::TopicAlreadyExists | ErrorCode::InvalidTopicException);
                    if !is_race && !rejection.is_stale() {
                        return Err(DefinitionError::NoTopic(rejection.message));
                    }
                }
                result => return result,
            }
        }
        Err(DefinitionError::NoTopic("the name of its topic is taken; choose another name".to_owned()))
    }

    /// Deletes the exclusive queues of a connection that ends. Returns false after a failure.
    pub async fn delete_exclusive_queues(&self, connection: u64) -> bool {
        let image = self.image();
        let own = image.topology().queues().filter(|queue| queue.exclusive_to == Some(connection));
        self.apply_change(Change::DeleteQueues(own.map(|queue| queue.id).collect()), None).await.is_ok()
    }

    async fn apply_for_client(
        &self,
        client: Client<'_>,
        change: Change,
        topic: Option<TopicSpec>,
    ) -> Result<(), DefinitionError> {
        let apply = async {
            let applied = self.apply_change(change.clone(), topic).await.map_err(DefinitionError::Unavailable)?;
            applied.map_err(DefinitionError::Invalid)?;
            client.log_change(|| self.describe_change(&change));
            Ok(())
        };
        self.backups.confirmed(apply).await.map_err(DefinitionError::Unconfirmed)?
    }

    /// Applies a change that no client waits for, and returns when all live brokers know it.
    pub(super) async fn apply_change(
        &self,
        change: Change,
        topic: Option<TopicSpec>,
    ) -> Result<Result<(), ChangeError>, SubmitError> {
        let result = self.controller.change_topology(change, topic).await?;
        self.spread_to_present().await;
        Ok(result)
    }

    /// Checks that a queue can deliver the records of an existing topic.
    fn check_existing(&self, client: Client<'_>, topic: &Arc<TopicImage>) -> Result<(), DefinitionError> {
        let (name, partitions) = (&topic.name, topic.partitions.len());
        if !client.authorize(&self.image(), Operation::Read, ResourceType::Topic, name.as_str()) {
            return Err(DefinitionError::TopicDenied(name.clone()));
        }
        let problem = if is_queue(topic) {
            "is a queue for Kafka's clients".to_owned()
        } else if partitions != 1 {
            format!("has {partitions} partitions, and a queue needs one")
        } else if self.topics.settings(topic).config.cleanup_policy.compact {
            "is compacted, which would delete messages".to_owned()
        } else {
            return Ok(());
        };
        Err(DefinitionError::NoTopic(format!("the topic {name} {problem}; choose another name")))
    }

    fn topic_spec(&self, name: TopicName, max_record_bytes: usize) -> TopicSpec {
        let mut configs = self.new_topic_settings();
        configs.insert("cleanup.policy".to_owned(), "delete".to_owned());
        configs.insert("max.message.bytes".to_owned(), max_record_bytes.to_string());
        let replication_factor = self.layout_defaults().replication_factor;
        TopicSpec { name, layout: Layout::Spread { partitions: 1, replication_factor }, configs }
    }

    /// Describes a change for the audit log.
    fn describe_change(&self, change: &Change) -> String {
        let (verb, binding) = match change {
            Change::Declare(Definition::Exchange(name, _)) => return format!("declared exchange {name}"),
            Change::Declare(Definition::Queue(queue)) => return format!("declared queue {}", queue.name),
            Change::DeleteExchange { name, .. } => return format!("deleted exchange {name}"),
            Change::DeleteQueues(ids) => return format!("deleted {} queues", ids.len()),
            Change::Declare(Definition::Binding(binding)) => ("bound", binding),
            Change::Unbind(binding) => ("unbound", binding),
        };
        let destination = match &binding.destination {
            Destination::Queue(id) => self.image().topology().queue_by_id(*id).map(|queue| queue.name.name.clone()),
            Destination::Exchange(name) => Some(name.name.clone()),
        };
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
