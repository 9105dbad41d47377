//! Takes checkpoints, so that the journal (the Raft log storage that all groups of a broker share) can free old
//! entries. They are frequent enough that a restart replays little, but are only taken if there is something to free.
//! Between checkpoints, this task also writes buffered records to their segments.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use model::RaftGroupId;
use node::Sizes;
use shard::Shard;
use tokio::time::Instant;

use crate::service::Maintenance;

/// The interval at which the journal's size is checked.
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
    let mut taken = Instant::now();
    let started = Instant::now();
    let mut written = Instant::now();
    let mut renewed = Renewal { at: Instant::now(), requests: u64::MAX };
    while service.tick(CHECK_INTERVAL).await {
        if written.elapsed() >= WRITE_EVERY && service.files.has_buffered() {
            let files = service.files.clone();
            service.env.executor.blocking(Box::new(move || files.write_buffers()));
            written = Instant::now();
        }
        let live_bytes = service.journal.live_bytes();
        let mut held_bytes = service.partitions.backpressure.held_bytes(live_bytes);
        let is_stuck = taken.elapsed() >= RETRY_BACKOFF && service.disk_space.is_behind(live_bytes);
        if is_stuck || is_due(service, held_bytes, taken) {
            let written_before = service.journal.stats().bytes;
            checkpoint_all(service, &mut troubles).await;
            // Bytes written during the checkpoint don't count toward `held_bytes`, because the next checkpoint can free
            // them.
            let new_bytes = service.journal.stats().bytes - written_before;
            (held_bytes, taken) = (service.journal.live_bytes().saturating_sub(new_bytes), Instant::now());
        }
        service.partitions.backpressure.set_held_bytes(held_bytes);
        if renewed.is_over(service) {
            checkpoint_all(service, &mut troubles).await; // so that the journal needs no old entries
            service.journal.renew();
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

/// Returns true if a checkpoint would free much of the journal. If the disk has no room for another journal file, any
/// byte is enough.
fn is_due(service: &Maintenance, held_bytes: u64, last: Instant) -> bool {
    let live_bytes = service.journal.live_bytes();
    let is_burst =
        last.elapsed() < Sizes::BURST_DURATION && !service.disk_space.awaits_checkpoint(live_bytes, held_bytes);
    let limit = if is_burst { service.sizes.burst_bytes } else { service.sizes.checkpoint_bytes };
    let freed_bytes = live_bytes.saturating_sub(held_bytes);
    freed_bytes > limit || (freed_bytes > 0 && service.journal.out_of_space())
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
    // During a burst, all that arrives during the checkpoint is written twice. So the shards don't take turns then.
    let mut results = stream::iter(checkpoints).buffered(if service.sizes.has_bursts() { MAX_CONCURRENT } else { 1 });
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
