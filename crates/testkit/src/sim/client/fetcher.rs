//! Reading partitions from given positions, with and without fetch sessions (KIP-227).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use bytes::Bytes;
use model::ErrorCode;
use record::{BatchView, MAX_DECOMPRESSED_BATCH_BYTES, Records};
use tokio::time::sleep;
use wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use wire::messages::fetch_response::{AbortedTransaction, PartitionData};
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{BrokerId, FetchRequest, FetchResponse, ListOffsetsRequest, TopicName};
use wire::{ApiKey, StrBytes};

use super::Context;
use super::connection::{NoResponse, REQUEST_TIMEOUT};
use super::contacts::Contacts;
use crate::sim::promises::{KnownBounds, Rule};
use crate::sim::rng::Rng;
use crate::sim::topics::SimPartition;
use crate::sim::world::Phase;

/// The isolation level of consumers that want only committed records.
const READ_COMMITTED: i8 = 1;

/// The timestamps in ListOffsets that mean the start and the end of a partition, and no time.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
const LATEST_TIERED: i64 = -5;

/// The pause before a consumer retries.
const BACKOFF_MS: std::ops::Range<u64> = 10..300;

/// The oldest version that a fetcher uses. Brokers send zstd batches to no older one (KIP-110).
const MIN_VERSION: i16 = 10;

/// The size limit of a response for fast reading.
const BULK_BYTES: i32 = 50 << 20;

/// The size limit of a response for the final checks. Even the slowest connection carries this much before a timeout.
const AUDIT_BYTES: i32 = 8 << 20;

/// The size limit of a response for group members. Even the slowest connection carries this much between two
/// heartbeats.
const SLOW_LINK_BYTES: i32 = 100_000;

/// The result of a poll.
#[derive(Debug, Default)]
pub(crate) struct Polled {
    /// The number of records that the consumer got.
    pub(crate) records: usize,
    /// Partitions whose position is out of range.
    pub(crate) out_of_range: Vec<SimPartition>,
    /// Partitions whose topic does not exist any more.
    pub(crate) gone: Vec<SimPartition>,
    /// Partitions with a corrupt batch, or with an error that says so.
    pub(crate) corrupt: Vec<SimPartition>,
}

/// The fetching part of a consumer. It records all polled records in the history.
pub(crate) struct Fetcher {
    context: Context,
    contacts: Contacts,
    /// The consumer's name in the history.
    process: String,
    rng: Rng,
    /// The offset of the next record in each partition.
    positions: BTreeMap<Key, (SimPartition, i64)>,
    /// The version of Fetch, chosen before the first one. From version 13 on, topics are named by id.
    version: Option<i16>,
    uses_sessions: bool,
    /// The fetch session with each broker.
    sessions: BTreeMap<String, Session>,
    /// True if requests contain the expected leader epoch (KIP-320).
    sends_epoch: bool,
    max_bytes: i32,
    /// True with `isolation.level=read_committed`.
    only_committed: bool,
    /// The broker of the last fetch. The next fetch goes to the one after it.
    last_broker: String,
}

/// A topic's name in the history, and a partition.
type Key = (String, i32);

#[derive(Default)]
struct Session {
    id: i32,
    epoch: i32,
    /// The partitions that the broker has in this session, as the last request left them.
    requested: BTreeMap<Key, Requested>,
}

/// The request for one partition. A session repeats it until the client sends another one.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Requested {
    place: SimPartition,
    offset: i64,
    epoch: i32,
}

impl Fetcher {
    pub(crate) fn new(context: &Context, process: &str) -> Fetcher {
        let mut rng = context.world.rng();
        Fetcher {
            context: context.clone(),
            contacts: Contacts::new(context, process),
            process: process.to_owned(),
            positions: BTreeMap::new(),
            version: None,
            uses_sessions: rng.one_in(2),
            sessions: BTreeMap::new(),
            sends_epoch: rng.one_in(2),
            max_bytes: *rng.pick(&[1, 20_000, 1 << 20, BULK_BYTES]),
            only_committed: false,
            last_broker: String::new(),
            rng,
        }
    }

    /// Names topics only by id. This is for a topic whose name another topic may get later.
    pub(crate) fn by_id(mut self) -> Fetcher {
        self.version = ApiKey::Fetch.api().served().map(|served| served.max);
        self
    }

    /// Fetches much at once.
    pub(crate) fn in_bulk(mut self) -> Fetcher {
        self.max_bytes = AUDIT_BYTES;
        self
    }

    /// Fetches little at once, so that a group member never misses a heartbeat because of a slow connection.
    pub(crate) fn in_parts(mut self) -> Fetcher {
        self.max_bytes = self.max_bytes.min(SLOW_LINK_BYTES);
        self
    }

    /// Omits records of aborted and open transactions (`read_committed`).
    pub(crate) fn only_committed(mut self) -> Fetcher {
        self.context.world.history.reads_committed(&self.process);
        self.only_committed = true;
        self
    }

    /// Replaces the partitions and their positions.
    pub(crate) fn assign(&mut self, positions: impl IntoIterator<Item = (SimPartition, i64)>) {
        self.context.world.history.repositioned(&self.process);
        let positions = positions.into_iter().map(|(place, offset)| (key(&place), (place, offset)));
        self.positions = positions.collect();
        self.sessions.clear();
    }

    pub(crate) fn positions(&self) -> Vec<(SimPartition, i64)> {
        self.positions.values().cloned().collect()
    }

    /// Fetches once, from the next one of the leaders. The leader waits up to `max_wait_ms` for records.
    pub(crate) async fn poll(&mut self, max_wait_ms: i32) -> Polled {
        let led = self.partitions_by_leader().await;
        let next = led.range::<String, _>((Excluded(&self.last_broker), Unbounded)).next().or(led.first_key_value());
        let Some((address, epochs)) = next else {
            sleep(self.rng.millis(BACKOFF_MS)).await;
            return Polled::default();
        };
        self.last_broker.clone_from(address);
        if let Ok(polled) = self.poll_at(address, epochs, max_wait_ms).await {
            return polled;
        }
        self.contacts.forget_broker(address);
        self.sessions.remove(address);
        sleep(self.rng.millis(BACKOFF_MS)).await;
        Polled::default()
    }

    /// Returns the partitions that each broker leads, with their leader epochs.
    async fn partitions_by_leader(&mut self) -> BTreeMap<String, BTreeMap<Key, i32>> {
        let mut led: BTreeMap<String, BTreeMap<Key, i32>> = BTreeMap::new();
        for (key, (place, _)) in &self.positions {
            if let Some(leader) = self.contacts.leader(place).await {
                led.entry(leader.address).or_default().insert(key.clone(), leader.epoch);
            }
        }
        led
    }

    async fn poll_at(
        &mut self,
        address: &str,
        epochs: &BTreeMap<Key, i32>,
        max_wait_ms: i32,
    ) -> Result<Polled, NoResponse> {
        let connection = self.contacts.open(address).await?;
        let version = match self.version {
            Some(version) => version,
            None => *self.version.insert(connection.choose_version(ApiKey::Fetch, MIN_VERSION, i16::MAX)),
        };
        let request = self.request(address, epochs, max_wait_ms);
        let known: BTreeMap<_, _> =
            self.positions.iter().map(|(key, (place, _))| (key.clone(), self.known_bounds(place))).collect();
        let time_limit = REQUEST_TIMEOUT + std::time::Duration::from_millis(max_wait_ms as u64);
        let connection = self.contacts.open(address).await?;
        let response = connection.call_for(version, &request, time_limit).await?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => Ok(self.handle_response(address, &known, version, response)),
            error => {
                self.sessions.remove(address);
                if !matches!(error, ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch) {
                    self.context.check_error(&self.process, ApiKey::Fetch, error.code(), &[]).ok();
                }
                Ok(Polled::default())
            }
        }
    }

    fn known_bounds(&self, place: &SimPartition) -> KnownBounds {
        self.context.world.promises(|promises| promises.bounds.known_at_send(&place.at))
    }

    /// Builds the request for partitions that one broker leads, with their leader epochs. With a session, it has only
    /// the changes since the last request, and the session then counts them as sent.
    fn request(&mut self, address: &str, epochs: &BTreeMap<Key, i32>, max_wait_ms: i32) -> FetchRequest {
        let requested: BTreeMap<Key, Requested> = epochs
            .iter()
            .filter_map(|(key, epoch)| {
                let (place, offset) = self.positions.get(key).cloned()?;
                let epoch = if self.sends_epoch { *epoch } else { -1 };
                Some((key.clone(), Requested { place, offset, epoch }))
            })
            .collect();
        // After the last fault, reading batch by batch would only make the run longer.
        let has_faults = self.context.world.phase() == Phase::Faults;
        let max_bytes = if has_faults { self.max_bytes } else { self.max_bytes.max(SLOW_LINK_BYTES) };
        let mut request = FetchRequest::default()
            .with_max_wait_ms(max_wait_ms)
            .with_min_bytes(1)
            .with_max_bytes(max_bytes)
            .with_isolation_level(if self.only_committed { READ_COMMITTED } else { 0 })
            .with_session_epoch(-1);
        request.replica_state.replica_id = BrokerId(-1);
        let mut changed: Vec<&Requested> = requested.values().collect();
        if self.uses_sessions {
            let session = self.sessions.entry(address.to_owned()).or_default();
            changed = requested
                .iter()
                .filter(|(key, now)| session.requested.get(*key) != Some(now))
                .map(|(_, now)| now)
                .collect();
            let forgotten =
                session.requested.iter().filter(|(key, _)| !requested.contains_key(*key)).map(|(_, old)| {
                    let forgotten = ForgottenTopic::default().with_topic(topic_name(&old.place));
                    forgotten.with_topic_id(old.place.topic.id.0).with_partitions(vec![old.place.index])
                });
            request.forgotten_topics_data = forgotten.collect();
            (request.session_id, request.session_epoch) = (session.id, session.epoch);
        }
        let topics = changed.into_iter().map(|Requested { place, offset, epoch }| {
            let partition = FetchPartition::default()
                .with_partition(place.index)
                .with_current_leader_epoch(*epoch)
                .with_fetch_offset(*offset)
                .with_partition_max_bytes(max_bytes);
            FetchTopic::default()
                .with_topic(topic_name(place))
                .with_topic_id(place.topic.id.0)
                .with_partitions(vec![partition])
        });
        request.topics = topics.collect();
        if let Some(session) = self.sessions.get_mut(address) {
            session.requested = requested;
        }
        request
    }

    fn handle_response(
        &mut self,
        address: &str,
        known: &BTreeMap<Key, KnownBounds>,
        version: i16,
        response: FetchResponse,
    ) -> Polled {
        if let Some(session) = self.sessions.get_mut(address) {
            match (session.epoch, response.session_id) {
                (0, 0) => *session = Session::default(), // the broker does not offer a session
                (_, id) => (session.id, session.epoch) = (id, session.epoch + 1),
            }
        }
        let mut polled = Polled::default();
        for topic in response.responses {
            for partition in topic.partitions {
                let found = self.positions.iter().find(|(_, (place, _))| {
                    place.index == partition.partition_index
                        && if version >= 13 {
                            place.topic.id.0 == topic.topic_id
                        } else {
                            place.topic.name == *topic.topic.0
                        }
                });
                let Some((key, (place, offset))) = found else {
                    let what = format!("{}: a fetch brought a partition that was not requested", self.process);
                    self.context.world.report(Rule::UnexpectedAnswer, what);
                    continue;
                };
                let (key, place, offset, known) = (key.clone(), place.clone(), *offset, known[key]);
                let next = self.handle_partition(&place, offset, known, partition, &mut polled);
                if next != offset {
                    self.positions.insert(key, (place, next));
                }
            }
        }
        polled
    }

    /// Checks the response for one partition, and returns the next position.
    fn handle_partition(
        &mut self,
        place: &SimPartition,
        offset: i64,
        known: KnownBounds,
        data: PartitionData,
        polled: &mut Polled,
    ) -> i64 {
        let world = self.context.world.clone();
        let error = ErrorCode::from_code(data.error_code);
        let bytes = data.records.as_ref().map_or(0, Bytes::len);
        tracing::debug!(process = self.process, place = %place.at, offset, code = data.error_code, bytes, "fetched");
        if error != ErrorCode::None {
            self.contacts.forget_leader(place);
        }
        match error {
            ErrorCode::None => {}
            ErrorCode::OffsetOutOfRange => {
                world.check(|promises| promises.bounds.check_out_of_range(&place.at, offset));
                polled.out_of_range.push(place.clone());
                return offset;
            }
            ErrorCode::UnknownTopicId | ErrorCode::UnknownTopicOrPartition => {
                polled.gone.push(place.clone());
                return offset;
            }
            error => {
                self.context.check_error(&self.process, ApiKey::Fetch, error.code(), &[]).ok();
                if error == ErrorCode::CorruptMessage {
                    polled.corrupt.push(place.clone());
                }
                return offset;
            }
        }
        world.check(|promises| promises.bounds.check_end(&place.at, known, data.high_watermark));
        if data.log_start_offset >= 0 {
            world.check(|promises| promises.bounds.check_start(&place.at, known, data.log_start_offset));
        }
        let end = if self.only_committed { data.last_stable_offset } else { data.high_watermark };
        let aborted = data.aborted_transactions.filter(|_| self.only_committed).unwrap_or_default();
        self.read_records(place, (offset, end), aborted, data.records.unwrap_or_default(), polled)
    }

    /// Records what was read from an offset on, and returns the next position. `end` is the first offset that the
    /// response must not contain.
    fn read_records(
        &self,
        place: &SimPartition,
        (offset, end): (i64, i64),
        mut aborted: Vec<AbortedTransaction>,
        records: Bytes,
        polled: &mut Polled,
    ) -> i64 {
        let world = &self.context.world;
        aborted.sort_by_key(|transaction| Reverse(transaction.first_offset));
        let mut open = BTreeSet::new(); // the producers with an aborted transaction that has begun and not ended
        let (mut next, mut rest): (i64, &[u8]) = (offset, &records);
        while let Ok((batch, behind)) = BatchView::split_first(rest) {
            rest = behind;
            let head = batch.head();
            if batch.verify_crc().is_err() {
                polled.corrupt.push(place.clone());
                return next;
            }
            world.check(|promises| promises.epochs.check_batch(&place.at, head.base_offset(), head.leader_epoch()));
            let Ok(records) = Records::of(&batch, MAX_DECOMPRESSED_BATCH_BYTES) else {
                world.report(Rule::UnexpectedAnswer, format!("a batch of {} cannot be opened", place.at));
                return next;
            };
            let producer = head.producer_id();
            while let Some(begun) = aborted.pop_if(|next| next.first_offset <= head.last_offset()) {
                open.insert(begun.producer_id.0);
            }
            let is_aborted = head.attributes().is_transactional() && open.contains(&producer);
            let is_marker = head.attributes().is_control();
            if is_marker {
                open.remove(&producer);
            }
            let shown = records.iter().flatten().filter(|record| record.offset >= next && !is_marker && !is_aborted);
            for record in shown {
                let value = record.value.and_then(|value| value.first_chunk()).map(|value| u64::from_be_bytes(*value));
                world.history.polled(&self.process, &place.at, record.offset, value.unwrap_or(u64::MAX));
                polled.records += 1;
            }
            next = next.max(head.last_offset() + 1);
        }
        if next == offset && !records.is_empty() {
            polled.corrupt.push(place.clone()); // the first batch is always whole, so this one could not be read
        }
        world.count_many("records read", (next - offset) as u64);
        if next > end {
            let what = format!("{} was read up to {next}, beyond its end {end}", place.at);
            world.report(Rule::UnexpectedAnswer, what);
        }
        next
    }

    /// Moves to the first remaining record in the partitions whose position was out of range, because records were
    /// deleted before they were read.
    pub(crate) async fn skip_deleted_records(&mut self, polled: &Polled) {
        if polled.out_of_range.is_empty() {
            return;
        }
        let mut positions = self.positions();
        for (place, position) in positions.iter_mut().filter(|(place, _)| polled.out_of_range.contains(place)) {
            if let Some((start, _)) = self.bounds(place).await {
                *position = start;
            }
        }
        self.assign(positions);
    }

    /// Returns the start and the end of a partition. Returns `None` if they are not available now.
    pub(crate) async fn bounds(&mut self, place: &SimPartition) -> Option<(i64, i64)> {
        Some((self.list_offset(place, EARLIEST).await?, self.list_offset(place, LATEST).await?))
    }

    /// Returns the offset after the last record in the bucket, or 0 if there is none.
    pub(crate) async fn tiered_end(&mut self, place: &SimPartition) -> Option<i64> {
        Some(self.list_offset(place, LATEST_TIERED).await? + 1)
    }

    async fn list_offset(&mut self, place: &SimPartition, timestamp: i64) -> Option<i64> {
        let leader = self.contacts.leader(place).await?;
        let epoch = if self.sends_epoch { leader.epoch } else { -1 };
        let partition = ListOffsetsPartition::default()
            .with_partition_index(place.index)
            .with_current_leader_epoch(epoch)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default().with_name(topic_name(place)).with_partitions(vec![partition]);
        let request = |_| ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
        let known = self.known_bounds(place);
        let versions = (if timestamp == LATEST_TIERED { 9 } else { 1 }, i16::MAX);
        let (_, response) = self.contacts.call(&leader.address, versions, request, REQUEST_TIMEOUT).await.ok()?;
        let partition = response.topics.first().and_then(|topic| topic.partitions.first())?;
        if self.context.check_error(&self.process, ApiKey::ListOffsets, partition.error_code, &[]).is_err() {
            self.contacts.forget_leader(place);
            return None;
        }
        self.context.world.check(|promises| match timestamp {
            EARLIEST => promises.bounds.check_start(&place.at, known, partition.offset),
            LATEST_TIERED => None,
            _ => promises.bounds.check_end(&place.at, known, partition.offset),
        });
        Some(partition.offset)
    }
}

fn topic_name(place: &SimPartition) -> TopicName {
    TopicName(StrBytes::from_string(place.topic.name.clone()))
}

fn key(place: &SimPartition) -> Key {
    (place.at.topic.clone(), place.index)
}
