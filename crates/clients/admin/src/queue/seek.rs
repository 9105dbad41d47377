//! Purging and replaying. Both move a share group in its topics, and leave the records where they are.

use std::collections::BTreeMap;

use client::{Client, ClientError, OffsetAt, TopicPartition};

use super::status::topics_of;
use super::{offsets_at, source_topic};
use crate::{Reset, Target, reset_offsets};

/// Makes a share group skip all records that are now in its topics, including delayed ones. Records that workers hold
/// are not redelivered.
pub(super) async fn purge(client: &Client, group: &str) -> Result<(), ClientError> {
    let topics = source_topics(client, group).await?;
    client.move_share_group(group, &ends_of(client, &topics).await?).await
}

/// Makes the share group of `queue` continue at a position of its topics, and returns the new offsets.
pub(super) async fn replay(
    client: &Client,
    queue: &str,
    group: &str,
    topics: &[String],
    from: Target,
) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
    let partitions: Vec<TopicPartition> = ends_of(client, topics).await?.into_keys().collect();
    // The offsets of different partitions are unrelated, so one offset would skip arbitrary messages in the others.
    if matches!(from, Target::Offset(_)) && partitions.len() > 1 {
        let reason =
            format!("{queue} reads {} partitions, so an offset is ambiguous: use start or a time", partitions.len());
        return Err(ClientError::Invalid(reason));
    }
    let planned = reset_offsets(client, &BTreeMap::new(), &partitions, Reset::To(from)).await?;
    let offsets: BTreeMap<_, _> = planned.into_iter().map(|(partition, offset)| (partition, offset.to)).collect();
    if offsets == ends_of(client, topics).await? {
        let reason = format!("{queue} has no message at or after that position; choose an earlier one");
        return Err(ClientError::Invalid(reason));
    }
    client.move_share_group(group, &offsets).await?;
    Ok(offsets)
}

/// Returns the source topic of a queue, or the topics that a plain share group has read.
pub(super) async fn source_topics(client: &Client, group: &str) -> Result<Vec<String>, ClientError> {
    let not_a_queue = match source_topic(client, group).await {
        Ok(Some(source)) => return Ok(vec![source]),
        Ok(None) => ClientError::Invalid(format!("{group} is a topic, not a queue")),
        Err(ClientError::UnknownTopic { .. }) => {
            ClientError::Invalid(format!("there is no queue '{group}'; see `tidelog queue list`"))
        }
        Err(err) => err,
    };
    let partitions = client.share_group(group).await.map_err(|_| not_a_queue)?;
    if partitions.is_empty() {
        let reason =
            format!("the share group {group} has read no topic yet, or this user has no permission for its topics");
        return Err(ClientError::Invalid(reason));
    }
    Ok(topics_of(&partitions))
}

async fn ends_of(client: &Client, topics: &[String]) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
    let mut ends = BTreeMap::new();
    for topic in topics {
        ends.extend(offsets_at(client, &client.topic(topic).await?, OffsetAt::End).await?);
    }
    Ok(ends)
}
