//! openraft's log storage, kept in the journal. openraft acknowledges entries and votes to other members as soon as
//! this module reports them as stored. So the report must wait for the journal's callback.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;
use futures::Stream;
use journal::{Entry, EntryId, GroupLog};
use model::Executor;
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use tokio::sync::oneshot;

use super::SharedMember;
use super::encoding::{decode_membership, decode_vote, encode_membership, encode_vote};
use super::types::{LogEntry, LogId, Payload, Types, Vote, entry_id, log_id};

/// Payload bytes read from the journal at once. A replay holds this much in memory, and lets the group's other tasks
/// run after each piece, which takes some milliseconds to apply.
pub(super) const READ_BYTES: usize = 1024 * 1024;

/// A cheap handle on the group's part of the journal. openraft has one for the log, and one in each task that reads the
/// log.
#[derive(Clone)]
pub(crate) struct LogStore {
    log: GroupLog,
    executor: Arc<dyn Executor>,
    shared: Arc<SharedMember>,
}

impl LogStore {
    pub(super) fn new(log: GroupLog, executor: Arc<dyn Executor>, shared: Arc<SharedMember>) -> Self {
        LogStore { log, executor, shared }
    }

    pub(super) fn log(&self) -> &GroupLog {
        &self.log
    }

    /// Reads the first entries of a range, which must not be empty. Old entries are read on another thread, since waiting
    /// for the disk must not delay other followers or heartbeats.
    pub(super) async fn read(&self, range: Range<u64>) -> io::Result<Vec<LogEntry>> {
        let entries = if self.log.is_recent(range.start) {
            self.log.read(range, READ_BYTES)?
        } else {
            let log = self.log.clone();
            let read = self.executor.run_blocking(move || log.read(range, READ_BYTES)).await;
            read.unwrap_or_else(|| Err(io::Error::other("the read was cancelled")))?
        };
        entries.into_iter().map(from_journal).collect()
    }

    fn vote(&self) -> io::Result<Option<Vote>> {
        let Some(bytes) = self.log.state().vote else { return Ok(None) };
        decode_vote(&bytes).map(Some).ok_or_else(|| unreadable("vote"))
    }

    /// Returns the part of a range that is in the log.
    pub(super) fn bounds(&self, range: impl RangeBounds<u64>) -> Range<u64> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let state = self.log.state();
        start.max(EntryId::index_after(state.purged))..end.min(EntryId::index_after(state.last))
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<B>(&mut self, range: B) -> io::Result<Vec<LogEntry>>
    where
        B: RangeBounds<u64> + Clone + Debug + Send,
    {
        let mut range = self.bounds(range);
        let mut entries = Vec::new();
        while range.start < range.end {
            entries.extend(self.read(range.clone()).await?);
            range.start = next_index(&entries);
        }
        Ok(entries)
    }

    /// Reads entries to send to a follower. Returning an error stops this member, which is right only if the entries
    /// are not committed yet: another member must then lead. If the unreadable entry is already committed, this leader
    /// stops sending that entry and all earlier ones, and the follower copies the state instead. In that case a blank
    /// placeholder entry is returned, which [`super::pipeline`] never sends.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<LogEntry>> {
        if start >= end {
            return Ok(Vec::new());
        }
        let is_committed = || self.log.state().committed.is_some_and(|id| id.index >= start);
        match self.read(start..end).await {
            Err(error) if is_committed() => {
                self.shared.give_up_unreadable(start, &error);
                let id = self.log.entry_id(start).unwrap_or(EntryId { index: start, ..EntryId::default() });
                Ok(vec![LogEntry { id: log_id(id), payload: Payload::Blank }])
            }
            // A new leader has truncated the log during the read.
            Err(_) if self.log.entry_id(start).is_none() => Ok(Vec::new()),
            read => read,
        }
    }

    /// Streams the entries that are to be applied, piece by piece. openraft would read all of them at once.
    async fn entries_stream<B>(&mut self, range: B) -> impl Stream<Item = io::Result<LogEntry>> + Send
    where
        B: RangeBounds<u64> + Clone + Debug + Send,
    {
        let pieces = Pieces { store: self.clone(), rest: self.bounds(range), piece: Vec::new().into_iter() };
        futures::stream::unfold(pieces, |mut pieces| async move { Some((pieces.next().await?, pieces)) })
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.vote()
    }

    /// Returns the last entry of each term, found by binary search without reading entries. openraft's documentation
    /// asks for the first one of each term, but its own implementation returns the last, and `LogIdList` needs that.
    async fn get_key_log_ids(&mut self, range: RangeInclusive<LogId>) -> io::Result<Vec<LogId>> {
        let (mut known, last) = range.into_inner();
        let mut ids = Vec::new();
        while known.leader_id != last.leader_id {
            let (mut same, mut later) = (known, last);
            while later.index - same.index > 1 {
                let middle = same.index + (later.index - same.index) / 2;
                let id = self.log.entry_id(middle).map(log_id).ok_or_else(|| unreadable("log"))?;
                if id.leader_id == known.leader_id {
                    same = id;
                } else {
                    later = id;
                }
            }
            ids.push(same);
            known = later;
        }
        ids.push(last);
        Ok(ids)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let state = self.log.state();
        Ok(LogState { last_purged_log_id: state.purged.map(log_id), last_log_id: state.last.map(log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    /// Waits for the disk, and openraft does nothing else meanwhile. The exception is a vote that only marks the
    /// candidate of the saved vote as elected. Nothing relies on that mark after a restart, and a new leader must send
    /// heartbeats at once. If its write fails, so does the next append.
    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let bytes = encode_vote(vote);
        if vote.committed && self.vote()?.is_some_and(|saved| saved.leader_id == vote.leader_id) {
            self.log.save_vote(bytes, Box::new(|_| ()));
            return Ok(());
        }
        if !vote.committed && vote.leader_id.voter == self.shared.me && vote.leader_id.term > 1 {
            self.shared.lease.candidacy.send_replace(vote.leader_id.term); // in term 1, each founder votes for itself
        }
        self.shared.lease.while_saving_vote(durable(|done| self.log.save_vote(bytes, done))).await
    }

    /// Saves the commit index with the next write, without a sync of its own. If a crash loses the index, a follower
    /// learns it again from its leader, and a leader from its next commit.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        if let Some(id) = committed {
            self.log.save_committed(entry_id(id));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.log.state().committed.map(log_id))
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry> = entries.into_iter().map(to_journal).collect();
        let (shared, bytes) = (self.shared.clone(), self.shared.flow.begin_write(&entries));
        let finish = move |done| {
            shared.flow.finish_write(bytes);
            flushed.io_completed(done);
        };
        self.log.append(entries, Box::new(finish));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        durable(|done| self.log.truncate_after(last.map(|id| id.index), done)).await
    }

    /// Does not wait for the purge. If a crash undoes the purge, the next checkpoint repeats it. If the purge fails,
    /// the journal has failed and reports so on the next append.
    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.log.purge(entry_id(upto), Box::new(|_| ()));
        Ok(())
    }
}

/// Makes a request to the journal, and waits until it is durable.
pub(super) async fn durable(request: impl FnOnce(journal::Done)) -> io::Result<()> {
    let (done, outcome) = oneshot::channel();
    // The caller may be gone by then.
    request(Box::new(move |result| drop(done.send(result))));
    outcome.await.unwrap_or_else(|_| Err(io::Error::other("the journal has stopped")))
}

/// A stream over a range of entries, with one piece of the range in memory.
struct Pieces {
    store: LogStore,
    rest: Range<u64>,
    piece: std::vec::IntoIter<LogEntry>,
}

impl Pieces {
    async fn next(&mut self) -> Option<io::Result<LogEntry>> {
        if let Some(entry) = self.piece.next() {
            return Some(Ok(entry));
        }
        if self.rest.is_empty() {
            return None;
        }
        match self.store.read(self.rest.clone()).await {
            Ok(entries) => {
                self.rest.start = next_index(&entries);
                self.piece = entries.into_iter();
                self.piece.next().map(Ok)
            }
            Err(error) => {
                self.rest = 0..0;
                Some(Err(error))
            }
        }
    }
}

/// Returns the index after these entries. Returns `u64::MAX` if there are none, which ends any read loop.
pub(super) fn next_index(entries: &[LogEntry]) -> u64 {
    entries.last().map_or(u64::MAX, |last| last.index() + 1)
}

pub(super) fn to_journal(entry: LogEntry) -> Entry {
    let (kind, payload) = match entry.payload {
        Payload::Blank => (Entry::BLANK, Bytes::new()),
        Payload::Proposed(bytes) => (Entry::NORMAL, bytes),
        Payload::Membership(membership) => (Entry::MEMBERSHIP, encode_membership(&membership)),
    };
    Entry { id: entry_id(entry.id), kind, payload }
}

pub(super) fn from_journal(entry: Entry) -> io::Result<LogEntry> {
    let payload = match entry.kind {
        Entry::BLANK => Payload::Blank,
        Entry::NORMAL => Payload::Proposed(entry.payload),
        Entry::MEMBERSHIP => {
            let membership = decode_membership(&entry.payload).ok_or_else(|| unreadable("membership"))?;
            Payload::Membership(Arc::new(membership))
        }
        _ => return Err(unreadable("entry")),
    };
    Ok(LogEntry { id: log_id(entry.id), payload })
}

pub(super) fn unreadable(what: &str) -> io::Error {
    let message = format!("the journal holds a {what} that this version can't read; use the version that wrote it");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use model::{Inline, RaftGroupId};

    use super::*;

    #[tokio::test]
    async fn a_read_of_entries_that_a_new_leader_has_removed_is_no_failure() {
        let (disk, group) = (Arc::new(disk::SimDisk::new(1)), RaftGroupId(1));
        let opened = journal::Journal::open(disk, "j".as_ref(), [1; 16], journal::Options::default(), Arc::new(Inline));
        let log = opened.unwrap().0.group(group);
        let shared = SharedMember::new(&crate::Config::single(group, crate::MemberId::default()), log.clone());
        let mut store = LogStore::new(log, Arc::new(Inline), Arc::new(shared));
        assert!(store.limited_get_log_entries(5, 6).await.unwrap().is_empty());
    }
}
