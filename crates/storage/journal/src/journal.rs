//! The handle of the whole journal: opens it, returns the logs of Raft groups, and shuts it down.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use disk::Disk;
use model::{Executor, Mutex, RaftGroupId};
use tokio::sync::oneshot;

use crate::files::Dir;
use crate::group::{Group, GroupLogState};
use crate::index::Terms;
use crate::queue::Queue;
use crate::recovery::recover;
use crate::shared::{Handle, SharedJournal};
use crate::stats::Counters;
use crate::writer::Writer;
use crate::written::WrittenState;
use crate::{GroupLog, GroupState, JournalError, Latency, Options, Recovery, Stats};

/// A journal. Clones share it. When the last handle is dropped, including those of groups, queued requests are still
/// written in the background. Use [`shutdown`](Journal::shutdown) to wait for them.
#[derive(Clone)]
pub struct Journal {
    pub(crate) handle: Arc<Handle>,
}

impl Journal {
    /// Opens the journal in `dir`, which is created if missing. Reads the files, and starts the writer on a worker of
    /// the executor. `identity` is the UUID of the data directory, and files of another directory are rejected. Blocks
    /// on the disk.
    ///
    /// Only one journal may be open on a directory at a time, in all processes. The lock of the data directory ensures
    /// this between processes. Within a process, call [`shutdown`](Journal::shutdown) before opening the journal again.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        identity: [u8; 16],
        options: Options,
        executor: Arc<dyn Executor>,
    ) -> Result<(Journal, Recovery), JournalError> {
        let dir = Dir { disk, path: dir.to_owned() };
        let found = recover(&dir, identity, &options)?;
        let shared = Arc::new(SharedJournal {
            dir,
            identity,
            options,
            executor: executor.clone(),
            callers: OnceLock::new(),
            queue: Queue::default(),
            files: found.files,
            group_count: found.groups.len().into(),
            groups: Mutex::new(found.groups),
            counters: Counters::new(found.tail.end),
        });
        let writer = Writer::new(shared.clone(), found.tail);
        executor.worker("journal", Box::pin(writer.run()));
        Ok((Journal { handle: Arc::new(Handle { shared }) }, found.recovery))
    }

    /// Lets the writer run on the thread of `callers` while requests come one at a time and syncs are quick. This saves two
    /// thread wake-ups per request, but blocks that thread during each sync. Only the first call has an effect.
    pub fn allow_writes_on(&self, callers: Arc<dyn Executor>) {
        self.handle.shared.callers.get_or_init(|| callers);
    }

    /// Lets the appends that a thread makes in one turn share a sync. Otherwise the first one would start its own. All
    /// appends must come from that thread, since they wait for it.
    pub fn gather_appends_of(&self, thread: &tokio::runtime::Handle) {
        model::spawn_in(thread, self.handle.shared.queue.gather());
    }

    /// Returns the log of a Raft group. The log is empty if nothing was ever written to it.
    pub fn group(&self, id: RaftGroupId) -> GroupLog {
        let new = || Arc::new(Group::new(id, GroupLogState::recovered(WrittenState::new(), Terms::new(), None)));
        let mut groups = self.handle.shared.groups.lock();
        let group = groups.entry(id).or_insert_with(new).clone();
        self.handle.shared.group_count.store(groups.len(), Ordering::Relaxed);
        GroupLog { group, handle: self.handle.clone() }
    }

    /// Returns the groups that have data in the journal.
    pub fn groups(&self) -> Vec<RaftGroupId> {
        let groups = self.handle.shared.groups.lock();
        let known = groups.values().filter(|group| group.state.lock().latest != GroupState::default());
        known.map(|group| group.id).collect()
    }

    /// Rolls the journal to a new file, and replaces recycled files, which still contain the bytes of purged entries.
    /// So all entries purged so far are soon gone from the disk. Returns without waiting for that.
    pub fn renew(&self) {
        self.handle.shared.queue.renew();
    }

    /// Ends the journal as a failed write would, because its files are no longer where a restart would look for them.
    pub fn abort(&self, error: std::io::Error) {
        self.handle.shared.queue.abort(error);
    }

    /// Stops the journal cleanly: queued requests are written and synced, and later requests fail. The directory may be
    /// opened again afterwards.
    pub async fn shutdown(&self) {
        let (ended, end) = oneshot::channel();
        self.handle.shared.queue.shut_down(ended);
        end.await.unwrap_or_default(); // an error means that the journal had stopped before
    }

    /// Returns the size of the journal from its oldest unpurged entry to its end, without the entries that are
    /// [excluded](GroupLog::set_live_from). A restart reads these bytes.
    pub fn live_bytes(&self) -> u64 {
        self.handle.shared.counters.live_bytes.load(Ordering::Relaxed)
    }

    /// Waits until a purge has lowered [`live_bytes`](Self::live_bytes), from this call on.
    pub fn freed(&self) -> impl Future<Output = ()> {
        self.handle.shared.counters.freed.notified()
    }

    /// Returns the bytes that were written since the journal was opened.
    pub fn written_bytes(&self) -> u64 {
        self.handle.shared.counters.bytes.load(Ordering::SeqCst)
    }

    /// Waits until [`written_bytes`](Self::written_bytes) has reached `total`. Only one caller may wait at a time.
    pub async fn written(&self, total: u64) {
        let counters = &self.handle.shared.counters;
        counters.awaited_bytes.store(total, Ordering::SeqCst);
        while self.written_bytes() < total {
            counters.grown.notified().await;
        }
    }

    /// Returns true if a write or an fsync has failed. The journal then rejects all requests, and the broker must
    /// restart.
    pub fn failed(&self) -> bool {
        self.handle.shared.queue.failed()
    }

    /// Returns true once a [shutdown](Self::shutdown) has begun. The journal then rejects all requests.
    pub fn is_shut_down(&self) -> bool {
        self.handle.shared.queue.is_shut_down()
    }

    /// Returns true if the disk has no room for another journal file. Appends continue in the current file. When that
    /// is full, appends wait, without an error, until there is room or a purge frees a file. Callers should reject new
    /// work while this is true.
    pub fn out_of_space(&self) -> bool {
        self.handle.shared.counters.out_of_space.load(Ordering::Relaxed)
    }

    /// Returns the reason why the next file can't be made, unless that is a full disk. The journal is then
    /// [out of space](Self::out_of_space) too.
    pub fn file_error(&self) -> Option<String> {
        self.handle.shared.counters.file_error.lock().clone()
    }

    /// Returns the time that writes take.
    pub fn latency(&self) -> Latency {
        self.handle.shared.queue.latency()
    }

    /// Keeps the [latency](Self::latency) current, with an empty write if the disk seems slow and has been idle. Call this
    /// periodically.
    pub fn probe(&self) {
        self.handle.shared.queue.probe();
    }

    /// Returns the journal's counters.
    pub fn stats(&self) -> Stats {
        let shared = &self.handle.shared;
        shared.counters.snapshot(shared.queue.bytes())
    }
}
