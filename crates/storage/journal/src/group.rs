//! The state of a Raft group's log. [`GroupLogState`] includes all requests so far. Its field `written` includes only
//! those that are already in the journal's files.

use std::io::{self, ErrorKind};
use std::ops::Range;

use model::{Mutex, RaftGroupId};

use crate::entry::{EntryId, EntryWithCrc};
use crate::format::Position;
use crate::index::Terms;
use crate::recent::RecentEntries;
use crate::written::{Change, Later, WrittenState};
use crate::{Corruption, Entry, GroupState};

/// The maximum number of writes that one read looks at. In practice they hold enough bytes for any response.
const MAX_WRITES_PER_READ: usize = 64;

/// A Raft group. Its handles, the queue and the writer share it.
pub(crate) struct Group {
    pub(crate) id: RaftGroupId,
    pub(crate) state: Mutex<GroupLogState>,
}

/// The state of a group. The fields before `written` include requests that are not written yet.
pub(crate) struct GroupLogState {
    /// The state after all requests, as callers see it. Some of it may not be in the files yet.
    pub(crate) latest: GroupState,
    /// The terms and leaders of all entries.
    terms: Terms,
    /// The newest entries.
    recent: RecentEntries,
    /// The number of the latest *step*. Steps number the changes that requests have made since the start: one for each
    /// entry of an append, and one for any other request. `written.step` is the latest step that is in the files.
    last_step: u64,
    /// The state in the files.
    pub(crate) written: WrittenState,
    /// See [`GroupLog::set_live_from`](crate::GroupLog::set_live_from).
    pub(crate) live_from: u64,
    /// The corruption that recovery found in the group. While this is set, the group rejects requests.
    pub(crate) corruption: Option<GroupCorruption>,
}

/// The corruption that recovery found in a group.
#[derive(Clone)]
pub(crate) struct GroupCorruption {
    /// The first corruption that was found.
    pub(crate) first: Corruption,
    /// The start of the journal when the corruption was found.
    pub(crate) start: Position,
    /// The indexes of the unreadable entries, if nothing else is corrupt.
    pub(crate) bad_entries: Option<Vec<u64>>,
}

/// The place from which a read gets its entries.
pub(crate) enum ReadSource {
    InMemory(Vec<Entry>),
    InFiles { writes: Vec<(Range<u64>, Position)>, range: Range<u64> },
}

impl Group {
    pub(crate) fn new(id: RaftGroupId, state: GroupLogState) -> Self {
        Group { id, state: Mutex::new(state) }
    }

    /// Applies a change to the state in the files, after the write at this position. `step` is the number of the last
    /// step of the request that is written now. Entries that are written may be dropped from memory.
    pub(crate) fn apply_written(&self, change: &Change, write: Position, step: u64, cache_bytes: usize) {
        let mut state = self.state.lock();
        state.written.apply(change, write);
        state.written.step = state.written.step.max(step);
        state.evict(cache_bytes);
    }

    /// Returns the position of the oldest write that is needed: the one with the oldest entry that is not purged. A
    /// corrupt group needs all its writes, so that nothing is missing if its bytes are restored.
    pub(crate) fn oldest_needed_write(&self) -> Option<Position> {
        self.state.lock().first_write_from(0)
    }

    /// Returns the same, and the position of the oldest write that counts as live.
    pub(crate) fn oldest_writes(&self) -> [Option<Position>; 2] {
        let state = self.state.lock();
        [0, state.live_from].map(|index| state.first_write_from(index))
    }
}

impl GroupLogState {
    /// Creates the state that recovery has read from the files.
    pub(crate) fn recovered(written: WrittenState, terms: Terms, corruption: Option<GroupCorruption>) -> Self {
        let last = written.next.checked_sub(1).filter(|index| *index >= written.first()).and_then(|i| terms.id(i));
        let latest = GroupState {
            vote: written.vote.clone(),
            committed: written.committed,
            purged: written.purged,
            last: last.or(written.purged),
        };
        GroupLogState {
            latest,
            terms,
            recent: RecentEntries::default(),
            last_step: 0,
            written,
            live_from: 0,
            corruption,
        }
    }

    /// Reserves `count` step numbers, and returns the first.
    pub(crate) fn take_steps(&mut self, count: u64) -> u64 {
        let first = self.last_step + 1;
        self.last_step += count;
        first
    }

    /// Returns true if there are requests that are not written yet.
    pub(crate) fn has_unwritten(&self) -> bool {
        self.last_step > self.written.step
    }

    /// Appends entries in memory. They must follow the last entry.
    pub(crate) fn append(&mut self, entries: &[EntryWithCrc], first_step: u64) {
        for (step, EntryWithCrc { entry, .. }) in (first_step..).zip(entries) {
            self.terms.push(entry.id);
            self.recent.push(entry.clone(), step);
            self.latest.last = Some(entry.id);
        }
    }

    /// Returns an error unless the entries have consecutive indexes that follow the last entry.
    pub(crate) fn check_consecutive(&self, entries: &[EntryWithCrc]) -> io::Result<()> {
        let found = entries.iter().map(|checked| checked.entry.id.index);
        match (self.next()..).zip(found).find(|(expected, found)| expected != found) {
            None => Ok(()),
            Some((expected, found)) => Err(io::Error::new(
                ErrorKind::InvalidInput,
                format!("entry {found} does not follow: the log's next is {expected}"),
            )),
        }
    }

    /// Drops old entries from memory if they exceed the budget and are written.
    pub(crate) fn evict(&mut self, cache_bytes: usize) {
        self.recent.evict(self.written.step, cache_bytes);
    }

    /// Drops the written entries before an index from memory.
    pub(crate) fn release(&mut self, first: u64) {
        self.recent.release(self.written.step, first);
    }

    pub(crate) fn truncate(&mut self, from: u64) {
        let from = from.max(self.first());
        if from >= self.next() {
            return;
        }
        let last = from.checked_sub(1).filter(|last| *last >= self.first()).and_then(|last| self.terms.id(last));
        self.latest.last = last.or(self.latest.purged);
        self.terms.truncate(from);
        self.recent.truncate(from);
    }

    pub(crate) fn purge(&mut self, upto: EntryId) {
        self.latest.purged = self.latest.purged.or_later(upto);
        self.latest.last = self.latest.last.or_later(upto);
        self.terms.purge(upto.index + 1);
        self.recent.purge(upto.index + 1);
    }

    /// Resets the group to the state before its first request.
    pub(crate) fn forget(&mut self) {
        self.latest = GroupState::default();
        self.terms = Terms::new();
        self.recent.truncate(0);
        self.live_from = 0;
    }

    /// Returns the id of an entry that is in the log, or of the last purged entry.
    pub(crate) fn entry_id(&self, index: u64) -> Option<EntryId> {
        if (self.first()..self.next()).contains(&index) {
            return self.terms.id(index);
        }
        self.latest.purged.filter(|id| id.index == index)
    }

    /// Finds the entries of a range, from its start on. The result may end before the range does.
    pub(crate) fn find(&self, range: Range<u64>, max_bytes: usize) -> io::Result<ReadSource> {
        if range.is_empty() {
            return Ok(ReadSource::InMemory(Vec::new()));
        }
        // `entry_id` also knows the last purged entry, which can't be read.
        if self.entry_id(range.start).is_none() || range.start < self.first() {
            let (start, first, next) = (range.start, self.first(), self.next());
            let what = format!("entry {start} is not in the log, which holds {first} to {next}, exclusive");
            return Err(io::Error::new(ErrorKind::NotFound, what));
        }
        let end = range.end.min(self.next());
        let in_memory_from = self.recent.first().unwrap_or(u64::MAX);
        if range.start >= in_memory_from {
            return Ok(ReadSource::InMemory(self.recent.read(range.start, end, max_bytes)));
        }
        let writes = self.written.write_positions.writes_from(range.start, MAX_WRITES_PER_READ);
        Ok(ReadSource::InFiles { writes, range: range.start..end.min(in_memory_from) })
    }

    pub(crate) fn is_recent(&self, index: u64) -> bool {
        self.recent.first().is_some_and(|first| first <= index)
    }

    /// Returns the position of the first write that the entries from an index on need.
    fn first_write_from(&self, index: u64) -> Option<Position> {
        let of_entry = || self.written.write_positions.nearest(index).filter(|_| index < self.written.next);
        self.corruption.as_ref().map(|corruption| corruption.start).or_else(of_entry)
    }

    fn first(&self) -> u64 {
        EntryId::index_after(self.latest.purged)
    }

    fn next(&self) -> u64 {
        EntryId::index_after(self.latest.last)
    }
}
