//! Finding offsets by position or time (ListOffsets).

use std::collections::BTreeMap;

use futures::future::join_all;
use model::BrokerId;
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse};

use crate::topics::text;
use crate::{Client, ClientError, Topic, TopicPartition};

/// The position of the requested offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetAt {
    /// The first offset that still exists.
    Start,
    /// The offset of the next record to be written.
    End,
    /// The last stable offset: the first offset of an open transaction, or the end if none is open.
    LastStable,
    /// The offset of the first record at or after this time, in ms since the epoch.
    Timestamp(i64),
}

impl OffsetAt {
    fn on_the_wire(self) -> i64 {
        match self {
            OffsetAt::End | OffsetAt::LastStable => -1,
            OffsetAt::Start => -2,
            OffsetAt::Timestamp(timestamp) => timestamp.max(0),
        }
    }
}

impl Client {
    /// Returns the offset for each partition. A partition without a record at or after the requested time is omitted.
    ///
    /// # Errors
    /// Fails for an unknown partition, or if a leader cannot be reached.
    pub async fn list_offsets(
        &self,
        topic: &Topic,
        partitions: &[i32],
        at: OffsetAt,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let mut topic = topic.clone();
        let mut retry = self.retry();
        loop {
            match self.try_list_offsets(&topic, partitions, at).await {
                Ok(found) => return Ok(found),
                Err(error) => retry.after(error).await?,
            }
            topic = self.topic(&topic.name).await?;
        }
    }

    /// Returns the offsets of all partitions of these topics, with one request to each leader. A partition is omitted
    /// if its leader returns no offset for it.
    pub async fn known_offsets(&self, topics: &[Topic], at: OffsetAt) -> BTreeMap<TopicPartition, i64> {
        let mut leaders: BTreeMap<BrokerId, Vec<ListOffsetsTopic>> = BTreeMap::new();
        for topic in topics {
            let mut by_leader: BTreeMap<BrokerId, Vec<ListOffsetsPartition>> = BTreeMap::new();
            for partition in &topic.partitions {
                let Some(leader) = partition.leader else { continue };
                by_leader.entry(leader).or_default().push(asked(partition.index, at));
            }
            for (leader, partitions) in by_leader {
                leaders.entry(leader).or_default().push(asked_topic(&topic.name, partitions));
            }
        }
        let asked = leaders.into_iter().map(|(leader, topics)| async move {
            let response = self.known_broker(leader).await?.call(&request(topics, at)).await?;
            Ok::<_, ClientError>(response.topics)
        });
        let mut found = BTreeMap::new();
        for topic in join_all(asked).await.into_iter().flatten().flatten() {
            for partition in topic.partitions.iter().filter(|it| it.error_code == 0 && it.offset >= 0) {
                found.insert((topic.name.to_string(), partition.partition_index), partition.offset);
            }
        }
        found
    }

    async fn try_list_offsets(
        &self,
        topic: &Topic,
        partitions: &[i32],
        at: OffsetAt,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let mut leaders: BTreeMap<BrokerId, Vec<ListOffsetsPartition>> = BTreeMap::new();
        for &index in partitions {
            leaders.entry(topic.leader(index)?).or_default().push(asked(index, at));
        }
        let mut found = BTreeMap::new();
        for (leader, partitions) in leaders {
            let request = request(vec![asked_topic(&topic.name, partitions)], at);
            let response = self.broker(leader).await?.call(&request).await?;
            add_offsets(topic, response, &mut found)?;
        }
        Ok(found)
    }
}

fn asked(partition: i32, at: OffsetAt) -> ListOffsetsPartition {
    ListOffsetsPartition::default().with_partition_index(partition).with_timestamp(at.on_the_wire())
}

fn asked_topic(name: &str, partitions: Vec<ListOffsetsPartition>) -> ListOffsetsTopic {
    ListOffsetsTopic::default().with_name(wire::messages::TopicName(text(name))).with_partitions(partitions)
}

fn request(topics: Vec<ListOffsetsTopic>, at: OffsetAt) -> ListOffsetsRequest {
    ListOffsetsRequest::default()
        .with_replica_id(wire::messages::BrokerId(-1))
        .with_isolation_level(i8::from(at == OffsetAt::LastStable))
        .with_topics(topics)
}

/// Adds the offsets of one response, without partitions that have no such record.
fn add_offsets(
    topic: &Topic,
    response: ListOffsetsResponse,
    found: &mut BTreeMap<i32, i64>,
) -> Result<(), ClientError> {
    for partition in response.topics.into_iter().flat_map(|topic| topic.partitions) {
        let index = partition.partition_index;
        ClientError::check(partition.error_code, || format!("finding offsets of {}-{index}", topic.name), None)?;
        if partition.offset >= 0 {
            found.insert(index, partition.offset);
        }
    }
    Ok(())
}
