//! Finds what the source has of a partition, and writes the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use client::{Client, ClientError, Fetched, Topic};
use record::Marker;

use super::batches::Batches;
use super::writer::Writer;
use super::written::Written;
use super::{Loss, Mode, Rollback, RollbackError, Sides};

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

/// The result for one partition.
#[derive(Default)]
pub(super) struct Replayed {
    /// The number of records that this run has written.
    pub(super) records: i64,
    /// The number of records that interrupted runs have written.
    pub(super) earlier_records: i64,
    /// The source's offset for each requested local one.
    pub(super) offsets: BTreeMap<i64, i64>,
    /// The source's offset for the first new record.
    first_offset: i64,
    /// The local log end offset.
    pub(super) end: i64,
    /// True if nothing was added or deleted since the promotion, so that the mirror can continue the log.
    pub(super) is_still_a_copy: bool,
    pub(super) warnings: Vec<String>,
    pub(super) loss: Option<Loss>,
}

impl PartitionRollback<'_> {
    /// Writes the records that the source lacks, and translates `offsets`.
    pub(super) async fn replay(&self, offsets: BTreeSet<i64>, mode: Mode) -> Result<Replayed, RollbackError> {
        self.check_history().await?;
        let mut warnings = Vec::new();
        let mut written = self.find_written(&mut warnings).await?;
        loop {
            if let Some(replayed) = self.replay_after(&written, offsets.clone(), mode).await? {
                return Ok(Replayed { warnings, ..replayed });
            }
            self.require_duplicates("has lost records since an earlier run", &mut warnings)?;
            written = Written::none_after(written.next.epoch);
        }
    }

    /// Completes the result of [`replay`](Self::replay) with what the source has deleted before `start`. Each group has its local offset.
    pub(super) fn note_deletions<'g>(
        &self,
        start: i64,
        replayed: &mut Replayed,
        groups: impl Iterator<Item = (&'g str, i64)>,
    ) {
        // The source may also have deleted records that the rollback has written.
        let dropped =
            self.local.start..if replayed.first_offset >= start { start.min(self.promoted_at) } else { start };
        replayed.loss = self.find_loss(&dropped, groups.map(|(group, offset)| (group, replayed.offsets[&offset])));
        replayed.is_still_a_copy = self.local.end == self.promoted_at && self.local.start <= start;
        // A consumer whose offset is below the start could be reset to the end.
        replayed.offsets.values_mut().for_each(|offset| *offset = start.max(*offset));
        replayed.warnings.extend(self.compare_starts(start, dropped));
        replayed.warnings.iter_mut().for_each(|warning| *warning = format!("{} {warning}", self.name()));
    }

    /// Finds the groups that have not read the dropped records. Each group has its offset at the source.
    fn find_loss<'g>(&self, dropped: &Range<i64>, groups: impl Iterator<Item = (&'g str, i64)>) -> Option<Loss> {
        let behind = groups.filter(|(_, offset)| *offset < dropped.end && !dropped.is_empty());
        let (readers, fix) = match &behind.map(|(group, _)| group).collect::<Vec<_>>()[..] {
            [] => return None,
            [one] => (format!("the group {one} has"), "let it read them here first"),
            several => (format!("the groups {} have", several.join(", ")), "let them read the records here first"),
        };
        let (name, end) = (self.name(), dropped.end);
        let problem = format!("{readers} not read {name} up to offset {end}, and the source has deleted those records");
        Some(Loss { problem, fix: fix.to_owned() })
    }

    /// Returns warnings about the records that only one side has deleted.
    fn compare_starts(&self, source_start: i64, dropped: Range<i64>) -> impl Iterator<Item = String> {
        let cases = [
            (dropped, "only here, which will be dropped"),
            (source_start..self.local.start.min(self.promoted_at), "only at the source, which will come back"),
            (self.promoted_at..self.local.start, "no longer, so this run can't write them"),
        ];
        let cases = cases.into_iter().filter(|(offsets, _)| !offsets.is_empty());
        cases.map(|(offsets, fate)| format!("has the offsets {} to {} {fate}", offsets.start, offsets.end - 1))
    }

    /// Fails unless the user accepts that all new records are written again.
    fn require_duplicates(&self, cause: &str, warnings: &mut Vec<String>) -> Result<(), RollbackError> {
        let problem = format!("{cause}, so it is unknown which of its new records the source has got");
        if !self.clusters.accepts.duplicates {
            let name = self.name();
            return Err(RollbackError::Refused(format!(
                "{name} {problem}; add --accept-duplicates to write all of them"
            )));
        }
        warnings.push(format!("{problem}; all are written"));
        Ok(())
    }

    /// Reads the source from the promotion on. Fails if it has other records than those of this rollback.
    async fn find_written(&self, warnings: &mut Vec<String>) -> Result<Written, RollbackError> {
        let (mut written, mut rest) = (Written::default(), self.promoted_at.max(self.source.start)..self.source.end);
        let (mut first_foreign, mut has_commit) = (None, false);
        while let Some(fetched) = self.fetch_source(&mut rest).await? {
            for batch in fetched.visible_batches() {
                if Some(batch.producer_id()) == self.sides.status.rollback_producer {
                    written.note(&fetched, &batch).map_err(RollbackError::Source)?;
                } else if self.clusters.accepts.other_records {
                    first_foreign.get_or_insert(batch.base_offset());
                } else {
                    return Err(self.grown(batch.base_offset()));
                }
            }
            has_commit |= fetched.batches().any(|batch| Marker::commits_of(&batch) == Some(true));
        }
        if let Some(offset) = first_foreign {
            warnings.push(format!(
                "has other records at the source from offset {offset} on; groups that are beyond them here skip them"
            ));
        } else if has_commit {
            warnings.push(
                "has a transaction that the promotion aborted and the source committed; groups skip it".to_owned(),
            );
        }
        if written.has_duplicates {
            warnings.push("has a batch twice at the source, which had forgotten the producer".to_owned());
        }
        if written.count == 0 && self.source.start > self.promoted_at && self.local.end > self.promoted_at {
            self.require_duplicates("got records at the source that are deleted already", warnings)?;
            // The source may still know the producer. Each earlier epoch has a record, and is at most 2 after the last.
            written = Written::none_after(i16::try_from(2 * (self.source.end - self.promoted_at)).unwrap_or(i16::MAX));
        }
        Ok(written)
    }

    /// Skips the records that are written already, and writes the others. Returns `None` if the local log no longer begins
    /// with those records.
    async fn replay_after(
        &self,
        written: &Written,
        mut offsets: BTreeSet<i64>,
        mode: Mode,
    ) -> Result<Option<Replayed>, RollbackError> {
        let mut later = offsets.split_off(&(self.promoted_at + 1));
        let mut offsets: BTreeMap<i64, i64> = offsets.into_iter().map(|offset| (offset, offset)).collect();
        let mut batches = Batches::new(&self.sides.limits);
        let mut writer = Writer { partition: self, mode, position: written.next, source_end: self.source.end };
        let rejected = |reason: String| self.rejected(&reason);

        let (mut count, mut is_aligned) = (0, true);
        let (mut next_offset, mut is_after_gaps) = (self.promoted_at, false);
        let mut rest = self.promoted_at.max(self.local.start)..self.local.end;
        while let Some(fetched) = self.fetch_local(&mut rest).await? {
            for batch in fetched.batches() {
                is_after_gaps |= batch.base_offset() > next_offset || batch.count() <= batch.last_offset_delta();
                next_offset = batch.last_offset() + 1;
            }
            for batch in fetched.visible_batches() {
                let compression = batch.attributes().compression().map_err(|err| rejected(err.to_string()))?;
                fetched.for_each_in(&batch, &mut |record| {
                    while later.first().is_some_and(|offset| *offset <= record.offset) {
                        offsets.extend(
                            later.pop_first().map(|offset| (offset, written.offset_of(count, self.source.end))),
                        );
                    }
                    count += 1;
                    if count == written.count {
                        is_aligned = written.ends_with(&record, is_after_gaps);
                    }
                    if count > written.count { batches.push(&record, compression).map_err(rejected) } else { Ok(()) }
                })?;
                if !is_aligned {
                    return Ok(None);
                }
                writer.send_all(&mut batches.finished).await?;
            }
        }
        if count < written.count {
            return Ok(None);
        }
        batches.finish();
        writer.send_all(&mut batches.finished).await?;
        offsets.extend(later.into_iter().map(|offset| (offset, writer.source_end)));
        Ok(Some(Replayed {
            records: count - written.count,
            earlier_records: written.count,
            offsets,
            first_offset: written.offset_of(0, self.source.end),
            end: self.local.end,
            ..Replayed::default()
        }))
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
        let missing =
            || ClientError::Invalid(format!("{} has no records at offset {}; try again", self.name(), rest.start));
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
        RollbackError::Refused(format!(
            "{} has records at the source that this cluster lacks, from offset {offset} on; stop their producer, and add \
             --force to write behind them",
            self.name()
        ))
    }
}
