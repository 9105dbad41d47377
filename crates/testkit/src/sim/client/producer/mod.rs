//! A producer. It sends batches with numbered values, has several requests in flight, and keeps to Kafka's rules for
//! retries.
//!
//! An idempotent producer sends a batch until it is acknowledged. The batch keeps its sequence number, even with
//! another connection or leader, or after a restart of the broker. Any other producer sends each batch once. Some
//! batches of these are corrupt on purpose, and the broker must reject them.

mod lane;

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use lane::{InFlight, Lane, Lanes};
use model::ErrorCode;
use record::{BatchBuilder, Compression};
use tokio::time::{Instant, sleep, sleep_until};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::produce_response::PartitionProduceResponse;
use wire::messages::{InitProducerIdRequest, ProduceRequest, ProduceResponse, TopicName};
use wire::{ApiKey, StrBytes};

use super::Context;
use super::connection::{Connection, NoResponse, REQUEST_TIMEOUT};
use super::contacts::Contacts;
use crate::sim::promises::{KnownBounds, Rule};
use crate::sim::rng::Rng;
use crate::sim::topics::SimPartition;
use crate::sim::world::Phase;

/// The pause before a client retries.
const BACKOFF_MS: std::ops::Range<u64> = 20..200;

/// The way in which a producer sends.
#[derive(Debug, Clone)]
pub(crate) struct Style {
    /// True if the producer has a producer id, and retries.
    pub(crate) idempotent: bool,
    /// True if the producer names topics only by id. This is for topics that are deleted while the producer works.
    pub(crate) by_id: bool,
    pub(crate) acks: i16,
    pub(crate) compression: Compression,
    /// The maximum padding of a record, in bytes.
    pub(crate) padding: u64,
    /// The maximum number of records in a batch.
    pub(crate) records: u64,
    /// The maximum time between two new requests, in milliseconds.
    pub(crate) pause_ms: u64,
}

impl Style {
    /// Returns the oldest version of Produce that allows this style.
    fn min_version(&self) -> i16 {
        match self.compression {
            _ if self.by_id => 13,  // KIP-516
            Compression::Zstd => 7, // KIP-110
            _ => 3,
        }
    }
}

/// A producer.
pub(crate) struct Producer {
    context: Context,
    contacts: Contacts,
    name: String,
    style: Style,
    places: Vec<SimPartition>,
    rng: Rng,
    /// The number of restarts of this client. After each one it is a new producer.
    life: u32,
    /// The producer id and its epoch. `None` before the broker gives one.
    id: Option<(i64, i16)>,
    /// The next sequence number of each partition, by its index in `places`.
    sequences: BTreeMap<usize, i32>,
    /// Batches without a final result, in the order of their first sending.
    unresolved: VecDeque<Batch>,
    lanes: Lanes,
    /// Partitions that get no batch for a while after an error, with the end of that time.
    paused: BTreeMap<usize, Instant>,
    next_batch: u64,
}

/// A batch for the partition with this index in the producer's list.
struct Batch {
    number: u64,
    place: usize,
    values: Vec<u64>,
    bytes: Bytes,
    /// The broker that the batch was sent to, while it is in flight. `None` if it must be sent again.
    sent: Option<String>,
    is_retry: bool,
    /// True if the batch has wrong bytes, so that the broker must reject it.
    is_corrupt: bool,
}

impl Producer {
    pub(crate) fn new(context: &Context, name: &str, style: Style, places: Vec<SimPartition>) -> Producer {
        Producer {
            context: context.clone(),
            contacts: Contacts::new(context, name),
            name: name.to_owned(),
            style,
            places,
            rng: context.world.rng(),
            life: 0,
            id: None,
            sequences: BTreeMap::new(),
            unresolved: VecDeque::new(),
            lanes: Lanes::new(),
            paused: BTreeMap::new(),
            next_batch: 0,
        }
    }

    /// Sends batches until the faults end, and then waits for the last acknowledgements.
    pub(crate) async fn run(mut self) {
        let mut next_at = Instant::now();
        let mut held_back = false; // true if no new batch could be sent at the last attempt
        loop {
            let has_faults = self.context.world.phase() == Phase::Faults;
            if !has_faults && self.unresolved.is_empty() || self.places.is_empty() {
                return;
            }
            if self.style.idempotent && self.id.is_none() {
                self.get_producer_id().await;
                continue;
            }
            if has_faults && self.unresolved.is_empty() && self.rng.one_in(100) {
                self.restart();
                continue;
            }
            for lane in self.lanes.values_mut() {
                lane.draining &= !lane.in_flight.is_empty();
            }
            if self.retry_batch().await {
                continue;
            }
            if has_faults && Instant::now() >= next_at {
                held_back = !self.send_new_batches().await;
                let pause = if held_back { BACKOFF_MS } else { 0..self.style.pause_ms + 1 };
                next_at = Instant::now() + self.rng.millis(pause);
                continue;
            }
            if self.wait(has_faults.then_some(next_at)).await && held_back {
                next_at = Instant::now();
            }
        }
    }

    /// Waits for a response, for the time of the next batch, or for the end of a partition's pause. Returns true if a
    /// response came.
    async fn wait(&mut self, next_at: Option<Instant>) -> bool {
        let overdue = lane::deadline(&self.lanes);
        let now = Instant::now();
        self.paused.retain(|_, until| *until > now);
        let soonest = [next_at, overdue, self.paused.values().min().copied()].into_iter().flatten().min();
        let world = self.context.world.clone();
        tokio::select! {
            biased;
            (address, response) = lane::next_response(&mut self.lanes) => {
                match response {
                    Ok(response) => self.handle_response(&address, response),
                    Err(NoResponse) => self.handle_lost_broker(&address),
                }
                return true;
            }
            () = sleep_until(soonest.unwrap_or(now)), if soonest.is_some() => self.give_up_overdue(),
            () = world.reached(Phase::Calm), if next_at.is_some() => {}
        }
        false
    }

    fn give_up_overdue(&mut self) {
        let is_overdue = |lane: &Lane| lane.in_flight.front().is_some_and(|first| first.deadline <= Instant::now());
        let overdue = self.lanes.iter().filter(|(_, lane)| is_overdue(lane)).map(|(address, _)| address.clone());
        for address in overdue.collect::<Vec<String>>() {
            self.handle_lost_broker(&address);
        }
    }

    /// Returns the producer's name in the history.
    fn process(&self) -> String {
        format!("{}.{}", self.name, self.life)
    }

    /// Handles a broker that does not answer. It may have written its batches in flight. An idempotent producer sends
    /// them again, and any other one gives them up.
    fn handle_lost_broker(&mut self, address: &str) {
        self.lanes.remove(address);
        self.contacts.forget_broker(address);
        if self.style.idempotent {
            let there = |batch: &&mut Batch| batch.sent.as_deref() == Some(address);
            let until = Instant::now() + self.rng.millis(BACKOFF_MS);
            for batch in self.unresolved.iter_mut().filter(there) {
                batch.sent = None;
                self.paused.insert(batch.place, until);
            }
        } else {
            self.unresolved.retain(|batch| batch.sent.as_deref() != Some(address));
        }
    }

    /// Returns the broker that leads a partition, if another request may be sent there now. Connects to it if
    /// necessary.
    async fn lane_to(&mut self, place: usize) -> Option<String> {
        if self.paused.get(&place).is_some_and(|until| *until > Instant::now()) {
            return None;
        }
        // While earlier batches are in flight, later ones must go to the same broker. Otherwise they could overtake
        // them.
        let in_flight = self.unresolved.iter().find(|batch| batch.place == place && batch.sent.is_some());
        let address = match in_flight.and_then(|batch| batch.sent.clone()) {
            Some(address) => address,
            None => match self.contacts.leader(&self.places[place]).await {
                Some(leader) => leader.address,
                None => {
                    self.pause(place);
                    return None;
                }
            },
        };
        if let Some(lane) = self.lanes.get(&address) {
            return lane.is_free().then_some(address);
        }
        let Ok(mut connection) = Connection::open(&self.context, &address, &self.process()) else {
            self.contacts.forget_broker(&address);
            self.pause(place);
            return None;
        };
        let version = connection.choose_version(ApiKey::Produce, self.style.min_version(), i16::MAX);
        self.lanes.insert(address.clone(), Lane::new(connection, version));
        Some(address)
    }

    fn pause(&mut self, place: usize) {
        self.paused.insert(place, Instant::now() + self.rng.millis(BACKOFF_MS));
    }

    /// Restarts the client. It forgets its producer id, and becomes a new producer.
    fn restart(&mut self) {
        self.context.world.count("producers restarted");
        self.life += 1;
        self.id = None;
        self.sequences.clear();
    }

    async fn get_producer_id(&mut self) {
        let address = self.contacts.any_broker().await;
        let request =
            |_| InitProducerIdRequest::default().with_transactional_id(None).with_transaction_timeout_ms(60_000);
        let response = self.contacts.call(&address, (0, i16::MAX), request, REQUEST_TIMEOUT).await;
        if let Ok((_, response)) = response
            && self.context.check_error(&self.name, ApiKey::InitProducerId, response.error_code, &[]).is_ok()
        {
            self.id = Some((response.producer_id.0, response.producer_epoch));
            return;
        }
        sleep(self.rng.millis(BACKOFF_MS)).await;
    }

    /// Creates batches for one or two partitions, and sends them. Returns false if the chosen partition can't get a
    /// batch now.
    async fn send_new_batches(&mut self) -> bool {
        let first = self.rng.index(self.places.len());
        let second = self.rng.index(self.places.len());
        let Some(address) = self.lane_for_new_batch(first).await else { return false };
        let mut numbers = vec![self.create_batch(first)];
        if second != first && self.rng.one_in(3) && self.lane_for_new_batch(second).await.as_ref() == Some(&address) {
            numbers.push(self.create_batch(second));
        }
        self.send(&address, numbers).await;
        true
    }

    /// Does the same as `lane_to`, but returns `None` if the partition must not get a new batch yet.
    async fn lane_for_new_batch(&mut self, place: usize) -> Option<String> {
        // To detect duplicates, the broker remembers only the last five batches of a producer. After a new batch it
        // might not recognize a retried one.
        let retries = |batch: &Batch| batch.place == place && (batch.is_retry || batch.sent.is_none());
        if self.unresolved.iter().any(retries) { None } else { self.lane_to(place).await }
    }

    /// Creates a batch, and returns its number. Records its values in the history.
    fn create_batch(&mut self, place: usize) -> u64 {
        let world = self.context.world.clone();
        let process = self.process();
        let count = self.rng.within(1..self.style.records + 1);
        let mut builder = BatchBuilder::new().compression(self.style.compression);
        if let Some((id, epoch)) = self.id {
            let sequence = self.sequences.entry(place).or_default();
            builder = builder.producer(id, epoch, *sequence);
            *sequence += count as i32;
        }
        let now_ms = model::Clock::now_ms(&*world.clock);
        let values: Vec<u64> = (0..count).map(|_| world.next_number()).collect();
        for value in &values {
            world.history.send(&process, &self.places[place].at, *value);
            let mut record = value.to_be_bytes().to_vec();
            record.resize(8 + self.rng.within(0..self.style.padding + 1) as usize, *value as u8);
            builder.push(now_ms, None, Some(&record), &[]);
        }
        world.count_many("records sent", count);
        let mut bytes = builder.build().expect("a batch of a few records can be built");
        let is_corrupt = !self.style.idempotent && self.rng.one_in(40);
        if is_corrupt {
            bytes = corrupt(&bytes, &mut self.rng);
        }
        self.next_batch += 1;
        let (number, sent, is_retry) = (self.next_batch, None, false);
        self.unresolved.push_back(Batch { number, place, values, bytes, sent, is_retry, is_corrupt });
        number
    }

    /// Sends one batch again, if there is one that must and can be sent now. Returns true if there was one.
    async fn retry_batch(&mut self) -> bool {
        let mut places: Vec<usize> = Vec::new();
        for at in 0..self.unresolved.len() {
            let batch = &self.unresolved[at];
            let (number, place) = (batch.number, batch.place);
            if batch.sent.is_some() || places.contains(&place) {
                continue;
            }
            places.push(place); // later batches of this partition must wait
            if let Some(address) = self.lane_to(place).await {
                self.context.world.count("batches sent again");
                self.unresolved[at].is_retry = true;
                self.send(&address, vec![number]).await;
                return true;
            }
        }
        false
    }

    /// Sends batches, given by their numbers, in one request.
    async fn send(&mut self, address: &str, numbers: Vec<u64>) {
        let Some(lane) = self.lanes.get_mut(address) else { return };
        let mut topics: Vec<TopicProduceData> = Vec::new();
        let mut known = Vec::new();
        for batch in self.unresolved.iter_mut().filter(|batch| numbers.contains(&batch.number)) {
            batch.sent = Some(address.to_owned());
            let place = &self.places[batch.place];
            tracing::debug!(producer = self.name, number = batch.number, place = %place.at, address, "sent");
            known.push(self.context.world.promises(|promises| promises.bounds.known_at_send(&place.at)));
            let data = PartitionProduceData::default().with_index(place.index).with_records(Some(batch.bytes.clone()));
            let mut topic = TopicProduceData::default().with_partition_data(vec![data]);
            if lane.version >= 13 {
                topic.topic_id = place.topic.id.0;
            } else {
                topic.name = TopicName(StrBytes::from_string(place.topic.name.clone()));
            }
            topics.push(topic);
        }
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        lane.in_flight.push_back(InFlight { batches: numbers, known, deadline });
        let timeout_ms = *self.rng.pick(&[100, 10_000]);
        let request =
            ProduceRequest::default().with_acks(self.style.acks).with_timeout_ms(timeout_ms).with_topic_data(topics);
        if lane.connection.send(lane.version, &request).await.is_err() {
            self.handle_lost_broker(address);
        }
    }

    fn handle_response(&mut self, address: &str, response: ProduceResponse) {
        let Some(lane) = self.lanes.get_mut(address) else { return };
        let Some(request) = lane.in_flight.pop_front() else { return };
        let answers: Vec<PartitionProduceResponse> =
            response.responses.into_iter().flat_map(|topic| topic.partition_responses).collect();
        if answers.len() != request.batches.len() {
            let what = format!("{}: {} batches, {} answers", self.name, request.batches.len(), answers.len());
            self.context.world.report(Rule::UnexpectedAnswer, what);
            return self.handle_lost_broker(address);
        }
        for ((number, known), answer) in request.batches.into_iter().zip(request.known).zip(answers) {
            self.handle_result(number, known, &answer);
        }
    }

    fn handle_result(&mut self, number: u64, known: KnownBounds, answer: &PartitionProduceResponse) {
        let Some(at) = self.unresolved.iter().position(|batch| batch.number == number) else { return };
        let place = self.unresolved[at].place;
        let (at_place, offset, code) = (&self.places[place].at, answer.base_offset, answer.error_code);
        tracing::debug!(producer = self.process(), number, place = %at_place, offset, code, "answered");
        match ErrorCode::from_code(answer.error_code) {
            ErrorCode::None => self.handle_acknowledgement(at, known, answer),
            error => {
                self.context.world.count("batches refused");
                self.contacts.forget_leader(&self.places[place]);
                self.pause(place);
                self.handle_error(at, error);
            }
        }
    }

    fn handle_acknowledgement(&mut self, at: usize, known: KnownBounds, answer: &PartitionProduceResponse) {
        let world = self.context.world.clone();
        let Some(batch) = self.unresolved.remove(at) else { return };
        let place = &self.places[batch.place].at;
        if batch.is_corrupt {
            world.report(Rule::UnexpectedAnswer, format!("a batch for {place} was taken, though its CRC is wrong"));
        }
        for (value, offset) in batch.values.iter().zip(answer.base_offset..) {
            world.history.acknowledged(*value, offset);
        }
        world.count_many("records acknowledged", batch.values.len() as u64);
        let end = answer.base_offset + batch.values.len() as i64;
        // The default, because this may be the response to a duplicate (see `Bounds::check_end`).
        world.check(|promises| promises.bounds.check_end(place, KnownBounds::default(), end));
        if answer.log_start_offset >= 0 {
            world.check(|promises| promises.bounds.check_start(place, known, answer.log_start_offset));
        }
    }

    fn handle_error(&mut self, at: usize, error: ErrorCode) {
        let place = self.unresolved[at].place;
        if error == ErrorCode::UnknownTopicId && self.style.by_id {
            self.unresolved.remove(at); // the topic was deleted: only temporary topics are named by id alone
            return;
        }
        if !self.style.idempotent {
            // In a corrupt batch, the flipped bit may be one of those that name the compression.
            let expected =
                if self.unresolved[at].is_corrupt { &[ErrorCode::UnsupportedCompressionType][..] } else { &[] };
            self.context.check_error(&self.name, ApiKey::Produce, error.code(), expected).ok();
            let is_rejected = error == ErrorCode::CorruptMessage || expected.contains(&error);
            let rejected = self.unresolved.remove(at).filter(|_| is_rejected);
            // After these errors the batch is certainly not in the log. After any other error it may be.
            rejected.iter().flat_map(|batch| &batch.values).for_each(|value| self.context.world.history.failed(*value));
            return;
        }
        let is_first = !self.unresolved.iter().take(at).any(|batch| batch.place == place);
        if error == ErrorCode::OutOfOrderSequenceNumber && !is_first {
            // The batch before this one failed, so both are sent again.
        } else if is_about_sequence(error) {
            let what =
                format!("{}: the first batch in flight to {} got {error}", self.process(), self.places[place].at);
            self.context.world.report(Rule::ProducerForgotten, what);
            self.unresolved.clear();
            self.lanes.clear();
            self.restart();
            return;
        } else {
            self.context.check_error(&self.name, ApiKey::Produce, error.code(), &[]).ok();
        }
        if let Some(lane) = self.unresolved[at].sent.take().and_then(|address| self.lanes.get_mut(&address)) {
            lane.draining = true; // so that no later batch is sent before this one
        }
    }
}

/// Returns a copy of a batch with one flipped bit, which the CRC covers.
fn corrupt(batch: &[u8], rng: &mut Rng) -> Bytes {
    const CRC_COVERS_FROM: usize = 21;
    let mut bytes = batch.to_vec();
    let at = CRC_COVERS_FROM + rng.index(batch.len() - CRC_COVERS_FROM);
    bytes[at] ^= 1 << rng.index(8);
    bytes.into()
}

fn is_about_sequence(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::DuplicateSequenceNumber
            | ErrorCode::UnknownProducerId
            | ErrorCode::InvalidProducerEpoch
    )
}
