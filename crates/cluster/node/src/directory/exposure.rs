//! Warns if other users of the machine can read credentials in the broker's directories.

use std::path::{Path, PathBuf};

use config::BrokerConfig;
use controller::{ClusterImage, Resource};
use disk::Disk;

use super::journal_dir;

/// The directories that other users can read, and that no warning has named yet.
pub(super) struct Exposure {
    directories: Vec<PathBuf>,
    /// The version of the last image that was searched for secrets.
    checked_version: Option<u64>,
}

impl Exposure {
    pub(super) fn new(disk: &dyn Disk, config: &BrokerConfig) -> Self {
        Exposure { directories: exposed_directories(disk, config), checked_version: None }
    }

    /// Warns once about each directory, as soon as the image has secrets.
    pub(super) fn check(&mut self, image: &ClusterImage) {
        let is_new = self.checked_version.replace(image.version()) != Some(image.version());
        if self.directories.is_empty() || !is_new || !has_secrets(image) {
            return;
        }
        for dir in self.directories.drain(..) {
            let dir = dir.display();
            tracing::warn!("other users of this machine can read the credentials in {dir}; run `chmod 700 {dir}`");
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
