//! The state for changes of settings.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use backup_sync::BackupSync;
use node::Node;
use partitions::Partitions;

use crate::loggers::Loggers;

/// The settings of a cluster, as clients change them.
pub struct SettingsService {
    node: Arc<Node>,
    pub(crate) backups: Arc<BackupSync>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) loggers: OnceLock<Arc<dyn Loggers>>,
}

impl SettingsService {
    /// Creates the service.
    pub fn new(node: Arc<Node>, backups: Arc<BackupSync>, partitions: Arc<Partitions>) -> Arc<Self> {
        Arc::new(SettingsService { loggers: OnceLock::new(), node, backups, partitions })
    }

    /// Lets clients read and change the log levels of this process. Only the first call has an effect.
    pub fn set_loggers(&self, loggers: Arc<dyn Loggers>) {
        self.loggers.set(loggers).ok();
    }
}

impl Deref for SettingsService {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
