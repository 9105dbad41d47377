//! Creates a queue: in memory, on a new topic, or on the topic that has its name already.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use amqp::{Backend, Code, Exception, MAX_RECORD_BYTES};
use amqp_routing::{Change, Definition, Name, QueueDefinition, Storage};
use controller::{Layout, SubmitError, TopicImage, TopicSpec};
use model::{ErrorCode, TopicName};
use tokio::time::sleep;

use super::backend::{Connection, not_changed};
use crate::queues::is_queue;

/// The number of attempts while other clients create and delete the same topic.
const MAX_ATTEMPTS: usize = 5;

impl Connection {
    pub(super) async fn create_in_memory(&self, queue: QueueDefinition) -> Result<(), Exception> {
        let broker = self.broker();
        self.has_exclusive_queues.fetch_or(queue.exclusive_to.is_some(), Ordering::Relaxed);
        let storage = Storage::Memory { broker: broker.id(), process: broker.messaging.process };
        Ok(broker.change_topology(declare(QueueDefinition { storage, ..queue }), None).await.map_err(not_changed)??)
    }

    pub(super) async fn create_on_topic(&self, mut queue: QueueDefinition) -> Result<(), Exception> {
        let broker = self.broker();
        let mut mutations = self.context().mutations(i16::MAX);
        mutations.allow(1);
        if mutations.wait_ms > 0 {
            sleep(Duration::from_millis(mutations.wait_ms.unsigned_abs().into())).await;
        }
        for _ in 0..MAX_ATTEMPTS {
            let image = broker.image();
            let name = queue.name.topic_name();
            if image.topology().queue(&queue.name).is_some() {
                return Ok(());
            }
            let is_taken =
                image.topic(name.as_str()).is_some_and(|it| image.topology().queue_of_topic(it.id).is_some());
            let name = if is_taken || image.colliding_topic(&name).is_some() {
                queue.name.suffixed_topic_name()
            } else {
                name
            };
            let new_topic = match image.topic(name.as_str()) {
                Some(topic) => {
                    self.check_existing(&queue.name, topic)?;
                    queue.storage = Storage::Topic { id: topic.id, is_owned: false };
                    None
                }
                None => Some(self.topic_spec(name)),
            };
            let is_race = |code| matches!(code, ErrorCode::TopicAlreadyExists | ErrorCode::InvalidTopicException);
            match broker.change_topology(declare(queue.clone()), new_topic).await {
                Ok(result) => return Ok(result?),
                Err(SubmitError::Rejected(rejection)) if rejection.is_stale() || is_race(rejection.code) => {}
                Err(SubmitError::Rejected(rejection)) => return Err(unsuitable(&queue.name, &rejection.message)),
                Err(err) => return Err(not_changed(err)),
            }
        }
        Err(unsuitable(&queue.name, "the name of its topic is taken; choose another name"))
    }

    /// Checks that a queue can deliver the records of an existing topic.
    fn check_existing(&self, queue: &Name, topic: &Arc<TopicImage>) -> Result<(), Exception> {
        let name = &topic.name;
        let partitions = topic.partitions.len();
        if !self.may_read_topic(name.as_str()) {
            let reason =
                format!("access to queue {queue} refused: it needs an ACL for Read on the existing topic {name}");
            return Err(Code::AccessRefused.because(reason));
        }
        let problem = if is_queue(topic) {
            "is a queue for Kafka's clients".to_owned()
        } else if partitions != 1 {
            format!("has {partitions} partitions, and a queue needs one")
        } else if self.broker().topics.settings(topic).config.cleanup_policy.compact {
            "is compacted, which would delete messages".to_owned()
        } else {
            return Ok(());
        };
        Err(unsuitable(queue, &format!("the topic {name} {problem}; choose another name")))
    }

    fn topic_spec(&self, name: TopicName) -> TopicSpec {
        let mut configs = self.broker().new_topic_settings();
        configs.insert("cleanup.policy".to_owned(), "delete".to_owned());
        configs.insert("max.message.bytes".to_owned(), MAX_RECORD_BYTES.to_string());
        let replication_factor = self.broker().layout_defaults().replication_factor;
        TopicSpec { name, layout: Layout::Spread { partitions: 1, replication_factor }, configs }
    }
}

fn declare(queue: QueueDefinition) -> Change {
    Change::Declare(Definition::Queue(Arc::new(queue)))
}

fn unsuitable(queue: &Name, reason: &str) -> Exception {
    Code::PreconditionFailed.because(format!("cannot create queue {queue}: {reason}"))
}
