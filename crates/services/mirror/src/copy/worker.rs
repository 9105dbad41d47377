//! Fetches from one broker of the source, and proposes the batches to the shards. One fetch is in flight at a time, and
//! the next one starts from the log end offsets that the previous one has led to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::{FetchSession, Position, RawFetched, SessionKey};
use controller::MirrorChange;
use futures::future::join_all;
use mirror_api::Stop;
use model::{BrokerId, ErrorCode, PartitionId, RaftGroupId, TopicId};
use shard::entry::Copies;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use super::checks::{Accepted, Halt};
use super::meter::Window;
use super::{Cursor, checks};
use crate::link::{Activity, Link};
use crate::service::MirrorService;
use crate::source::{explain, missing_permission, partitions_of};

/// The time for which the source holds a fetch without records. New partitions wait for it.
const MAX_WAIT: Duration = Duration::from_millis(300);

/// The time without records after which a partition that is behind counts as starved.
const STARVED_AFTER: Duration = Duration::from_secs(10);

/// The wait and the size limit while a partition is starved. Kafka cancels a read from tiered storage that takes longer
/// than the wait.
const STARVED_WAIT: Duration = Duration::from_secs(5);
const STARVED_BYTES: i32 = 1 << 20;

/// The minimum time between two fetches that reach the source's end. It adds to the lag, and saves a fetch and an
/// fsync for each produce request.
const LINGER: Duration = Duration::from_millis(16);

/// The backoff after an error.
const BACKOFF: Duration = Duration::from_millis(250);

/// The interval at which partitions without news are recorded as up to date.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum pause that the source can ask for.
const MAX_THROTTLE: Duration = Duration::from_secs(60);

/// A partition to fetch, with its topic id and leader epoch at the source.
#[derive(Clone)]
pub(super) struct Job {
    pub(super) cursor: Arc<Cursor>,
    pub(super) topic_id: TopicId,
    pub(super) epoch: i32,
}

struct Slot {
    job: Job,
    /// The log end offset of the copy when the position was set.
    end: i64,
    /// The log end offset up to which this leader's log is known to continue the copy.
    verified_end: Option<i64>,
    /// The time since which the partition is behind and gets no records, although the responses have room.
    waits_since: Option<Instant>,
}

pub(super) struct Worker {
    service: Arc<MirrorService>,
    link: Arc<Link>,
    broker: BrokerId,
    jobs: watch::Receiver<Vec<Job>>,
    session: FetchSession,
    window: Window,
    slots: BTreeMap<SessionKey, Slot>,
    /// The partitions that have left the session after an error, with the times of their return.
    backoffs: BTreeMap<SessionKey, Instant>,
    /// The partitions to stop, until the controller is told.
    stops: Vec<(PartitionId, Stop)>,
    confirmed_at: Instant,
    /// The time until which fetches are made for a starved partition.
    starved_until: Instant,
}

impl Worker {
    pub(super) fn new(
        service: Arc<MirrorService>,
        link: Arc<Link>,
        broker: BrokerId,
        mut jobs: watch::Receiver<Vec<Job>>,
    ) -> Self {
        jobs.mark_changed();
        let session = FetchSession::new(link.source.client.clone(), broker);
        let (window, slots, backoffs, stops) = Default::default();
        let now = Instant::now();
        Worker {
            service,
            link,
            broker,
            jobs,
            session,
            window,
            slots,
            backoffs,
            stops,
            confirmed_at: now,
            starved_until: now,
        }
    }

    /// Runs until the source's broker leads none of the partitions.
    pub(super) async fn run(mut self) {
        while self.take_jobs() {
            let begun = Instant::now();
            let due: Vec<SessionKey> = self.backoffs.extract_if(.., |_, at| *at <= begun).map(|(key, _)| key).collect();
            due.iter().for_each(|key| self.set_position(key));
            if self.session.is_empty() {
                sleep(BACKOFF).await;
                continue;
            }
            let (wait, max_bytes) = match self.link.meter.fetch_bytes().min(self.window.bytes()) {
                bytes if begun < self.starved_until => (STARVED_WAIT, bytes.min(STARVED_BYTES)),
                bytes => (MAX_WAIT, bytes),
            };
            let result = self.session.fetch(wait, max_bytes).await.map_err(explain);
            let bytes = result.as_ref().ok().map(|fetched| fetched.iter().map(|it| it.records.len()).sum());
            self.window.adapt(bytes, begun.elapsed());
            self.link.set_problems(Activity::Fetch(self.broker), result.as_ref().err().cloned().into_iter().collect());
            match result {
                Ok(fetched) => {
                    let (received, bytes) = (Instant::now(), bytes.unwrap_or(0));
                    let allowed_at = self.link.meter.spend(bytes, received);
                    let is_behind = self.take_jobs() && self.copy(fetched).await;
                    // A throttled response is empty, whatever the source has.
                    if self.session.throttle.is_zero() {
                        self.check_idle_partitions(!is_behind && bytes < max_bytes.unsigned_abs() as usize / 2);
                    }
                    let pause =
                        self.session.throttle.min(MAX_THROTTLE).max(if is_behind { Duration::ZERO } else { LINGER });
                    if allowed_at.max(received + pause) > Instant::now() {
                        sleep_until(allowed_at.max(received + pause)).await;
                    }
                }
                Err(_) => {
                    self.link.stale_catalog.notify_one();
                    self.slots.keys().cloned().collect::<Vec<_>>().iter().for_each(|key| self.back_off(key));
                }
            }
        }
        self.link.set_problems(Activity::Fetch(self.broker), Vec::new());
    }

    /// Updates the partitions. Returns false if the worker is no longer needed.
    fn take_jobs(&mut self) -> bool {
        match self.jobs.has_changed() {
            Ok(true) => {}
            unchanged => return unchanged.is_ok(),
        }
        let (jobs, mut old) = (self.jobs.borrow_and_update().clone(), std::mem::take(&mut self.slots));
        for job in jobs {
            let key = job.cursor.key.clone();
            let is_same = |Slot { job: old, .. }: &Slot| {
                Arc::ptr_eq(&old.cursor, &job.cursor) && (old.topic_id, old.epoch) == (job.topic_id, job.epoch)
            };
            if let Some(slot) = old.remove(&key).filter(is_same) {
                self.slots.insert(key, slot);
            } else {
                self.slots.insert(key.clone(), Slot { job, end: 0, verified_end: None, waits_since: None });
                // This also discards the response of a fetch in flight.
                self.session.remove(&key);
                self.backoffs.insert(key, Instant::now());
            }
        }
        for key in old.keys() {
            self.session.remove(key);
            self.backoffs.remove(key);
        }
        true
    }

    /// Makes the next fetch of a partition continue its copy, or begin with the last copied batch.
    fn set_position(&mut self, key: &SessionKey) {
        let Some(slot) = self.slots.get_mut(key) else { return };
        let log = &slot.job.cursor.partition.log;
        slot.end = log.log_end();
        let must_compare = slot.verified_end != Some(slot.end) && log.log_start() < slot.end;
        let (topic_id, offset) = (slot.job.topic_id, slot.end - i64::from(must_compare));
        self.session.set(key, Position { topic_id, offset, leader_epoch: slot.job.epoch });
    }

    fn back_off(&mut self, key: &SessionKey) {
        if let Some(slot) = self.slots.get_mut(key) {
            (slot.verified_end, slot.waits_since) = (None, None);
            slot.job.cursor.set_unverified();
            self.session.remove(key);
            self.backoffs.insert(key.clone(), Instant::now() + BACKOFF);
        }
    }

    fn halt(&mut self, cursor: &Cursor, halt: Halt) {
        match halt {
            Halt::Retry(reason) => cursor.set_problem(Some(reason)),
            Halt::Stop(stop) => {
                cursor.set_problem(Some(stop.reason.clone()));
                self.stops.push((cursor.partition.id, stop));
            }
        }
        self.back_off(&cursor.key);
    }

    /// Appends a response. Returns true if the source has more.
    async fn copy(&mut self, fetched: Vec<RawFetched>) -> bool {
        let (service, now_ms) = (self.service.clone(), self.service.env.stable_clock.now_ms());
        let accepted = self.check(fetched).await;
        let is_behind = accepted.iter().any(|(_, it)| !it.batches.is_empty() && !it.range.is_caught_up);
        // Before the copy's start moves up, or it would seem to lack offsets.
        accepted.iter().for_each(|(cursor, it)| cursor.set_source_start(it.range.log_start));
        let mut by_shard: BTreeMap<RaftGroupId, Vec<&(Arc<Cursor>, Accepted)>> = BTreeMap::new();
        for part in accepted.iter().filter(|(cursor, accepted)| changes_copy(cursor, accepted)) {
            by_shard.entry(part.0.shard.id()).or_default().push(part);
        }
        let results = join_all(by_shard.iter().map(async |(id, parts)| (*id, propose(&service, parts).await))).await;
        let mut caught_up = Vec::new();
        for (cursor, Accepted { range, batches, end, high_watermark }) in &accepted {
            let error = results.iter().find(|(id, _)| *id == cursor.shard.id()).and_then(|it| it.1.clone().err());
            if error.is_some() || cursor.partition.log.log_end() != *end {
                self.halt(cursor, error.map_or_else(Halt::changing, Halt::Retry));
                continue;
            }
            self.link.meter.count_copied(batches.len());
            cursor.confirm(Some(*high_watermark), now_ms);
            let Some(slot) = self.slots.get_mut(&cursor.key) else { continue };
            slot.verified_end = Some(*end);
            slot.waits_since.take_if(|_| !batches.is_empty() || range.is_caught_up);
            if slot.waits_since.is_none() {
                cursor.set_problem(None);
            }
            self.set_position(&cursor.key);
            if range.is_caught_up && checks::accepts_loss_once(service.node(), cursor) {
                caught_up.push(cursor.partition.id);
            }
        }
        self.tell_controller(caught_up).await;
        is_behind
    }

    /// Returns the parts of a response that continue their copies, and halts the other partitions.
    async fn check(&mut self, fetched: Vec<RawFetched>) -> Vec<(Arc<Cursor>, Accepted)> {
        let (service, link) = (self.service.clone(), self.link.clone());
        let ranges = self.source_ranges(&fetched).await;
        let mut all = Vec::new();
        for part in &fetched {
            let Some(slot) = self.slots.get(&part.key).filter(|_| !self.backoffs.contains_key(&part.key)) else {
                continue;
            };
            let cursor = slot.job.cursor.clone();
            // The worker's jobs follow the cluster image with a delay, but a pause counts as soon as it is confirmed.
            if !link.is_copied(service.node(), cursor.partition.id) {
                self.back_off(&part.key);
                continue;
            }
            let checked = match (part.error, ranges.get(&part.key)) {
                (_, Some(range)) => checks::out_of_range(service.node(), &link, &cursor, *range).map(Some),
                (ErrorCode::None, _) => checks::check(service.node(), &link, &cursor, slot.end, part).await,
                (error, _) => {
                    link.stale_catalog.notify_one();
                    Err(Halt::Retry(match missing_permission(error) {
                        Some(permission) => format!("it is not authorized; grant the source's user {permission}"),
                        None => format!("the source responds with {}", error.name()),
                    }))
                }
            };
            match checked {
                Ok(accepted) => all.extend(accepted.map(|accepted| (cursor, accepted))),
                Err(halt) => self.halt(&cursor, halt),
            }
        }
        all
    }

    /// Returns the source's log start and high watermark for the partitions whose copy ends outside of them.
    async fn source_ranges(&self, fetched: &[RawFetched]) -> BTreeMap<SessionKey, (i64, i64)> {
        let outside = fetched.iter().filter(|part| match part.error {
            // A fetch of the last copied batch is still in range if the source has lost exactly one record.
            ErrorCode::None => self.slots.get(&part.key).is_some_and(|slot| part.high_watermark < slot.end),
            error => error == ErrorCode::OffsetOutOfRange,
        });
        let keys: BTreeSet<(&str, i32)> = outside.map(|part| (&*part.key.0, part.key.1)).collect();
        if keys.is_empty() {
            return BTreeMap::new();
        }
        let topics = partitions_of(&self.link.catalog.lock(), &|topic, index| keys.contains(&(topic, index)));
        let ranges = self.link.source.ranges(&topics).await.into_iter();
        ranges.map(|((topic, index), range)| ((topic.into(), index), (range.start, range.end))).collect()
    }

    /// Handles the partitions that a fetch session omits: they are up to date, or the source has no records for them.
    fn check_idle_partitions(&mut self, had_space: bool) {
        let (now, now_ms) = (Instant::now(), self.service.env.stable_clock.now_ms());
        if now < self.confirmed_at + CONFIRM_INTERVAL {
            return;
        }
        self.confirmed_at = now;
        for (_, slot) in self.slots.iter_mut().filter(|(key, _)| !self.backoffs.contains_key(*key)) {
            let cursor = &slot.job.cursor;
            if slot.verified_end.is_some() {
                cursor.confirm(None, now_ms);
            }
            let waits = had_space && (slot.verified_end.is_none() || cursor.active_lag() > Some(0));
            if waits && now >= *slot.waits_since.get_or_insert(now) + STARVED_AFTER {
                self.starved_until = now + STARVED_AFTER;
                cursor.set_problem(Some(format!(
                    "the source returns no records at offset {}; check its tiered storage, or, if compaction has \
                     removed its last records, write one more",
                    slot.end
                )));
            }
        }
    }

    /// Records stops and the end of accepted losses in the cluster image. After a failure they are detected again.
    async fn tell_controller(&mut self, caught_up: Vec<PartitionId>) {
        let stops = std::mem::take(&mut self.stops);
        for (partition, stop) in &stops {
            tracing::warn!(mirror = self.link.definition.name, %partition, "a partition has stopped: {}", stop.reason);
        }
        let stops = (!stops.is_empty()).then_some(MirrorChange::Stop(stops));
        for change in stops.into_iter().chain((!caught_up.is_empty()).then_some(MirrorChange::CaughtUp(caught_up))) {
            if let Err(err) = self.service.controller.change_mirror(&self.link.definition, change).await {
                tracing::warn!(mirror = self.link.definition.name, %err, "the state of partitions was not recorded");
            }
        }
    }
}

/// Returns true if a response needs an entry.
fn changes_copy(cursor: &Cursor, Accepted { range, batches, .. }: &Accepted) -> bool {
    let begins = || range.is_caught_up && cursor.partition.mirror().is_some_and(|mirror| mirror.synced_ms.is_none());
    !batches.is_empty() || range.log_start > cursor.partition.log.log_start() || begins()
}

/// Proposes one entry for the partitions of a shard, and waits until it is applied.
async fn propose(service: &MirrorService, parts: &[&(Arc<Cursor>, Accepted)]) -> Result<(), String> {
    let shard = &parts[0].0.shard;
    service.admit(shard, parts.iter().map(|(_, it)| it.batches.len()).sum()).await?;
    let rows: Vec<_> = parts.iter().map(|(cursor, it)| (cursor.partition.id, it.range, it.batches.clone())).collect();
    let entry = Copies::encode(service.env.stable_clock.now_ms(), &rows);
    shard.submit(entry).await.map(drop).map_err(|err| err.to_string())
}
