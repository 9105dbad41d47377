//! Watches the data directory while the broker runs: that it is still there, and that other users can't read its secrets.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use config::BrokerConfig;
use controller::{ClusterImage, Resource};
use disk::{Disk, GuardedDisk};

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
    let mut exposed = exposed_directories(&*node.env.disk, &node.config());
    let mut checked_image = None;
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
        let image = node.image();
        if !exposed.is_empty() && checked_image.replace(image.version()) != Some(image.version()) && has_secrets(&image)
        {
            for dir in exposed.drain(..) {
                let dir = dir.display();
                tracing::warn!("other users of this machine can read the credentials in {dir}; run `chmod 700 {dir}`");
            }
        }
        drop(image);
        if node.stop.requested_within(INTERVAL).await {
            return;
        }
    }
}

/// Returns the directories in which other users can reach the cluster's metadata. Earlier versions created such directories.
fn exposed_directories(disk: &dyn Disk, config: &BrokerConfig) -> Vec<PathBuf> {
    const SET_GROUP_ID: u32 = 0o2000;
    // Kubernetes opens a volume to the pod's own group, and marks that with this bit.
    let others = |mode: u32| if mode & SET_GROUP_ID == 0 { mode & 0o011 } else { mode & 0o001 };
    let is_open = |dir: &Path| matches!(disk.status(dir), Ok(Some(status)) if others(status.mode) != 0);
    let folders = [config.data_dir().join("groups"), journal_dir::folder(config)];
    let parents = folders.iter().filter(|folder| is_open(folder)).filter_map(|folder| folder.parent());
    let mut exposed: Vec<PathBuf> = parents.filter(|dir| is_open(dir)).map(Path::to_owned).collect();
    exposed.dedup();
    exposed
}

/// Returns true if the metadata has password hashes, the credentials of a mirror, or a secret setting.
fn has_secrets(image: &ClusterImage) -> bool {
    let of_brokers =
        image.all_settings().filter(|(resource, _)| matches!(resource, Resource::Broker(_) | Resource::ClusterDefault));
    let mut names = of_brokers.flat_map(|(_, settings)| settings.keys());
    image.users().next().is_some() || image.mirrors().next().is_some() || names.any(|name| config::is_secret(name))
}
