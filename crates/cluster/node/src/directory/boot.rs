//! The file `tidelog.boot`, which shows that a broker with `durability=relaxed` may have lost acknowledged records.
//!
//! In that mode, acknowledged records may be only in the page cache. They survive a crash of the process, but not a reboot, a
//! volume that is detached, or a failed write-back. The file [identifies the page cache](cache_id). It is written durably
//! before anything is acknowledged, and removed at a clean stop, once the journal is synced. So if the broker starts and finds
//! the file with another content, acknowledged records may be lost.
//!
//! Only a broker with a cluster port keeps the file, since only a cluster has other replicas to recover from.

use std::io;
use std::path::Path;

use config::BrokerConfig;
use disk::{Disk, Open, Status, read_start, replace};

use super::{journal_dir, lock_files};

const FILE: &str = "tidelog.boot";

/// Returns a text that changes if the broker's files may have lost their cached pages: with the machine's `boot` id, with
/// each mount of their file systems, and when a copy takes their place. It is empty if the machine can't tell.
pub(crate) fn cache_id(disk: &dyn Disk, config: &BrokerConfig, boot: &str) -> io::Result<String> {
    let mut id = boot.to_owned();
    let journal = journal_dir::folder(config);
    for path in lock_files(config).iter().chain([&journal]) {
        let Some(Status { inode, changed, .. }) = disk.status(path)? else { continue };
        let Some(mount) = disk.mount_id(path).filter(|_| !boot.is_empty()) else { return Ok(String::new()) };
        // A lock file is never changed, unlike the journal's folder.
        let changed = (*path != journal).then_some(changed);
        id += &format!("\n{mount} {inode:?} {changed:?}");
    }
    Ok(id)
}

/// Returns true if the page cache may have been lost while a broker ran on this directory. `id` is the [`cache_id`].
pub(crate) fn has_lost_power(disk: &dyn Disk, dir: &Path, id: &str) -> io::Result<bool> {
    const MAX_FILE_BYTES: u64 = 1024; // the file has at most 400
    let path = dir.join(FILE);
    if !disk.exists(&path)? {
        return Ok(false);
    }
    Ok(id.is_empty() || read_start(disk, &path, MAX_FILE_BYTES)? != id.as_bytes())
}

/// Writes the file. From then on, acknowledged records may be in memory only. Mark the replicas that may have lost
/// entries before calling this, because it overwrites the previous id.
pub(crate) fn begin(disk: &dyn Disk, dir: &Path, id: &str) -> io::Result<()> {
    replace(disk, &dir.join(FILE), id.as_bytes())
}

/// Empties the file if it exists, so that the next start assumes a loss. This needs no sync, which a failed disk would reject:
/// if the change is lost, so is the page cache, and the id differs anyway.
pub(crate) fn invalidate(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    match disk.open(&dir.join(FILE), Open::Write) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        file => file?.set_len(0),
    }
}

/// Removes the file, because all confirmed records are on the disk.
pub(crate) fn end(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let path = dir.join(FILE);
    if disk.exists(&path)? {
        disk.remove_file(&path)?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use disk::SimDisk;

    use super::*;

    #[test]
    fn only_a_machine_that_was_restarted_before_a_clean_stop_has_lost_power() {
        let disk = SimDisk::new(1);
        let dir = Path::new("data");
        disk.create_dir_all(dir).unwrap();
        disk.sync_dir(Path::new("")).ok();
        let has_lost_power = |disk: &SimDisk, boot: &str| has_lost_power(disk, dir, boot).unwrap();
        assert!(!has_lost_power(&disk, "one"), "a new directory");
        begin(&disk, dir, "one").unwrap();
        assert!(!has_lost_power(&disk, "one"), "a process that died");
        assert!(has_lost_power(&disk, "two"));
        assert!(has_lost_power(&disk, ""), "nobody can tell");
        invalidate(&disk, dir).unwrap();
        assert!(has_lost_power(&disk, "one"), "a failed journal");
        end(&disk, dir).unwrap();
        end(&disk, dir).unwrap();
        assert!(!has_lost_power(&disk, "two"), "a clean stop");
    }
}
