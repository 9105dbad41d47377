//! The progress of a consumer group in each partition: the committed offset, the lag, and the assigned member.

use std::collections::BTreeMap;

use client::{Client, ClientError, Group, GroupMember, OffsetAt, TopicPartition};

/// The progress of a group in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionProgress {
    /// The offset that the group has committed.
    pub committed: Option<i64>,
    /// The end of the partition. `None` if its topic is gone.
    pub end: Option<i64>,
    /// The member that reads the partition.
    pub member: Option<GroupMember>,
}

impl PartitionProgress {
    /// The number of offsets that the group has still to read.
    pub fn lag(&self) -> Option<i64> {
        Some((self.end? - self.committed?).max(0))
    }
}

/// Returns the progress in each partition with a committed offset or a member.
///
/// # Errors
/// Returns the cluster's error.
pub async fn group_progress(
    client: &Client,
    group: &Group,
) -> Result<BTreeMap<TopicPartition, PartitionProgress>, ClientError> {
    let mut progress = group_positions(client, group).await?;
    let ends = offsets_of(client, &progress.keys().cloned().collect::<Vec<_>>(), OffsetAt::End).await?;
    progress.iter_mut().for_each(|(at, it)| it.end = ends.get(at).copied());
    Ok(progress)
}

/// Like [`group_progress`], without the end offsets. It does not need the leaders of the partitions.
///
/// # Errors
/// Returns the cluster's error.
pub async fn group_positions(
    client: &Client,
    group: &Group,
) -> Result<BTreeMap<TopicPartition, PartitionProgress>, ClientError> {
    let committed = client.committed(&group.id).await?;
    let mut readers: BTreeMap<&TopicPartition, &GroupMember> = BTreeMap::new();
    for member in &group.members {
        readers.extend(member.partitions.iter().map(|partition| (partition, member)));
    }
    let progress = committed.keys().chain(readers.keys().copied()).cloned().map(|at| {
        let progress = PartitionProgress {
            committed: committed.get(&at).copied(),
            end: None,
            member: readers.get(&at).map(|member| (*member).clone()),
        };
        (at, progress)
    });
    Ok(progress.collect())
}

/// Looks up the offset `at` in each partition. A partition is omitted if its topic is gone, or if it has no record at
/// or after the requested timestamp.
pub(crate) async fn offsets_of(
    client: &Client,
    partitions: &[TopicPartition],
    at: OffsetAt,
) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, index) in partitions {
        by_topic.entry(topic).or_default().push(*index);
    }
    let mut found = BTreeMap::new();
    for (name, indexes) in by_topic {
        let topic = match client.topic(name).await {
            Ok(topic) => topic,
            Err(ClientError::UnknownTopic { .. }) => continue,
            Err(err) => return Err(err),
        };
        let offsets = client.list_offsets(&topic, &indexes, at).await?;
        found.extend(offsets.into_iter().map(|(index, offset)| ((name.to_owned(), index), offset)));
    }
    Ok(found)
}
