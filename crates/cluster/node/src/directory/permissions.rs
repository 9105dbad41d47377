//! Finds files that the broker's user may not read or write. Such files are left behind when the broker was once run as
//! root.

use std::collections::VecDeque;
use std::path::PathBuf;

use config::BrokerConfig;
use disk::Disk;

use super::{journal_dir, lock_files};

/// Returns the first of the broker's files or directories to which access is denied. Checks up to `max_files` paths,
/// breadth-first. Blocks.
pub fn first_denied(disk: &dyn Disk, config: &BrokerConfig, max_files: usize) -> Option<PathBuf> {
    let dir = config.data_dir();
    let folders = [journal_dir::folder(config), dir.join("groups"), dir.join("topics")];
    let locks = lock_files(config).into_iter().map(|lock| (lock, false));
    let mut waiting: VecDeque<(PathBuf, bool)> = locks.chain(folders.map(|folder| (folder, true))).collect();
    for _ in 0..max_files {
        let (path, is_dir) = waiting.pop_front()?;
        if disk.is_denied(&path) {
            return Some(path);
        }
        if is_dir && waiting.len() < max_files {
            let entries = disk.list(&path).unwrap_or_default();
            waiting.extend(entries.into_iter().map(|entry| (path.join(entry.name), entry.is_dir)));
        }
    }
    None
}

/// Returns the hint that tells the operator how to fix the ownership of the files.
pub fn hint(config: &BrokerConfig) -> String {
    let dirs = [Some(config.data_dir()), config.journal_dir().map(Into::into)];
    let dirs: Vec<String> = dirs.iter().flatten().map(|dir| dir.display().to_string()).collect();
    let (user, group) = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
    format!("if the broker was once run as another user, run `sudo chown -R {user}:{group} {}`", dirs.join(" "))
}
