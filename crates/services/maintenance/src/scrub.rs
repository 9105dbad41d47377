//! The scrub: periodically reads all records on the disk at a low rate, and repairs corruption before a client needs
//! the records.
//!
//! The reads bypass the page cache, so they check the disk itself and don't evict data that clients read. Segments that
//! are being appended to are checked later. One run over all partitions is called a *search* here.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use log::{LogError, SegmentCheck};
use model::{PartitionId, TopicName};
use node::{Problem, RepairError, RepairState};
use shard::Partition;
use tokio::time::{Instant, timeout};

use crate::scrub_progress::Progress;
use crate::service::Maintenance;

/// The bytes that one step reads. The disk is free for other work between steps.
const STEP_BYTES: u64 = 512 * 1024;

/// The pause after a step, as a multiple of the step's duration. So a slow or busy disk gets longer pauses.
const BACKOFF_FACTOR: u32 = 9;

/// The time without appends after which the active segment is checked.
const IDLE_MS: i64 = 60_000;

/// The longest interval at which the broker checks if a scrub is due, and saves the progress.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// The interval at which `log.scrub.interval.ms` is read again.
const SETTING_INTERVAL: Duration = Duration::from_secs(2);

/// Scrubs every `log.scrub.interval.ms`, until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let progress = Progress::load(&service).await;
    service.counters.scrubbed_ms.store(progress.finished_ms, Ordering::Relaxed);
    let _at_work = service.compactions.at_work.read().await; // a stop waits until the progress is saved
    let mut scrub = Scrub { service: &service, saved: progress.clone(), saved_at: Instant::now(), progress };
    if scrub.reject_known_corruption().await.is_err() {
        return;
    }
    while let Ok(()) = scrub.wait_for_next_look().await {
        if scrub.is_due() && scrub.search().await.is_err() {
            break;
        }
        scrub.save().await;
    }
    scrub.save().await;
}

/// The scrub was interrupted because the broker is stopping.
struct Stopped;

/// The result of a check of one segment.
#[derive(Default)]
struct Searched {
    /// The offset with which the next segment begins.
    next: Option<i64>,
    corruption: Option<LogError>,
}

struct Scrub<'a> {
    service: &'a Arc<Maintenance>,
    progress: Progress,
    /// The progress as it is in the file.
    saved: Progress,
    saved_at: Instant,
}

impl Scrub<'_> {
    /// Waits for the next check whether a scrub is due. The first check after startup waits just as long.
    async fn wait_for_next_look(&self) -> Result<(), Stopped> {
        let begun = Instant::now();
        loop {
            let interval_ms = u64::try_from(self.service.config().log_scrub_interval_ms()).unwrap_or(u64::MAX);
            let left = CHECK_INTERVAL.min(Duration::from_millis(interval_ms.max(100))).saturating_sub(begun.elapsed());
            if left <= SETTING_INTERVAL {
                return self.pause(left).await;
            }
            self.service.tick(SETTING_INTERVAL).await.then_some(()).ok_or(Stopped)?;
        }
    }

    /// Returns true if a search was interrupted, or the next one should begin.
    fn is_due(&self) -> bool {
        let interval_ms = self.service.config().log_scrub_interval_ms();
        let now_ms = self.service.env.stable_clock.now_ms();
        let started_ms = self.progress.started_ms;
        // The clock may have been wrong when the last search began.
        let is_over = now_ms >= started_ms.saturating_add(interval_ms) || now_ms < started_ms;
        interval_ms >= 0 && (self.progress.next.is_some() || is_over)
    }

    /// Tries to repair the corruption that was known before the restart. Records that can't be repaired are withheld
    /// from readers again.
    async fn reject_known_corruption(&self) -> Result<(), Stopped> {
        for (id, offset) in &self.progress.corrupt {
            // One repair finds all corruption in a segment.
            let is_rejected = self.service.corrupt().any(|(at, range)| at.id == *id && range.contains(offset));
            if !is_rejected {
                self.repair(*id, *offset).await?;
            }
        }
        Ok(())
    }

    async fn repair(&self, id: PartitionId, offset: i64) -> Result<(), Stopped> {
        tokio::select! {
            biased;
            () = self.service.stop.requested() => Err(Stopped),
            () = self.service.node.repair(id, offset) => Ok(()),
        }
    }

    /// Scrubs all partitions on this broker, or resumes an interrupted scrub.
    async fn search(&mut self) -> Result<(), Stopped> {
        let left_off = self.progress.next;
        if left_off.is_none() {
            self.progress.started_ms = self.service.env.stable_clock.now_ms();
        }
        let shards = self.service.shards.load_full();
        let all: BTreeSet<PartitionId> =
            shards.values().flat_map(|here| here.shard.view().all()).map(|partition| partition.id).collect();
        for id in all {
            if self.service.config().log_scrub_interval_ms() < 0 {
                return Ok(()); // somebody has turned the search off, and it continues from here later
            }
            match left_off {
                Some((first, _)) if id < first => {}
                Some((first, offset)) if id == first => self.search_partition(id, offset).await?,
                _ => self.search_partition(id, 0).await?,
            }
        }
        let now_ms = self.service.env.stable_clock.now_ms();
        (self.progress.next, self.progress.finished_ms) = (None, now_ms);
        self.service.counters.scrubbed_ms.store(now_ms, Ordering::Relaxed);
        Ok(())
    }

    /// Checks the segments of a partition from this offset on.
    async fn search_partition(&mut self, id: PartitionId, mut offset: i64) -> Result<(), Stopped> {
        loop {
            self.progress.next = Some((id, offset));
            if self.saved_at.elapsed() >= CHECK_INTERVAL {
                self.save().await;
            }
            let Searched { next, corruption } = self.search_segment(id, offset).await?;
            if corruption.as_ref().is_some_and(LogError::is_out_of_descriptors) {
                self.pause(CHECK_INTERVAL).await?;
                continue;
            }
            if let Some(reason) = corruption {
                tracing::warn!(partition = %id, %reason, "the scrub found corruption");
                let from = if let LogError::Corrupt { from, .. } = reason { from } else { offset };
                self.repair(id, from).await?;
            }
            match next {
                Some(next) if next > offset => offset = next,
                _ => return Ok(()),
            }
        }
    }

    /// Checks the segment that holds this offset.
    async fn search_segment(&self, id: PartitionId, offset: i64) -> Result<Searched, Stopped> {
        // Looked up each time, since the partition may be deleted or moved during a long search.
        let shards = self.service.shards.load_full();
        let here = shards.values().find_map(|here| Some((here, here.shard.view().get(id)?)));
        let Some((here, partition)) = here.filter(|(_, partition)| partition.is_open()) else {
            return Ok(Searched::default());
        };
        let mut began = Instant::now();
        let now_ms = self.service.env.stable_clock.now_ms();
        let of = partition.clone();
        let mut check = match self.service.env.blocking(move || of.log.check_segment(offset, now_ms - IDLE_MS)).await {
            Ok(Some(check)) => check,
            // The records may have been deleted meanwhile.
            Ok(None) | Err(LogError::OffsetOutOfRange { .. }) => return Ok(Searched::default()),
            Err(err) if err.is_disk_full() => return Ok(Searched::default()), // the active segment is not flushed
            Err(err) => {
                // The whole segment is missing.
                let next = if let LogError::Corrupt { to, .. } = err { Some(to) } else { None };
                return Ok(Searched { next, corruption: Some(err) });
            }
        };
        loop {
            let step;
            (check, step) = self.service.env.blocking(move || step_of(check)).await;
            let bytes = match step {
                Ok(bytes) => bytes,
                Err(err) => return Ok(Searched { next: check.next_offset(), corruption: Some(err) }),
            };
            let rate = self.service.config().log_scrub_io_max_bytes_per_second();
            let by_rate = Duration::from_secs_f64(bytes.unwrap_or(0) as f64 / rate as f64);
            self.service.counters.scrubbed_bytes.fetch_add(bytes.unwrap_or(0), Ordering::Relaxed);
            self.pause(by_rate.max(began.elapsed() * BACKOFF_FACTOR)).await?;
            if bytes.is_none() {
                break;
            }
            began = Instant::now();
        }
        if check.has_new_sum {
            here.shard.compacted(&partition); // the next checkpoint stores the sum
        }
        Ok(Searched { next: check.next_offset(), corruption: None })
    }

    /// Saves the progress if it has changed.
    async fn save(&mut self) {
        let corrupt = self.service.corrupt().map(|(partition, range)| (partition.id, range.start));
        self.progress.corrupt = corrupt.collect();
        if self.progress != self.saved {
            self.progress.save(self.service).await;
            self.saved = self.progress.clone();
        }
        self.saved_at = Instant::now();
    }

    async fn pause(&self, time: Duration) -> Result<(), Stopped> {
        match timeout(time, self.service.stop.requested()).await {
            Ok(()) => Err(Stopped),
            Err(_) => Ok(()),
        }
    }
}

fn step_of(mut check: SegmentCheck) -> (SegmentCheck, Result<Option<u64>, LogError>) {
    let step = check.step(STEP_BYTES);
    (check, step)
}

impl Maintenance {
    /// Returns the records on this broker that are corrupt and could not be repaired: the topic, the partition's index,
    /// and a range of offsets. They are not served.
    pub fn corrupt_records(&self) -> Vec<(TopicName, i32, Range<i64>)> {
        self.corrupt().map(|(partition, range)| (partition.topic.clone(), partition.id.index, range)).collect()
    }

    /// Returns the problem of the corrupt records on this broker. Its hint gives up records only if no replica has them.
    pub fn corruption(&self) -> Option<Problem> {
        let mut corrupt = self.corrupt();
        let (partition, range) = corrupt.next()?;
        let (topic, index) = (&partition.topic, partition.id.index);
        let more = match corrupt.count() {
            0 => String::new(),
            more => format!(" (and {more} more, which the log names)"),
        };
        let (first, last) = (range.start, range.end - 1);
        let what = format!("the records {first} to {last} of {topic}-{index} are corrupt on this broker{more}");
        let hint = match self.repair_requests.state(partition.id) {
            Some(RepairState::Lost(_)) => format!(
                "no replica has an intact copy: stop the broker and restore the file, or give up only the lost records \
                 with `tidelog topic accept-loss {topic} --partition {index}`"
            ),
            Some(RepairState::Failed(reason @ RepairError::DoesNotFit)) => format!(
                "the other replicas have them, but {reason}, as after a compaction; once no other broker has a problem, \
                 start this one with an empty data directory, which loses any topic that has no other replica"
            ),
            Some(RepairState::Failed(reason)) => format!(
                "another replica may have an intact copy, so start any offline brokers; the broker retries the repair \
                 ({reason})"
            ),
            Some(RepairState::Repaired(_)) | None => "the broker tries to repair them from another replica".to_owned(),
        };
        Some(Problem::limited(what, hint))
    }

    fn corrupt(&self) -> impl Iterator<Item = (Arc<Partition>, Range<i64>)> {
        let shards = self.shards.load_full();
        let partitions: Vec<_> = shards.values().flat_map(|here| here.shard.view().all()).collect();
        partitions.into_iter().flat_map(|partition| {
            let ranges = partition.log.corrupt_ranges();
            ranges.into_iter().map(move |range| (partition.clone(), range))
        })
    }
}
