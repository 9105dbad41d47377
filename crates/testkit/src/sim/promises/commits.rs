//! A promise: an offset commit is durable when it is acknowledged. A later request returns this commit or a newer one.
//!
//! A commit is a write to a register, and a fetch of offsets is a read. Each takes effect at some time between its
//! request and its response. A read may return any commit, except one that was certainly overwritten before the read
//! began. A commit that was read once counts as written. Clients store the commit's number as the metadata of the
//! offset, so that two commits of the same offset can be told apart.

use std::collections::BTreeMap;

use super::{Finding, Rule};
use crate::history::Partition;

/// A group and a partition, which have one committed offset.
type Register = (String, Partition);

/// The number of a commit, unique in a run.
pub(crate) type Commit = u64;

/// A point in the order of the requests and responses that [`Commits`] was told of. It can't be compared with a
/// [`Moment`](super::Moment).
type Time = u64;

/// A commit of an offset.
#[derive(Debug)]
struct Write {
    commit: Commit,
    offset: i64,
    requested: Time,
    /// The time from which on the commit was certainly written: that of its response, or of the first read that
    /// returned it. `None` if there was neither.
    done: Option<Time>,
    /// True if the commit was certainly not written.
    rejected: bool,
}

/// All commits of a run.
#[derive(Debug, Default)]
pub(crate) struct Commits {
    now: Time,
    writes: BTreeMap<Register, Vec<Write>>,
}

impl Commits {
    /// Records a commit. Call it before the request is sent.
    pub(crate) fn record_request(&mut self, group: &str, at: &Partition, commit: Commit, offset: i64) {
        self.now += 1;
        let write = Write { commit, offset, requested: self.now, done: None, rejected: false };
        self.writes.entry((group.to_owned(), at.clone())).or_default().push(write);
    }

    /// Records the response to a commit. `done` is false if the commit was certainly not written. Don't call it without
    /// a clear response: the commit may still be written later.
    pub(crate) fn record_response(&mut self, group: &str, at: &Partition, commit: Commit, done: bool) {
        self.now += 1;
        let now = self.now;
        let writes = self.writes.entry((group.to_owned(), at.clone())).or_default();
        if let Some(write) = writes.iter_mut().find(|write| write.commit == commit) {
            write.done = done.then_some(now);
            write.rejected = !done;
        }
    }

    /// Returns the time for [`Commits::check_read`]. Call it before the read is sent.
    pub(crate) fn begin_read(&mut self) -> Time {
        self.now += 1;
        self.now
    }

    /// Checks the result of a read that began at `since`: a commit's number and offset, or `None` if the broker has no
    /// offset.
    pub(crate) fn check_read(
        &mut self,
        group: &str,
        at: &Partition,
        since: Time,
        shown: Option<(Commit, i64)>,
    ) -> Option<Finding> {
        self.now += 1;
        let now = self.now;
        let writes = self.writes.entry((group.to_owned(), at.clone())).or_default();
        let broken = |what: String| Some(Finding::new(Rule::CommitLost, format!("{group} at {at}: {what}")));
        let written = match shown {
            None => 0,
            Some((commit, offset)) => match writes.iter().find(|write| write.commit == commit) {
                None => return broken(format!("commit {commit} is shown, which nobody made")),
                Some(write) if write.rejected => return broken(format!("commit {commit} is shown, which was refused")),
                Some(write) if write.offset != offset => {
                    return broken(format!("commit {commit} of offset {} shows offset {offset}", write.offset));
                }
                // Without a response, the commit may have been written only just now. So no other has overwritten it.
                Some(write) => write.done.unwrap_or(since),
            },
        };
        // Finds a commit that was requested after the returned one was written, and that was itself written before the
        // read began.
        let overwrote = |write: &&Write| write.requested > written && write.done.is_some_and(|done| done < since);
        if let Some(later) = writes.iter().find(overwrote) {
            let Write { commit, offset, .. } = later;
            return broken(format!("{shown:?} is shown, though commit {commit} of offset {offset} was answered since"));
        }
        if let Some((commit, _)) = shown {
            let seen = |write: &&mut Write| write.commit == commit && write.done.is_none();
            writes.iter_mut().filter(seen).for_each(|write| write.done = Some(now));
        }
        None
    }
}
