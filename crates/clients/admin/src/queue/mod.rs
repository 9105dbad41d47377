//! Queues. A queue delivers each message of a topic to one worker. [`Queue`] has the operations for every kind.
//!
//! A queue from `tidelog queue create` is a share group, and a topic with the same name from which Kafka clients read the
//! records of another topic (its source).

use std::collections::BTreeMap;

use client::{Client, ClientError, OffsetAt, Resource, Topic, TopicPartition};
use config::{QUEUE_SOURCE, own_topic_name};

mod any;
mod create;
mod dead_letters;
mod fallback;
mod redrive;
mod seek;
mod status;
mod workers;

pub use any::Queue;
pub use create::create_queue;
pub use dead_letters::{
    DeadLetter, PendingDeadLetters, dead_letter_topic, dead_letters_left, drop_dead_letters, parse_dead_letter,
    queue_of_dead_letter, take_dead_letter,
};
pub use redrive::{Redriven, redrive_one};
pub use status::{MessageCounts, QueueStatus};
pub use workers::{ConnectedWorkers, Worker};

/// Returns a queue's maximum number of workers, which is the partition count of its own topic. Returns `None` for a
/// share group without such a topic.
async fn max_workers(client: &Client, queue: &str) -> Result<Option<usize>, ClientError> {
    let topic = match client.topic(queue).await {
        Err(ClientError::UnknownTopic { .. }) => return Ok(None),
        topic => topic?,
    };
    Ok(source_topic(client, queue).await?.map(|_| topic.partitions.len()))
}

/// Returns the topic whose records a queue delivers, or `None` if `topic` is not a queue.
///
/// # Errors
/// Returns the cluster's error.
pub async fn source_topic(client: &Client, topic: &str) -> Result<Option<String>, ClientError> {
    // Only this setting is requested, because any user who may read the topic may see it.
    let source = client.setting(&Resource::Topic(topic.to_owned()), QUEUE_SOURCE).await?;
    Ok(source.and_then(|setting| setting.value).filter(|source| !source.is_empty()))
}

/// Returns the problem of a queue whose source topic was deleted, with the fix.
pub async fn missing_source(client: &Client, queue: &str) -> Option<String> {
    // A plain share group has no topic with its name, so the lookup may fail.
    let source = source_topic(client, queue).await.ok()??;
    let Err(ClientError::UnknownTopic { .. }) = client.topic(&source).await else { return None };
    // Retention keeps unfinished jobs only in a topic that was created with the queue.
    let is_own = source == own_topic_name(queue);
    let fix = if is_own { "delete the queue, and create it again" } else { "create the topic, or delete the queue" };
    Some(format!("its source topic {source} does not exist: {fix}"))
}

/// Maps each queue among these topics to its source topic, for display. It omits those whose settings can't be read.
pub async fn sources_of_queues(client: &Client, topics: &[Topic]) -> BTreeMap<String, String> {
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let sources = client.settings_of_topics(&names, &[QUEUE_SOURCE]).await.unwrap_or_default().into_iter();
    sources.filter_map(|(name, mut all)| Some((name, all.remove(QUEUE_SOURCE).filter(|it| !it.is_empty())?))).collect()
}

/// Returns the start or end offset of each partition of a topic.
async fn offsets_at(
    client: &Client,
    topic: &Topic,
    at: OffsetAt,
) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
    let offsets = client.list_offsets(topic, &topic.choose(&[])?, at).await?;
    Ok(offsets.into_iter().map(|(partition, offset)| ((topic.name.clone(), partition), offset)).collect())
}
