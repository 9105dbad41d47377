//! The messages of a queue by their state, in the same terms for every kind of queue.

use client::{Client, ClientError, GroupMember, ShareFigures, SharePartition};
use config::AMQP_GROUP_PREFIX;
use serde::Serialize;

use super::{Queue, max_workers};
use crate::AmqpQueue;

/// The state of a queue at one time.
#[derive(Default)]
pub struct QueueStatus {
    /// The topics with the messages. A temporary queue has none.
    pub topics: Vec<String>,
    /// The progress in each partition of these topics.
    pub partitions: Vec<SharePartition>,
    /// The messages by their state.
    pub counts: MessageCounts,
    /// The number of dead letters. `None` if the queue keeps none, or if they can't be counted.
    pub dead_letters: Option<i64>,
    /// The maximum number of Kafka consumers. Only a queue from `tidelog queue create` has one.
    pub max_workers: Option<usize>,
    /// The members of its share group.
    pub(super) members: Vec<GroupMember>,
}

/// The number of messages in each state, where it is known. Apache Kafka reports only their sum. The names of the fields
/// are keys in the console's JSON.
#[derive(Clone, Copy, Default, Serialize)]
pub struct MessageCounts {
    /// All unfinished messages.
    pub left: Option<i64>,
    /// The messages that wait for a worker.
    pub ready: Option<i64>,
    /// The messages in flight.
    pub in_work: Option<i64>,
    /// The messages that are not due yet.
    pub delayed: Option<i64>,
    /// The messages whose dead letters are not stored yet.
    pub failed: Option<i64>,
}

impl Queue {
    /// Returns the status.
    ///
    /// # Errors
    /// Fails if a share group does not exist, or can't be described.
    pub async fn status(&self, client: &Client) -> Result<QueueStatus, ClientError> {
        let mut status = self.summary(client).await?;
        match (self, &status.topics[..]) {
            (Queue::Share(name), _) => status.members = client.share_members(name).await.unwrap_or_default(),
            // This needs an ACL for the group, which users of AMQP may lack. The counts are known without it.
            (Queue::Amqp(_), [topic]) => {
                status.partitions = client.share_group(&format!("{AMQP_GROUP_PREFIX}{topic}")).await.unwrap_or_default()
            }
            (Queue::Amqp(_), _) => {}
        }
        Ok(status)
    }

    /// Like [`status`](Self::status), but omits the members of a share group, and the partition of an AMQP queue.
    pub async fn summary(&self, client: &Client) -> Result<QueueStatus, ClientError> {
        match self {
            Queue::Share(name) => {
                let (partitions, max_workers, dead_letters) =
                    tokio::join!(client.share_group(name), max_workers(client, name), self.count_dead_letters(client));
                let partitions = partitions?;
                Ok(QueueStatus {
                    topics: topics_of(&partitions),
                    counts: MessageCounts::of(&partitions),
                    dead_letters: dead_letters.ok().flatten(),
                    max_workers: max_workers.ok().flatten(),
                    partitions,
                    members: Vec::new(),
                })
            }
            Queue::Amqp(queue) => Ok(QueueStatus {
                topics: queue.topic().map(str::to_owned).into_iter().collect(),
                counts: MessageCounts::of_amqp(queue),
                dead_letters: queue.count_dead_letters(client).await,
                ..QueueStatus::default()
            }),
        }
    }
}

impl QueueStatus {
    /// Returns the timestamp of the oldest unfinished message, and its partition.
    pub fn oldest(&self) -> Option<(i64, &SharePartition)> {
        let oldest = self.partitions.iter().filter_map(|it| Some((it.figures?.oldest_ms, it)));
        oldest.filter(|(ms, _)| *ms >= 0).min_by_key(|(ms, _)| *ms)
    }
}

impl MessageCounts {
    /// Adds up partitions. A sum is unknown if it is unknown for any of them.
    pub fn of(partitions: &[SharePartition]) -> Self {
        let sum = |figure: fn(&ShareFigures) -> i64| partitions.iter().map(|it| it.figures.as_ref().map(figure)).sum();
        MessageCounts {
            left: partitions.iter().map(|it| it.lag).sum(),
            ready: sum(|it| it.ready),
            in_work: sum(|it| it.acquired),
            delayed: sum(|it| it.later),
            failed: sum(|it| it.failed),
        }
    }

    fn of_amqp(queue: &AmqpQueue) -> Self {
        let figure = |key: &str| queue.details[key].as_i64();
        MessageCounts {
            left: figure("messages"),
            ready: figure("messages_ready"),
            in_work: figure("messages_unacknowledged"),
            // Earlier versions don't report this figure.
            delayed: figure("messages").map(|_| figure("messages_delayed").unwrap_or(0)),
            failed: figure("messages_dlx"),
        }
    }
}

/// Returns the topics of a share group's partitions, which are sorted.
pub(super) fn topics_of(partitions: &[SharePartition]) -> Vec<String> {
    let mut topics: Vec<String> = partitions.iter().map(|it| it.topic.clone()).collect();
    topics.dedup();
    topics
}
