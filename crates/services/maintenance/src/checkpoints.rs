//! Takes checkpoints, so that the journal (the Raft log storage that all groups of a broker share) can free old
//! entries. They are frequent enough that a restart replays little, but are only taken if there is something to free.
//! Between checkpoints, this task also writes buffered records to their segments.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use model::RaftGroupId;
use shard::Shard;
use tokio::time::{Instant, timeout_at};

use crate::service::Maintenance;

/// The interval at which the other reasons for a checkpoint are checked: old files, a full disk, and a full journal.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The pause between checkpoints while produce requests are rejected because the last checkpoint freed too little of
/// the journal. The entries that it had to keep may since have been applied, or replicated to a slow follower. This
/// needs a timer, because no new records arrive to trigger the next checkpoint.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// The maximum number of shards that take a checkpoint concurrently. Each needs a thread.
const MAX_CONCURRENT: usize = 8;

/// The interval at which records that are only in the journal and in memory are written to segments.
const WRITE_EVERY: Duration = Duration::from_secs(2);

/// Takes checkpoints until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    tokio::select! {
        biased;
        () = service.stop.requested() => {}
        () = take_checkpoints(&service) => {}
    }
}

async fn take_checkpoints(service: &Maintenance) {
    let mut troubles = Troubles::default();
    let mut schedule = Schedule::at_start(service);
    let started = Instant::now();
    let mut written = Instant::now();
    let mut renewed = Renewal { at: Instant::now(), requests: u64::MAX };
    loop {
        let is_due = tokio::select! {
            biased;
            () = schedule.due(service) => true,
            is_running = service.tick(CHECK_INTERVAL) => {
                if !is_running {
                    return;
                }
                schedule.is_urgent(service)
            }
        };
        if written.elapsed() >= WRITE_EVERY && service.files.has_buffered() {
            let files = service.files.clone();
            service.env.executor.blocking(Box::new(move || files.write_buffers()));
            written = Instant::now();
        }
        let is_renewal_due = renewed.is_over(service);
        if is_due || is_renewal_due {
            let backpressure = &service.partitions.backpressure;
            let (written_bytes, held_bytes) = (service.journal.written_bytes(), backpressure.held_bytes(service));
            checkpoint_all(service, &mut troubles).await;
            backpressure.checkpointed(written_bytes);
            schedule = Schedule::after_checkpoint(service, written_bytes, held_bytes);
        }
        if is_renewal_due {
            service.journal.renew(); // after the checkpoint, so that the journal needs no old entries
            renewed = Renewal { at: Instant::now(), requests: service.journal.stats().requests };
        }
        collect_garbage(service, started.elapsed(), &mut troubles).await;
    }
}

/// The time of the next checkpoint, in terms of the [bytes that the journal has written](journal::Journal::written_bytes).
struct Schedule {
    /// The bytes after which a checkpoint is due, but not before `pause_end`.
    due_bytes: u64,
    pause_end: Instant,
    /// The bytes that end the pause early.
    latest_bytes: u64,
    /// The bytes when the last checkpoint began, and the time at which it ended.
    last_bytes: u64,
    last_end: Instant,
}

impl Schedule {
    fn at_start(service: &Maintenance) -> Self {
        let missing_bytes = service.sizes.checkpoint_bytes.saturating_sub(service.journal.live_bytes());
        let due_bytes = service.journal.written_bytes() + missing_bytes;
        let now = Instant::now();
        Schedule { due_bytes, pause_end: now, latest_bytes: due_bytes, last_bytes: 0, last_end: now }
    }

    /// `last_bytes` are the written bytes when the checkpoint began. `held_bytes` are those that the one before could not free.
    fn after_checkpoint(service: &Maintenance, last_bytes: u64, held_bytes: u64) -> Self {
        let busy_partitions = service.shards.load().values().map(|here| here.shard.busy_partitions()).sum();
        let (sizes, now) = (service.sizes, Instant::now());
        Schedule {
            due_bytes: last_bytes.saturating_add(sizes.checkpoint_bytes),
            pause_end: now + sizes.checkpoint_pause(busy_partitions),
            // Entries that are held for a lagging member leave less room for those that arrive during the checkpoint.
            latest_bytes: last_bytes.saturating_add(sizes.burst_bytes.saturating_sub(held_bytes / 2)),
            last_bytes,
            last_end: now,
        }
    }

    /// Waits until the journal has grown enough for a checkpoint.
    async fn due(&self, service: &Maintenance) {
        service.journal.written(self.due_bytes).await;
        timeout_at(self.pause_end, service.journal.written(self.latest_bytes)).await.unwrap_or_default();
    }

    /// Returns true if writes are delayed or rejected, or will be soon, until a checkpoint frees the journal.
    fn is_urgent(&self, service: &Maintenance) -> bool {
        let (journal, disk_space) = (&service.journal, &service.disk_space);
        let live_bytes = journal.live_bytes();
        let is_stuck = self.last_end.elapsed() >= RETRY_BACKOFF && disk_space.is_behind(live_bytes);
        let is_awaited = disk_space.awaits_checkpoint(live_bytes, service.partitions.backpressure.held_bytes(service));
        is_stuck || is_awaited || (journal.out_of_space() && journal.written_bytes() > self.last_bytes)
    }
}

/// The last time that the journal switched to fresh files, and its count of write requests at that time. Renewal is
/// needed because recycled journal files still contain deleted records. On an idle broker, these records would stay on
/// the disk forever.
struct Renewal {
    at: Instant,
    requests: u64,
}

impl Renewal {
    fn is_over(&self, service: &Maintenance) -> bool {
        let period = u64::try_from(service.config().journal_renewal_ms()).map(Duration::from_millis);
        period.is_ok_and(|period| self.at.elapsed() >= period) && service.journal.stats().requests != self.requests
    }
}

/// Takes a checkpoint of each Raft group, so that the journal can free all earlier entries. Shards that can't write are
/// omitted, and have logged the reason.
pub(crate) async fn checkpoint_all(service: &Maintenance, troubles: &mut Troubles) {
    let begun = Instant::now();
    troubles.note(RaftGroupId::CONTROLLER, service.controller.checkpoint().await);
    let shards = service.shards.load_full();
    let checkpoint = async |shard: &Shard| {
        (shard.id(), if shard.health().accepts_writes() { Some(shard.checkpoint().await) } else { None })
    };
    let checkpoints: Vec<_> = shards.values().map(|here| checkpoint(&here.shard)).collect();
    // If most bytes are written once, those that arrive during the checkpoint are not. So the shards don't take turns then.
    let mut results = stream::iter(checkpoints).buffered(if service.sizes.writes_once { MAX_CONCURRENT } else { 1 });
    while let Some((id, result)) = results.next().await {
        result.into_iter().for_each(|result| troubles.note(id, result));
    }
    service.counters.checkpoints.count(begun.elapsed());
}

/// Deletes files that retention or the deletion of a topic left behind. A checkpoint must first write a manifest that
/// no longer lists them.
async fn collect_garbage(service: &Maintenance, uptime: Duration, troubles: &mut Troubles) {
    for here in service.shards.load_full().values() {
        let health = here.shard.health();
        if here.shard.has_garbage() && health.accepts_writes() {
            troubles.note(here.shard.id(), here.shard.checkpoint().await);
        }
        here.shard.collect_garbage(uptime, service.disk_space.is_low());
        if health.is_stalled() {
            // A checkpoint first retries the writes that the disk rejected. Followers need it too, because they may get
            // no new entry for a long time.
            troubles.note(here.shard.id(), here.shard.checkpoint().await);
        }
    }
}

/// The last checkpoint error of each Raft group, so that the same error is not logged repeatedly.
#[derive(Default)]
pub(crate) struct Troubles(BTreeMap<RaftGroupId, String>);

impl Troubles {
    fn note<E: std::fmt::Display>(&mut self, group: RaftGroupId, result: Result<(), E>) {
        let Err(err) = result else {
            self.0.remove(&group);
            return;
        };
        let err = err.to_string();
        if self.0.get(&group) != Some(&err) {
            tracing::warn!(raft_group = %group, err, "a checkpoint failed; the broker retries");
            self.0.insert(group, err);
        }
    }
}
