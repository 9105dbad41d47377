//! Compacts the logs of topics with `cleanup.policy=compact`. The log that needs it most comes first. The work is done
//! in small steps, on threads that may block.
//!
//! Each replica compacts its local segments independently, without replicating the result. A compaction pass reads only
//! records that the last checkpoint covers, and its new segments become permanent with the next checkpoint. Only the
//! leader compacts segments in the bucket, and it uploads the new segments for all replicas.

use std::sync::Arc;
use std::time::Duration;

use config::TopicConfig;
use log::{Compaction, CompactionNeed, CompactionOrder, CompactionReport, CompactionRules, CompactionStep, LogError};
use mirror_api::TopicState;
use model::PartitionId;
use node::ShardReplica;
use shard::Partition;
use tokio::task::JoinSet;

use crate::compactions::Reservation;
use crate::service::Maintenance;
use crate::upload::{UploadError, Uploader};

/// The maximum number of bytes that one step reads and writes. A step takes a few milliseconds, and then yields to
/// other work.
const STEP_BYTES: u64 = 4 * 1024 * 1024;

/// The minimum number of bytes of a step, for a rate limit so low that a full step would take long.
const MIN_STEP_BYTES: u64 = 64 * 1024;

/// A pass requests a checkpoint each time it has replaced this many bytes of segments, so that the old files can be
/// deleted.
const REPLACED_BYTES: u64 = 256 * 1024 * 1024;

/// The pause before a failed compaction is tried again. It is long, because corruption does not repair itself.
const RETRY_AFTER_MS: i64 = 5 * 60 * 1000;

/// The pause instead, if the compaction only has to wait for a checkpoint.
const RETRY_SOON_MS: i64 = 1000;

/// The minimum pause between two checks of all logs, whatever `log.cleaner.backoff.ms` says.
const MIN_BACKOFF: Duration = Duration::from_millis(10);

/// A log that is due for compaction, and reserved for one task.
struct Candidate {
    service: Arc<Maintenance>,
    here: ShardReplica,
    partition: Arc<Partition>,
    rules: CompactionRules,
    need: CompactionNeed,
    /// The term in which this broker leads the shard, if it may upload the results.
    upload_term: Option<u64>,
    _alone: Reservation,
}

/// Compacts up to `log.cleaner.threads` logs at a time, until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let mut passes = JoinSet::new();
    while !service.stop.is_requested() {
        while passes.len() < threads(&service)
            && let Some(candidate) = pick(&service)
        {
            model::spawn_on(&mut passes, work_on(candidate));
        }
        let pause = Duration::from_millis(u64::try_from(service.config().log_cleaner_backoff_ms()).unwrap_or(0));
        tokio::select! {
            biased;
            () = service.stop.requested() => {}
            Some(_) = passes.join_next() => {}
            () = tokio::time::sleep(pause.max(MIN_BACKOFF)) => {}
        }
    }
    // No pass is cancelled during a step, because the step's thread would continue.
    while passes.join_next().await.is_some() {}
}

fn threads(service: &Maintenance) -> usize {
    usize::try_from(service.config().log_cleaner_threads()).unwrap_or(0)
}

async fn work_on(candidate: Candidate) {
    let service = candidate.service.clone();
    let _at_work = service.compactions.at_work.read().await; // a stop waits until this guard is dropped
    if service.stop.is_requested() {
        return;
    }
    // The compaction counts as failed until it succeeds, so that a pass that panics is not tried again at once.
    let id = candidate.partition.id;
    let clock = service.env.stable_clock.clone();
    let retry_after = |pause_ms: i64| {
        service.compactions.failed().insert(id, clock.now_ms().saturating_add(pause_ms));
    };
    retry_after(RETRY_AFTER_MS);
    match compact(&service, &candidate).await {
        Ok(()) => {
            service.compactions.failed().remove(&id);
        }
        Err(err) => {
            report(&candidate.partition, &err);
            if let GivenUp::Log(LogError::Corrupt { from, .. }) = err {
                service.repair_requests.add(id, from);
            }
            let is_brief = matches!(err, GivenUp::Checkpoint(_));
            retry_after(if is_brief { RETRY_SOON_MS } else { RETRY_AFTER_MS });
        }
    }
}

async fn stops_within(service: &Maintenance, time: Duration) -> bool {
    tokio::select! {
        biased;
        () = service.stop.requested() => true,
        () = tokio::time::sleep(time) => false,
    }
}

/// Picks the log that needs compaction most, among those that are open here and not being compacted. The log is
/// reserved until the candidate is dropped.
fn pick(service: &Arc<Maintenance>) -> Option<Candidate> {
    if service.disk_space.is_full() {
        return None; // the remaining space is for deletes and retention
    }
    let now_ms = service.env.stable_clock.now_ms();
    service.compactions.failed().retain(|_, retry_ms| *retry_ms > now_ms);
    let image = service.image();
    let shards = service.shards.load_full();
    let mut neediest: Option<Candidate> = None;
    for topic in image.topics() {
        let settings = service.topics.settings(topic);
        // A rollback counts the records since the promotion, must write their tombstones to the source, and needs
        // the markers of the transactions that the promotion has aborted.
        let state = topic.mirror.as_ref().map(|mirrored| mirrored.state);
        if !settings.config.cleanup_policy.compact || state == Some(TopicState::RollingBack) {
            continue;
        }
        let rules =
            CompactionRules { keeps_tombstones: state == Some(TopicState::Promoted), ..rules(&settings.config) };
        for (index, place) in topic.numbered() {
            let id = PartitionId { topic: topic.id, index };
            let Some(here) = shards.get(&place.shard) else { continue };
            let Some(partition) = here.shard.view().get(id) else { continue };
            // A partition that moves to another shard is being copied, and the copy must get the markers of its
            // transactions in order.
            if !partition.is_open() || image.move_of(id).is_some() {
                continue;
            }
            let upload_term = here.leading_term(service.id()).filter(|_| service.uploads_topic(&settings.config));
            if upload_term.is_none() && partition.log.is_in_bucket() {
                continue;
            }
            // A pass never reads into an open transaction. If the last checkpoint does not cover this range yet,
            // `compact` takes a new one first.
            let Some(need) = partition.log.compaction_need(&rules, partition.last_stable(), now_ms) else { continue };
            let is_more = neediest.as_ref().is_none_or(|neediest| need > neediest.need);
            let has_failed = service.compactions.failed().contains_key(&id);
            if is_more
                && !has_failed
                && let Some(_alone) = service.compactions.reserve(id)
            {
                let service = service.clone();
                // The earlier candidate is dropped here, which gives back its reservation.
                neediest = Some(Candidate { service, here: here.clone(), partition, rules, need, upload_term, _alone });
            }
        }
    }
    neediest
}

fn rules(config: &TopicConfig) -> CompactionRules {
    CompactionRules {
        min_lag_ms: config.min_compaction_lag_ms,
        max_lag_ms: config.max_compaction_lag_ms,
        min_dirty_ratio: config.min_cleanable_dirty_ratio,
        delete_retention_ms: config.delete_retention_ms,
        keeps_tombstones: false,
    }
}

/// The reason why a compaction pass failed.
#[derive(Debug, thiserror::Error)]
enum GivenUp {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("no checkpoint covers the closed segments yet: {0}")]
    Checkpoint(String),
    #[error("the disk is full")]
    DiskFull,
    #[error(transparent)]
    Upload(UploadError),
}

/// Compacts one log, with as many passes as its keys need.
async fn compact(service: &Maintenance, candidate: &Candidate) -> Result<(), GivenUp> {
    let Candidate { here, partition, rules, need, .. } = candidate;
    let now_ms = service.env.stable_clock.now_ms();
    let allowed_need = || partition.log.compaction_need(rules, partition.known_producers().below, now_ms);
    let checkpoint = async || here.shard.checkpoint().await.map_err(|err| GivenUp::Checkpoint(err.to_string()));
    if allowed_need() != Some(*need) {
        // Segments that were closed since the last checkpoint may not be compacted before the next one.
        checkpoint().await?;
    }
    if allowed_need().is_none() {
        return Err(GivenUp::Checkpoint("entries still wait for the disk".to_owned()));
    }
    let mut has_freed_names = false;
    loop {
        let order = order(service, partition, *rules);
        let mut replaced = Replaced { candidate, bytes: 0 };
        let ended = pass(candidate, partition.log.compact(order), &mut replaced).await;
        replaced.request_checkpoint(); // also after a failure: the pass may have replaced some segments
        if !has_freed_names && matches!(ended, Err(GivenUp::Log(LogError::NoFreeName { .. }))) {
            // The earlier versions of a segment give up their names before `file.delete.delay.ms` has passed.
            checkpoint().await?;
            here.shard.collect_garbage_of(partition).await;
            has_freed_names = true;
            continue;
        }
        has_freed_names = false;
        match ended? {
            Some(CompactionReport { bytes_before, bytes_after, has_more }) => {
                let (topic, index) = (&partition.topic, partition.id.index);
                tracing::info!(%topic, index, bytes_before, bytes_after, has_more, "a log was compacted");
                service.counters.compacted(bytes_before, bytes_after);
                if !has_more {
                    return Ok(());
                }
            }
            None => return Ok(()), // the log is picked again if it still needs a pass
        }
    }
}

fn order(service: &Maintenance, partition: &Partition, rules: CompactionRules) -> CompactionOrder {
    let config = service.config();
    let known = partition.known_producers();
    let threads = u64::from(config.log_cleaner_threads().max(1).unsigned_abs());
    CompactionOrder {
        rules,
        below: known.below,
        last_batches: known.last_batches,
        aborted: known.aborted,
        map_bytes: service.memory.compaction_bytes(&config) / threads,
        map_load: config.log_cleaner_io_buffer_load_factor(),
        seed: service.env.random.bytes(),
        now_ms: service.env.stable_clock.now_ms(),
    }
}

/// Executes the steps of one pass. Returns `None` if the log changed during the pass, if it begins to move to another
/// shard, or if the broker stops.
async fn pass(
    candidate: &Candidate,
    mut pass: Compaction,
    replaced: &mut Replaced<'_>,
) -> Result<Option<CompactionReport>, GivenUp> {
    let Candidate { service, here, partition, upload_term, .. } = candidate;
    loop {
        // Read in each step, because the settings may change during a pass.
        let bytes_per_second = bytes_per_second(service);
        // A tenth of the bytes allowed per second, so that a low limit spreads the work evenly.
        let step_bytes = ((bytes_per_second / 10.0) as u64).clamp(MIN_STEP_BYTES, STEP_BYTES);
        if service.disk_space.is_full() {
            return Err(GivenUp::DiskFull);
        }
        if service.image().move_of(partition.id).is_some() {
            return Ok(None);
        }
        let work = move || {
            let step = pass.step(step_bytes);
            (pass, step)
        };
        let (again, step) = service.env.blocking(work).await;
        pass = again;
        if let Some(upload) = pass.take_upload() {
            let Some(term) = *upload_term else { return Ok(None) };
            match (Uploader { service, here, partition, term }).run(upload).await {
                Ok(()) => {}
                Err(UploadError::Overtaken) => return Ok(None),
                Err(err) => return Err(GivenUp::Upload(err)),
            }
        }
        let bytes = match step? {
            CompactionStep::Worked(bytes) => bytes,
            CompactionStep::Replaced(bytes) => {
                replaced.add(bytes);
                0
            }
            CompactionStep::Done(report) => return Ok(Some(report)),
            CompactionStep::Overtaken => return Ok(None),
        };
        let pause = Duration::try_from_secs_f64(bytes as f64 / bytes_per_second).unwrap_or(Duration::MAX);
        if service.stop.is_requested() || (pause > Duration::from_millis(1) && stops_within(service, pause).await) {
            return Ok(None);
        }
    }
}

/// Returns the rate limit of one pass: `log.cleaner.io.max.bytes.per.second` divided by `log.cleaner.threads`.
fn bytes_per_second(service: &Maintenance) -> f64 {
    let config = service.config();
    (config.log_cleaner_io_max_bytes_per_second() / f64::from(config.log_cleaner_threads().max(1))).max(1.0)
}

/// The segments that a pass has replaced, and whose files must still be deleted.
struct Replaced<'a> {
    candidate: &'a Candidate,
    bytes: u64,
}

impl Replaced<'_> {
    fn add(&mut self, bytes: u64) {
        self.bytes += bytes;
        if self.bytes >= REPLACED_BYTES {
            self.request_checkpoint();
        }
    }

    /// Marks the compacted segments for the next checkpoint, and makes sure that a checkpoint is taken soon. The old
    /// files may be deleted only after that checkpoint.
    fn request_checkpoint(&mut self) {
        if std::mem::take(&mut self.bytes) == 0 {
            return;
        }
        self.candidate.here.shard.compacted(&self.candidate.partition);
    }
}

fn report(partition: &Partition, reason: &GivenUp) {
    let (topic, index) = (&partition.topic, partition.id.index);
    match reason {
        GivenUp::Log(LogError::Corrupt { .. }) => {
            tracing::error!(%topic, index, %reason, "a log can't be compacted, and grows until it is repaired");
        }
        // This is usual while a replica catches up. A shard that can't take checkpoints reports that itself.
        GivenUp::Checkpoint(_) => tracing::debug!(%topic, index, %reason, "a compaction waits, and is retried soon"),
        _ => tracing::warn!(%topic, index, %reason, "a compaction failed; the broker retries later"),
    }
}
