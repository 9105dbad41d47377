//! The requests that are merged into one write, and their records in the file (`crate::format::write`).

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use model::RaftGroupId;

use crate::entry::EntryWithCrc;
use crate::format::padded;
use crate::format::write::{Record, Tag, control_bytes};
use crate::group::Group;
use crate::queue::{Operation, Request};
use crate::written::Change;
use crate::{Done, Entry, EntryId};

/// The maximum number of payloads in a write. With the file header, the control and the padding, that makes 1024
/// buffers, the limit of one `pwritev`.
const MAX_PAYLOADS: usize = 1021;

/// The maximum number of records in a write. It limits the control (head and table of records) to 80 KiB.
const MAX_RECORDS: usize = 2048;

/// The maximum size of a write with more than one entry. Later requests must wait while these bytes go to the disk.
pub(super) const MAX_WRITE_BYTES: u64 = 4 << 20;

/// A batch of requests for one write.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) records: Vec<Record>,
    pub(super) payloads: Vec<Bytes>,
    payload_bytes: u64,
    /// Payload bytes of entries, which the queue counts.
    pub(super) entry_bytes: u64,
    /// The changes to apply to the Raft groups after the write, with the numbers of their steps.
    pub(super) changes: Vec<(Arc<Group>, Change, u64)>,
    /// The callbacks to call after the write.
    pub(super) dones: Vec<Done>,
    /// True if the batch must be synced even with `durability=relaxed`: it has a vote, a membership or an entry of the
    /// controller, or it removes a group.
    pub(super) must_sync: bool,
    /// True for the last write of a clean shutdown.
    pub(super) clean_stop: bool,
}

impl Batch {
    /// Returns true if the batch has no request.
    pub(super) fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.dones.is_empty()
    }

    pub(super) fn padded_bytes(&self) -> u64 {
        padded(control_bytes(self.records.len()) + self.payload_bytes)
    }

    /// Repeats the vote, the purged id, the last index and the committed id of all Raft groups at the start of a new
    /// file, since the older files will be recycled. Omits corrupt groups: their files stay, and recovery may not have
    /// read all of their state.
    pub(super) fn add_group_states<'a>(&mut self, groups: impl Iterator<Item = &'a Arc<Group>>) {
        for group in groups {
            let state = group.state.lock();
            if state.corruption.is_some() {
                continue;
            }
            let written = &state.written;
            if let Some(vote) = &written.vote {
                self.push(Record::vote(group.id, vote), vote.clone());
            }
            let mut mark = |tag, id| self.push(Record::mark(tag, group.id, id), Bytes::new());
            if let Some(id) = written.purged {
                mark(Tag::Purged, id);
            }
            if let Some(index) = written.next.checked_sub(1) {
                mark(Tag::Last, EntryId { index, ..EntryId::default() });
            }
            if let Some(id) = written.committed {
                mark(Tag::Committed, id);
            }
        }
    }

    /// Moves requests from `waiting` to the batch, in order, as long as the write stays within `room` bytes and the
    /// limits. An append may be split, so that only its first entries are moved.
    pub(super) fn add_requests(&mut self, waiting: &mut VecDeque<Request>, room: u64) {
        while let Some(request) = waiting.front_mut() {
            if !self.add_request(request, room) {
                return;
            }
            self.dones.extend(waiting.pop_front().and_then(|request| request.done));
        }
    }

    /// Moves only the purges to the batch, even from behind other requests. This is for a full journal: the purged
    /// entries were written long ago, and a purge may free a file. Votes must wait: openraft takes a written vote as a
    /// proof that all earlier entries are written.
    pub(super) fn add_purges(&mut self, waiting: &mut VecDeque<Request>, room: u64) {
        let mut others = VecDeque::with_capacity(waiting.len());
        for mut request in waiting.drain(..) {
            // Step 0 leaves the group's written step as it is: the requests before the purge are not written yet.
            let step = std::mem::take(&mut request.step);
            if matches!(request.operation, Operation::Purge(_)) && self.add_request(&mut request, room) {
                self.dones.extend(request.done);
            } else {
                request.step = step;
                others.push_back(request);
            }
        }
        *waiting = others;
    }

    /// Returns the size of the write with the next entry or request added.
    pub(super) fn bytes_with(&self, request: &Request) -> u64 {
        let next = match &request.operation {
            Operation::Append(entries) => entries.as_slice().first().map_or(0, |checked| checked.entry.payload.len()),
            Operation::Vote(vote) => vote.len(),
            _ => 0,
        };
        padded(control_bytes(self.records.len() + 1) + self.payload_bytes + next as u64)
    }

    /// Adds a request, or the first entries of an append. Returns true if the whole request is in the batch now.
    fn add_request(&mut self, request: &mut Request, room: u64) -> bool {
        if let Operation::Append(entries) = &mut request.operation {
            return self.add_entries(&request.group, &mut request.step, entries, room);
        }
        if !self.fits(self.bytes_with(request), room) {
            return false;
        }
        let id = request.group.id;
        let (record, payload, change) = match &request.operation {
            Operation::Append(_) => return false, // handled above
            Operation::Vote(vote) => (Record::vote(id, vote), vote.clone(), Change::Vote(vote.clone())),
            Operation::Committed(at) => (Record::mark(Tag::Committed, id, *at), Bytes::new(), Change::Committed(*at)),
            Operation::Purge(upto) => (Record::mark(Tag::Purged, id, *upto), Bytes::new(), Change::Purged(*upto)),
            Operation::Truncate(from) => {
                let at = EntryId { index: *from, ..EntryId::default() };
                (Record::mark(Tag::Truncated, id, at), Bytes::new(), Change::Truncated(*from))
            }
            Operation::Last(index) => {
                // The group's log already ends with this entry, so the truncation removes nothing.
                let at = EntryId { index: *index, ..EntryId::default() };
                (Record::mark(Tag::Last, id, at), Bytes::new(), Change::Truncated(*index + 1))
            }
            Operation::Forget => {
                let mark = Record::mark(Tag::Forgotten, id, EntryId::default());
                (mark, Bytes::new(), Change::Forgotten)
            }
        };
        self.must_sync |= matches!(change, Change::Vote(_) | Change::Forgotten);
        self.push(record, payload);
        self.changes.push((request.group.clone(), change, request.step));
        true
    }

    /// Adds the first entries of an append, and removes them from `entries`. Returns true if none is left.
    fn add_entries(
        &mut self,
        group: &Arc<Group>,
        step: &mut u64,
        entries: &mut std::vec::IntoIter<EntryWithCrc>,
        room: u64,
    ) -> bool {
        let mut indexes: Option<(u64, u64)> = None;
        while let Some(next) = entries.as_slice().first() {
            let bytes = next.entry.payload.len() as u64;
            if !self.fits(padded(control_bytes(self.records.len() + 1) + self.payload_bytes + bytes), room) {
                break;
            }
            let Some(EntryWithCrc { entry, crc }) = entries.next() else { break };
            indexes = Some((indexes.map_or(entry.id.index, |(first, _)| first), entry.id.index));
            self.must_sync |= entry.kind == Entry::MEMBERSHIP || group.id == RaftGroupId::CONTROLLER;
            self.entry_bytes += bytes;
            self.push(entry_record(group.id, &entry, crc), entry.payload);
            *step += 1;
        }
        if let Some((first, last)) = indexes {
            self.changes.push((group.clone(), Change::Appended { first, last }, *step - 1));
        }
        entries.as_slice().is_empty()
    }

    /// Returns true if the write may grow to `bytes` bytes. The first request or entry may exceed the limits of a write,
    /// but not the room in the file.
    fn fits(&self, bytes: u64, room: u64) -> bool {
        let bounded = self.records.len() < MAX_RECORDS && self.payloads.len() < MAX_PAYLOADS;
        bytes <= room && (self.changes.is_empty() || (bounded && bytes <= MAX_WRITE_BYTES))
    }

    fn push(&mut self, record: Record, payload: Bytes) {
        self.payload_bytes += payload.len() as u64;
        self.records.push(record);
        if !payload.is_empty() {
            self.payloads.push(payload);
        }
    }

    /// Calls the callbacks with the result of the write.
    pub(super) fn finish(self, result: impl Fn() -> io::Result<()>) {
        for done in self.dones {
            done(result());
        }
    }
}

fn entry_record(group: RaftGroupId, entry: &Entry, crc: u32) -> Record {
    Record { tag: Tag::Entry, kind: entry.kind, group, id: entry.id, len: entry.payload.len() as u32, crc }
}
