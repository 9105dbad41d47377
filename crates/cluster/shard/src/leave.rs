//! Removes the data of a shard that this broker has left.
//!
//! The removal has five steps, and a crash after any step is safe:
//! 1. A mark (a marker file) is written to the shard's directory. From then on the shard must not be started.
//! 2. The journal forgets the shard's Raft group.
//! 3. The partitions' files are removed.
//! 4. The shard's directory is emptied, except for the mark.
//! 5. The mark and the directory are removed.
//!
//! If the broker finds the mark at startup, it continues the removal.
//!
//! A broker may leave a shard because its replica is untrusted. It then rejoins immediately, as a new replica. The mark
//! holds the Raft vote that the new replica starts with, and the journal saves this vote for the group. Without a vote
//! the group would look new, and the initial members could bootstrap it again.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use disk::{Disk, read_start, replace};
use journal::GroupLog;
use log::delete_dir;
use manifest::Manifest;
use model::PartitionId;
use tokio::sync::oneshot;

use crate::checkpoint::PartitionRecord;
use crate::lifecycle::partition_dir;
use crate::manifest_keys::PARTITION_PREFIX;
use crate::restore::{partition_of, unpack};

/// The name of the file that marks a shard as left. Later versions must find the file, so the name can't change.
const LEFT_MARK: &str = "leaving";

/// The name of the file that marks a replica as untrusted. It can't change, either.
const DISTRUST_MARK: &str = "distrusted";

/// The maximum number of bytes read from a marker file. Tidelog writes a few hundred bytes.
const MAX_MARK_BYTES: u64 = 64 * 1024;

/// Marks the shard whose manifest is in `dir` as left. The Raft group must have stopped, and no membership may include
/// this replica. `vote` is the vote that a new replica starts with, or empty if the broker does not rejoin immediately.
pub fn mark_left(disk: &dyn Disk, dir: &Path, vote: &[u8]) -> io::Result<()> {
    mark(disk, dir, LEFT_MARK, vote)
}

/// Marks the replica whose manifest is in `dir` as untrusted, with a reason in words. An untrusted replica must not
/// start.
pub fn distrust(disk: &dyn Disk, dir: &Path, reason: &str) -> io::Result<()> {
    mark(disk, dir, DISTRUST_MARK, reason.as_bytes())
}

/// Returns the reason if this replica is marked as untrusted and must not start.
pub fn distrusted(disk: &dyn Disk, dir: &Path) -> io::Result<Option<String>> {
    let path = dir.join(DISTRUST_MARK);
    if !disk.exists(&path)? {
        return Ok(None);
    }
    read_start(disk, &path, MAX_MARK_BYTES).map(|reason| Some(String::from_utf8_lossy(&reason).into_owned()))
}

/// Removes the mark that [`distrust`] wrote.
pub fn trust(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    disk.remove_file(&dir.join(DISTRUST_MARK))?;
    disk.sync_dir(dir)
}

fn mark(disk: &dyn Disk, dir: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    disk.create_dir_all(dir)?; // a shard without a checkpoint has no directory
    if let Some(parent) = dir.parent() {
        disk.sync_dir(parent)?;
    }
    replace(disk, &dir.join(name), bytes)
}

/// Returns true if the shard whose manifest is in `dir` is marked as left. Its data must be removed before anything
/// else.
pub fn is_left(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    disk.exists(&dir.join(LEFT_MARK))
}

/// Removes the group from the journal, except for the vote that the mark in `dir` holds. Resolves when this is durable.
pub async fn forget(disk: &dyn Disk, dir: &Path, log: &GroupLog) -> io::Result<()> {
    let vote = read_start(disk, &dir.join(LEFT_MARK), MAX_MARK_BYTES)?;
    let (done, forgotten) = oneshot::channel(); // the caller may stop waiting, and calls again later
    if vote.is_empty() {
        log.forget(Box::new(|result| drop(done.send(result))));
    } else {
        log.forget(Box::new(|_| {})); // the vote is saved after this, and reports the result of both
        log.save_vote(vote.into(), Box::new(|result| drop(done.send(result))));
    }
    forgotten.await.unwrap_or_else(|_| Err(io::Error::other("the journal has ended")))
}

/// Removes the files of a shard that was left and that the journal has forgotten: its manifest, and its partitions'
/// directories below `topics`. Blocks on the disk.
///
/// `partition_dirs` are the directories of the shard's partitions, as far as the caller knows them: the last checkpoint
/// may not list all of them. If a crash leaves any behind, the sweep at the next start removes them. Directories in
/// `others` belong to other shards and are kept.
pub fn remove_left(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    topics: &Path,
    partition_dirs: &[PathBuf],
    others: &BTreeSet<PathBuf>,
) -> io::Result<()> {
    // If the manifest is unreadable, its partitions' directories have no owner, and the sweep at the next start removes
    // them.
    let stored = Manifest::open(disk.clone(), dir).map(|(_, stored)| stored).unwrap_or_default();
    let named = partitions(&stored).map(|(id, record)| partition_dir(topics, &record.topic, id, record.arrival));
    for dir in named.chain(partition_dirs.iter().cloned()).filter(|dir| !others.contains(dir)) {
        delete_dir(&**disk, &dir).map_err(io::Error::other)?;
    }
    remove_all(&**disk, dir, &|name| name != LEFT_MARK)?;
    // Sync before the mark is removed: the manifest must not reappear after a power cut without the mark.
    disk.sync_dir(dir)?;
    // The mark must not reappear either: a new replica may start in this directory immediately, and would be mistaken
    // for the old one.
    let vote = read_start(&**disk, &dir.join(LEFT_MARK), MAX_MARK_BYTES)?;
    let parent = dir.parent().unwrap_or(dir);
    let gone =
        disk.remove_file(&dir.join(LEFT_MARK)).and_then(|()| disk.remove_dir(dir)).and_then(|()| disk.sync_dir(parent));
    gone.inspect_err(|_| drop(mark_left(&**disk, dir, &vote)))
}

fn partitions(stored: &BTreeMap<Bytes, Bytes>) -> impl Iterator<Item = (PartitionId, PartitionRecord)> {
    let of_partitions = stored.iter().filter(|(key, _)| key.first() == Some(&PARTITION_PREFIX));
    let group = model::RaftGroupId(0); // used in errors only
    of_partitions.filter_map(move |(key, value)| Some((partition_of(group, key).ok()?, unpack(group, value).ok()?)))
}

/// Recursively removes the files and directories in `dir` for whose names `goes` returns true.
fn remove_all(disk: &dyn Disk, dir: &Path, goes: &dyn Fn(&str) -> bool) -> io::Result<()> {
    for entry in disk.list(dir)?.into_iter().filter(|entry| goes(&entry.name)) {
        let path = dir.join(&entry.name);
        if entry.is_dir {
            remove_all(disk, &path, &|_| true)?;
            disk.remove_dir(&path)?;
        } else {
            disk.remove_file(&path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use disk::{Open, SimDisk};

    use super::*;

    const DIR: &str = "groups/7";

    fn file(disk: &SimDisk, path: &Path) {
        disk.create_dir_all(path.parent().unwrap()).unwrap();
        disk.open(path, Open::Create).unwrap().sync_data().unwrap();
    }

    /// Creates a shard with a manifest, and with files that a catch-up has left.
    fn shard(disk: &SimDisk) {
        disk.create_dir_all(Path::new(DIR)).unwrap();
        let (manifest, _) = Manifest::open(Arc::new(disk.clone()), Path::new(DIR)).unwrap();
        manifest.commit(vec![(Bytes::from("a"), Some(Bytes::from("b")))]).unwrap();
        file(disk, &Path::new(DIR).join("catch-up/0-x/segment"));
        disk.sync_dir(Path::new("groups")).unwrap();
    }

    fn remove(disk: &SimDisk) -> io::Result<()> {
        let disk: Arc<dyn Disk> = Arc::new(disk.clone());
        remove_left(&disk, Path::new(DIR), Path::new("topics"), &[], &BTreeSet::new())
    }

    #[test]
    fn a_shard_that_is_being_left_is_found_marked_until_nothing_of_it_is_there_whatever_step_is_the_last() {
        for last in 1.. {
            let disk = SimDisk::new(last);
            shard(&disk);
            mark_left(&disk, Path::new(DIR), b"").unwrap();
            disk.crash_at(last);
            let is_done = remove(&disk).is_ok();
            let disk = disk.restart(last);
            let dir = Path::new(DIR);
            let has_manifest = disk.list(dir).unwrap_or_default().iter().any(|it| it.name.starts_with("manifest"));
            assert!(!has_manifest || is_left(&disk, dir).unwrap(), "step {last}: a manifest without the mark");
            if is_left(&disk, dir).unwrap() {
                remove(&disk).unwrap();
                assert!(!disk.exists(dir).unwrap(), "step {last}");
            }
            if is_done {
                return;
            }
        }
    }

    #[test]
    fn removed_shards_do_not_come_back_after_a_power_cut() {
        for seed in 0..20 {
            let disk = SimDisk::new(seed);
            shard(&disk);
            mark_left(&disk, Path::new(DIR), b"").unwrap();
            remove(&disk).unwrap();
            assert!(!is_left(&disk.restart(seed), Path::new(DIR)).unwrap(), "seed {seed}");
        }
    }

    #[test]
    fn partitions_of_another_shard_stay() {
        let disk = SimDisk::new(1);
        let dirs = [0, 1].map(|index| PathBuf::from(format!("topics/orders/{index}-x")));
        dirs.iter().for_each(|dir| file(&disk, &dir.join("segment")));
        mark_left(&disk, Path::new(DIR), b"").unwrap();
        let disk_of_it: Arc<dyn Disk> = Arc::new(disk.clone());
        let others = BTreeSet::from([dirs[1].clone()]);
        remove_left(&disk_of_it, Path::new(DIR), Path::new("topics"), &dirs, &others).unwrap();
        assert_eq!(dirs.map(|dir| disk.exists(&dir).unwrap()), [false, true]);
    }
}
