//! Resets and deletes the offsets of a share group, which replays or skips the messages of a queue.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use controller::Rejection;
use coordinator::GroupType;
use coordinator::schema::{Key, encode_share_group};
use model::{ErrorCode, PartitionId, TopicId, TopicName};
use node::is_queue;
use security::{Operation, ResourceType};
use share::ShareState;

use crate::service::Queues;

/// A topic, one of its partitions, and the first offset that a group has not finished there.
pub type StartOffset<'a> = (&'a str, i32, i64);

impl Queues {
    /// Sets the start offsets of a group, and returns the result for each. A share group must have no members, and is
    /// created if it is missing. The consumers of a push queue may stay connected.
    pub async fn reset_share_offsets(
        self: &Arc<Self>,
        client: Client<'_>,
        group: &str,
        offsets: &[StartOffset<'_>],
    ) -> Confirmed<Result<Vec<Result<(), ErrorCode>>, Rejection>> {
        let reset = async {
            client.require(Operation::Read, ResourceType::Group, group)?;
            let find = |&(topic, index, offset): &StartOffset<'_>| {
                let topic = self.readable_topic(client, topic)?;
                let id = PartitionId { topic, index };
                self.image().partition(id).map(|_| (id, offset)).ok_or(ErrorCode::UnknownTopicOrPartition)
            };
            let found: Vec<Result<(PartitionId, i64), ErrorCode>> = offsets.iter().map(find).collect();
            let log = |start: &(PartitionId, i64)| self.log_reset(client, group, *start);
            let Some((queue, partition)) = self.queue_of_group(group) else {
                self.reset_share_states(group, found.iter().flatten().copied().collect()).await?;
                found.iter().flatten().for_each(log);
                return Ok(found.into_iter().map(|found| found.map(drop)).collect());
            };
            let mut results = Vec::with_capacity(found.len());
            for found in found {
                results.push(match found {
                    Ok((id, offset)) if id == partition => {
                        self.seek_queue(queue, offset).await.inspect(|()| log(&(id, offset)))
                    }
                    Ok(_) => Err(ErrorCode::UnknownTopicOrPartition),
                    Err(code) => Err(code),
                });
            }
            Ok(results)
        };
        self.backups.confirmed(reset).await
    }

    pub(crate) fn log_reset(&self, client: Client<'_>, group: &str, (id, offset): (PartitionId, i64)) {
        client.log_change(|| {
            format!("reset group {group} to offset {offset} of {}-{}", self.topic_name(id.topic), id.index)
        });
    }

    /// Deletes the state of a group without members in some topics, where it then begins like a new one. Returns the id of
    /// each topic, or `None` if the group has never read it.
    pub async fn delete_share_offsets(
        self: &Arc<Self>,
        client: Client<'_>,
        group: &str,
        topics: &[&str],
    ) -> Confirmed<Result<Vec<Result<Option<TopicId>, ErrorCode>>, Rejection>> {
        let delete = async {
            client.require(Operation::Delete, ResourceType::Group, group)?;
            self.groups.check_not_part_of_queue(group)?;
            if !self.idle_share_group_exists(group).await? {
                return Err(Rejection::new(ErrorCode::GroupIdNotFound, format!("Group {group} not found.")));
            }
            let mut read: Vec<PartitionId> = self.share_states(group).await?.into_iter().map(|(id, _)| id).collect();
            let if_read = |topic: TopicId| read.iter().any(|id| id.topic == topic).then_some(topic);
            let results: Vec<_> = topics.iter().map(|topic| self.readable_topic(client, topic).map(if_read)).collect();
            read.retain(|id| results.contains(&Ok(Some(id.topic))));
            self.remove_share_states(group, &read).await?;
            for topic in results.iter().flatten().flatten() {
                client.log_change(|| format!("deleted the offsets of group {group} in {}", self.topic_name(*topic)));
            }
            Ok(results)
        };
        self.backups.confirmed(delete).await
    }

    pub(super) async fn remove_share_states(
        self: &Arc<Self>,
        group: &str,
        of: &[PartitionId],
    ) -> Result<(), ErrorCode> {
        self.close_shares(group, of.iter().copied()).await;
        self.put_share_states(group, of.iter().map(|id| (*id, None))).await?;
        self.close_shares(group, of.iter().copied()).await;
        Ok(())
    }

    pub(crate) async fn reset_share_states(
        self: &Arc<Self>,
        group: &str,
        starts: Vec<(PartitionId, i64)>,
    ) -> Result<(), Rejection> {
        if !self.idle_share_group_exists(group).await? {
            // The group is created, at epoch 1, so that it begins at these offsets.
            let key = Key::ConsumerGroup(group).encode_for(GroupType::Share);
            let coordinator = self.lead_in(TopicName::CONSUMER_OFFSETS, group)?;
            coordinator.append(self, &[(key, Some(encode_share_group(1, 0)))]).await?;
        }
        let partitions = || starts.iter().map(|(id, _)| *id);
        if self.image().topic(group).is_some_and(|topic| is_queue(topic)) {
            self.check_dead_letters_stored(group).await?;
        }
        self.close_shares(group, partitions()).await;
        let states: BTreeMap<PartitionId, ShareState> = self.share_states(group).await?.into_iter().collect();
        let now_ms = self.env.clock.now_ms();
        let reset = |&(id, start_offset): &(PartitionId, i64)| {
            let last = states.get(&id).cloned().unwrap_or_default();
            // The new state epoch tells the partition's leader that its own state is outdated. The store ignores a state
            // whose snapshot epoch is not greater than the last.
            ShareState {
                snapshot_epoch: last.snapshot_epoch.wrapping_add(1),
                state_epoch: last.state_epoch + 1,
                start_offset,
                created_ms: now_ms,
                written_ms: now_ms,
                complete: 0,
                batches: Vec::new(),
                log_epoch: None,
                ..last
            }
        };
        let new_states: Vec<ShareState> = starts.iter().map(reset).collect();
        if let Some(queue) = self.image().topic(group).filter(|topic| is_queue(topic) && !starts.is_empty()) {
            self.clear_lanes(queue).await;
        }
        self.put_share_states(group, partitions().zip(new_states.iter().map(Some))).await?;
        self.close_shares(group, partitions()).await;
        self.describe_shares(group, partitions()).await; // makes the leaders write the epochs of their logs
        Ok(())
    }

    /// Rejects a change that would make a queue forget failed records whose dead letters can't be written.
    async fn check_dead_letters_stored(self: &Arc<Self>, queue: &str) -> Result<(), Rejection> {
        let begun = self.share_states(queue).await?.into_iter().map(|(id, _)| id);
        let described = self.describe_shares(queue, begun).await;
        let Some(problem) = described.into_values().filter(|it| it.counts().failed > 0).find_map(|it| it.problem)
        else {
            return Ok(());
        };
        Err(Rejection::new(ErrorCode::InvalidRequest, format!("{queue} would lose its failed records; {problem}")))
    }

    fn topic_name(&self, id: TopicId) -> String {
        self.image().topic_by_id(id).map(|topic| topic.name.to_string()).unwrap_or_default()
    }

    fn readable_topic(&self, client: Client<'_>, name: &str) -> Result<TopicId, ErrorCode> {
        client.require(Operation::Read, ResourceType::Topic, name)?;
        self.image().topic(name).map(|topic| topic.id).ok_or(ErrorCode::UnknownTopicOrPartition)
    }
}
