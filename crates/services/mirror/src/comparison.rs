//! Compares a partition with the source. Both sides are read, and the checksum of each batch is verified.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::{Fetched, OffsetAt, Topic};
use mirror_api::{Comparison, UnmatchedKeys};
use node::Node;
use record::{BatchError, BatchView, MAX_DECOMPRESSED_BATCH_BYTES, Marker, RecordView, Records};
use shard::Partition;
use tokio::time::Instant;

use crate::source::{SourceClient, explain};

/// The bytes that are read from the copy at a time. A fetch from the source has as many.
const READ_BYTES: usize = 1 << 20;

/// The time after which a comparison returns its result so far. A call between brokers has 10 s.
pub(crate) const STEP_TIME: Duration = Duration::from_secs(2);

/// A batch or a record in the copy, and at the source.
type Pair<T> = [Option<T>; 2];

/// A rollback that has begun and was cancelled. The source may have the new records in other batches, and at other offsets.
#[derive(Clone, Copy)]
pub(crate) struct CancelledRollback {
    pub(crate) producer: i64,
    pub(crate) source_end: i64,
}

/// A comparison in progress.
pub(crate) struct Comparer {
    partition: Arc<Partition>,
    is_compacted: bool,
    /// The offset from which a promoted partition has its own records.
    pub(crate) promoted_at: Option<i64>,
    pub(crate) rollback: Option<CancelledRollback>,
    /// The next offset to compare.
    pub(crate) at: i64,
    /// The end of the offsets that both sides have. Beyond it, the source is read only for the unmatched keys, and for
    /// records that are not from the rollback.
    common_end: i64,
    unmatched: UnmatchedKeys,
    /// The result since the caller last took it.
    pub(crate) result: Comparison,
    /// True if only records beyond the common end could explain an unmatched key.
    pub(crate) has_needed_later_records: bool,
    /// The offset of the batch that differs. It is `None` if the difference is an unmatched key.
    pub(crate) differs_at: Option<i64>,
}

impl Comparer {
    pub(crate) fn new(partition: Arc<Partition>, is_compacted: bool, at: i64) -> Self {
        Comparer {
            partition,
            is_compacted,
            promoted_at: None,
            rollback: None,
            at,
            common_end: at,
            unmatched: UnmatchedKeys::default(),
            result: Comparison::default(),
            has_needed_later_records: false,
            differs_at: None,
        }
    }

    /// Compares up to `common_end`, or to the first difference. At the deadline, it sets `result.next` and returns.
    pub(crate) async fn run(
        mut self,
        node: &Node,
        (source, topic): (&SourceClient, &Topic),
        common_end: i64,
        deadline: Option<Instant>,
    ) -> Result<Self, String> {
        let index = self.partition.id.index;
        self.common_end = common_end;
        let end = self.rollback.map_or(common_end, |rollback| rollback.source_end);
        while self.result.difference.is_none() && (self.at < end || !self.unmatched.is_empty()) {
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                self.result.next = Some(self.at);
                break;
            }
            self.has_needed_later_records |= self.at >= common_end && !self.unmatched.is_empty();
            let fetched = source.client.fetch_now(topic, &[(index, self.at)].into()).await.map_err(explain)?.pop();
            if let Some(theirs) = fetched.filter(|theirs| theirs.next_offset() > self.at) {
                let source_end = theirs.high_watermark().max(end);
                self = node.env.blocking(move || self.compare_batches(&theirs).map(|()| self)).await?;
                if self.at < source_end || self.unmatched.is_empty() || self.result.difference.is_some() {
                    continue;
                }
            }
            // Retention may have been faster.
            let start = source.offset(topic, index, OffsetAt::Start).await?;
            self.unmatched.forget_before(start);
            if start > self.at {
                self.at = start;
            } else if self.at < end {
                return Err(format!("the source returns no records at offset {}", self.at));
            } else if let Some(offset) = self.unmatched.first_offset() {
                self.result.difference =
                    Some(format!("only one side has the record at offset {offset}, and no later record has its key"));
            }
        }
        Ok(self)
    }

    /// Compares fetched batches with the copy, and advances.
    fn compare_batches(&mut self, theirs: &Fetched) -> Result<(), String> {
        let is_common = self.at < self.common_end;
        let ours = match is_common.then(|| self.partition.log.read_checked(self.at, READ_BYTES)).transpose() {
            Err(log::LogError::OffsetOutOfRange { start, .. }) if start > self.at => {
                self.at = start;
                self.unmatched.forget_before(start);
                return Ok(());
            }
            ours => ours.map_err(|err| format!("the copy can't be read: {err}"))?.unwrap_or_default(),
        };
        let ours: Vec<BatchView<'_>> = ours.iter().flat_map(|batch| BatchView::all(batch)).collect();
        let mut end = theirs.next_offset();
        if is_common {
            end = end.min(self.common_end).min(ours.last().map_or(i64::MAX, |last| last.last_offset() + 1));
        }
        let mut pairs: BTreeMap<i64, Pair<BatchView<'_>>> = BTreeMap::new();
        ours.iter().for_each(|batch| pairs.entry(batch.base_offset()).or_default()[0] = Some(*batch));
        theirs.batches().for_each(|batch| pairs.entry(batch.base_offset()).or_default()[1] = Some(batch));
        for (offset, pair) in pairs.range(..end) {
            if let Err(difference) = self.compare_pair(pair) {
                let offset = self.at.max(*offset);
                self.differs_at = Some(offset);
                self.result.difference = Some(format!("the batch at offset {offset} {difference}"));
                break;
            }
        }
        self.at = end;
        Ok(())
    }

    fn compare_pair(&mut self, pair: &Pair<BatchView<'_>>) -> Result<(), String> {
        if let Some(theirs) = &pair[1] {
            theirs.verify_crc().map_err(|err| format!("of the source is invalid: {err}"))?;
        }
        let is_control = pair.iter().flatten().any(|batch| batch.attributes().is_control());
        match pair {
            [Some(ours), Some(theirs)] if ours.bytes() == theirs.bytes() => {
                if self.unmatched.is_empty() && !is_control && ours.base_offset() >= self.at {
                    self.result.equal += i64::from(ours.count());
                    return Ok(());
                }
            }
            // A transaction that was open at the promotion gets a marker on each side.
            [Some(ours), Some(theirs)] if self.promoted_at.is_some() && is_abort(ours) && is_abort(theirs) => {}
            [Some(ours), Some(theirs)] if self.is_compacted && ours.is_same_batch(theirs) => {}
            [Some(_), Some(_)] => return Err("has other records at the source".to_owned()),
            [None, Some(theirs)]
                if let Some(rollback) = self.rollback.filter(|_| theirs.base_offset() >= self.common_end) =>
            {
                if theirs.producer_id() != rollback.producer && !is_abort(theirs) {
                    return Err("is missing in the copy".to_owned());
                }
            }
            _ if self.is_compacted => {}
            [Some(_), None] => return Err("is missing at the source".to_owned()),
            [None, _] => return Err("is missing in the copy".to_owned()),
        }
        let is_equal = is_control || self.compare_records(pair).map_err(|err| format!("can't be read: {err}"))?;
        if is_equal { Ok(()) } else { Err("has other records at the source".to_owned()) }
    }

    /// Compares two versions of a batch. Returns false if the records at one offset differ.
    fn compare_records(&mut self, batches: &Pair<BatchView<'_>>) -> Result<bool, BatchError> {
        let [ours, theirs] =
            batches.map(|batch| batch.map(|it| Records::of(&it, MAX_DECOMPRESSED_BATCH_BYTES)).transpose());
        let sides = [ours?, theirs?];
        let mut pairs: BTreeMap<i64, Pair<RecordView<'_>>> = BTreeMap::new();
        for (side, records) in sides.iter().enumerate() {
            for record in records.iter().flatten() {
                let record = record?;
                pairs.entry(record.offset).or_default()[side] = Some(record);
            }
        }
        // Compaction also removes aborted records, and those that a write after the promotion has replaced.
        let may_be_aborted = batches.iter().flatten().any(|batch| batch.attributes().is_transactional());
        let is_promoted = self.partition.mirror().is_none();
        for (offset, [ours, theirs]) in pairs {
            let Some(record) = ours.or(theirs) else { continue };
            self.unmatched.remove(record.key);
            let count = i64::from(offset >= self.at); // the first batch may begin with deleted records
            match (ours, theirs) {
                (Some(ours), Some(theirs)) if is_equal(&ours, &theirs) => self.result.equal += count,
                (Some(_), Some(_)) => return Ok(false),
                _ if offset >= self.common_end => {}
                (None, _) if self.promoted_at.is_some_and(|own| offset >= own) => return Ok(false),
                _ => {
                    self.result.compacted += count;
                    let is_explained = record.value.is_none() || may_be_aborted || (is_promoted && ours.is_none());
                    if record.key.is_some() && !is_explained {
                        self.unmatched.insert(record.key, offset);
                    }
                }
            }
        }
        Ok(true)
    }
}

fn is_abort(batch: &BatchView<'_>) -> bool {
    Marker::commits_of(batch) == Some(false)
}

fn is_equal(one: &RecordView<'_>, other: &RecordView<'_>) -> bool {
    (one.timestamp, one.key, one.value) == (other.timestamp, other.key, other.value)
        && one.headers.iter().eq(other.headers.iter())
}
