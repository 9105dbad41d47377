//! Share groups as work queues: their progress in each partition, and their start offsets.

use std::collections::BTreeMap;

use wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::{
    AlterShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest, ShareGroupDescribeRequest, TopicName,
};

use crate::groups::{empty, group_id};
use crate::topics::text;
use crate::{Client, ClientError, GroupMember, TopicPartition};

pub use wire::messages::{ShareFigures, ShareLock};

/// A share group in one partition.
#[derive(Clone, Debug)]
pub struct SharePartition {
    /// The topic.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The first offset that the group has not finished. `None` if the group has not begun.
    pub start: Option<i64>,
    /// The number of records that the group has not finished, if it is known.
    pub lag: Option<i64>,
    /// The number of records in each state. `None` from Apache Kafka, whose response has no such field.
    pub figures: Option<ShareFigures>,
    /// The records that members have acquired, oldest first, up to a hundred entries. Empty from Apache Kafka.
    pub locks: Vec<ShareLock>,
    /// The reason why records are blocked that could otherwise proceed.
    pub problem: Option<String>,
}

impl Client {
    /// Returns the progress of a share group in each partition, sorted by topic and partition.
    ///
    /// # Errors
    /// Returns `GROUP_ID_NOT_FOUND` if there is no share group with this name.
    pub async fn share_group(&self, group: &str) -> Result<Vec<SharePartition>, ClientError> {
        let asked = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(group_id(group)).with_topics(None);
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![asked]);
        let what = || format!("describing the queue {group}");
        let partitions = self.call_coordinator(group, &request, |_, response| {
            let described = response.groups.into_iter().next().ok_or_else(|| empty("DescribeShareGroupOffsets"))?;
            ClientError::check(described.error_code, what, described.error_message.as_ref())?;
            let mut all = Vec::new();
            for topic in described.topics {
                all.extend(topic.partitions.into_iter().map(|partition| SharePartition {
                    topic: topic.topic_name.to_string(),
                    partition: partition.partition_index,
                    start: Some(partition.start_offset).filter(|start| *start >= 0),
                    lag: Some(partition.lag).filter(|lag| *lag >= 0),
                    figures: partition.figures,
                    locks: partition.locks,
                    problem: partition.error_message.map(|reason| reason.to_string()),
                }));
            }
            all.sort_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
            Ok(all)
        });
        let partitions = partitions.await?;
        if partitions.is_empty() {
            self.share_members(group).await?; // a group that does not exist has no partitions either
        }
        Ok(partitions)
    }

    /// Returns the members of a share group, without their partitions. The other workers of a queue are no members.
    ///
    /// # Errors
    /// Returns `GROUP_ID_NOT_FOUND` if there is no share group with this name.
    pub async fn share_members(&self, group: &str) -> Result<Vec<GroupMember>, ClientError> {
        let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group_id(group)]);
        self.call_coordinator(group, &request, |_, response| {
            let described = response.groups.into_iter().next().ok_or_else(|| empty("ShareGroupDescribe"))?;
            let what = || format!("describing the queue {group}");
            ClientError::check(described.error_code, what, described.error_message.as_ref())?;
            let members = described.members.into_iter().map(|member| GroupMember {
                id: member.member_id.to_string(),
                client_id: member.client_id.to_string(),
                host: member.client_host.to_string(),
                partitions: Vec::new(),
            });
            Ok(members.collect())
        })
        .await
    }

    /// Sets the start offsets of a share group. The group is created if it does not exist, and must have no members.
    ///
    /// # Errors
    /// Returns `NON_EMPTY_GROUP` if the group has members.
    pub async fn move_share_group(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, Vec<AlterShareGroupOffsetsRequestPartition>> = BTreeMap::new();
        for ((topic, index), offset) in offsets {
            let partition = AlterShareGroupOffsetsRequestPartition::default();
            let partition = partition.with_partition_index(*index).with_start_offset(*offset);
            topics.entry(topic).or_default().push(partition);
        }
        let topics = topics.into_iter().map(|(name, partitions)| {
            AlterShareGroupOffsetsRequestTopic::default()
                .with_topic_name(TopicName(text(name)))
                .with_partitions(partitions)
        });
        let request =
            AlterShareGroupOffsetsRequest::default().with_group_id(group_id(group)).with_topics(topics.collect());
        self.call_coordinator(group, &request, |_, response| {
            let what = || format!("moving the queue {group}");
            ClientError::check(response.error_code, what, response.error_message.as_ref())?;
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            partitions.try_for_each(|partition| ClientError::check(partition.error_code, what, None))
        })
        .await
    }
}
