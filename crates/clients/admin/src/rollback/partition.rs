//! Finds what the source has of a partition, and writes the rest.
//!
//! The progress is stored nowhere but in the source's log: the sequence number of the rollback's last batch is the number
//! of records that are written.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use client::{Client, ClientError, Fetched, Topic};
use record::{RecordView, TimestampType};

use super::batches::{Batches, Writer};
use super::{Rollback, RollbackError, Sides};

/// The rollback of one partition.
pub(super) struct PartitionRollback<'a> {
    pub(super) clusters: &'a Rollback<'a>,
    pub(super) sides: &'a Sides,
    pub(super) index: i32,
    /// The offset up to which both sides have the same records.
    pub(super) promoted_at: i64,
    /// The offsets of each side.
    pub(super) local: Range<i64>,
    pub(super) source: Range<i64>,
}

/// The records that earlier runs have written to the source.
#[derive(Clone, Copy, Default)]
pub(super) struct Written {
    count: i64,
    /// The hash of the last one, unless compaction has removed it.
    last: Option<u64>,
    /// False if the source replaces timestamps.
    keeps_timestamps: bool,
}

/// The result for one partition.
#[derive(Default)]
pub(super) struct Replayed {
    /// The number of records that this run has written.
    pub(super) records: i64,
    /// The source's offset for each requested local one.
    pub(super) offsets: BTreeMap<i64, i64>,
    /// The local log end offset.
    pub(super) end: i64,
    /// True if nothing was added or deleted since the promotion, so that the mirror can continue the log.
    pub(super) is_still_a_copy: bool,
    pub(super) warnings: Vec<String>,
}

impl PartitionRollback<'_> {
    /// Reads the source from the promotion on. Fails if it has other records than those of this rollback.
    pub(super) async fn find_written(&self) -> Result<Written, RollbackError> {
        if self.source.end < self.promoted_at {
            let (end, expected) = (self.source.end, self.promoted_at);
            return Err(self.refuse(format!("was truncated at the source, to offset {end} from {expected}")));
        }
        let (mut written, mut rest) = (Written::default(), self.promoted_at.max(self.source.start)..self.source.end);
        let (client, topic) = (self.clusters.source, &self.sides.source);
        while let Some(fetched) = self.fetch(client, topic, &mut rest).await.map_err(RollbackError::Source)? {
            for batch in fetched.visible_batches() {
                if Some(batch.producer_id()) != self.sides.status.rollback_producer {
                    return Err(self.grown(batch.base_offset()));
                }
                written = Written {
                    count: i64::from(batch.base_sequence()) + i64::from(batch.last_offset_delta()) + 1,
                    last: None,
                    keeps_timestamps: batch.attributes().timestamp_type() == TimestampType::CreateTime,
                };
                let mut note_last = |record: RecordView<'_>| {
                    if record.offset == batch.last_offset() {
                        written.last = Some(hash(&record, written.keeps_timestamps));
                    }
                    Ok(())
                };
                fetched.for_each_in(&batch, &mut note_last).map_err(RollbackError::Source)?;
            }
        }
        Ok(written)
    }

    /// Writes the records that the source lacks, and translates `offsets`. Without a writer, it only counts them.
    pub(super) async fn replay(
        &self,
        offsets: BTreeSet<i64>,
        writer: Option<Writer>,
    ) -> Result<Replayed, RollbackError> {
        let written = self.find_written().await?;
        let batches = || writer.map(|writer| Batches::new(writer, written.count));
        let mut warnings = Vec::new();
        let mut skipped = written;
        let replayed = loop {
            match self.replay_after(skipped, offsets.clone(), batches()).await? {
                Some(replayed) => break replayed,
                None => skipped = Written::default(),
            }
            let reason = "was compacted since the interrupted rollback, so its new records are written again";
            warnings.push(format!("{} {reason}", self.name()));
        };
        if self.local.start > self.promoted_at {
            let (first, last) = (self.promoted_at, self.local.start - 1);
            warnings.push(format!(
                "{} has deleted its offsets {first} to {last}, which the source never gets",
                self.name()
            ));
        }
        let is_still_a_copy = self.local.end == self.promoted_at && self.local.start <= self.source.start;
        Ok(Replayed { end: self.local.end, is_still_a_copy, warnings, ..replayed })
    }

    /// Skips the records that are written already, and writes the others. Returns `None` if the local log no longer begins
    /// with those records.
    async fn replay_after(
        &self,
        written: Written,
        mut offsets: BTreeSet<i64>,
        mut batches: Option<Batches>,
    ) -> Result<Option<Replayed>, RollbackError> {
        let mut replayed = Replayed::default();
        let mut later = offsets.split_off(&self.promoted_at);
        replayed.offsets.extend(offsets.into_iter().map(|offset| (offset, offset)));
        // The source's offsets of the next record that is read, and of the next batch that is sent.
        let (mut next, mut source_end) = (self.source.end - written.count, self.source.end);
        let (mut rest, mut is_aligned) = (self.promoted_at.max(self.local.start)..self.local.end, true);
        while let Some(fetched) = self.fetch(self.clusters.local, &self.sides.local, &mut rest).await? {
            for batch in fetched.visible_batches() {
                let compression = batch.attributes().compression().map_err(invalid)?;
                fetched.for_each_in(&batch, &mut |record| {
                    while later.first().is_some_and(|offset| *offset <= record.offset) {
                        replayed.offsets.extend(later.pop_first().map(|offset| (offset, next)));
                    }
                    next += 1;
                    if next == self.source.end {
                        is_aligned = written.last.is_none_or(|last| last == hash(&record, written.keeps_timestamps));
                    } else if let Some(batches) = batches.as_mut().filter(|_| next > self.source.end) {
                        batches.push(&record, compression).map_err(invalid)?;
                    }
                    Ok::<(), ClientError>(())
                })?;
            }
            if !is_aligned {
                return Ok(None);
            }
            self.send(batches.as_mut(), &mut source_end).await?;
        }
        if next < self.source.end {
            return Ok(None);
        }
        batches.as_mut().map(Batches::finish).transpose().map_err(invalid)?;
        self.send(batches.as_mut(), &mut source_end).await?;
        replayed.offsets.extend(later.into_iter().map(|offset| (offset, next)));
        Ok(Some(Replayed { records: next - self.source.end, ..replayed }))
    }

    /// Sends the finished batches. Each must be stored at `source_end`.
    async fn send(&self, batches: Option<&mut Batches>, source_end: &mut i64) -> Result<(), RollbackError> {
        for (batch, count) in batches.map(|batches| std::mem::take(&mut batches.finished)).unwrap_or_default() {
            let offset = self.clusters.source.append(&self.sides.source, self.index, batch).await;
            if offset.map_err(RollbackError::Source)? != *source_end {
                return Err(self.grown(*source_end));
            }
            *source_end += count;
        }
        Ok(())
    }

    /// Reads the next committed records of a range, and shortens it. Returns `None` at its end.
    async fn fetch(
        &self,
        client: &Client,
        topic: &Topic,
        rest: &mut Range<i64>,
    ) -> Result<Option<Fetched>, ClientError> {
        if rest.is_empty() {
            return Ok(None);
        }
        let fetched = client.fetch_once(topic, &[(self.index, rest.start)].into(), true).await?.pop();
        let missing =
            || ClientError::Invalid(format!("{} has no records at offset {}; try again", self.name(), rest.start));
        let mut fetched = fetched.filter(|fetched| fetched.next_offset() > rest.start).ok_or_else(missing)?;
        fetched.truncate(rest.end);
        rest.start = fetched.next_offset();
        Ok(Some(fetched))
    }

    fn name(&self) -> String {
        format!("{}-{}", self.sides.local.name, self.index)
    }

    fn grown(&self, offset: i64) -> RollbackError {
        self.refuse(format!("has records at the source that this cluster lacks, from offset {offset} on"))
    }

    fn refuse(&self, reason: String) -> RollbackError {
        let name = self.name();
        RollbackError::Refused(format!("{name} {reason}; the two histories can only be merged by hand"))
    }
}

fn invalid(error: impl ToString) -> ClientError {
    ClientError::Invalid(error.to_string())
}

fn hash(record: &RecordView<'_>, with_timestamp: bool) -> u64 {
    let mut hasher = DefaultHasher::new();
    (with_timestamp.then_some(record.timestamp), record.key, record.value).hash(&mut hasher);
    record.headers.iter().for_each(|header| (header.key, header.value).hash(&mut hasher));
    hasher.finish()
}
