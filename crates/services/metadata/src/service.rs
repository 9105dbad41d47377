//! The state for changes of the metadata.

use std::ops::Deref;
use std::sync::Arc;

use backup_sync::{BackupSync, Confirmed};
use controller::{ClusterImage, Rejection, SubmitError};
use node::Node;

/// One result for each item of a request, in order.
pub type Results<T> = Vec<Result<T, Rejection>>;

/// The metadata of a cluster, as clients change it.
pub struct MetadataService {
    node: Arc<Node>,
    pub(crate) backups: Arc<BackupSync>,
}

impl MetadataService {
    /// Creates the service.
    pub fn new(node: Arc<Node>, backups: Arc<BackupSync>) -> Arc<Self> {
        Arc::new(MetadataService { node, backups })
    }

    /// Returns a cluster image with all changes that any broker has confirmed so far.
    pub async fn current_image(&self) -> Result<Arc<ClusterImage>, SubmitError> {
        self.controller.refresh().await.map(|()| self.image())
    }

    /// Makes a change, and waits for the other brokers, because the client's next request may go to any of them.
    pub(crate) async fn change_everywhere<T>(&self, change: impl Future<Output = T>) -> Confirmed<T> {
        let both = async {
            let before = self.image().version();
            let result = change.await;
            if self.image().version() != before {
                self.spread_image().await;
            }
            result
        };
        self.backups.confirmed(both).await
    }

    /// Makes a change that may take a permission or a topic away. It also waits for a frozen broker, until that one is sure to
    /// notice its pause. It waits even if nothing changes, since the client may repeat a request that has not ended.
    pub(crate) async fn withdraw_everywhere<T>(&self, change: impl Future<Output = T>) -> Confirmed<T> {
        let both = async {
            let result = change.await;
            self.spread_to_present().await;
            result
        };
        self.backups.confirmed(both).await
    }
}

/// Calls `apply` with the items that have passed their checks, if there are any, and returns the results of all items.
pub(crate) async fn apply_valid<T, R, F>(checked: Results<T>, apply: impl FnOnce(Vec<T>) -> F) -> Results<R>
where
    F: Future<Output = Result<Results<R>, SubmitError>>,
{
    let mut valid = Vec::new();
    let checks: Results<()> = checked.into_iter().map(|item| item.map(|item| valid.push(item))).collect();
    let applied = if valid.is_empty() { Ok(Vec::new()) } else { apply(valid).await };
    let mut applied = applied.map(Vec::into_iter).map_err(Rejection::from);
    let mut next = || applied.as_mut().map_err(|err| err.clone())?.next().expect("each item has a result");
    checks.into_iter().map(|check| check.and_then(|()| next())).collect()
}

impl Deref for MetadataService {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
