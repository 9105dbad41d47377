//! Finds the end of the records from before the promotion, and checks that the source still has them. After a restore from a
//! backup, it can have others at the same offsets, and a rollback would drop the only copy of the right ones.

use std::collections::BTreeMap;
use std::ops::Range;

use client::{ClientError, Fetched};
use mirror_api::{Replay, UnmatchedKeys};
use record::BatchHeader;

use super::RollbackError;
use super::partition::PartitionRollback;
use super::written::hash;

/// The number of offsets that are compared first, and its factor for each further step.
const FIRST_WIDTH: i64 = 64;
const WIDTH_FACTOR: i64 = 8;

impl PartitionRollback<'_> {
    /// Returns an empty replay that begins after the records that both sides have.
    pub(super) async fn compare_history(&self) -> Result<Replay, RollbackError> {
        let promoted_at = self.sides.status.partitions[self.index as usize].promoted_at;
        let Some(promoted_at) = promoted_at else {
            return self.check_nothing_in_common().await.map(|()| Replay::default());
        };
        let has_equal_record = self.check_history(promoted_at).await?;
        let common_end = self.common_end(promoted_at).await?;
        Ok(Replay { common_end, is_compared: has_equal_record || common_end > promoted_at, ..Replay::default() })
    }

    /// A forced promotion records its position while batches are still being copied. Returns the end of those.
    async fn common_end(&self, promoted_at: i64) -> Result<i64, RollbackError> {
        let (mut end, start) = (promoted_at, promoted_at.max(self.local.start).max(self.source.start));
        let mut rest = start..self.local.end.min(self.source.end);
        while let Some(ours) = self.fetch_local(&mut rest).await? {
            let ours: BTreeMap<i64, BatchHeader> = ours.batches().map(|batch| (batch.base_offset(), *batch)).collect();
            // The source may have deleted the start of the first batch.
            let mut part = ours.keys().next().map_or(rest.start, |first| start.max(*first))..rest.start;
            while let Some(theirs) = self.fetch_source(&mut part).await? {
                for theirs in theirs.batches() {
                    match ours.get(&theirs.base_offset()) {
                        Some(ours) if ours.is_same_batch(&theirs) => end = theirs.last_offset() + 1,
                        Some(_) => return Ok(end),
                        None => {}
                    }
                }
            }
        }
        Ok(end)
    }

    /// A partition has no position if it was added after the promotion, but also if it had no leader then, or had diverged.
    async fn check_nothing_in_common(&self) -> Result<(), RollbackError> {
        if self.local.end == 0 || self.source.end == 0 {
            return Ok(());
        }
        let first =
            |fetched: Option<Fetched>| fetched?.batches().next().map(|it| *it).filter(|it| it.base_offset() == 0);
        let ours = first(self.fetch_local(&mut (self.local.start..1)).await?);
        let theirs = first(self.fetch_source(&mut (self.source.start..1)).await?);
        let is_other = |theirs: BatchHeader| {
            Some(theirs.producer_id()) == self.sides.status.rollback_producer
                || ours.is_some_and(|it| !it.is_same_batch(&theirs))
        };
        if theirs.is_some_and(is_other) {
            return Ok(());
        }
        Err(self.clusters.other_history(
            &self.sides.local.name,
            &format!(
                "it is unknown which records of {} the source has: it had stopped or had no leader at the promotion",
                self.name()
            ),
        ))
    }

    /// Compares the last records that both sides have. Earlier ones are not read: two histories end with equal records
    /// and timestamps only if somebody has replayed them. Returns false if no record is left on both sides.
    async fn check_history(&self, promoted_at: i64) -> Result<bool, RollbackError> {
        if self.source.end < promoted_at {
            return Err(self.diverged(&format!("was truncated to offset {} from {promoted_at}", self.source.end)));
        }
        let start = self.local.start.max(self.source.start);
        let end = promoted_at.min(self.local.end);
        let mut unsearched = start..end;
        let mut width = FIRST_WIDTH;
        while !unsearched.is_empty() {
            let from = start.max(unsearched.end - width);
            if let Some(last) = self.last_equal(from..unsearched.end).await? {
                return self.check_replaced(last + 1..end).await.map(|()| true);
            }
            unsearched.end = from;
            width = width.saturating_mul(WIDTH_FACTOR);
        }
        self.check_replaced(start..end).await.map(|()| false)
    }

    /// Checks that compaction explains why the source lacks the local records in a range: a later record has each key.
    async fn check_replaced(&self, range: Range<i64>) -> Result<(), RollbackError> {
        let mut unmatched = UnmatchedKeys::default();
        let mut rest = range.start..self.local.end;
        while (rest.start < range.end || !unmatched.is_empty())
            && let Some(ours) = self.fetch_local(&mut rest).await?
        {
            ours.for_each(|record| {
                unmatched.remove(record.key);
                if record.offset < range.end && record.value.is_some() {
                    unmatched.insert(record.key, record.offset);
                }
                Ok::<(), ClientError>(())
            })?;
        }
        // The record that has replaced one may also come from a forgotten producer.
        let mut rest = range.end..self.source.end;
        while !unmatched.is_empty()
            && let Some(theirs) = self.fetch_source(&mut rest).await?
        {
            let matched = theirs.for_each(|record| {
                unmatched.remove(record.key);
                Ok(())
            });
            matched.map_err(RollbackError::Source)?;
        }
        match unmatched.first_offset() {
            Some(offset) => {
                Err(self.diverged(&format!("lacks the record at offset {offset}, and any later one with its key")))
            }
            None => Ok(()),
        }
    }

    /// Returns the offset of the last record that both sides have in a range. Fails if two records differ.
    async fn last_equal(&self, mut rest: Range<i64>) -> Result<Option<i64>, RollbackError> {
        let mut last = None;
        while let Some(ours) = self.fetch_local(&mut rest).await? {
            let ours = hashes(&ours)?;
            let mut part = ours.keys().next().copied().unwrap_or(rest.start)..rest.start;
            while let Some(theirs) = self.fetch_source(&mut part).await? {
                for (offset, theirs) in hashes(&theirs).map_err(RollbackError::Source)? {
                    match ours.get(&offset) {
                        Some(ours) if *ours == theirs => last = Some(offset),
                        Some(_) => return Err(self.diverged(&format!("has another record at offset {offset}"))),
                        None => {}
                    }
                }
            }
        }
        Ok(last)
    }

    fn diverged(&self, how: &str) -> RollbackError {
        self.clusters.other_history(&self.sides.local.name, &format!("at the source, {} {how}", self.name()))
    }
}

/// Returns the hashes of all records by their offsets, including markers and aborted records.
fn hashes(fetched: &Fetched) -> Result<BTreeMap<i64, u64>, ClientError> {
    let mut all = BTreeMap::new();
    for batch in fetched.batches() {
        fetched.for_each_in(&batch, &mut |record| {
            all.insert(record.offset, hash(&record, true));
            Ok::<(), ClientError>(())
        })?;
    }
    Ok(all)
}
