//! Limits the number of connections. At the limit, a new connection evicts the one that was used least recently, so
//! that idle or slow clients can never block a health check.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// The open connections.
pub(crate) struct Connections {
    limit: usize,
    state: Mutex<State>,
    /// One permit for each console request in progress. There are fewer than connections, so one can always be evicted.
    requests: Arc<Semaphore>,
}

#[derive(Default)]
struct State {
    /// Counts the uses of all connections.
    clock: u64,
    /// The signals that close the connections without a console request in progress, by the time of their last use.
    evictable: BTreeMap<u64, Arc<Notify>>,
    /// The number of other connections.
    busy: usize,
}

/// An open connection. It is counted until this value is dropped.
pub(crate) struct Connection {
    all: Arc<Connections>,
    evicted: Arc<Notify>,
    /// The connection's key in [`State::evictable`].
    used: Mutex<u64>,
}

/// A console request in progress. Its connection is not evicted, because the request may be producing records.
pub(crate) struct Admitted {
    connection: Arc<Connection>,
    _permit: OwnedSemaphorePermit,
}

impl Connections {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Connections { limit, state: Mutex::default(), requests: Arc::new(Semaphore::new(limit / 4 * 3)) })
    }

    /// Adds a connection. If there are too many, evicts another one.
    pub(crate) fn add(self: &Arc<Self>) -> Arc<Connection> {
        let mut state = self.state.lock();
        if state.evictable.len() + state.busy >= self.limit
            && let Some((_, oldest)) = state.evictable.pop_first()
        {
            oldest.notify_one();
        }
        let evicted = Arc::new(Notify::new());
        let used = Mutex::new(state.push(evicted.clone()));
        Arc::new(Connection { all: self.clone(), evicted, used })
    }
}

impl State {
    /// Makes a connection the last one to be evicted, and returns its key.
    fn push(&mut self, evicted: Arc<Notify>) -> u64 {
        self.clock += 1;
        self.evictable.insert(self.clock, evicted);
        self.clock
    }
}

impl Connection {
    /// Returns when the connection must close.
    pub(crate) async fn evicted(&self) {
        self.evicted.notified().await;
    }

    /// Makes this connection the last one to be evicted.
    pub(crate) fn touch(&self) {
        let (mut state, mut used) = (self.all.state.lock(), self.used.lock());
        if let Some(evicted) = state.evictable.remove(&used) {
            *used = state.push(evicted);
        }
    }

    /// Admits a console request. Returns `None` if there are too many, or if the connection is already evicted.
    pub(crate) fn admit(self: &Arc<Self>) -> Option<Admitted> {
        let permit = self.all.requests.clone().try_acquire_owned().ok()?;
        let mut state = self.all.state.lock();
        state.evictable.remove(&self.used.lock())?;
        state.busy += 1;
        Some(Admitted { connection: self.clone(), _permit: permit })
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        let mut state = self.connection.all.state.lock();
        state.busy -= 1;
        *self.connection.used.lock() = state.push(self.connection.evicted.clone());
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.all.state.lock().evictable.remove(&self.used.lock());
    }
}
