//! The handle of one Raft group's log: `raft` appends, reads, truncates and purges entries through it.

use std::fmt;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use crate::entry::EntryWithCrc;
use crate::group::{Group, GroupCorruption, GroupLogState, ReadSource};
use crate::queue::{Operation, Request};
use crate::read::read_entries;
use crate::shared::Handle;
use crate::{Corruption, Done, Entry, EntryId, GroupState};

/// The log of one Raft group. Clones share it.
///
/// A request takes effect in memory at once. Requests become durable in the order of the calls, and `done` is called
/// when they are. After a disk error all later requests fail.
#[derive(Clone)]
pub struct GroupLog {
    pub(crate) group: Arc<Group>,
    pub(crate) handle: Arc<Handle>,
}

impl fmt::Debug for GroupLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupLog").field("id", &self.group.id).finish_non_exhaustive()
    }
}

impl GroupLog {
    /// Returns the state after all requests so far, durable or not.
    pub fn state(&self) -> GroupState {
        self.group.state.lock().latest.clone()
    }

    /// Returns the corruption that recovery found in this group. A corrupt group rejects requests, since votes or
    /// entries that it acknowledged may be lost.
    pub fn corruption(&self) -> Option<Corruption> {
        self.group.state.lock().corruption.as_ref().map(|found| found.first.clone())
    }

    /// Returns the indexes of the unreadable entries, if nothing else of the group is corrupt. All other entries can be
    /// read.
    pub fn corrupt_entries(&self) -> Option<Vec<u64>> {
        self.group.state.lock().corruption.as_ref().and_then(|found| found.bad_entries.clone())
    }

    /// Removes the entries of a corrupt group from an index on, permanently, so that the group accepts requests again.
    /// If unreadable entries remain below `from`, the caller must purge them next. Otherwise the next start finds the
    /// same corruption.
    pub fn discard_corrupt_from(&self, from: u64, done: Done) {
        let GroupState { vote, committed, purged, .. } = self.state();
        let last = from.checked_sub(1);
        self.group.state.lock().corruption = None;
        // Each journal file begins with the state of every group, except corrupt ones. Files that were started while
        // this group was corrupt lack its state, so it is written again here.
        if let Some(vote) = vote {
            // If this write fails, all later requests fail, so `done` still gets the error.
            self.save_vote(vote, Box::new(|_| {}));
        }
        if let Some(purged) = purged {
            self.purge(purged, Box::new(|_| {}));
        }
        // The committed id must not be greater than the last one.
        let last_id = last.and_then(|last| self.entry_id(last));
        if let Some(last) = last_id.filter(|last| committed.is_some_and(|committed| committed.index > last.index)) {
            self.save_committed(last);
        }
        match last {
            None => self.truncate_after(None, done),
            Some(last) => {
                self.truncate_after(Some(last), Box::new(|_| {}));
                self.request(1, done, |_, _| Ok(Operation::Last(last)));
            }
        }
    }

    /// Removes the whole group from the journal permanently, including its vote. This is for a member that has left the
    /// group and gets no more requests from it. The change is synced even with `durability=relaxed`. If the group was
    /// corrupt, it accepts requests again.
    pub fn forget(&self, done: Done) {
        self.group.state.lock().corruption = None;
        self.request(1, done, |state, _| {
            state.forget();
            Ok(Operation::Forget)
        });
    }

    /// Appends entries, which can be read at once. Their indexes must follow the last entry, otherwise `done` gets
    /// `InvalidInput`. An empty log starts at 0, or after the last purged entry.
    ///
    /// The journal does not limit the bytes that wait to be written. The caller must limit them.
    pub fn append(&self, entries: Vec<Entry>, done: Done) {
        if entries.iter().any(|entry| entry.payload.len() > Self::MAX_ENTRY_BYTES) {
            let what = format!("an entry has more than {} bytes: reject it earlier", Self::MAX_ENTRY_BYTES);
            return done(Err(io::Error::new(ErrorKind::InvalidInput, what)));
        }
        // Compute the checksums here, on the caller's thread, and not on the writer's thread, which all groups share.
        let with_crc = |entry: Entry| EntryWithCrc { crc: crc32fast::hash(&entry.payload), entry };
        let entries: Vec<EntryWithCrc> = entries.into_iter().map(with_crc).collect();
        let cache_bytes = self.handle.shared.cache_bytes();
        self.request(entries.len().max(1) as u64, done, |state, first_step| {
            state.check_consecutive(&entries)?;
            state.append(&entries, first_step);
            state.evict(cache_bytes);
            Ok(Operation::Append(entries.into_iter()))
        });
    }

    /// The maximum size of an entry's payload in bytes. A file, whose offsets have 32 bits, must fit several such
    /// entries.
    pub const MAX_ENTRY_BYTES: usize = 256 << 20;

    /// Reads the entries of an index range, up to `max_bytes` of payload, but at least one entry if the range is not
    /// empty. May block, since old entries are read from files.
    ///
    /// Returns `NotFound` if the first entry is not in the log, for example after a purge, and `InvalidData` if it is
    /// corrupt.
    pub fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<Entry>> {
        let mut entries = self.read_some(range.clone(), max_bytes)?;
        let mut remaining = max_bytes.saturating_sub(payload_bytes(&entries));
        // The first entries may come from files, and the rest from memory.
        while remaining > 0 && !entries.is_empty() {
            let next = range.start + entries.len() as u64;
            // If these entries can't be read, the next read starts with them and returns the error.
            let Ok(mut more) = self.read_some(next..range.end, remaining) else { break };
            // `read_some` returns at least one entry, even if it is larger than `remaining`.
            if more.first().is_none_or(|first| first.payload.len() > remaining) {
                break;
            }
            remaining -= payload_bytes(&more);
            entries.append(&mut more);
        }
        Ok(entries)
    }

    /// Reads entries either from memory or from files, from the start of the range on.
    fn read_some(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<Entry>> {
        let start = range.start;
        let found = self.group.state.lock().find(range, max_bytes)?;
        let (writes, range) = match found {
            ReadSource::InMemory(entries) => return Ok(entries),
            ReadSource::InFiles { writes, range } => (writes, range),
        };
        let shared = &self.handle.shared;
        let result = read_entries(&shared.files, &shared.identity, self.group.id, &writes, range, max_bytes);
        // A purge may have recycled the file during the read. This is not corruption.
        match result {
            Err(_) if self.is_purged(start) => Err(ErrorKind::NotFound.into()),
            read => read,
        }
    }

    fn is_purged(&self, index: u64) -> bool {
        self.group.state.lock().latest.purged.is_some_and(|id| id.index >= index)
    }

    /// Returns true if there are requests that are not written yet.
    pub fn has_unwritten(&self) -> bool {
        self.group.state.lock().has_unwritten()
    }

    /// Returns true if an entry is in memory. Then a read from this entry on does not block.
    pub fn is_recent(&self, index: u64) -> bool {
        self.group.state.lock().is_recent(index)
    }

    /// Frees the memory of the written entries before an index, which will probably not be read again. New entries then
    /// reuse memory that is still in the CPU's cache.
    pub fn release(&self, first: u64) {
        self.group.state.lock().release(first);
    }

    /// Returns the lowest index such that all entries from that index on are in the last `bytes` bytes of the journal.
    /// These bytes include the entries of other groups, and are measured in whole files, including the current file.
    /// Entries that are not written yet do not count.
    pub fn first_index_in_tail(&self, bytes: u64) -> u64 {
        let shared = &self.handle.shared;
        let files = bytes / shared.options.file_bytes;
        let generation = shared.counters.generation.load(Ordering::Relaxed);
        self.group.state.lock().written.first_from((generation + 1).saturating_sub(files))
    }

    /// Stops counting the entries before an index as [live](crate::Journal::live_bytes), until the journal is opened again.
    /// The caller must bound their size.
    pub fn set_live_from(&self, index: u64) {
        self.group.state.lock().live_from = index;
    }

    /// Returns the id of the entry at an index, if the entry is in the log or was the last one purged.
    pub fn entry_id(&self, index: u64) -> Option<EntryId> {
        self.group.state.lock().entry_id(index)
    }

    /// Removes all entries after an index, or all entries for `None`.
    pub fn truncate_after(&self, index: Option<u64>, done: Done) {
        let from = index.map_or(0, |index| index.saturating_add(1));
        self.request(1, done, |state, _| {
            state.truncate(from);
            Ok(Operation::Truncate(from))
        });
    }

    /// Removes all entries up to `upto`, and the log continues after it. The entry `upto` need not be in the log. A
    /// file is recycled when none of its entries is needed.
    pub fn purge(&self, upto: EntryId, done: Done) {
        self.request(1, done, |state, _| {
            state.purge(upto);
            Ok(Operation::Purge(upto))
        });
    }

    /// Replaces the vote. The vote is synced even with `durability=relaxed`.
    pub fn save_vote(&self, vote: Bytes, done: Done) {
        self.request(1, done, |state, _| {
            state.latest.vote = Some(vote.clone());
            Ok(Operation::Vote(vote))
        });
    }

    /// Stores the id of the last committed entry. It becomes durable with the next write of any group.
    pub fn save_committed(&self, id: EntryId) {
        self.request(1, Box::new(|_| {}), |state, _| {
            state.latest.committed = Some(id);
            Ok(Operation::Committed(id))
        });
    }

    /// Applies a request in memory and queues it. Both happen under one lock, so that they have the same order. `steps`
    /// is the number of changes that the request makes: one for each entry of an append, otherwise one. `apply` gets
    /// the sequence number of the first change. `done` is called without the lock, since it may use this log.
    fn request(&self, steps: u64, done: Done, apply: impl FnOnce(&mut GroupLogState, u64) -> io::Result<Operation>) {
        let mut state = self.group.state.lock();
        if let Some(GroupCorruption { first, .. }) = &state.corruption {
            let error = io::Error::new(ErrorKind::InvalidData, first.to_string());
            drop(state);
            return done(Err(error));
        }
        let step = state.take_steps(steps);
        let operation = match apply(&mut state, step) {
            Ok(operation) => operation,
            Err(error) => {
                drop(state);
                return done(Err(error));
            }
        };
        let request = Request { group: self.group.clone(), step, operation, done: Some(done) };
        let rejected = self.handle.shared.queue.push(request);
        drop(state);
        if let Err((Request { done: Some(done), .. }, error)) = rejected {
            done(Err(error));
        }
    }
}

fn payload_bytes(entries: &[Entry]) -> usize {
    entries.iter().map(|entry| entry.payload.len()).sum()
}
