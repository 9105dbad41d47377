//! Keeps readers away from queues. A fetch from a queue delivers its records, which takes them from the workers.

use admin::source_topic;
use client::{Client, ClientError};
use model::ErrorCode;

use crate::failure::Failure;

/// Returns the source topic if `topic` is a queue.
pub async fn queue_source(client: &Client, topic: &str) -> Result<Option<String>, ClientError> {
    match source_topic(client, topic).await {
        // Tidelog allows this lookup for all users who may read the topic. Apache Kafka may deny it, but has no queues.
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Ok(None),
        source => source,
    }
}

/// Fails if `topic` is a queue.
pub async fn reject_queue(client: &Client, topic: &str) -> Result<(), Failure> {
    let Some(source) = queue_source(client, topic).await? else { return Ok(()) };
    Err(Failure::Invalid(format!(
        "the topic {topic} is a queue, whose records are for its workers; read {source} instead"
    )))
}
