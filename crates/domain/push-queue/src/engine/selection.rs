//! Answers a [`Selection`]. Its request stays the first one while its messages are read, so no other request interferes.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use model::BrokerId;

use super::Queue;
use super::dispatch::Pause;
use crate::list::{End, MAX_SELECTED, MAX_SELECTED_BYTES, Selected, Selection};
use crate::protocol::QueueError;

/// A selection that has begun.
pub(super) struct Scan {
    pub(super) gateway: BrokerId,
    /// The offsets that it has yet to look at, in the order of delivery.
    remaining: VecDeque<i64>,
    selected: Selected,
    bytes: usize,
}

impl Queue {
    /// Begins a selection, or continues it after a pause.
    pub(super) fn select(
        &mut self,
        gateway: BrokerId,
        selection: &Selection,
        now_ms: i64,
    ) -> Result<Result<Selected, QueueError>, Pause> {
        let mut scan = match self.scan.take().map_or_else(|| self.begin_scan(gateway, selection), Ok) {
            Ok(scan) => scan,
            Err(error) => return Ok(Err(error)),
        };
        let result = match selection {
            Selection::Next { count, .. } => self.hold_next(&mut scan, *count, now_ms),
            Selection::Range { .. } => self.read_range(&mut scan),
            Selection::Equal { like, count } => self.hold_equal(&mut scan, like.body(), *count),
        };
        match result {
            Ok(result) => Ok(result.map(|()| scan.selected)),
            Err(pause) => {
                self.scan = Some(scan);
                Err(pause)
            }
        }
    }

    fn begin_scan(&self, gateway: BrokerId, selection: &Selection) -> Result<Scan, QueueError> {
        let length = self.stats().ready;
        let remaining = match *selection {
            Selection::Next { from, .. } if length > 1 && self.direction.push_end() == Some(from) => {
                return Err(QueueError::WrongEnd(from));
            }
            Selection::Next { .. } => VecDeque::new(),
            Selection::Range { first, last } => {
                let from_left = |position: i64| if position < 0 { position + length as i64 } else { position };
                let end = from_left(last).saturating_add(1).clamp(0, length as i64).unsigned_abs();
                let start = from_left(first).max(0).unsigned_abs().min(end);
                self.offsets_at(if self.is_newest_left() { length - end..length - start } else { start..end })?
            }
            Selection::Equal { .. } => self.offsets_at(0..length)?,
        };
        Ok(Scan { gateway, remaining, selected: Selected::default(), bytes: 0 })
    }

    fn is_newest_left(&self) -> bool {
        self.direction.push_end() == Some(End::Left)
    }

    fn hold_next(&mut self, scan: &mut Scan, count: u64, now_ms: i64) -> Result<Result<(), QueueError>, Pause> {
        self.last_use_ms = now_ms;
        while (scan.selected.held.len() as u64) < count.min(MAX_SELECTED) && scan.bytes < MAX_SELECTED_BYTES {
            self.dispatch(now_ms)?;
            let Some(entry) = self.ready.peek().filter(|_| !self.waits_for_unreadable()) else { break };
            let message = self.hold(entry, scan.gateway)?.message;
            scan.bytes += message.size_bytes();
            scan.selected.held.push(entry.offset);
            scan.selected.messages.push(message);
        }
        Ok(if scan.selected.held.is_empty() { self.check_readable() } else { Ok(()) })
    }

    fn read_range(&self, scan: &mut Scan) -> Result<Result<(), QueueError>, Pause> {
        while let Some(offset) = self.next_loaded(scan)? {
            let Some(message) = self.cache.get(offset) else { return Ok(Err(self.read_failure())) };
            if scan.bytes >= MAX_SELECTED_BYTES {
                return Ok(Err(QueueError::TooMany));
            }
            scan.bytes += message.size_bytes();
            scan.selected.messages.push(message.clone());
        }
        if self.is_newest_left() {
            scan.selected.messages.reverse();
        }
        Ok(Ok(()))
    }

    /// The log is read only forwards, so the newest matches are known only at its end.
    fn hold_equal(&mut self, scan: &mut Scan, body: &[u8], count: i64) -> Result<Result<(), QueueError>, Pause> {
        let max = if count == 0 { usize::MAX } else { count.unsigned_abs() as usize };
        let wants_newest = (count > 0) == self.is_newest_left();
        while (wants_newest || scan.selected.held.len() < max)
            && let Some(offset) = self.next_loaded(scan)?
        {
            let Some(message) = self.cache.get(offset) else { return Ok(Err(self.read_failure())) };
            if message.body() == body {
                scan.selected.held.push(offset);
            }
        }
        let matches = &mut scan.selected.held;
        *matches = self.hold_all(&matches.iter().rev().take(max).copied().collect(), scan.gateway);
        Ok(Ok(()))
    }

    /// Removes the next offset from a scan, once its message is in the cache or can't be read.
    fn next_loaded(&self, scan: &mut Scan) -> Result<Option<i64>, Pause> {
        while scan.remaining.pop_front_if(|offset| !self.progress.is_unfinished(*offset)).is_some() {}
        match scan.remaining.front() {
            Some(&offset) if self.cache.get(offset).is_none() && self.unreadable_range(offset).is_none() => {
                Err(Pause::Read(offset))
            }
            _ => Ok(scan.remaining.pop_front()),
        }
    }

    /// Holds messages anywhere in the queue, except those that a consumer has got meanwhile. Returns their offsets.
    fn hold_all(&mut self, offsets: &BTreeSet<i64>, gateway: BrokerId) -> Vec<i64> {
        let mut taken: Vec<_> = self.ready.take(offsets).into_iter().map(|entry| (entry.offset, Some(entry))).collect();
        taken.extend(offsets.range(self.read_to..).filter(|it| self.is_waiting(**it)).map(|offset| (*offset, None)));
        for &(offset, entry) in &taken {
            self.held.insert(offset, (gateway, entry));
            self.progress.extend_to(offset + 1);
        }
        taken.into_iter().map(|(offset, _)| offset).collect()
    }

    /// Returns the offsets of the ready messages at these positions in the order of delivery. Those that are set aside keep
    /// their positions.
    fn offsets_at(&self, positions: Range<u64>) -> Result<VecDeque<i64>, QueueError> {
        let count = (positions.end - positions.start) as usize;
        if self.waits_for_unreadable() {
            return Err(self.read_failure());
        }
        // If the index is full, the offsets behind it may have no messages.
        if count > MAX_SELECTED as usize || (self.has_gaps && self.read_to < self.log_end) {
            return Err(QueueError::TooMany);
        }
        let mut passed: Vec<(i64, i64)> = self.ready.entries().map(|entry| (entry.rank, entry.offset)).collect();
        let set_aside = self.unreadable.range(..self.read_to).flat_map(|(start, end)| *start..*end);
        passed.extend(set_aside.filter(|offset| self.is_waiting(*offset)).map(|offset| (0, offset)));
        passed.sort_unstable();
        let mut next = self.unread_at(positions.start.saturating_sub(passed.len() as u64));
        let unread = std::iter::from_fn(|| {
            next = self.progress.next_unfinished(next) + 1;
            (next <= self.log_end).then_some(next - 1)
        });
        let passed = passed.into_iter().skip(positions.start as usize).map(|(_, offset)| offset);
        Ok(passed.chain(unread.filter(|offset| self.is_waiting(*offset))).take(count).collect())
    }

    /// Returns the first offset before which this many unread messages wait.
    fn unread_at(&self, position: u64) -> i64 {
        let mut offsets = self.read_to..self.log_end;
        while !offsets.is_empty() {
            let middle = offsets.start.midpoint(offsets.end);
            if self.count_unread(self.read_to..middle) < position {
                offsets.start = middle + 1;
            } else {
                offsets.end = middle;
            }
        }
        offsets.start
    }

    /// Returns true if a message that is not in the index is ready.
    pub(super) fn is_waiting(&self, offset: i64) -> bool {
        self.count_unread(offset..offset + 1) == 1
    }
}
