//! A member of a share group (KIP-932). It accepts most records, releases some, and rejects others. Now and then it
//! takes longer than its locks on the records last.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::ErrorCode;
use tokio::time::{Instant, sleep};
use wire::ApiKey;
use wire::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch as ShareAcknowledgeBatch,
};
use wire::messages::share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
use wire::messages::{ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupHeartbeatRequest, TopicName};

use super::Context;
use super::connection::{NoResponse, REQUEST_TIMEOUT};
use super::contacts::Contacts;
use super::group::{FENCED, group_id, text};
use crate::sim::promises::{Moment, Record, Span};
use crate::sim::rng::Rng;
use crate::sim::topics::SimPartition;
use crate::sim::world::Phase;

/// The name of the share group. A run has at most one.
pub(crate) const SHARE_CONSUMERS: &str = "sharers";

/// Settings of all brokers, as `key=value`. Their short times let locks and sessions end within a short run.
pub(crate) const SHARE_SETTINGS: [&str; 6] = [
    "group.share.min.heartbeat.interval.ms=500",
    "group.share.heartbeat.interval.ms=1500",
    "group.share.min.session.timeout.ms=1000",
    "group.share.session.timeout.ms=6000",
    "group.share.min.record.lock.duration.ms=1000",
    "group.share.record.lock.duration.ms=2000",
];

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(1_500);

/// The member epochs in the heartbeats of a member that joins, and of one that leaves.
const JOIN: i32 = 0;
const LEAVE: i32 = -1;

/// The types of acknowledgements.
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// Members always release a record whose offset is a multiple of this number. So it becomes a dead letter after its
/// last delivery.
const POISON_EVERY: i64 = 41;

/// A member of the share group.
pub(crate) struct ShareConsumer {
    context: Context,
    contacts: Contacts,
    name: String,
    /// All partitions that the group reads.
    places: Vec<SimPartition>,
    rng: Rng,
    /// The number of times that this member has left. After each one it has another id.
    life: u32,
    /// The member epoch, or [`JOIN`] if the next heartbeat has to join the group.
    epoch: i32,
    /// True if the next heartbeat must name the topics, because no response came to the last one. A coordinator sends an
    /// assignment only once, unless the member names its topics.
    must_report: bool,
    assigned: Vec<SimPartition>,
    /// The share session with each broker.
    sessions: BTreeMap<String, Session>,
    /// The time of the next heartbeat.
    heartbeat_at: Instant,
    leaves_at: Instant,
}

/// A share session. The broker forgets it, and releases the member's records, when the connection ends.
#[derive(Default)]
struct Session {
    /// The epoch of the next request. 0 begins a new session.
    epoch: i32,
    places: Vec<SimPartition>,
    /// The acknowledgements for the next fetch.
    acks: Vec<Ack>,
}

/// A member's acknowledgement of a record.
#[derive(Clone)]
struct Ack {
    place: SimPartition,
    offset: i64,
    /// The moment at which the member got the record.
    got: Moment,
    kind: i8,
}

impl Ack {
    fn record(&self) -> Record {
        (self.place.at.clone(), self.offset)
    }
}

impl ShareConsumer {
    pub(crate) fn new(context: &Context, number: usize, places: Vec<SimPartition>) -> ShareConsumer {
        let name = format!("{SHARE_CONSUMERS}/{number}");
        ShareConsumer {
            context: context.clone(),
            contacts: Contacts::new(context, &name),
            name,
            places,
            rng: context.world.rng(),
            life: 0,
            epoch: JOIN,
            must_report: false,
            assigned: Vec::new(),
            sessions: BTreeMap::new(),
            heartbeat_at: Instant::now(),
            leaves_at: Instant::now(),
        }
    }

    /// Takes part in the group until the run is over.
    pub(crate) async fn run(mut self) {
        let world = self.context.world.clone();
        self.leaves_at = Instant::now() + self.rng.millis(1_000..40_000);
        while world.phase() != Phase::Over {
            tokio::select! {
                biased;
                () = world.reached(Phase::Over) => return,
                () = self.take_part() => {}
            }
            sleep(self.rng.millis(5..100)).await;
        }
    }

    fn id(&self) -> String {
        format!("{}.{}", self.name, self.life)
    }

    /// Sends a heartbeat if it is time, and fetches once from one broker.
    async fn take_part(&mut self) {
        let has_faults = self.context.world.phase() == Phase::Faults;
        if has_faults && self.epoch != JOIN && Instant::now() >= self.leaves_at {
            self.heartbeat(LEAVE).await;
            (self.epoch, self.life) = (JOIN, self.life + 1);
            self.leaves_at = Instant::now() + self.rng.millis(1_000..40_000);
            return sleep(self.rng.millis(0..3_000)).await;
        }
        if Instant::now() >= self.heartbeat_at {
            self.heartbeat(self.epoch).await;
        }
        let mut led: BTreeMap<String, Vec<SimPartition>> = BTreeMap::new();
        for place in self.assigned.clone() {
            if let Some(leader) = self.contacts.leader(&place).await {
                led.entry(leader.address).or_default().push(place);
            }
        }
        let leaders: Vec<&String> = led.keys().collect();
        if leaders.is_empty() {
            return sleep(self.rng.millis(100..300)).await;
        }
        let address = (*self.rng.pick(&leaders)).clone();
        if self.work(&address, &led[&address]).await.is_err() {
            self.sessions.remove(&address); // the broker gives this member's records to other members
        }
    }

    /// Sends a heartbeat with a member epoch, and applies the response. It is repeated soon if there is none.
    async fn heartbeat(&mut self, epoch: i32) {
        let Some(address) = self.contacts.coordinator(SHARE_CONSUMERS).await else { return };
        let names: BTreeSet<&str> = self.places.iter().map(|place| place.topic.name.as_str()).collect();
        let names = names.into_iter().map(|name| TopicName(text(name)));
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(group_id(SHARE_CONSUMERS))
            .with_member_id(text(&self.id()))
            .with_member_epoch(epoch)
            .with_subscribed_topic_names((epoch == JOIN || self.must_report).then(|| names.collect()));
        self.must_report = true;
        let response = self.contacts.call(&address, (1, i16::MAX), |_| request, REQUEST_TIMEOUT).await;
        let Ok((_, response)) = response else { return };
        match self.context.check_error(&self.name, ApiKey::ShareGroupHeartbeat, response.error_code, &FENCED) {
            Ok(()) => {
                self.heartbeat_at = Instant::now() + HEARTBEAT_INTERVAL;
                self.epoch = response.member_epoch;
                self.must_report = false;
                if let Some(assignment) = response.assignment {
                    let topics = &assignment.topic_partitions;
                    let has = |place: &&SimPartition| {
                        let mut of_topic = topics.iter().filter(|topic| topic.topic_id == place.topic.id.0);
                        of_topic.any(|topic| topic.partitions.contains(&place.index))
                    };
                    self.assigned = self.places.iter().filter(has).cloned().collect();
                }
            }
            Err(error) if FENCED.contains(&error) => self.epoch = JOIN,
            Err(_) => {}
        }
    }

    /// Fetches from a broker, processes the records, and acknowledges them at once or with the next fetch.
    async fn work(&mut self, address: &str, places: &[SimPartition]) -> Result<(), NoResponse> {
        let session = self.sessions.entry(address.to_owned()).or_default();
        if session.places != places {
            *session = Session { places: places.to_vec(), ..Session::default() };
        }
        let got = self.fetch(address).await?;
        let has_faults = self.context.world.phase() == Phase::Faults;
        if has_faults && !got.is_empty() && self.rng.one_in(20) {
            sleep(self.rng.millis(500..5_000)).await;
        }
        let kind = |rng: &mut Rng, offset: i64| match offset % POISON_EVERY {
            0 => RELEASE,
            _ if has_faults && rng.one_in(30) => RELEASE,
            _ if has_faults && rng.one_in(50) => REJECT,
            _ => ACCEPT,
        };
        let rng = &mut self.rng;
        let acks: Vec<Ack> =
            got.into_iter().map(|(place, offset, got)| Ack { kind: kind(rng, offset), place, offset, got }).collect();
        if !acks.is_empty() && self.rng.one_in(2) {
            return self.acknowledge(address, acks).await;
        }
        if let Some(session) = self.sessions.get_mut(address) {
            session.acks = acks;
        }
        Ok(())
    }

    /// Fetches once, with the acknowledgements that wait in the session. Returns the records that the member got: their
    /// partitions and offsets, and the moment of the response.
    async fn fetch(&mut self, address: &str) -> Result<Vec<(SimPartition, i64, Moment)>, NoResponse> {
        let world = self.context.world.clone();
        let session = self.sessions.get_mut(address).ok_or(NoResponse)?;
        let (epoch, places, acks) = (session.epoch, session.places.clone(), std::mem::take(&mut session.acks));
        session.epoch += 1;
        let partitions = places.iter().map(|place| {
            let batches = acks.iter().filter(|ack| ack.place == *place).map(|ack| {
                AcknowledgementBatch::default()
                    .with_first_offset(ack.offset)
                    .with_last_offset(ack.offset)
                    .with_acknowledge_types(vec![ack.kind])
            });
            let partition = FetchPartition::default().with_partition_index(place.index);
            let partition = partition.with_acknowledgement_batches(batches.collect());
            FetchTopic::default().with_topic_id(place.topic.id.0).with_partitions(vec![partition])
        });
        let records = *self.rng.pick(&[1, 10, 500]);
        let request = ShareFetchRequest {
            group_id: Some(text(SHARE_CONSUMERS)),
            member_id: Some(text(&self.id())),
            share_session_epoch: epoch,
            max_wait_ms: 300,
            min_bytes: 1,
            max_bytes: 100_000,
            max_records: records,
            batch_size: records,
            share_acquire_mode: self.rng.index(2) as i8,
            topics: partitions.collect(),
            ..ShareFetchRequest::default()
        };
        let sent = self.record_acknowledgements(&acks);
        let (_, response) = self.contacts.call(address, (1, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        let span = Span { sent, answered: world.next_number() };
        self.context.check_error(&self.name, ApiKey::ShareFetch, response.error_code, &[]).map_err(|_| NoResponse)?;
        let mut got = Vec::new();
        for topic in response.responses {
            for partition in topic.partitions.into_iter().map(|partition| partition.data) {
                let is_it = |place: &&SimPartition| {
                    (place.topic.id.0, place.index) == (topic.topic_id, partition.partition_index)
                };
                let Some(place) = places.iter().find(is_it) else { continue };
                let (code, acquired) = (partition.error_code, &partition.acquired_records);
                tracing::debug!(process = self.name, place = %place.at, code, ?acquired, "shared");
                self.check_acknowledgements(place, partition.acknowledge_error_code, &acks, span);
                if self.context.check_error(&self.name, ApiKey::ShareFetch, partition.error_code, &[]).is_err() {
                    self.contacts.forget_leader(place);
                }
                for run in partition.acquired_records {
                    for offset in run.first_offset..=run.last_offset {
                        let (record, id) = ((place.at.clone(), offset), self.id());
                        world.check(|promises| {
                            promises.deliveries.check_delivery(&record, &id, run.delivery_count, span)
                        });
                        got.push((place.clone(), offset, span.answered));
                    }
                }
            }
        }
        world.count_many("records shared", got.len() as u64);
        Ok(got)
    }

    /// Sends acknowledgements in their own request.
    async fn acknowledge(&mut self, address: &str, acks: Vec<Ack>) -> Result<(), NoResponse> {
        let session = self.sessions.get_mut(address).ok_or(NoResponse)?;
        let (epoch, places) = (session.epoch, session.places.clone());
        session.epoch += 1;
        let partitions = places.iter().map(|place| {
            let batches = acks.iter().filter(|ack| ack.place == *place).map(|ack| {
                ShareAcknowledgeBatch::default()
                    .with_first_offset(ack.offset)
                    .with_last_offset(ack.offset)
                    .with_acknowledge_types(vec![ack.kind])
            });
            let partition = AcknowledgePartition::default().with_partition_index(place.index);
            let partition = partition.with_acknowledgement_batches(batches.collect());
            AcknowledgeTopic::default().with_topic_id(place.topic.id.0).with_partitions(vec![partition])
        });
        let request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(text(SHARE_CONSUMERS).into()))
            .with_member_id(Some(text(&self.id())))
            .with_share_session_epoch(epoch)
            .with_topics(partitions.collect());
        let sent = self.record_acknowledgements(&acks);
        let (_, response) = self.contacts.call(address, (1, i16::MAX), |_| request, REQUEST_TIMEOUT).await?;
        let span = Span { sent, answered: self.context.world.next_number() };
        self.context
            .check_error(&self.name, ApiKey::ShareAcknowledge, response.error_code, &[])
            .map_err(|_| NoResponse)?;
        for topic in response.responses {
            for partition in topic.partitions {
                let is_it = |place: &&SimPartition| {
                    (place.topic.id.0, place.index) == (topic.topic_id, partition.partition_index)
                };
                if let Some(place) = places.iter().find(is_it) {
                    self.check_acknowledgements(place, partition.error_code, &acks, span);
                }
            }
        }
        Ok(())
    }

    /// Records the acknowledgements that are about to be sent, and returns the moment of the request. Released records
    /// are omitted, because they stay available.
    fn record_acknowledgements(&self, acks: &[Ack]) -> Moment {
        let (world, id) = (&self.context.world, self.id());
        for ack in acks.iter().filter(|ack| ack.kind != RELEASE) {
            world.promises(|promises| promises.deliveries.record_request(&ack.record(), &id, ack.kind == ACCEPT));
        }
        world.next_number()
    }

    /// Checks the result of a partition's acknowledgements.
    fn check_acknowledgements(&self, place: &SimPartition, code: i16, acks: &[Ack], span: Span) {
        // A lock may have ended before. Or a new leader does not know that the member has the record.
        let expected = [ErrorCode::InvalidRecordState, ErrorCode::InvalidRequest];
        if self.context.check_error(&self.name, ApiKey::ShareAcknowledge, code, &expected).is_err() {
            return;
        }
        let (world, id) = (&self.context.world, self.id());
        for ack in acks.iter().filter(|ack| ack.place == *place) {
            world.count("records of a share group acknowledged");
            world.check(|promises| {
                if promises.bounds.may_be_deleted(&place.at, ack.offset) {
                    None // the acknowledgement of a deleted record is ignored
                } else {
                    let accepts = ack.kind == ACCEPT;
                    promises.deliveries.check_acknowledgement(&ack.record(), &id, ack.got, accepts, span)
                }
            });
        }
    }
}
