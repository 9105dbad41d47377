//! The first phase of a pass: maps each key in the dirty part of the log to its last offset.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use record::{BatchView, MAX_DECOMPRESSED_BATCH_BYTES, walk_keys};

use super::aborted::AbortedTransactions;
use super::key_map::KeyMap;
use crate::LogError;
use crate::log_state::SharedLog;
use crate::segments::reader::SegmentReader;
use crate::segments::segment::Segment;

/// The progress of the first phase.
pub(super) struct Mapping {
    map: KeyMap,
    segments: VecDeque<Segment>,
    input: Option<SegmentReader>,
    /// The offset below which earlier passes have read all records.
    from: i64,
    /// The offset to stop at: the end of the segments, or the first record whose key did not fit into the full map.
    to: i64,
    is_done: bool,
}

impl Mapping {
    pub(super) fn new(map: KeyMap, segments: VecDeque<Segment>, from: i64, to: i64) -> Self {
        Mapping { map, segments, input: None, from, to, is_done: false }
    }

    pub(super) fn is_done(&self) -> bool {
        self.is_done
    }

    /// Returns the map, and the offset below which it holds all keys.
    pub(super) fn into_map(self) -> (KeyMap, i64) {
        (self.map, self.to)
    }

    /// Returns true if the current segment or the next one is not in the log any more.
    pub(super) fn is_overtaken(&self, shared: &SharedLog) -> bool {
        let current = self.input.iter().map(|input| &input.segment);
        current.chain(self.segments.front()).any(|segment| shared.is_gone(segment.name()))
    }

    /// Reads about `max_bytes`, and returns the number of bytes actually read.
    pub(super) fn step(
        &mut self,
        shared: &SharedLog,
        aborted: &AbortedTransactions,
        max_bytes: u64,
    ) -> Result<u64, LogError> {
        let mut read = 0;
        while read < max_bytes && !self.is_done {
            if self.input.is_none() {
                match self.segments.front() {
                    Some(segment) => self.input = Some(SegmentReader::open(shared, segment.clone())?),
                    None => self.is_done = true,
                }
                self.segments.pop_front();
            }
            let Some(input) = &mut self.input else { break };
            let Some(batch) = input.next(shared)? else {
                self.input = None;
                continue;
            };
            read += batch.bytes().len() as u64;
            if aborted.has(&batch) {
                continue; // an aborted record must not replace earlier records of its key
            }
            match map_keys(&mut self.map, &batch, self.from) {
                Ok(None) => {}
                Ok(Some(offset)) => {
                    self.to = offset;
                    self.is_done = true;
                }
                Err(error) => return Err(input.corrupt(shared, error.to_string())),
            }
        }
        Ok(read)
    }
}

/// Adds the keys of a batch to the map. If the map is full, returns the offset of the first record that had no room.
fn map_keys(map: &mut KeyMap, batch: &BatchView<'_>, from: i64) -> Result<Option<i64>, record::BatchError> {
    if batch.last_offset() < from || batch.attributes().is_control() {
        return Ok(None);
    }
    walk_keys(batch, MAX_DECOMPRESSED_BATCH_BYTES, |record| match record.key {
        Some(key) if record.offset >= from && !map.insert(key, record.offset) => ControlFlow::Break(record.offset),
        _ => ControlFlow::Continue(()),
    })
}
