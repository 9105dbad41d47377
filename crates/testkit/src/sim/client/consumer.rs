//! A member of a consumer group whose coordinator assigns the partitions (KIP-848). It keeps its partitions while other
//! members come and go. Now and then it is silent for longer than its session timeout, and then commits before it hears
//! that it has lost its partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use model::ErrorCode;
use tokio::time::{Instant, sleep};
use wire::ApiKey;
use wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use wire::messages::consumer_group_heartbeat_response::Assignment;
use wire::messages::{ConsumerGroupHeartbeatRequest, TopicName};

use super::Context;
use super::connection::{Connection, NoResponse};
use super::contacts::Contacts;
use super::fetcher::Fetcher;
use super::group::{Committer, FENCED, committed, group_id, text};
use crate::history::Partition;
use crate::sim::promises::{Moment, Rule, Span};
use crate::sim::rng::Rng;
use crate::sim::topics::SimPartition;
use crate::sim::world::Phase;

/// The name of the group. A run has at most one.
pub(crate) const CONSUMERS: &str = "consumers";

/// Settings of all brokers, as `key=value`. Their short times let sessions end within a short run.
pub(crate) const CONSUMER_SETTINGS: [&str; 4] = [
    "group.consumer.min.heartbeat.interval.ms=500",
    "group.consumer.heartbeat.interval.ms=1500",
    "group.consumer.min.session.timeout.ms=1000",
    "group.consumer.session.timeout.ms=6000",
];

const REBALANCE_TIMEOUT_MS: i32 = 10_000;
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(1_500);

/// The member epochs in the heartbeats of a member that joins, and of one that leaves.
const JOIN: i32 = 0;
const LEAVE: i32 = -1;

/// A member of the group.
pub(crate) struct Consumer {
    context: Context,
    contacts: Contacts,
    fetcher: Fetcher,
    name: String,
    /// All partitions that the group reads.
    places: Vec<SimPartition>,
    rng: Rng,
    /// The number of times that this member has left. After each one it has another id.
    life: u32,
    /// The member epoch, or [`JOIN`] if the next heartbeat has to join the group.
    epoch: i32,
    /// The member's partitions, with the moment at which it got each.
    owned: BTreeMap<Partition, (SimPartition, Moment)>,
    /// True if the next heartbeat must name the partitions, because they have changed since the last one.
    must_report: bool,
    /// True if the last heartbeat had no good response, which may have had an assignment. The coordinator repeats it only
    /// after a heartbeat with all fields.
    missed_response: bool,
    /// The time of the next heartbeat.
    heartbeat_at: Instant,
}

impl Consumer {
    pub(crate) fn new(context: &Context, number: usize, places: Vec<SimPartition>) -> Consumer {
        let name = format!("{CONSUMERS}/{number}");
        Consumer {
            context: context.clone(),
            contacts: Contacts::new(context, &name),
            fetcher: Fetcher::new(context, &name).in_parts(),
            name,
            places,
            rng: context.world.rng(),
            life: 0,
            epoch: JOIN,
            owned: BTreeMap::new(),
            must_report: false,
            missed_response: false,
            heartbeat_at: Instant::now(),
        }
    }

    /// Takes part in the group until the run is over.
    pub(crate) async fn run(mut self) {
        let world = self.context.world.clone();
        while world.phase() != Phase::Over {
            tokio::select! {
                biased;
                () = world.reached(Phase::Over) => return,
                _ = self.take_part() => {}
            }
            sleep(self.rng.millis(10..300)).await;
        }
    }

    /// Reads, commits and sends heartbeats. Returns when the member leaves, or must look for the coordinator again.
    async fn take_part(&mut self) -> Result<(), NoResponse> {
        let Some(address) = self.contacts.coordinator(CONSUMERS).await else { return Ok(()) };
        let mut connection = Connection::open(&self.context, &address, &self.name)?;
        let world = self.context.world.clone();
        let leaves_at = Instant::now() + self.rng.millis(1_000..40_000);
        loop {
            let has_faults = world.phase() == Phase::Faults;
            if has_faults && self.epoch != JOIN && Instant::now() >= leaves_at {
                return self.leave(&mut connection).await;
            }
            if Instant::now() >= self.heartbeat_at && self.heartbeat(&mut connection).await?.is_err() {
                return Ok(());
            }
            if !self.update_positions(&mut connection).await? {
                sleep(self.rng.millis(100..300)).await;
                continue;
            }
            let polled = self.fetcher.poll(300).await;
            self.fetcher.skip_deleted_records(&polled).await;
            if has_faults && self.rng.one_in(100) {
                // This is often longer than the session timeout. A commit may follow before the next heartbeat.
                sleep(self.rng.millis(5_000..15_000)).await;
            }
            if polled.records > 0 && (self.rng.one_in(2) || self.context.world.phase() != Phase::Faults)
                || self.rng.one_in(16)
            {
                self.commit(&mut connection).await?;
            }
            if polled.records == 0 {
                sleep(self.rng.millis(10..100)).await;
            }
        }
    }

    fn id(&self) -> String {
        format!("{}.{}", self.name, self.life)
    }

    /// Sends a heartbeat, and applies the assignment in the response. After the inner error, the member must look for
    /// the coordinator again.
    async fn heartbeat(&mut self, connection: &mut Connection) -> Result<Result<(), ErrorCode>, NoResponse> {
        let world = self.context.world.clone();
        let is_full = self.epoch == JOIN || self.missed_response;
        let owned = self.owned.values().map(|(place, _)| {
            TopicPartitions::default().with_topic_id(place.topic.id.0).with_partitions(vec![place.index])
        });
        let mut request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id(CONSUMERS))
            .with_member_id(text(&self.id()))
            .with_member_epoch(self.epoch)
            .with_rebalance_timeout_ms(if is_full { REBALANCE_TIMEOUT_MS } else { -1 })
            .with_topic_partitions((is_full || self.must_report).then(|| owned.collect()));
        if is_full {
            let mut names: Vec<TopicName> = self.places.iter().map(|it| TopicName(text(&it.topic.name))).collect();
            names.dedup();
            request.subscribed_topic_names = Some(names);
        }
        let version = connection.choose_version(ApiKey::ConsumerGroupHeartbeat, 0, i16::MAX);
        self.heartbeat_at = Instant::now() + HEARTBEAT_INTERVAL;
        let sent = world.next_number();
        self.missed_response = true;
        let response = connection.call(version, &request).await?;
        if let Err(error) = connection.check_error(ApiKey::ConsumerGroupHeartbeat, response.error_code, &FENCED) {
            if FENCED.contains(&error) {
                self.forget_membership();
            }
            return Ok(Err(error));
        }
        // The broker has accepted that this member still has these partitions.
        let (id, span) = (self.id(), Span { sent, answered: world.next_number() });
        for (at, (_, got)) in &self.owned {
            world.check(|promises| promises.owners.check_heartbeat(at, &id, *got, sent));
        }
        self.epoch = response.member_epoch;
        (self.must_report, self.missed_response) = (false, false);
        if let Some(assignment) = response.assignment {
            self.apply_assignment(&assignment, span);
        }
        Ok(Ok(()))
    }

    /// Gives up the partitions that are not assigned any more, and takes the new ones.
    fn apply_assignment(&mut self, assignment: &Assignment, span: Span) {
        let world = self.context.world.clone();
        let ids = assignment.topic_partitions.iter();
        let ids = ids.flat_map(|topic| topic.partitions.iter().map(move |index| (topic.topic_id, *index)));
        let mut assigned = BTreeMap::new();
        for (topic, index) in ids {
            match self.places.iter().find(|place| (place.topic.id.0, place.index) == (topic, index)) {
                Some(place) => drop(assigned.insert(place.at.clone(), place.clone())),
                None => world.report(Rule::UnexpectedAnswer, format!("{} got a partition of another topic", self.name)),
            }
        }
        let before = self.owned.len();
        self.owned.retain(|at, _| assigned.contains_key(at));
        self.must_report = self.owned.len() != before;
        let id = self.id();
        for (at, place) in assigned {
            if !self.owned.contains_key(&at) {
                world.check(|promises| promises.owners.check_assignment(&at, &id, self.epoch, span));
                world.count("partitions of a consumer group assigned");
                self.owned.insert(at, (place, span.answered));
                self.must_report = true;
            }
        }
        if self.must_report {
            self.heartbeat_at = Instant::now(); // other members may wait for partitions that this one gave up
        }
    }

    /// Makes the fetcher read the member's current partitions. New ones begin at the committed offsets, which this
    /// function looks up. Returns false if there is nothing to read now.
    async fn update_positions(&mut self, connection: &mut Connection) -> Result<bool, NoResponse> {
        let mut positions = self.fetcher.positions();
        let before = positions.len();
        positions.retain(|(place, _)| self.owned.contains_key(&place.at));
        let is_new = |place: &&SimPartition| positions.iter().all(|(known, _)| known != *place);
        let new: Vec<SimPartition> = self.owned.values().map(|(place, _)| place).filter(is_new).cloned().collect();
        if !new.is_empty() {
            let Some(committed) = committed(&self.context, connection, CONSUMERS, &new).await? else {
                return Ok(false);
            };
            positions.extend(new.into_iter().zip(committed.into_iter().map(|offset| offset.max(0))));
        } else if positions.len() == before {
            return Ok(before > 0);
        }
        self.fetcher.assign(positions);
        Ok(!self.owned.is_empty())
    }

    async fn commit(&mut self, connection: &mut Connection) -> Result<(), NoResponse> {
        let world = self.context.world.clone();
        let (id, positions) = (self.id(), self.fetcher.positions());
        let (context, generation_or_epoch) = (&self.context, self.epoch);
        let committer = Committer { context, group: CONSUMERS, member: &id, generation_or_epoch, has_epoch: true };
        let sent = world.next_number();
        match committer.commit(connection, &positions).await? {
            Ok(()) => {
                for (at, (_, got)) in &self.owned {
                    world.check(|promises| promises.owners.check_commit(at, &id, *got, sent));
                }
            }
            Err(_) => self.heartbeat_at = Instant::now(), // the response to a heartbeat shows what has changed
        }
        Ok(())
    }

    /// Handles the loss of the membership. The next heartbeat joins the group again.
    fn forget_membership(&mut self) {
        self.context.world.count("members of a consumer group fenced");
        self.epoch = JOIN;
        self.owned.clear();
    }

    async fn leave(&mut self, connection: &mut Connection) -> Result<(), NoResponse> {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id(CONSUMERS))
            .with_member_id(text(&self.id()))
            .with_member_epoch(LEAVE)
            .with_rebalance_timeout_ms(-1);
        let version = connection.choose_version(ApiKey::ConsumerGroupHeartbeat, 0, i16::MAX);
        self.owned.clear();
        self.epoch = JOIN;
        self.life += 1;
        let response = connection.call(version, &request).await?;
        connection.check_error(ApiKey::ConsumerGroupHeartbeat, response.error_code, &FENCED).ok();
        sleep(self.rng.millis(0..3_000)).await;
        Ok(())
    }
}
