//! Reading partitions of a topic, starting at given offsets.
//!
//! While the caller handles the records of one fetch, the next fetch from the same leader is in flight. There is never
//! more than one. So memory is limited to twice [`ReaderOptions::max_bytes`] for each leader.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use model::{BrokerId, ErrorCode};
use tokio::task::JoinSet;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::fetch_response::PartitionData;
use wire::messages::{FetchRequest, FetchResponse};

mod aborted;
mod fetched;

pub use fetched::Fetched;

use crate::connection::Connection;
use crate::retry::Retry;
use crate::topics::text;
use crate::{Client, ClientError, OffsetAt, Topic};

/// Options for fetching records.
#[derive(Clone, Copy, Debug)]
pub struct ReaderOptions {
    /// The time that a leader waits for new records.
    pub max_wait: Duration,
    /// The size limit of a response. A single batch may be larger.
    pub max_bytes: i32,
    /// The size limit for one partition in a response.
    pub partition_max_bytes: i32,
    /// True to omit the records of open and aborted transactions (`isolation.level=read_committed`).
    pub read_committed: bool,
}

impl Default for ReaderOptions {
    fn default() -> Self {
        ReaderOptions {
            max_wait: Duration::from_millis(500),
            max_bytes: 8 * 1024 * 1024,
            partition_max_bytes: 4 * 1024 * 1024,
            read_committed: false,
        }
    }
}

/// Reads some partitions of one topic.
pub struct Reader {
    client: Client,
    topic: Topic,
    options: ReaderOptions,
    /// The offset of the next record of each partition.
    positions: BTreeMap<i32, i64>,
    /// The order of partitions in a request. A partition that returned records goes to the end, so none is starved.
    order: VecDeque<i32>,
    /// The fetches in flight.
    fetches: JoinSet<CompletedFetch>,
    /// The leaders with a fetch in flight.
    busy: Vec<BrokerId>,
    /// The connections to the leaders without a fetch in flight.
    idle: BTreeMap<BrokerId, Connection>,
    retry: Retry,
}

/// A completed fetch.
struct CompletedFetch {
    leader: BrokerId,
    response: Result<(Connection, FetchResponse), ClientError>,
}

impl Reader {
    /// Creates a reader for the partitions in `positions`, from these offsets on. It does not connect yet.
    pub fn new(client: Client, topic: Topic, positions: BTreeMap<i32, i64>, options: ReaderOptions) -> Self {
        Reader {
            retry: client.retry(),
            order: positions.keys().copied().collect(),
            client,
            topic,
            options,
            positions,
            fetches: JoinSet::new(),
            busy: Vec::new(),
            idle: BTreeMap::new(),
        }
    }

    /// The offset of the next record of each partition.
    pub fn positions(&self) -> &BTreeMap<i32, i64> {
        &self.positions
    }

    /// The topic, as it was last described.
    pub fn topic(&self) -> &Topic {
        &self.topic
    }

    /// Stops reading a partition.
    pub fn remove(&mut self, partition: i32) {
        self.positions.remove(&partition);
        self.order.retain(|other| *other != partition);
    }

    /// Returns the next records. The result is empty if no record came within [`ReaderOptions::max_wait`].
    ///
    /// # Errors
    /// Returns permanent errors: the topic is gone, a partition cannot be read, or a leader did not come back in time.
    pub async fn next(&mut self) -> Result<Vec<Fetched>, ClientError> {
        loop {
            match self.receive().await {
                Ok(fetched) => {
                    self.retry.succeeded();
                    return Ok(fetched);
                }
                Err(error) => {
                    self.retry.after(error).await?;
                    self.topic = self.client.topic(&self.topic.name).await?;
                }
            }
        }
    }

    /// Waits for one response. Sends the next fetches before it returns, so that they are in flight while the caller
    /// handles the records.
    async fn receive(&mut self) -> Result<Vec<Fetched>, ClientError> {
        let leaderless = self.send_fetches();
        let Some(completed) = self.fetches.join_next().await else {
            return Err(leaderless.unwrap_or_else(|| ClientError::Invalid("there is no partition to read".to_owned())));
        };
        let completed = completed.map_err(|err| ClientError::Invalid(format!("a fetch was not sent: {err}")))?;
        self.busy.retain(|leader| *leader != completed.leader);
        let (connection, response) = completed.response?;
        self.idle.insert(completed.leader, connection);
        let fetched = self.handle_response(response).await?;
        self.send_fetches();
        match leaderless {
            Some(error) if fetched.is_empty() => Err(error),
            _ => Ok(fetched),
        }
    }

    /// Sends a fetch to each leader without one in flight. Returns an error if a partition has no leader.
    fn send_fetches(&mut self) -> Option<ClientError> {
        let mut by_leader: BTreeMap<BrokerId, Vec<FetchPartition>> = BTreeMap::new();
        let mut leaderless = None;
        for partition in &self.order {
            match self.topic.leader(*partition) {
                Ok(leader) if self.busy.contains(&leader) => {}
                Ok(leader) => by_leader.entry(leader).or_default().push(self.fetch_partition(*partition)),
                Err(error) => leaderless = Some(error),
            }
        }
        for (leader, partitions) in by_leader {
            let request = self.request(partitions);
            let client = self.client.clone();
            let limit = self.options.max_wait + client.options().timeout;
            let idle = self.idle.remove(&leader).filter(Connection::is_open);
            self.busy.push(leader);
            self.fetches.spawn(async move {
                CompletedFetch { leader, response: fetch(client, leader, idle, request, limit).await }
            });
        }
        leaderless
    }

    fn fetch_partition(&self, partition: i32) -> FetchPartition {
        FetchPartition::default()
            .with_partition(partition)
            .with_fetch_offset(self.positions[&partition])
            .with_partition_max_bytes(self.options.partition_max_bytes)
    }

    /// Builds a request without a fetch session (KIP-227).
    fn request(&self, partitions: Vec<FetchPartition>) -> FetchRequest {
        let topic = fetch_topic(&self.topic, partitions);
        FetchRequest::default()
            .with_max_wait_ms(i32::try_from(self.options.max_wait.as_millis()).unwrap_or(i32::MAX))
            .with_min_bytes(1)
            .with_max_bytes(self.options.max_bytes)
            .with_isolation_level(i8::from(self.options.read_committed))
            .with_topics(vec![topic])
    }

    async fn handle_response(&mut self, response: FetchResponse) -> Result<Vec<Fetched>, ClientError> {
        ClientError::check(response.error_code, || format!("reading {}", self.topic.name), None)?;
        let mut all = Vec::new();
        let mut failed = None;
        for data in response.responses.into_iter().flat_map(|topic| topic.partitions) {
            match self.handle_partition(data).await {
                Ok(fetched) => all.extend(fetched),
                Err(error) => failed = Some(error),
            }
        }
        // Return the records that were read, if any. A permanent error will recur in the next fetch.
        match failed {
            Some(error) if all.is_empty() => Err(error),
            _ => Ok(all),
        }
    }

    async fn handle_partition(&mut self, data: PartitionData) -> Result<Option<Fetched>, ClientError> {
        let index = data.partition_index;
        let Some(position) = self.positions.get(&index).copied() else { return Ok(None) };
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {}
            ErrorCode::OffsetOutOfRange => return self.move_to_start(index).await.map(|()| None),
            code => return Err(ClientError::not_read(&self.topic.name, index, position, code)),
        }
        let records = data.records.unwrap_or_default();
        let fetched = Fetched::new(&self.topic.name, index, position, data.high_watermark, records)?;
        // The list is empty unless the request asks for committed records.
        let fetched = fetched.map(|fetched| fetched.without(data.aborted_transactions.unwrap_or_default()));
        if let Some(fetched) = &fetched {
            self.positions.insert(index, fetched.next_offset());
            self.order.retain(|partition| *partition != index);
            self.order.push_back(index);
        }
        Ok(fetched)
    }

    /// Moves to the partition's current start. Retention has deleted the records at the old position, or the topic was
    /// deleted and created again.
    async fn move_to_start(&mut self, partition: i32) -> Result<(), ClientError> {
        let found = self.client.list_offsets(&self.topic, &[partition], OffsetAt::Start).await?;
        let start = found.get(&partition).copied().unwrap_or(0);
        self.positions.insert(partition, start);
        Ok(())
    }
}

/// Identifies a topic in a fetch by both name and id, because each request version uses only one of them.
pub(crate) fn fetch_topic(topic: &Topic, partitions: Vec<FetchPartition>) -> FetchTopic {
    FetchTopic::default()
        .with_topic(wire::messages::TopicName(text(&topic.name)))
        .with_topic_id(topic.id.0)
        .with_partitions(partitions)
}

async fn fetch(
    client: Client,
    leader: BrokerId,
    idle: Option<Connection>,
    request: FetchRequest,
    limit: Duration,
) -> Result<(Connection, FetchResponse), ClientError> {
    let connection = match idle {
        Some(connection) => connection,
        None => client.own_connection(leader).await?,
    };
    let has_ids = request.topics.iter().all(|topic| !topic.topic_id.is_nil());
    let response = connection.fetch(&request, has_ids, limit).await?;
    Ok((connection, response))
}
