//! The second phase of a pass: rewrites a few segments at a time, omitting the records that the filter removes.

use std::collections::VecDeque;
use std::sync::Arc;

use record::{BatchHeader, Retained};

use super::filter::Filter;
use super::output::{Output, remove};
use crate::log_state::SharedLog;
use crate::segments::reader::SegmentReader;
use crate::segments::segment::{Segment, SegmentInfo};
use crate::{LogError, LogSettings};

/// Neighbouring segments that are merged into one new segment, or into several if the batches grow.
pub(crate) struct Rewrite {
    shared: Arc<SharedLog>,
    settings: LogSettings,
    /// The old segments.
    sources: Vec<Segment>,
    /// The position in `sources` of the segment to read next.
    next: usize,
    input: Option<SegmentReader>,
    output: Option<Output>,
    /// The new segments that are complete.
    done: Vec<SegmentInfo>,
    /// True if the log has the new segments. Otherwise dropping this value removes their files.
    is_replaced: bool,
}

impl Rewrite {
    pub(super) fn new(shared: Arc<SharedLog>, sources: Vec<Segment>) -> Self {
        let settings = shared.state().settings.clone();
        Rewrite { shared, settings, sources, next: 0, input: None, output: None, done: Vec::new(), is_replaced: false }
    }

    pub(super) fn is_done(&self) -> bool {
        self.next == self.sources.len() && self.input.is_none() && self.output.is_none()
    }

    /// Returns true if one of the old segments is not in the log any more.
    pub(super) fn is_overtaken(&self) -> bool {
        self.sources.iter().any(|source| self.shared.is_gone(source.name()))
    }

    /// Reads and writes about `max_bytes`, and returns the number of bytes actually read and written.
    pub(super) fn step(&mut self, filter: &Filter, max_bytes: u64) -> Result<u64, LogError> {
        let mut worked = 0;
        while worked < max_bytes && !self.is_done() {
            match &self.input {
                None if self.next < self.sources.len() => {
                    self.input = Some(SegmentReader::open(&self.shared, self.sources[self.next].clone())?);
                    self.next += 1;
                }
                None => self.finish_output()?,
                Some(_) => worked += self.rewrite_batch(filter)?,
            }
        }
        Ok(worked)
    }

    /// Copies the next batch without the records that are removed. Returns the bytes that were read and written. At the
    /// end of an old segment `input` stays `None`, so that [`step`](Self::step) opens the next segment.
    fn rewrite_batch(&mut self, filter: &Filter) -> Result<u64, LogError> {
        let Some(mut input) = self.input.take() else { return Ok(0) };
        let Some(batch) = input.next(&self.shared)? else { return Ok(0) };
        let read = batch.bytes().len();
        let written = match filter.retain(&batch) {
            Ok((Retained::Whole, has_tombstones)) => {
                let (head, bytes) = (batch.head(), batch.bytes());
                push(self, head, bytes, has_tombstones)?;
                read
            }
            Ok((Retained::Rewritten(bytes), has_tombstones)) => {
                if let Some(head) = BatchHeader::copy_of(&bytes) {
                    push(self, head, &bytes, has_tombstones)?;
                }
                bytes.len()
            }
            Ok((Retained::Nothing, _)) => 0,
            Err(error) => return Err(input.corrupt(&self.shared, error.to_string())),
        };
        self.input = Some(input);
        Ok((read + written) as u64)
    }

    /// Adds a batch that is not from the old segments.
    pub(super) fn push_batch(&mut self, head: BatchHeader, batch: &[u8]) -> Result<(), LogError> {
        push(self, head, batch, false)
    }

    pub(super) fn finish_output(&mut self) -> Result<(), LogError> {
        if let Some(output) = self.output.take() {
            self.done.push(output.finish()?);
        }
        Ok(())
    }

    /// Returns the old segments, and the new ones.
    pub(crate) fn segments(&self) -> (&[Segment], &[SegmentInfo]) {
        (&self.sources, &self.done)
    }

    /// Returns the bytes of batches in the old segments, and in the new ones.
    pub(super) fn sizes(&self) -> (u64, u64) {
        (self.sources.iter().map(|old| old.info.log_bytes).sum(), self.done.iter().map(|new| new.log_bytes).sum())
    }

    /// Returns true if the only new segment is the same as the only old one.
    pub(super) fn changes_nothing(&self) -> bool {
        matches!(self.segments(), ([old], [new]) if old.info.has_same_batches(new))
    }

    /// Replaces the old segments by the new ones. Returns false if an old segment is not in the log any more.
    pub(super) fn replace(mut self) -> bool {
        self.is_replaced = self.shared.replace(&self.sources, &self.done);
        self.is_replaced
    }

    /// Returns the initial metadata of a new segment that begins at `base_offset`. Fields that depend on later batches
    /// are not set yet.
    fn new_info(&self, base_offset: i64, first: &BatchHeader) -> SegmentInfo {
        // `Output::create` gives the new files one digit more than an old segment with this base offset has.
        let source = self.sources.iter().find(|source| source.info.base_offset == base_offset);
        let (oldest, newest) = (self.sources.first(), self.sources.last());
        // File names are reused after some passes. A backup tells files of the same name apart by this creation time.
        let created_ms = oldest.map_or(0, |segment| segment.info.created_ms + 1);
        SegmentInfo {
            digits: source.map_or(crate::segments::name::Name::DIGITS, |source| source.info.digits),
            first_timestamp: first.max_timestamp(),
            appended_ms: newest.map_or(0, |segment| segment.info.appended_ms),
            ..SegmentInfo::new(base_offset, created_ms)
        }
    }
}

/// Writes a batch to the current new segment. Starts another segment if this one would exceed its size: a batch can
/// grow when it gets a delete horizon, or when another version of its codec compresses it.
fn push(rewrite: &mut Rewrite, head: BatchHeader, batch: &[u8], has_tombstones: bool) -> Result<(), LogError> {
    let size = batch.len() as u64;
    let max = rewrite.settings.segment_bytes;
    if rewrite.output.as_ref().is_some_and(|output| output.log_bytes() + size > max) {
        rewrite.finish_output()?;
    }
    if rewrite.output.is_none() {
        let is_first = rewrite.done.is_empty();
        let base_offset = if is_first { rewrite.sources[0].info.base_offset } else { head.base_offset() };
        let info = rewrite.new_info(base_offset, &head);
        rewrite.output = Some(Output::create(rewrite.shared.clone(), info)?);
    }
    match &mut rewrite.output {
        Some(output) => output.push(head, batch, has_tombstones, &rewrite.settings),
        None => Ok(()),
    }
}

impl Drop for Rewrite {
    fn drop(&mut self) {
        if !self.is_replaced {
            self.done.iter().for_each(|info| remove(&self.shared, info.name()));
        }
    }
}

/// Groups neighbouring segments that fit into one segment together, even if no record is removed. If `each_alone`, each
/// segment forms its own group.
pub(super) fn groups(segments: Vec<Segment>, settings: &LogSettings, each_alone: bool) -> VecDeque<Vec<Segment>> {
    let mut groups: VecDeque<Vec<Segment>> = VecDeque::new();
    let (mut log_bytes, mut index_bytes) = (0, 0);
    for segment in segments {
        let info = segment.info;
        log_bytes += info.log_bytes;
        index_bytes += info.index_bytes.max(info.time_index_bytes);
        match groups.back_mut() {
            Some(group)
                if !each_alone
                    && log_bytes <= settings.segment_bytes
                    && index_bytes <= settings.segment_index_bytes
                    && is_near(&group[0], &segment) =>
            {
                group.push(segment);
            }
            _ => {
                (log_bytes, index_bytes) = (info.log_bytes, info.index_bytes.max(info.time_index_bytes));
                groups.push_back(vec![segment]);
            }
        }
    }
    groups
}

/// Returns true if the offsets of `segment` fit the relative offsets in the index of a merged segment that starts with
/// `first`. Each segment spans less than half of the possible range.
fn is_near(first: &Segment, segment: &Segment) -> bool {
    segment.info.base_offset - first.info.base_offset < i64::from(i32::MAX) / 2
}

/// Returns the segments whose tombstones may be removed now. They are the only work if no record is dirty.
pub(super) fn with_due_tombstones(segments: Vec<Segment>, now_ms: i64) -> Vec<Segment> {
    segments.into_iter().filter(|segment| segment.info.has_due_tombstones(now_ms)).collect()
}
