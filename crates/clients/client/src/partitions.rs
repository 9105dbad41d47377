//! Adding partitions and replicas, and deleting the first records of partitions.

use std::collections::BTreeMap;

use model::{BrokerId, ErrorCode};
use wire::StrBytes;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use wire::messages::{
    AlterPartitionReassignmentsRequest, CreatePartitionsRequest, DeleteRecordsRequest, MIN_REPLICAS_TAG, TopicName,
};

use crate::topics::text;
use crate::{Client, ClientError, Topic};

impl Client {
    /// Adds partitions to a topic, up to a total of `count`.
    ///
    /// # Errors
    /// Returns `INVALID_PARTITIONS` if the topic already has `count` partitions or more.
    pub async fn add_partitions(&self, topic: &str, count: i32) -> Result<(), ClientError> {
        let requested =
            CreatePartitionsTopic::default().with_name(TopicName(text(topic))).with_count(count).with_assignments(None);
        let request =
            CreatePartitionsRequest::default().with_topics(vec![requested]).with_timeout_ms(self.timeout_ms());
        let mut retry = self.retry();
        loop {
            let result = self.call_controller(&request).await?.results.into_iter().next();
            let result = result.ok_or_else(|| ClientError::Invalid("an empty response to CreatePartitions".into()))?;
            match ErrorCode::from_code(result.error_code) {
                ErrorCode::None => return Ok(()),
                ErrorCode::UnknownTopicOrPartition => return Err(self.unknown_topic(topic).await),
                code => {
                    let message = result.error_message.as_ref().map(StrBytes::to_string);
                    retry.after(ClientError::rejected(format!("adding partitions to {topic}"), code, message)).await?;
                }
            }
        }
    }

    /// Adds replicas to all partitions that have a leader and fewer replicas than `factor`. The new replicas copy the
    /// records after this returns. Kafka and earlier versions of Tidelog ignore the request.
    ///
    /// # Errors
    /// Returns `INVALID_REPLICATION_FACTOR` if the cluster has too few brokers.
    pub async fn raise_replication_factor(&self, factor: u8) -> Result<(), ClientError> {
        let request = AlterPartitionReassignmentsRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_unknown_tagged_field(MIN_REPLICAS_TAG, vec![factor].into());
        let response = self.call_controller(&request).await?;
        ClientError::check(response.error_code, || "adding replicas".to_owned(), response.error_message.as_ref())
    }

    /// Deletes the records before the given offsets (KIP-107). Returns the new start offset of each partition.
    ///
    /// # Errors
    /// Returns `OFFSET_OUT_OF_RANGE` for an offset after the end, and `POLICY_VIOLATION` for a topic that is only
    /// compacted. After an error, the records of partitions with other leaders may already have been deleted.
    pub async fn delete_records(
        &self,
        topic: &Topic,
        before: &BTreeMap<i32, i64>,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let (mut topic, mut left, mut starts) = (topic.clone(), before.clone(), BTreeMap::new());
        let mut retry = self.retry();
        loop {
            let failed = match self.try_delete_records(&topic, &left, &mut starts).await {
                Ok(()) => return Ok(starts),
                Err(error) => error,
            };
            retry.after(failed).await?;
            left.retain(|partition, _| !starts.contains_key(partition));
            topic = self.topic(&topic.name).await?;
        }
    }

    async fn try_delete_records(
        &self,
        topic: &Topic,
        before: &BTreeMap<i32, i64>,
        starts: &mut BTreeMap<i32, i64>,
    ) -> Result<(), ClientError> {
        let mut leaders: BTreeMap<BrokerId, Vec<DeleteRecordsPartition>> = BTreeMap::new();
        for (&index, &offset) in before {
            let asked = DeleteRecordsPartition::default().with_partition_index(index).with_offset(offset);
            leaders.entry(topic.leader(index)?).or_default().push(asked);
        }
        for (leader, partitions) in leaders {
            let asked =
                DeleteRecordsTopic::default().with_name(TopicName(text(&topic.name))).with_partitions(partitions);
            let request = DeleteRecordsRequest::default().with_topics(vec![asked]).with_timeout_ms(self.timeout_ms());
            let response = self.broker(leader).await?.call(&request).await?;
            for partition in response.topics.into_iter().flat_map(|topic| topic.partitions) {
                let index = partition.partition_index;
                let what = || format!("deleting records of {}-{index}", topic.name);
                ClientError::check(partition.error_code, what, None)?;
                starts.insert(index, partition.low_watermark);
            }
        }
        Ok(())
    }
}
