//! The entries of a Raft log, and the state of a Raft group, as the journal stores them.

use bytes::Bytes;

/// The id of an entry: the leader that wrote it, and the log index.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Default)]
pub struct EntryId {
    /// The leader's term.
    pub term: u64,
    /// The leader's node id.
    pub node: i32,
    /// The log index of the entry in its group.
    pub index: u64,
}

impl EntryId {
    /// Returns the index that follows an entry, or the first index of a log if there is no entry.
    pub fn index_after(id: Option<EntryId>) -> u64 {
        id.map_or(0, |id| id.index + 1)
    }
}

/// An entry of a group's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The id of the entry.
    pub id: EntryId,
    /// The kind of the entry, which the caller chooses. The number is stored in files and sent to other brokers, so it
    /// can't change. Only [`Entry::MEMBERSHIP`] has a meaning for the journal.
    pub kind: u8,
    /// The caller's bytes. They must have memory of their own and not be a slice of a larger buffer, since the cache of
    /// recent entries keeps them.
    pub payload: Bytes,
}

impl Entry {
    /// The kind of the blank entry that a new leader writes.
    pub const BLANK: u8 = 0;
    /// The kind of an ordinary entry.
    pub const NORMAL: u8 = 1;
    /// The kind of a membership change. These entries are synced even with `durability=relaxed`.
    pub const MEMBERSHIP: u8 = 2;
}

/// An entry and the CRC of its payload, computed on the caller's thread.
pub(crate) struct EntryWithCrc {
    pub(crate) entry: Entry,
    pub(crate) crc: u32,
}

/// The state of a Raft group's log after the last request, durable or not.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupState {
    /// The vote (Raft's current term and `votedFor`), as the caller encoded it.
    pub vote: Option<Bytes>,
    /// The last entry known to be committed.
    pub committed: Option<EntryId>,
    /// The last purged entry.
    pub purged: Option<EntryId>,
    /// The last entry of the log. If the log is empty, the last purged entry.
    pub last: Option<EntryId>,
}
