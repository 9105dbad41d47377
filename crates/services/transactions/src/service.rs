//! The state of the transaction coordinators on this broker: the locks of transactional ids.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, Weak};
use std::time::Duration;

use backup_sync::BackupSync;
use model::{ErrorCode, Mutex};
use node::Node;
use tokio::sync::OwnedMutexGuard;
use tokio::time::timeout;

/// The maximum time that a request waits for the lock of its transactional id. The previous request may be stuck on a
/// partition without a leader. Clients retry a request that did not get the lock.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// The lock of a transactional id. Only its holder may change the id's state. Dropping this value releases the lock.
pub(crate) type IdLock = OwnedMutexGuard<()>;

/// The transaction coordinators on this broker.
pub struct Transactions {
    node: Arc<Node>,
    pub(crate) backups: Arc<BackupSync>,
    /// The locks of the transactional ids with requests in progress.
    locks: Mutex<BTreeMap<String, Weak<tokio::sync::Mutex<()>>>>,
}

impl Transactions {
    /// Creates the service. [`sweep_transactions`](crate::sweep_transactions) does its background work.
    pub fn new(node: Arc<Node>, backups: Arc<BackupSync>) -> Arc<Self> {
        Arc::new(Transactions { node, backups, locks: Mutex::default() })
    }

    fn lock_of(&self, id: &str) -> Arc<tokio::sync::Mutex<()>> {
        let mut locks = self.locks.lock();
        if let Some(lock) = locks.get(id).and_then(Weak::upgrade) {
            return lock;
        }
        let lock = Arc::default();
        locks.insert(id.to_owned(), Arc::downgrade(&lock));
        lock
    }

    pub(crate) async fn lock(&self, id: &str) -> Result<IdLock, ErrorCode> {
        let id_lock = timeout(LOCK_TIMEOUT, self.lock_of(id).lock_owned()).await;
        id_lock.map_err(|_| ErrorCode::ConcurrentTransactions)
    }

    /// Returns the lock of an id if nobody else holds it.
    pub(crate) fn try_lock(&self, id: &str) -> Option<IdLock> {
        self.lock_of(id).try_lock_owned().ok()
    }

    /// Frees the memory of locks that nobody holds or waits for.
    pub(crate) fn drop_unused_locks(&self) {
        self.locks.lock().retain(|_, lock| lock.strong_count() > 0);
    }
}

impl Deref for Transactions {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
