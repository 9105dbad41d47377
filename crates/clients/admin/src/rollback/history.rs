//! Checks that the source still has the records from before the promotion. After a restore from a backup, it can have others
//! at the same offsets, and a rollback would drop the only copy of the right ones.

use std::collections::BTreeMap;
use std::ops::Range;

use client::{ClientError, Fetched};

use super::RollbackError;
use super::partition::PartitionRollback;
use super::written::hash;

/// The number of offsets that are compared first, and its factor for each further step.
const FIRST_WIDTH: i64 = 64;
const WIDTH_FACTOR: i64 = 8;

impl PartitionRollback<'_> {
    /// Compares the last records that both sides have. Two histories never meet again, so the earlier ones are equal too.
    pub(super) async fn check_history(&self) -> Result<(), RollbackError> {
        if self.source.end < self.promoted_at {
            return Err(
                self.diverged(&format!("was truncated to offset {} from {}", self.source.end, self.promoted_at))
            );
        }
        let start = self.local.start.max(self.source.start);
        let mut end = self.promoted_at.min(self.local.end);
        let mut width = FIRST_WIDTH;
        while end > start {
            let from = start.max(end - width);
            if self.count_equal(from..end).await? > 0 {
                break;
            }
            // Compaction has removed all of them on one side.
            end = from;
            width = width.saturating_mul(WIDTH_FACTOR);
        }
        Ok(())
    }

    /// Returns the number of records that both sides have in a range. Fails if two of them differ.
    async fn count_equal(&self, mut rest: Range<i64>) -> Result<usize, RollbackError> {
        let (source, topic) = (self.clusters.source, &self.sides.source);
        let mut count = 0;
        while let Some(ours) = self.fetch(self.clusters.local, &self.sides.local, &mut rest).await? {
            let ours = hashes(&ours)?;
            let mut part = ours.keys().next().copied().unwrap_or(rest.start)..rest.start;
            while let Some(theirs) = self.fetch(source, topic, &mut part).await.map_err(RollbackError::Source)? {
                for (offset, theirs) in hashes(&theirs).map_err(RollbackError::Source)? {
                    match ours.get(&offset) {
                        Some(ours) if *ours == theirs => count += 1,
                        Some(_) => return Err(self.diverged(&format!("has another record at offset {offset}"))),
                        None => {}
                    }
                }
            }
        }
        Ok(count)
    }

    fn diverged(&self, how: &str) -> RollbackError {
        RollbackError::other_history(&format!("at the source, {} {how}", self.name()))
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
