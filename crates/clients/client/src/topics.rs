//! Describing, creating and deleting topics.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{BrokerId, ErrorCode, TopicId};
use wire::StrBytes;
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::describe_topic_partitions_request::Cursor;
use wire::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponsePartition;
use wire::messages::metadata_request::MetadataRequestTopic;
use wire::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use wire::messages::{
    CreateTopicsRequest, DeleteTopicsRequest, DescribeTopicPartitionsRequest, MetadataRequest, MetadataResponse,
};

use crate::retry::Retry;
use crate::{Client, ClientError};

/// The timeout for the automatic creation of a topic. Until the new topic exists, a broker answers that it is unknown.
/// A broker without `auto.create.topics.enable` gives the same answer forever.
const CREATION_LIMIT: Duration = Duration::from_secs(2);

/// A topic as Metadata describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// The topic's name.
    pub name: String,
    /// The topic's id. [`TopicId::NIL`] if the broker is older than Kafka 2.8.
    pub id: TopicId,
    /// True if only brokers write the topic.
    pub is_internal: bool,
    /// The partitions by index, from 0.
    pub partitions: Vec<Partition>,
}

/// A partition as Metadata describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// The partition's index.
    pub index: i32,
    /// The leader. `None` during an election.
    pub leader: Option<BrokerId>,
    /// The leader epoch, which changes with each election. -1 if it is unknown.
    pub leader_epoch: i32,
    /// The brokers that hold a replica.
    pub replicas: Vec<BrokerId>,
    /// The brokers whose replicas are in sync.
    pub in_sync: Vec<BrokerId>,
}

/// The cluster's id and some of its topics, from one Metadata response.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The cluster's id.
    pub cluster_id: String,
    /// The topics that exist and that the user may describe, by name.
    pub topics: BTreeMap<String, Topic>,
}

/// A topic to create.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    /// The topic's name.
    pub name: String,
    /// The number of partitions. `None` means the broker's `num.partitions`.
    pub partitions: Option<i32>,
    /// The number of replicas of each partition. `None` means the broker's `default.replication.factor`.
    pub replication_factor: Option<i16>,
    /// Settings with Kafka's names.
    pub settings: Vec<(String, String)>,
}

impl Topic {
    /// Returns the number of replicas of the partition that has the fewest.
    pub fn min_replicas(&self) -> usize {
        self.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(0)
    }

    /// Returns one partition.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownPartition`].
    pub fn partition(&self, index: i32) -> Result<&Partition, ClientError> {
        let found = usize::try_from(index).ok().and_then(|index| self.partitions.get(index));
        found.ok_or_else(|| ClientError::UnknownPartition {
            topic: self.name.clone(),
            partition: index,
            count: self.partitions.len(),
        })
    }

    /// Checks and sorts the wanted partitions. An empty list means all partitions.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownPartition`].
    pub fn choose(&self, requested: &[i32]) -> Result<Vec<i32>, ClientError> {
        if requested.is_empty() {
            return Ok(self.partitions.iter().map(|partition| partition.index).collect());
        }
        let mut requested: Vec<i32> =
            requested.iter().map(|index| Ok(self.partition(*index)?.index)).collect::<Result<_, _>>()?;
        requested.sort_unstable();
        requested.dedup();
        Ok(requested)
    }

    /// Returns the leader of a partition.
    pub(crate) fn leader(&self, index: i32) -> Result<BrokerId, ClientError> {
        let nobody =
            || ClientError::rejected(format!("reaching {}-{index}", self.name), ErrorCode::LeaderNotAvailable, None);
        self.partition(index)?.leader.ok_or_else(nobody)
    }
}

impl Client {
    /// Returns all topics, by name.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn topics(&self) -> Result<Vec<Topic>, ClientError> {
        Ok(self.catalog(None).await?.topics.into_values().collect())
    }

    /// Returns the cluster's id with the named topics, or with all. No topic is created.
    ///
    /// # Errors
    /// Fails if no broker can be reached.
    pub async fn catalog(&self, names: Option<&[&str]>) -> Result<Catalog, ClientError> {
        let response = self.metadata(names, false).await?;
        let topics = response.topics.into_iter().filter(|topic| topic.error_code == 0).map(topic);
        Ok(Catalog {
            cluster_id: response.cluster_id.map(|id| id.to_string()).unwrap_or_default(),
            topics: topics.map(|topic| (topic.name.clone(), topic)).collect(),
        })
    }

    /// Returns all topics by name, as one broker knows them. Unlike [`topics`](Self::topics), this works even if the
    /// broker is cut off from the others, but the leaders may then be out of date.
    ///
    /// # Errors
    /// Fails if no broker can be reached, or if the broker is older than Kafka 3.8.
    pub async fn known_topics(&self) -> Result<Vec<Topic>, ClientError> {
        let mut topics: Vec<Topic> = Vec::new();
        let mut request = DescribeTopicPartitionsRequest::default();
        loop {
            let page = self.call_any(&request).await?;
            for described in page.topics.into_iter().filter(|topic| topic.error_code == 0) {
                let name = described.name.map(|name| name.to_string()).unwrap_or_default();
                let partitions = described.partitions.iter().map(known_partition);
                match topics.last_mut() {
                    Some(begun) if begun.name == name => begun.partitions.extend(partitions),
                    _ => topics.push(Topic {
                        name,
                        id: TopicId(described.topic_id),
                        is_internal: described.is_internal,
                        partitions: partitions.collect(),
                    }),
                }
            }
            let Some(next) = page.next_cursor else { return Ok(topics) };
            let cursor = Cursor::default().with_topic_name(next.topic_name).with_partition_index(next.partition_index);
            request.cursor = Some(cursor);
        }
    }

    /// Returns one topic.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownTopic`] with the most similar existing name.
    pub async fn topic(&self, name: &str) -> Result<Topic, ClientError> {
        let mut retry = self.retry();
        loop {
            match self.describe(name, false).await {
                Ok(topic) => return Ok(topic),
                Err(error) if is_unknown_topic(&error) => return Err(self.unknown_topic(name).await),
                Err(error) => retry.after(error).await?,
            }
        }
    }

    /// Returns one topic. The broker creates the topic if `auto.create.topics.enable` allows it.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownTopic`] if the topic does not exist and the broker may not create it.
    pub async fn topic_or_create(&self, name: &str) -> Result<Topic, ClientError> {
        self.wait_for_topic(name, true, Retry::within(CREATION_LIMIT)).await
    }

    /// Returns a topic that was just created. Apache Kafka confirms the creation before its brokers know the topic.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownTopic`] if the topic does not appear in time.
    pub async fn created_topic(&self, name: &str) -> Result<Topic, ClientError> {
        self.wait_for_topic(name, false, self.retry()).await
    }

    async fn wait_for_topic(&self, name: &str, create: bool, mut retry: Retry) -> Result<Topic, ClientError> {
        loop {
            let error = match self.describe(name, create).await {
                Ok(topic) => return Ok(topic),
                Err(error) => error,
            };
            if let Err(last) = retry.after(error).await {
                return Err(if is_unknown_topic(&last) { self.unknown_topic(name).await } else { last });
            }
        }
    }

    /// Creates a topic, which can be used when this returns. Returns the number of partitions and replicas, if the
    /// broker reports them.
    ///
    /// # Errors
    /// Returns the broker's error, for example TOPIC_ALREADY_EXISTS.
    pub async fn create_topic(&self, new: &NewTopic) -> Result<(i32, i16), ClientError> {
        self.request_topic(new, false).await
    }

    /// Like [`create_topic`](Self::create_topic), but the broker only checks the request.
    ///
    /// # Errors
    /// Returns the error that the creation would have.
    pub async fn check_new_topic(&self, new: &NewTopic) -> Result<(i32, i16), ClientError> {
        self.request_topic(new, true).await
    }

    async fn request_topic(&self, new: &NewTopic, only_check: bool) -> Result<(i32, i16), ClientError> {
        let settings = new
            .settings
            .iter()
            .map(|(name, value)| CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value))));
        let requested = CreatableTopic::default()
            .with_name(wire::messages::TopicName(text(&new.name)))
            .with_num_partitions(new.partitions.unwrap_or(-1))
            .with_replication_factor(new.replication_factor.unwrap_or(-1))
            .with_configs(settings.collect());
        let request = CreateTopicsRequest::default().with_topics(vec![requested]).with_timeout_ms(self.timeout_ms());
        let request = request.with_validate_only(only_check);
        let what = || format!("creating {}", new.name);
        let mut retry = self.retry();
        loop {
            let results = self.call_controller(&request).await?.topics;
            let result =
                results.first().ok_or_else(|| ClientError::Invalid("an empty response to CreateTopics".into()))?;
            if result.error_code == 0 {
                return Ok((result.num_partitions, result.replication_factor));
            }
            let message = result.error_message.as_ref().map(StrBytes::to_string);
            retry.after(ClientError::rejected(what(), ErrorCode::from_code(result.error_code), message)).await?;
        }
    }

    /// Deletes a topic with all its records.
    ///
    /// # Errors
    /// Returns [`ClientError::UnknownTopic`], or the broker's error.
    pub async fn delete_topic(&self, name: &str) -> Result<(), ClientError> {
        // A repeated request must not delete a new topic with this name.
        let state = match self.id_for_deletion(name).await {
            Some(id) => DeleteTopicState::default().with_name(None).with_topic_id(id.0),
            None => DeleteTopicState::default().with_name(Some(wire::messages::TopicName(text(name)))),
        };
        let request = DeleteTopicsRequest::default().with_topics(vec![state]).with_timeout_ms(self.timeout_ms());
        let mut retry = self.retry();
        loop {
            let results = self.call_controller(&request).await?.responses;
            let result =
                results.first().ok_or_else(|| ClientError::Invalid("an empty response to DeleteTopics".into()))?;
            match ErrorCode::from_code(result.error_code) {
                ErrorCode::None | ErrorCode::UnknownTopicId => return Ok(()),
                ErrorCode::UnknownTopicOrPartition => return Err(self.unknown_topic(name).await),
                code => {
                    let message = result.error_message.as_ref().map(StrBytes::to_string);
                    retry.after(ClientError::rejected(format!("deleting {name}"), code, message)).await?;
                }
            }
        }
    }

    /// Returns the id of a topic, if the cluster knows the topic and can delete it by its id.
    async fn id_for_deletion(&self, name: &str) -> Option<TopicId> {
        const IDS_SINCE: i16 = 6;
        let version = self.any_broker().await.ok()?.version::<DeleteTopicsRequest>().ok()?;
        Some(self.describe(name, false).await.ok()?.id).filter(|id| *id != TopicId::NIL && version >= IDS_SINCE)
    }

    pub(crate) fn timeout_ms(&self) -> i32 {
        i32::try_from(self.options().timeout.as_millis()).unwrap_or(i32::MAX)
    }

    async fn describe(&self, name: &str, create: bool) -> Result<Topic, ClientError> {
        let response = self.metadata(Some(&[name]), create).await?;
        let found = response.topics.into_iter().next();
        let found = found.ok_or_else(|| ClientError::Invalid("an empty response to Metadata".to_owned()))?;
        ClientError::check(found.error_code, || format!("looking up {name}"), None)?;
        Ok(topic(found))
    }

    /// Requests Metadata for some topics, or for all. Also stores the brokers' addresses, which other requests need.
    pub(crate) async fn metadata(
        &self,
        topics: Option<&[&str]>,
        create: bool,
    ) -> Result<MetadataResponse, ClientError> {
        let by_name =
            |name: &&str| MetadataRequestTopic::default().with_name(Some(wire::messages::TopicName(text(name))));
        let request = MetadataRequest::default()
            .with_topics(topics.map(|names| names.iter().map(by_name).collect()))
            .with_allow_auto_topic_creation(create);
        let call = || async {
            let connection = self.any_broker().await?;
            let response = connection.call(&request).await?;
            // Such a broker closes the connection after the next Metadata, and other requests would fail with it.
            if response.unknown_tagged_fields.contains_key(&wire::messages::CUT_OFF_TAG) {
                self.stop_sharing(&connection).await;
            }
            Ok(response)
        };
        let response = self.retry().run(call).await?;
        self.store_addresses(&response.brokers).await;
        Ok(response)
    }

    /// Builds the error for an unknown topic, with the most similar existing name.
    pub(crate) async fn unknown_topic(&self, name: &str) -> ClientError {
        let topics = self.topics().await.unwrap_or_default();
        let names = topics.iter().map(|topic| topic.name.as_str());
        ClientError::UnknownTopic { topic: name.to_owned(), nearest: nearest(name, names).map(str::to_owned) }
    }
}

fn is_unknown_topic(error: &ClientError) -> bool {
    error.code() == Some(ErrorCode::UnknownTopicOrPartition)
}

/// Returns the most similar name, if the edit distance is small enough for a typing mistake.
pub fn nearest<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let distance = |known: &str| strsim::damerau_levenshtein(&name.to_lowercase(), &known.to_lowercase());
    let best = names.map(|known| (distance(known), known)).min()?;
    (best.0 <= 2.max(name.len() / 4) && best.0 < name.len()).then_some(best.1)
}

fn topic(described: MetadataResponseTopic) -> Topic {
    let mut partitions: Vec<Partition> = described.partitions.iter().map(partition).collect();
    partitions.sort_by_key(|partition| partition.index);
    Topic {
        name: described.name.map(|name| name.to_string()).unwrap_or_default(),
        id: TopicId(described.topic_id),
        is_internal: described.is_internal,
        partitions,
    }
}

fn partition(described: &MetadataResponsePartition) -> Partition {
    Partition {
        index: described.partition_index,
        leader: leader(described.leader_id),
        leader_epoch: described.leader_epoch,
        replicas: brokers(&described.replica_nodes),
        in_sync: brokers(&described.isr_nodes),
    }
}

fn known_partition(described: &DescribeTopicPartitionsResponsePartition) -> Partition {
    Partition {
        index: described.partition_index,
        leader: leader(described.leader_id),
        leader_epoch: described.leader_epoch,
        replicas: brokers(&described.replica_nodes),
        in_sync: brokers(&described.isr_nodes),
    }
}

fn leader(id: wire::messages::BrokerId) -> Option<BrokerId> {
    Some(BrokerId(id.0)).filter(|leader| leader.0 >= 0)
}

fn brokers(ids: &[wire::messages::BrokerId]) -> Vec<BrokerId> {
    ids.iter().map(|id| BrokerId(id.0)).collect()
}

pub(crate) fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn a_slip_of_the_fingers_is_recognized() {
        let names = ["orders", "payments", "order-events"];
        let nearest = |name| nearest(name, names.into_iter());
        assert_eq!(nearest("ordes"), Some("orders"));
        assert_eq!(nearest("Orders"), Some("orders"));
        assert_eq!(nearest("ordre-events"), Some("order-events"));
        assert_eq!(nearest("shipments"), None);
        assert_eq!(nearest("x"), None);
    }
}
