//! Checks that the data directory is still there while the broker runs. The same task also runs the [`Exposure`] check.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use config::BrokerConfig;
use disk::{Disk, GuardedDisk};

use super::exposure::Exposure;
use super::{boot, journal_dir, lock_files};
use crate::node::Node;

/// The fix for a [lost directory](Node::lost_directory).
pub const LOST_DIRECTORY_FIX: &str =
    "the broker accepts no more writes; stop it, put the directory back or restore a backup, and start it again";

/// The time between two checks. Records that are acknowledged meanwhile are lost with the directory.
const INTERVAL: Duration = Duration::from_millis(500);

/// Returns a disk that stops using the broker's directories once they are gone. They must be locked.
pub(crate) fn guard(disk: &Arc<dyn Disk>, config: &BrokerConfig) -> io::Result<Option<Arc<GuardedDisk>>> {
    let dir = config.data_dir();
    let folders = vec![dir.join("groups"), dir.join("topics"), journal_dir::folder(config)];
    Ok(GuardedDisk::new(disk.clone(), lock_files(config), folders)?.map(Arc::new))
}

impl Node {
    /// Returns a description if the data directory or `journal.dir` was removed, replaced or unmounted.
    pub fn lost_directory(&self) -> Option<&str> {
        self.guarded_disk.as_ref()?.loss()
    }

    /// Returns true if the data directory is on a file system that other programs can change, unlike a simulated one.
    pub fn is_directory_watched(&self) -> bool {
        self.guarded_disk.is_some()
    }

    /// After a failed write or sync, the kernel may drop acknowledged entries at any time. Records that for the next start.
    pub(crate) fn record_failed_journal(&self) {
        if let Err(error) = boot::invalidate(&*self.env.disk, &self.config().data_dir()) {
            tracing::warn!(%error, "the journal's failure could not be recorded; reboot before the broker starts again");
        }
    }
}

/// Runs until the broker stops or its journal fails. Every acknowledgement needs the journal, so ending it stops them on all
/// protocols.
pub(crate) async fn run(node: Arc<Node>, disk: Arc<GuardedDisk>) {
    let mut exposure = Exposure::new(&*node.env.disk, &node.config());
    loop {
        let checked = disk.clone();
        node.env.blocking(move || checked.check().is_some()).await; // a disk that hangs must not block the runtime
        if let Some(loss) = node.lost_directory() {
            tracing::error!("{loss}: {LOST_DIRECTORY_FIX}");
            return node.journal.abort(io::Error::other(loss));
        }
        if node.journal.failed() {
            return node.record_failed_journal();
        }
        exposure.check(&node.image());
        if !node.tick(INTERVAL).await {
            return;
        }
    }
}
