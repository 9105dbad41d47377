//! Emptying a queue.

use client::{Client, ClientError, OffsetAt};

use super::{offsets_at, source_topic};

/// Makes a queue skip all records that are now in its source topic, including delayed ones. Records that workers hold
/// are not redelivered. The records stay in the topic.
///
/// # Errors
/// Returns the cluster's error, or an error if there is no such queue.
pub async fn purge_queue(client: &Client, queue: &str) -> Result<(), ClientError> {
    let source = source_topic(client, queue).await?;
    let source = source.ok_or_else(|| ClientError::Invalid(format!("{queue} is a topic, not a queue")))?;
    client.move_share_group(queue, &offsets_at(client, &source, OffsetAt::End).await?).await
}
