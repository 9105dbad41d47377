//! Finds what the source has of a partition, and writes the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use client::{Client, ClientError, Fetched, Topic};
use mirror_api::Replay;
use record::Marker;

use super::batches::Batches;
use super::writer::Writer;
use super::written::Written;
use super::{Mode, Rollback, RollbackError, Sides};

/// The rollback of one partition.
pub(super) struct PartitionRollback<'a> {
    pub(super) clusters: &'a Rollback<'a>,
    pub(super) sides: &'a Sides,
    pub(super) index: i32,
    /// The offsets of each side.
    pub(super) local: Range<i64>,
    pub(super) source: Range<i64>,
}

/// A partition whose two sides have been read.
pub(super) struct Survey<'a> {
    pub(super) partition: PartitionRollback<'a>,
    pub(super) replay: Replay,
    written: Written,
}

impl Survey<'_> {
    /// Writes the records that the source lacks.
    pub(super) async fn write(&self) -> Result<(), RollbackError> {
        if self.replay.records == 0 {
            return Ok(());
        }
        let mut done = Replay { common_end: self.replay.common_end, ..Replay::default() };
        let is_aligned = self.partition.replay(&self.written, BTreeSet::new(), &mut done, Mode::Write).await?;
        if is_aligned && done.records == self.replay.records {
            return Ok(());
        }
        Err(RollbackError::Refused(format!("{} has changed here meanwhile; try again", self.partition.name())))
    }

    /// Returns true if nothing was added or deleted since the promotion, so that the mirror can continue the log.
    pub(super) fn is_still_a_copy(&self) -> bool {
        let PartitionRollback { local, source, .. } = &self.partition;
        local.end == self.replay.common_end && local.start <= source.start && source.start <= local.end
    }
}

impl<'a> PartitionRollback<'a> {
    /// Finds the records that the source lacks, checks that it accepts them, and translates `offsets`.
    pub(super) async fn survey(self, offsets: BTreeSet<i64>) -> Result<Survey<'a>, RollbackError> {
        let mut replay = self.compare_history().await?;
        let mut written = self.read_source(&mut replay).await?;
        if !self.replay(&written, offsets.clone(), &mut replay, Mode::Check).await? {
            replay.doubt = Some("has lost records since an earlier run");
            written = Written::none_after(written.next.epoch);
            self.replay(&written, offsets, &mut replay, Mode::Check).await?;
        }
        Ok(Survey { partition: self, replay, written })
    }

    /// Reads the source from the promotion on. Returns the records of this rollback, and notes the others.
    async fn read_source(&self, replay: &mut Replay) -> Result<Written, RollbackError> {
        let common_end = replay.common_end;
        let mut open = self.aborted_by_promotion(common_end).await?;
        let first = common_end.max(self.source.start);
        let (mut written, mut rest) = (Written::default(), first..self.source.end);
        let (mut foreign, mut continues_foreign) = (Vec::<Range<i64>>::new(), false);
        // The end of the offsets that compaction has not touched.
        let (mut first_unread, mut intact_end) = (common_end, common_end);
        while let Some(fetched) = self.fetch_source(&mut rest).await? {
            for batch in fetched.visible_batches() {
                let is_ours = Some(batch.producer_id()) == self.sides.status.rollback_producer;
                match foreign.last_mut() {
                    _ if is_ours => written.note(&fetched, &batch).map_err(RollbackError::Source)?,
                    Some(range) if continues_foreign => range.end = batch.last_offset() + 1,
                    _ => foreign.push(batch.base_offset().max(first)..batch.last_offset() + 1),
                }
                continues_foreign = !is_ours;
            }
            for batch in fetched.batches() {
                if batch.base_offset() <= intact_end && batch.count() > batch.last_offset_delta() {
                    intact_end = batch.last_offset() + 1;
                }
                let Some(commits) = Marker::commits_of(&batch) else { continue };
                // After a gap, the marker may be that of a later transaction.
                let first = open.remove(&batch.producer_id()).filter(|_| commits || batch.base_offset() >= intact_end);
                first_unread = first.map_or(first_unread, |first| first.min(first_unread));
            }
        }
        // Compaction may have removed a commit marker.
        let committed = open.into_values().fold(first_unread, i64::min).max(self.source.start)..common_end;
        if written.count == 0 && self.source.start > common_end {
            replay.doubt = Some("got records at the source that are deleted already");
            // The source may still know the producer. Each earlier epoch has a record, and is at most 2 after the last.
            written = Written::none_after(i16::try_from(2 * (self.source.end - common_end)).unwrap_or(i16::MAX));
        } else if written.count == 0 && !foreign.is_empty() && intact_end == common_end {
            replay.doubt = Some("got records at the source that are compacted already");
        }
        replay.foreign = (!committed.is_empty()).then_some(committed).into_iter().chain(foreign).collect();
        replay.has_duplicates = written.has_duplicates;
        Ok(written)
    }

    /// Returns the first offset of each transaction that was open at the promotion, by its producer. If compaction has left only
    /// the marker, the transaction may have begun anywhere.
    async fn aborted_by_promotion(&self, common_end: i64) -> Result<BTreeMap<i64, i64>, RollbackError> {
        let Some(fetched) = self.fetch_local(&mut (common_end.max(self.local.start)..self.local.end)).await? else {
            return Ok(BTreeMap::new());
        };
        let markers = fetched.batches().zip(common_end..);
        let markers =
            markers.take_while(|(it, offset)| it.base_offset() == *offset && Marker::commits_of(it) == Some(false));
        let known = fetched.aborted().filter(|(_, first)| *first < common_end);
        Ok(markers.map(|(marker, _)| (marker.producer_id(), 0)).chain(known).collect())
    }

    /// Skips the records that are written already, and checks or writes the others. Counts them in `replay`, and translates
    /// `offsets`. Returns false if the local log no longer begins with the written records.
    async fn replay(
        &self,
        written: &Written,
        mut offsets: BTreeSet<i64>,
        replay: &mut Replay,
        mode: Mode,
    ) -> Result<bool, RollbackError> {
        let common_end = replay.common_end;
        let mut later = offsets.split_off(&(common_end + 1));
        let mut translated: BTreeMap<i64, i64> = offsets.into_iter().map(|offset| (offset, offset)).collect();
        let after = |count| if count == 0 { common_end } else { written.offset_of(count - 1, self.source.end) + 1 };
        let mut batches = Batches::new(&self.sides.limits);
        let mut writer = Writer { partition: self, mode, position: written.next, source_end: self.source.end };
        let rejected = |reason: String| self.rejected(&reason);

        let (mut count, mut is_aligned) = (0, true);
        let (mut next_offset, mut is_after_gaps) = (common_end, false);
        let mut rest = common_end.max(self.local.start)..self.local.end;
        while let Some(fetched) = self.fetch_local(&mut rest).await? {
            for batch in fetched.batches() {
                is_after_gaps |= batch.base_offset() > next_offset || batch.count() <= batch.last_offset_delta();
                next_offset = batch.last_offset() + 1;
            }
            for batch in fetched.visible_batches() {
                let compression = batch.attributes().compression().map_err(|err| rejected(err.to_string()))?;
                fetched.for_each_in(&batch, &mut |record| {
                    while later.first().is_some_and(|offset| *offset <= record.offset) {
                        translated.extend(later.pop_first().map(|offset| (offset, after(count))));
                    }
                    if count == written.count {
                        replay.first_unwritten = record.offset;
                    }
                    count += 1;
                    if count == written.count {
                        is_aligned = written.ends_with(&record, is_after_gaps);
                    }
                    if count > written.count { batches.push(&record, compression).map_err(rejected) } else { Ok(()) }
                })?;
                if !is_aligned {
                    return Ok(false);
                }
                writer.send_all(&mut batches.finished).await?;
            }
        }
        if count < written.count {
            return Ok(false);
        }
        batches.finish();
        writer.send_all(&mut batches.finished).await?;
        translated.extend(later.into_iter().map(|offset| (offset, after(count))));
        (replay.records, replay.earlier_records) = (count - written.count, written.count);
        (replay.translated, replay.first_at_source) = (translated, written.offset_of(0, self.source.end));
        Ok(true)
    }

    pub(super) async fn fetch_local(&self, rest: &mut Range<i64>) -> Result<Option<Fetched>, RollbackError> {
        Ok(self.fetch(self.clusters.local, &self.sides.local, rest).await?)
    }

    pub(super) async fn fetch_source(&self, rest: &mut Range<i64>) -> Result<Option<Fetched>, RollbackError> {
        self.fetch(self.clusters.source, &self.sides.source, rest).await.map_err(RollbackError::Source)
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
        let missing = || {
            ClientError::Invalid(format!("{} has changed meanwhile at offset {}; try again", self.name(), rest.start))
        };
        let mut fetched = fetched.filter(|fetched| fetched.next_offset() > rest.start).ok_or_else(missing)?;
        fetched.truncate(rest.end);
        rest.start = fetched.next_offset();
        Ok(Some(fetched))
    }

    pub(super) fn name(&self) -> String {
        format!("{}-{}", self.sides.local.name, self.index)
    }

    pub(super) fn rejected(&self, reason: &str) -> RollbackError {
        RollbackError::Refused(format!("{} has {reason}", self.name()))
    }

    pub(super) fn grown(&self, offset: i64) -> RollbackError {
        let name = self.name();
        RollbackError::Refused(format!(
            "{name} got other records at the source from offset {offset} on; stop their producer, and try again"
        ))
    }
}
