//! Moving the committed offsets of a group.

use std::collections::BTreeMap;

use client::{Client, ClientError, OffsetAt, TopicPartition};
use model::ErrorCode;

use crate::progress::offsets_of;
use crate::{Target, check_offset, sources_of_queues};

/// How to reset a group's offsets.
#[derive(Clone, Copy)]
pub enum Reset {
    /// To a position in the log.
    To(Target),
    /// Forward from the committed offset by this number, or back if it is negative.
    By(i64),
}

/// The old and the new offset of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResetOffset {
    /// The committed offset, if there is one.
    pub from: Option<i64>,
    /// The new offset, clamped to the partition's start and end.
    pub to: i64,
}

/// Returns the new offsets of these partitions. Nothing is committed yet.
///
/// # Errors
/// Returns the cluster's error, or that of [`check_offset`].
pub async fn reset_offsets(
    client: &Client,
    committed: &BTreeMap<TopicPartition, i64>,
    partitions: &[TopicPartition],
    reset: Reset,
) -> Result<BTreeMap<TopicPartition, ResetOffset>, ClientError> {
    let starts = offsets_of(client, partitions, OffsetAt::Start).await?;
    let ends = offsets_of(client, partitions, OffsetAt::End).await?;
    let targets = match reset {
        Reset::By(by) => committed.iter().map(|(at, offset)| (at.clone(), offset.saturating_add(by))).collect(),
        Reset::To(Target::Lookup(at)) => offsets_of(client, partitions, at).await?,
        Reset::To(Target::Offset(offset)) => {
            check_offset(offset, ends.values().copied()).map_err(ClientError::Invalid)?;
            partitions.iter().map(|at| (at.clone(), offset)).collect()
        }
    };
    let planned = partitions.iter().map(|partition| {
        // A deleted topic has no offsets, so the group's offset becomes 0.
        let offset = |offsets: &BTreeMap<TopicPartition, i64>| offsets.get(partition).copied().unwrap_or(0);
        let (start, end) = (offset(&starts), offset(&ends));
        // If there is no target offset, because all records are older than the timestamp or the group has committed
        // nothing, the group moves to the end.
        let to = targets.get(partition).copied().unwrap_or(end).clamp(start, end);
        (partition.clone(), ResetOffset { from: committed.get(partition).copied(), to })
    });
    Ok(planned.collect())
}

/// Moves a group to new offsets.
///
/// # Errors
/// Returns the cluster's error, or an error that names an active member if the group is not empty.
pub async fn move_group(
    client: &Client,
    group: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
) -> Result<(), ClientError> {
    let Err(err) = client.commit(group, offsets).await else { return Ok(()) };
    let members = match err.code() {
        Some(ErrorCode::InvalidGroupId) if group.starts_with(config::AMQP_GROUP_PREFIX) => {
            return Err(ClientError::Invalid(format!(
                "{group} stores the progress of a queue; use `tidelog queue replay`"
            )));
        }
        Some(ErrorCode::UnknownMemberId) => client.group(group).await.map(|group| group.members).unwrap_or_default(),
        _ => Vec::new(),
    };
    let Some(first) = members.first() else { return Err(err) };
    let others = if members.len() > 1 { format!(" and {} more", members.len() - 1) } else { String::new() };
    Err(ClientError::Invalid(format!(
        "{group} has members: {} at {}{others}; stop them first. A killed member leaves when its session times out, \
         usually within 45 s",
        first.client_id,
        first.host.trim_start_matches('/')
    )))
}

/// Moves all groups to the start of partitions that were recreated empty. They would otherwise skip the new records below
/// their old offsets. Returns the result for each group that has such offsets.
///
/// # Errors
/// Returns the cluster's error if the groups can't be listed.
pub async fn rewind_groups(
    client: &Client,
    recreated: &[TopicPartition],
) -> Result<Vec<(String, Result<(), ClientError>)>, ClientError> {
    let (queues, mut results) = (sources_of_queues(client, &client.known_topics().await?).await, Vec::new());
    for group in client.groups().await?.into_iter().filter(|group| group.kind != "share") {
        let rewind = async {
            let mut offsets = client.committed(&group.id).await?;
            offsets.retain(|partition, offset| std::mem::take(offset) > 0 && recreated.contains(partition));
            if offsets.is_empty() {
                return Ok(None);
            }
            match move_group(client, &group.id, &offsets).await {
                // A queue continues wherever its running workers are.
                Err(_) if offsets.keys().all(|(topic, _)| queues.contains_key(topic)) => Ok(None),
                moved => moved.map(Some),
            }
        };
        if let Some(result) = rewind.await.transpose() {
            results.push((group.id, result));
        }
    }
    Ok(results)
}
