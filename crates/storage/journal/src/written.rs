//! The state of a Raft group as the journal's files hold it.
//!
//! Each request is applied to this state after it is written, and again during recovery. Both must produce the same
//! state.

use bytes::Bytes;

use crate::EntryId;
use crate::format::Position;
use crate::index::WritePositions;

/// The effect of a request on a group.
#[derive(Clone, Debug)]
pub(crate) enum Change {
    /// Entries with the indexes `first` to `last`, inclusive, were appended.
    Appended {
        first: u64,
        last: u64,
    },
    Vote(Bytes),
    Committed(EntryId),
    Purged(EntryId),
    /// The entries from this index on were removed.
    Truncated(u64),
    /// The whole group was removed.
    Forgotten,
}

/// The state of a group in the files. See the module.
#[derive(Clone, Debug)]
pub(crate) struct WrittenState {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<EntryId>,
    pub(crate) purged: Option<EntryId>,
    /// The index after the last entry.
    pub(crate) next: u64,
    /// The writes that hold the entries.
    pub(crate) write_positions: WritePositions,
    /// The number of the last change that is in the files. It counts like `last_step` of
    /// [`GroupLogState`](crate::group::GroupLogState).
    pub(crate) step: u64,
}

impl WrittenState {
    pub(crate) fn new() -> Self {
        WrittenState {
            vote: None,
            committed: None,
            purged: None,
            next: 0,
            write_positions: WritePositions::new(),
            step: 0,
        }
    }

    /// Returns the index after the last purged entry.
    pub(crate) fn first(&self) -> u64 {
        EntryId::index_after(self.purged)
    }

    /// Returns the lowest index such that all entries from that index on are in files of `generation` or later.
    pub(crate) fn first_from(&self, generation: u64) -> u64 {
        self.write_positions.first_from(generation).unwrap_or(self.next).max(self.first())
    }

    /// Applies a change that is in the write at this position.
    ///
    /// When the journal is full, a purge may be written before entries that were appended earlier. So an appended entry
    /// may already be purged.
    pub(crate) fn apply(&mut self, change: &Change, write: Position) {
        match *change {
            Change::Appended { first, last } => {
                if last >= self.first() {
                    self.write_positions.push(first, write);
                    self.next = last + 1;
                }
            }
            Change::Vote(ref vote) => self.vote = Some(vote.clone()),
            Change::Committed(id) => self.committed = Some(id),
            Change::Purged(id) => self.purge(id),
            Change::Truncated(from) => self.truncate(from.max(self.first())),
            Change::Forgotten => *self = WrittenState { step: self.step, ..WrittenState::new() },
        }
    }

    fn purge(&mut self, upto: EntryId) {
        self.purged = self.purged.or_later(upto);
        self.next = self.next.max(self.first());
        if self.next == self.first() {
            self.write_positions.clear();
        } else {
            self.write_positions.purge(self.first());
        }
    }

    fn truncate(&mut self, from: u64) {
        if from >= self.next {
            return;
        }
        self.next = from;
        if from == self.first() {
            self.write_positions.clear();
        } else {
            self.write_positions.truncate(from);
        }
    }
}

/// Returns the later of two ids of one log.
pub(crate) trait Later {
    fn or_later(self, other: EntryId) -> Option<EntryId>;
}

impl Later for Option<EntryId> {
    fn or_later(self, other: EntryId) -> Option<EntryId> {
        match self {
            Some(id) if id.index >= other.index => Some(id),
            _ => Some(other),
        }
    }
}
