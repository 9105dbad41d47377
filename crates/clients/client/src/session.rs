//! Fetches raw batches of many partitions from one broker, in a fetch session (KIP-227). A request names only the
//! partitions whose position has changed, and a response only those that have news.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, ErrorCode, TopicId};
use wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use wire::messages::{FetchRequest, FetchResponse, TopicName};

use crate::connection::Connection;
use crate::topics::text;
use crate::{Client, ClientError};

/// A partition: the topic's name and the partition's index.
pub type SessionKey = (Arc<str>, i32);

/// The position from which a partition is fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The topic's id, or nil if the broker has no ids.
    pub topic_id: TopicId,
    /// The first offset to fetch.
    pub offset: i64,
    /// The leader epoch from Metadata, or -1. The fetch fails in any other epoch.
    pub leader_epoch: i32,
}

/// The part of a response for one partition.
#[derive(Clone, Debug)]
pub struct RawFetched {
    /// The partition.
    pub key: SessionKey,
    /// The requested offset.
    pub offset: i64,
    /// The partition's error. The other fields are valid only without one.
    pub error: ErrorCode,
    /// The log start offset, or -1 from a broker before Kafka 1.0.
    pub log_start: i64,
    /// The high watermark.
    pub high_watermark: i64,
    /// The batches, unchecked. The last one may be cut off.
    pub records: Bytes,
}

/// A `read_uncommitted` fetch session on a connection of its own. It falls back to full requests if the broker grants
/// no session.
pub struct FetchSession {
    client: Client,
    broker: BrokerId,
    connection: Option<Connection>,
    /// The session's id and the epoch of the next request. Both are 0 without a session.
    session: (i32, i32),
    positions: BTreeMap<SessionKey, Position>,
    /// The names of topics, for responses that have only ids.
    names: BTreeMap<TopicId, Arc<str>>,
    /// The partitions that were set since the last request.
    changed: BTreeSet<SessionKey>,
    /// The partitions that were removed since the last request.
    removed: BTreeMap<SessionKey, TopicId>,
    /// The last partition with records. A full request begins after it, so that no partition is starved.
    last_served: Option<SessionKey>,
    /// The time for which the broker has asked this client to pause, because of a quota.
    pub throttle: Duration,
}

impl FetchSession {
    /// Creates a session without partitions. It does not connect yet.
    pub fn new(client: Client, broker: BrokerId) -> Self {
        let (positions, names, changed, removed) = Default::default();
        let (connection, session, last_served, throttle) = (None, (0, 0), None, Duration::ZERO);
        FetchSession { client, broker, connection, session, positions, names, changed, removed, last_served, throttle }
    }

    /// Adds a partition, or changes its position. The next response includes an added partition.
    pub fn set(&mut self, key: &SessionKey, position: Position) {
        let old = self.positions.insert(key.clone(), position);
        if old.map(|old| old.topic_id) != Some(position.topic_id) {
            self.names.insert(position.topic_id, key.0.clone());
            // The broker's session still has the partition, and would omit it from responses until it changes.
            if old.is_some() || self.removed.remove(key).is_some() {
                self.session.1 = 0;
            }
        }
        if old != Some(position) {
            self.changed.insert(key.clone());
        }
    }

    /// Removes a partition.
    pub fn remove(&mut self, key: &SessionKey) {
        if let Some(position) = self.positions.remove(key) {
            self.changed.remove(key);
            self.removed.insert(key.clone(), position.topic_id);
        }
    }

    /// Returns true if there is no partition to fetch.
    pub fn is_empty(&self) -> bool {
        self.positions.is_empty()
    }

    /// Fetches once. The broker waits up to `max_wait` for records. Only the first batch may exceed `max_bytes`.
    ///
    /// # Errors
    /// Fails if the connection does, or if the broker rejects the whole request. The next call connects again.
    pub async fn fetch(&mut self, max_wait: Duration, max_bytes: i32) -> Result<Vec<RawFetched>, ClientError> {
        let connection = match self.connection.take().filter(Connection::is_open) {
            Some(connection) => connection,
            None => {
                self.session.1 = 0;
                self.client.own_connection(self.broker).await?
            }
        };
        let request = self.request(max_bytes).with_max_wait_ms(i32::try_from(max_wait.as_millis()).unwrap_or(i32::MAX));
        let has_ids = !self.names.contains_key(&TopicId::NIL);
        let response = connection.fetch(&request, has_ids, max_wait + self.client.options().timeout).await?;
        self.throttle = Duration::from_millis(response.throttle_time_ms.try_into().unwrap_or(0));
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None if response.session_id == 0 => self.session = (0, 0),
            ErrorCode::None => self.session = (response.session_id, self.session.1.checked_add(1).unwrap_or(1)),
            ErrorCode::FetchSessionIdNotFound
            | ErrorCode::InvalidFetchSessionEpoch
            | ErrorCode::FetchSessionTopicIdError
                if self.session.1 != 0 =>
            {
                self.session.1 = 0;
            }
            code => return Err(ClientError::rejected(format!("fetching from broker {}", self.broker), code, None)),
        }
        self.connection = Some(connection);
        Ok(self.partitions_of(response))
    }

    fn request(&mut self, max_bytes: i32) -> FetchRequest {
        let (changed, mut removed) = (std::mem::take(&mut self.changed), std::mem::take(&mut self.removed));
        let keys: VecDeque<&SessionKey> = match self.session.1 {
            0 => {
                removed.clear();
                self.names = BTreeMap::new();
                self.names.extend(self.positions.iter().map(|(key, position)| (position.topic_id, key.0.clone())));
                let mut all: VecDeque<&SessionKey> = self.positions.keys().collect();
                all.rotate_left(all.partition_point(|key| Some(*key) <= self.last_served.as_ref()));
                all
            }
            _ => changed.iter().collect(),
        };
        let mut topics: Vec<FetchTopic> = Vec::new();
        for key in keys {
            let Position { topic_id, offset, leader_epoch } = self.positions[key];
            let partition = FetchPartition::default().with_partition(key.1).with_fetch_offset(offset);
            let partition = partition.with_current_leader_epoch(leader_epoch).with_partition_max_bytes(max_bytes);
            match topics.last_mut().filter(|topic| topic.topic.as_str() == &*key.0) {
                Some(topic) => topic.partitions.push(partition),
                None => {
                    let topic = FetchTopic::default().with_topic(TopicName(text(&key.0))).with_topic_id(topic_id.0);
                    topics.push(topic.with_partitions(vec![partition]));
                }
            }
        }
        let forgotten = removed.into_iter().map(|((name, index), id)| {
            ForgottenTopic::default()
                .with_topic(TopicName(text(&name)))
                .with_topic_id(id.0)
                .with_partitions(vec![index])
        });
        let request = FetchRequest::default().with_session_id(self.session.0).with_session_epoch(self.session.1);
        request
            .with_min_bytes(1)
            .with_max_bytes(max_bytes)
            .with_topics(topics)
            .with_forgotten_topics_data(forgotten.collect())
    }

    /// Returns the requested partitions of a response.
    fn partitions_of(&mut self, response: FetchResponse) -> Vec<RawFetched> {
        let mut all = Vec::new();
        for topic in response.responses {
            let by_id = || self.names.get(&TopicId(topic.topic_id)).cloned();
            let Some(name) = (!topic.topic.is_empty()).then(|| topic.topic.as_str().into()).or_else(by_id) else {
                continue;
            };
            for data in topic.partitions {
                let key = (name.clone(), data.partition_index);
                let Some(position) = self.positions.get(&key) else { continue };
                let records = data.records.unwrap_or_default();
                if !records.is_empty() {
                    self.last_served = Some(key.clone());
                }
                let (offset, error) = (position.offset, ErrorCode::from_code(data.error_code));
                let (log_start, high_watermark) = (data.log_start_offset, data.high_watermark);
                all.push(RawFetched { key, offset, error, log_start, high_watermark, records });
            }
        }
        all
    }
}
