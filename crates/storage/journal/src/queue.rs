//! The requests that wait for the writer, in the order in which they must be written.
//!
//! The queue itself has no limit. The flow control of each Raft group (see `raft`) limits the payload
//! bytes in it. A group has only one vote or purge waiting at a time. A new committed id replaces the one that waits.
//! [`Queue::bytes`] returns the current payload bytes.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use model::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::entry::EntryWithCrc;
use crate::files::OpenFile;
use crate::group::Group;
use crate::writer::Synced;
use crate::{Done, EntryId, Latency};

/// The operation that a request asks for.
pub(crate) enum Operation {
    Append(std::vec::IntoIter<EntryWithCrc>),
    Vote(Bytes),
    Committed(EntryId),
    Purge(EntryId),
    Truncate(u64),
    /// Writes the index of the last entry again, since newer files may lack it. This changes nothing in the log.
    Last(u64),
    /// Removes the whole group.
    Forget,
}

/// A request of a Raft group.
pub(crate) struct Request {
    pub(crate) group: Arc<Group>,
    /// The number of the request's first step within the group. An append takes one step for each entry.
    pub(crate) step: u64,
    pub(crate) operation: Operation,
    pub(crate) done: Option<Done>,
}

impl Request {
    /// Returns false for a committed id, which travels with the next write, and does not cause one.
    pub(crate) fn needs_write(&self) -> bool {
        !matches!(self.operation, Operation::Committed(_))
    }
}

/// The part of the queue that is under the lock.
#[derive(Default)]
struct QueueContent {
    requests: VecDeque<Request>,
    /// The next journal file, which another thread has made, or the error of making it.
    prepared: Option<io::Result<OpenFile>>,
    /// The result of a sync that another thread has done.
    synced: Option<io::Result<Synced>>,
    /// True if `Journal::renew` has requested a roll to new files.
    renews: bool,
    /// True if a write is wanted, only to measure its time.
    probes: bool,
    latency: Latency,
    /// See [`Queue::wake_from`].
    wake_from_bytes: u64,
    /// Notified when the writer has stopped. Set if somebody has asked it to stop.
    shutdown: Option<oneshot::Sender<()>>,
    /// The error with which the writer must fail.
    abort: Option<io::Error>,
    /// The reason for rejecting requests, once the queue is closed.
    closed: Option<String>,
}

/// The queue of requests. See the module.
#[derive(Default)]
pub(crate) struct Queue {
    waiting: Mutex<QueueContent>,
    /// Wakes the writer.
    notify: Arc<Notify>,
    /// If set, appends wake the task of [`Queue::gather`] instead.
    gatherer: OnceLock<Arc<Notify>>,
    /// True after the last handle of the journal was dropped.
    abandoned: AtomicBool,
    /// True if the writer needs no more files.
    stopping: AtomicBool,
    /// True if a write or a sync has failed.
    failed: AtomicBool,
    /// Payload bytes of entries that are not answered yet.
    bytes: AtomicU64,
}

/// The messages to the writer that are not requests. The writer takes them together with the requests.
#[derive(Default)]
pub(crate) struct WriterSignals {
    pub(crate) prepared: Option<io::Result<OpenFile>>,
    pub(crate) synced: Option<io::Result<Synced>>,
    pub(crate) renews: bool,
    pub(crate) probes: bool,
    pub(crate) abort: Option<io::Error>,
    pub(crate) shutdown: Option<oneshot::Sender<()>>,
}

impl Queue {
    /// Adds a request, and wakes the writer unless the request can wait. Returns the request with an error if the journal
    /// is closed.
    pub(crate) fn push(&self, request: Request) -> Result<(), (Request, io::Error)> {
        let mut waiting = self.waiting.lock();
        if let Some(reason) = &waiting.closed {
            let error = io::Error::other(reason.clone());
            return Err((request, error));
        }
        if let Operation::Append(entries) = &request.operation {
            let bytes: usize = entries.as_slice().iter().map(|checked| checked.entry.payload.len()).sum();
            self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        }
        if !request.needs_write() {
            replace_or_push(&mut waiting.requests, request);
            return Ok(());
        }
        waiting.latency.begin();
        let gatherer = self.gatherer.get().filter(|_| matches!(request.operation, Operation::Append(_)));
        waiting.requests.push_back(request);
        let is_awaited = self.bytes() >= waiting.wake_from_bytes;
        drop(waiting);
        if is_awaited {
            gatherer.unwrap_or(&self.notify).notify_one();
        }
        Ok(())
    }

    /// Lets requests wake the writer only once [`bytes`](Self::bytes) has reached this size. That ends when it takes them.
    pub(crate) fn wake_from(&self, bytes: u64) {
        self.waiting.lock().wake_from_bytes = bytes;
    }

    /// Returns a task that wakes the writer for appends, once the task's thread has nothing else to do.
    pub(crate) fn gather(&self) -> impl Future<Output = ()> + use<> {
        let (appended, writer) = (self.gatherer.get_or_init(Arc::default).clone(), self.notify.clone());
        async move {
            loop {
                appended.notified().await;
                tokio::task::yield_now().await;
                writer.notify_one();
            }
        }
    }

    /// Hands over the next file, or the error of making it.
    pub(crate) fn prepared(&self, file: io::Result<OpenFile>) {
        self.waiting.lock().prepared = Some(file);
        self.notify.notify_one();
    }

    /// Hands over the result of a sync.
    pub(crate) fn synced(&self, result: io::Result<Synced>) {
        self.waiting.lock().synced = Some(result);
        self.notify.notify_one();
    }

    /// Makes the writer fail.
    pub(crate) fn abort(&self, error: io::Error) {
        self.waiting.lock().abort = Some(error);
        self.notify.notify_one();
    }

    /// Asks the writer to continue in new files.
    pub(crate) fn renew(&self) {
        self.waiting.lock().renews = true;
        self.notify.notify_one();
    }

    /// See [`Journal::probe`](crate::Journal::probe).
    pub(crate) fn probe(&self) {
        let mut waiting = self.waiting.lock();
        if waiting.closed.is_none() && waiting.latency.needs_probe() {
            waiting.probes = true;
            waiting.latency.begin();
            self.notify.notify_one();
        }
    }

    pub(crate) fn latency(&self) -> Latency {
        self.waiting.lock().latency
    }

    /// Notes the end of a write. With `has_taken`, the writer has taken further requests.
    pub(crate) fn written(&self, bytes: u64, has_taken: bool) {
        let mut waiting = self.waiting.lock();
        let has_more = has_taken || waiting.requests.iter().any(Request::needs_write);
        waiting.latency.end(bytes, has_more);
    }

    /// Asks the writer to stop, and closes the queue. `ended` is notified when the writer has stopped.
    pub(crate) fn shut_down(&self, ended: oneshot::Sender<()>) {
        let mut waiting = self.waiting.lock();
        if waiting.closed.is_none() {
            waiting.closed = Some("the journal was shut down".to_owned());
            waiting.shutdown = Some(ended); // otherwise the writer has stopped already, and the sender is dropped
        }
        drop(waiting);
        self.notify.notify_one();
    }

    /// Returns true if the queue was closed on purpose, and not by a failure.
    pub(crate) fn is_shut_down(&self) -> bool {
        self.waiting.lock().closed.is_some() && !self.failed()
    }

    /// Tells the writer that the last handle was dropped.
    pub(crate) fn abandon(&self) {
        self.abandoned.store(true, Ordering::Release);
        self.notify.notify_one();
    }

    pub(crate) fn abandoned(&self) -> bool {
        self.abandoned.load(Ordering::Acquire)
    }

    /// Tells the thread that makes the next file to stop, since the writer needs no more files.
    pub(crate) fn stop_preparing(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    pub(crate) fn stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Records that a write or a sync has failed.
    pub(crate) fn set_failed(&self) {
        self.failed.store(true, Ordering::Release);
    }

    /// Closes the queue, and takes its content. Adds the requests to `requests`.
    pub(crate) fn close(&self, reason: String, requests: &mut VecDeque<Request>) -> WriterSignals {
        let mut waiting = self.waiting.lock();
        waiting.closed.get_or_insert(reason);
        waiting.latency = Latency::default();
        waiting.take(requests)
    }

    pub(crate) fn failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }

    /// Takes the content of the queue. Adds the requests to `requests`.
    pub(crate) fn take(&self, requests: &mut VecDeque<Request>) -> WriterSignals {
        self.waiting.lock().take(requests)
    }

    /// Waits until something was added since the last call.
    pub(crate) async fn changed(&self) {
        self.notify.notified().await;
    }

    /// Returns the payload bytes of entries that are not answered yet.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Subtracts payload bytes that were written.
    pub(crate) fn subtract_bytes(&self, bytes: u64) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl QueueContent {
    fn take(&mut self, requests: &mut VecDeque<Request>) -> WriterSignals {
        requests.append(&mut self.requests); // both keep their memory
        self.wake_from_bytes = 0;
        WriterSignals {
            prepared: self.prepared.take(),
            synced: self.synced.take(),
            renews: std::mem::take(&mut self.renews),
            probes: std::mem::take(&mut self.probes),
            shutdown: self.shutdown.take(),
            abort: self.abort.take(),
        }
    }
}

/// Adds a committed id to the queue. If the group already has a committed id in the queue, followed only by other
/// committed ids, the new one replaces it. So the order relative to all other requests is preserved.
fn replace_or_push(requests: &mut VecDeque<Request>, committed: Request) {
    for request in requests.iter_mut().rev() {
        if request.needs_write() {
            break;
        }
        if Arc::ptr_eq(&request.group, &committed.group) {
            *request = committed;
            return;
        }
    }
    requests.push_back(committed);
}
