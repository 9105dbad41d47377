//! Takes checkpoints, so that the journal (the Raft log storage that all groups of a broker share) can free old
//! entries. They are frequent enough that a restart replays little, but are only taken if there is something to free.
//! Between checkpoints, this task also writes buffered records to their segments.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use model::RaftGroupId;
use shard::Shard;
use tokio::time::Instant;

use crate::checkpoint_schedule::Schedule;
use crate::service::Maintenance;

/// The interval at which the other reasons for a checkpoint are checked: old files, a full disk, and a full journal.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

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
            let held_bytes = service.journal_limit.held_bytes();
            let written_bytes = service.journal.written_bytes();
            checkpoint_all(service, &mut troubles).await;
            service.journal_limit.checkpointed(written_bytes);
            schedule = Schedule::after_checkpoint(service, held_bytes);
        }
        if is_renewal_due {
            service.journal.renew(); // after the checkpoint, so that the journal needs no old entries
            renewed = Renewal { at: Instant::now(), requests: service.journal.stats().requests };
        }
        collect_garbage(service, started.elapsed(), &mut troubles).await;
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
