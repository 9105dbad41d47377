//! Log compaction: keeps the last record of each key, at its offset.
//!
//! A pass has two phases. First it reads the dirty part of the log, which is new since the last pass, into a map from
//! keys to their last offsets. Then it rewrites all closed segments without the records that have a later record in the
//! map. A pass is made of steps. Each step is a bounded amount of work for a thread that may block. Reads and appends
//! continue meanwhile.
//!
//! Rewritten segments are synced new files next to the old ones. One swap in memory makes them visible to readers. The
//! next checkpoint records them in the manifest, and only then may the old files be removed. So a crash leaves either
//! the old or the new segments, and needs no special recovery. The active segment is never rewritten, and no batch
//! changes its first or last offset. So log start, log end and leader epochs stay the same.
//!
//! Each replica compacts independently, so replicas may hold different records. Nothing that must be equal on all
//! replicas may depend on the result. Segments in the bucket (object storage) are the exception: a pass over them does
//! not replace them itself, but returns its new segments to the caller as [uploads](Compaction::take_upload).
//!
//! The rules are those of Kafka's `Cleaner` and `LogCleanerManager`.

mod aborted;
mod filter;
mod key_map;
mod mapping;
mod need;
mod order;
mod output;
mod replace;
mod rewrite;
mod splice;
mod substitute;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;

pub use aborted::AbortedTransaction;
pub use need::{CompactionNeed, CompactionRules};
pub use order::CompactionOrder;
pub(crate) use rewrite::Rewrite;
pub use substitute::is_substitute;

use crate::log_state::SharedLog;
use crate::segments::segment::Segment;
use crate::{LogError, PartitionLog, Upload};
use aborted::AbortedTransactions;
use filter::Filter;
use key_map::KeyMap;
use mapping::Mapping;

/// The result of a pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CompactionReport {
    /// Bytes of batches in the old segments.
    pub bytes_before: u64,
    /// Bytes of batches in the new segments.
    pub bytes_after: u64,
    /// True if not all keys fit into the map. The next pass continues where the map became full.
    pub has_more: bool,
}

/// The result of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CompactionStep {
    /// This many bytes were read and written, and there is more to do.
    Worked(u64),
    /// Segments with this many bytes of batches were replaced, and there is more to do. [`PartitionLog::take_dropped`]
    /// now returns the old files, which may be removed after a checkpoint.
    Replaced(u64),
    /// The pass is complete.
    Done(CompactionReport),
    /// The pass has ended early. The log start has passed some of its segments, the partition was deleted, or a
    /// [`CompactionHold`] forbids compaction for now. The segments that were replaced so far stay replaced.
    Overtaken,
}

/// A compaction pass over one log.
pub struct Compaction {
    shared: Arc<SharedLog>,
    phase: Phase,
    report: CompactionReport,
    /// The offset after the segments of the pass, if they are in the bucket.
    stored_end: Option<i64>,
    upload: Option<Upload>,
}

/// The phase of a pass, with its progress.
enum Phase {
    Mapping(Box<Mapping>, Plan),
    Rewriting { filter: Filter, groups: VecDeque<Vec<Segment>>, current: Option<Box<Rewrite>> },
    Over,
}

/// The parameters of a pass, with the segments to compact and their end offset.
struct Plan {
    order: CompactionOrder,
    aborted: AbortedTransactions,
    segments: Vec<Segment>,
    end: i64,
}

/// A guard against compaction: no segments of the log are replaced while it exists.
#[must_use = "it holds only while it is kept"]
pub struct CompactionHold(Arc<SharedLog>);

impl Drop for CompactionHold {
    fn drop(&mut self) {
        self.0.compaction_holds.fetch_sub(1, Ordering::AcqRel);
    }
}

impl PartitionLog {
    /// Stops compaction until the returned guard is dropped. Waits for the current step of a running pass.
    pub fn hold_compaction(&self) -> CompactionHold {
        self.shared.compaction_holds.fetch_add(1, Ordering::AcqRel);
        drop(self.shared.compacting.lock());
        CompactionHold(self.shared.clone())
    }

    /// Creates a pass over the current segments. Nothing is read before the first step. There must be only one pass at
    /// a time.
    pub fn compact(&self, order: CompactionOrder) -> Compaction {
        let compactable = self.shared.compactable(&order.rules, order.below, order.now_ms, self.log_start());
        let dirty: VecDeque<Segment> = compactable.dirty().cloned().collect();
        let offsets = u64::try_from(compactable.end.saturating_sub(compactable.first_dirty)).unwrap_or(0);
        let max_keys = if dirty.is_empty() { 0 } else { offsets };
        let map = KeyMap::new(order.map_bytes, order.map_load, max_keys, order.seed);
        let mapping = Box::new(Mapping::new(map, dirty, compactable.first_dirty, compactable.end));
        let aborted = AbortedTransactions::new(&order.aborted);
        let is_stored = compactable.segments.first().is_some_and(|first| first.info.object.is_some());
        let plan = Plan { order, aborted, segments: compactable.segments, end: compactable.end };
        Compaction {
            shared: self.shared.clone(),
            phase: Phase::Mapping(mapping, plan),
            report: CompactionReport::default(),
            stored_end: is_stored.then_some(compactable.end),
            upload: None,
        }
    }
}

impl Compaction {
    /// Runs the next step: reads and writes about `max_bytes`, but at least one batch. Blocks.
    ///
    /// # Errors
    /// Errors of the disk, and corruption in a segment. They end the pass. The segments that were replaced so far stay
    /// replaced.
    pub fn step(&mut self, max_bytes: u64) -> Result<CompactionStep, LogError> {
        let shared = self.shared.clone();
        // A pass over segments in the bucket takes no lock: it changes no file of the log, and an unresponsive bucket
        // must not block other threads.
        let alone = self.stored_end.is_none().then(|| shared.compacting.lock());
        let is_held = alone.is_some() && shared.compaction_holds.load(Ordering::Acquire) > 0;
        if is_held || shared.deleted.load(Ordering::Acquire) {
            self.phase = Phase::Over;
            return Ok(CompactionStep::Overtaken);
        }
        shared.prepare_once()?;
        let stepped = self.advance(&shared, max_bytes);
        if !matches!(stepped, Ok(CompactionStep::Worked(_) | CompactionStep::Replaced(_))) {
            self.phase = Phase::Over;
        }
        stepped
    }

    /// Takes the upload that the last step produced, in a pass over segments in the bucket. Before the next step, the
    /// caller must upload the segments and have all replicas [store](PartitionLog::store) them. Otherwise the pass must
    /// end.
    pub fn take_upload(&mut self) -> Option<Upload> {
        self.upload.take()
    }

    fn advance(&mut self, shared: &Arc<SharedLog>, max_bytes: u64) -> Result<CompactionStep, LogError> {
        match &mut self.phase {
            Phase::Mapping(mapping, plan) => {
                let read = match mapping.step(shared, &plan.aborted, max_bytes) {
                    Err(_) if mapping.is_overtaken(shared) => return Ok(CompactionStep::Overtaken),
                    read => read?,
                };
                if mapping.is_done() {
                    self.begin_rewriting();
                }
                Ok(CompactionStep::Worked(read))
            }
            Phase::Rewriting { filter, groups, current } => {
                if current.is_none() {
                    *current = groups.pop_front().map(|sources| Box::new(Rewrite::new(shared.clone(), sources)));
                }
                let Some(rewrite) = current else {
                    match self.stored_end {
                        Some(end) => self.upload = Some(Upload::of_progress(shared.clone(), end, filter.mapped_to())),
                        None => shared.set_cleaned_to(filter.mapped_to()),
                    }
                    return Ok(CompactionStep::Done(self.report));
                };
                if !rewrite.is_done() {
                    return match rewrite.step(filter, max_bytes) {
                        Err(_) if rewrite.is_overtaken() => Ok(CompactionStep::Overtaken),
                        worked => Ok(CompactionStep::Worked(worked?)),
                    };
                }
                Ok(current.take().map_or(CompactionStep::Overtaken, |rewrite| self.replace(rewrite)))
            }
            Phase::Over => Ok(CompactionStep::Overtaken),
        }
    }

    /// Puts the new segments in the place of the old ones, or prepares their upload.
    fn replace(&mut self, rewrite: Box<Rewrite>) -> CompactionStep {
        let (before, after) = rewrite.sizes();
        match self.stored_end {
            Some(_) if rewrite.changes_nothing() => {}
            Some(_) => self.upload = Upload::of_rewrite(self.shared.clone(), rewrite),
            None => {
                if !rewrite.replace() {
                    return CompactionStep::Overtaken;
                }
            }
        }
        self.report.bytes_before += before;
        self.report.bytes_after += after;
        CompactionStep::Replaced(before)
    }

    /// Begins the second phase, after the map is complete. The second phase removes records that have a later record in
    /// the map, the records of aborted transactions, and tombstones whose delete horizon has passed.
    fn begin_rewriting(&mut self) {
        let Phase::Mapping(mapping, plan) = std::mem::replace(&mut self.phase, Phase::Over) else { return };
        let (map, mapped_to) = mapping.into_map();
        self.report.has_more = mapped_to < plan.end;
        let now_ms = plan.order.now_ms;
        // Without new keys and newly aborted transactions, only segments with expired tombstones can get smaller.
        let only_tombstones = map.is_empty() && !plan.aborted.any_after(self.shared.state().cleaned_to);
        let sources = if only_tombstones {
            rewrite::with_due_tombstones(plan.segments, now_ms)
        } else {
            plan.segments.into_iter().filter(|segment| segment.info.base_offset < mapped_to).collect()
        };
        let groups = rewrite::groups(sources, &self.shared.state().settings, only_tombstones);
        let filter = Filter::new(map, mapped_to, plan.aborted, plan.end, &plan.order);
        self.phase = Phase::Rewriting { filter, groups, current: None };
    }
}

impl std::fmt::Debug for Compaction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Compaction")
            .field("dir", &self.shared.dir)
            .field("report", &self.report)
            .finish_non_exhaustive()
    }
}
