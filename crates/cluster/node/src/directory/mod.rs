//! Locks and checks a data directory at start. A directory that is not Tidelog's, or that a newer version wrote, is
//! left unchanged.
//!
//! | module | job |
//! |---|---|
//! | `meta`, `boot` | the identity of the directory; the marker that reveals a lost page cache |
//! | `bucket_record` | the bucket that the directory has used |
//! | `followed` | the leaders that the replicas have followed |
//! | `journal_dir` | the journal on a separate disk |
//! | `sizes` | sizes that fit the disk |
//! | `repair` | lets a shard continue without its corrupt entries, while no broker runs |
//! | `lost_brokers` | lets groups continue without their majority, while no broker runs |
//! | `permissions` | finds files that the broker's user may not use |
//! | `watch` | notices a directory that disappears |
//! | `exposure` | warns about credentials that other users can read |
//! | `restore` | fills an empty directory from the bucket |

pub(crate) mod boot;
pub(crate) mod bucket_record;
mod exposure;
pub(crate) mod followed;
pub(crate) mod journal_dir;
mod lost_brokers;
pub(crate) mod meta;
pub(crate) mod permissions;
pub(crate) mod repair;
pub(crate) mod restore;
pub(crate) mod sizes;
pub(crate) mod watch;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use config::BrokerConfig;
use disk::Disk;
use manifest::{Manifest, ManifestError};
use model::RaftGroupId;
use raft::Applied;

use crate::error::StartError;
use crate::host::env::Env;
use meta::Meta;

/// The file that a running broker locks in each of its directories.
pub const LOCK_FILE: &str = "LOCK";

/// The folders with a broker's data.
const FOLDERS: [&str; 3] = ["groups", journal_dir::FOLDER, "topics"];

/// The maximum number of files whose permissions a start checks. The broker checks the others in the background.
const MAX_CHECKED_AT_START: usize = 2000;

/// The lock on a data directory. No other process may open the directory until the lock is dropped.
pub type Lock = Box<dyn Send + Sync>;

/// Returns the lock files of the data directory and of `journal.dir`.
fn lock_files(config: &BrokerConfig) -> Vec<PathBuf> {
    [Some(&*config.data_dir()), config.journal_dir()].into_iter().flatten().map(|dir| dir.join(LOCK_FILE)).collect()
}

/// Returns the directory with the manifest of a group.
pub(crate) fn group_dir(dir: &Path, group: RaftGroupId) -> PathBuf {
    dir.join("groups").join(group.0.to_string())
}

/// Returns the groups that have a directory.
pub(crate) fn groups_with_dirs(disk: &dyn Disk, data_dir: &Path) -> io::Result<Vec<RaftGroupId>> {
    let groups = data_dir.join("groups");
    let entries = if disk.exists(&groups)? { disk.list(&groups)? } else { Vec::new() };
    Ok(entries.iter().filter_map(|entry| entry.name.parse().ok()).map(RaftGroupId).collect())
}

/// Returns the groups that have a directory or entries in the journal. A group has no directory before its first checkpoint.
pub(crate) fn stored_groups(
    disk: &dyn Disk,
    data_dir: &Path,
    journal: &journal::Journal,
) -> io::Result<BTreeSet<RaftGroupId>> {
    Ok(groups_with_dirs(disk, data_dir)?.into_iter().chain(journal.groups()).collect())
}

/// Returns the last entry that the manifest of a group includes. The group must not run.
pub(crate) fn checkpointed(disk: &dyn Disk, data_dir: &Path, group: RaftGroupId) -> io::Result<Option<Applied>> {
    let dir = group_dir(data_dir, group);
    let content = Manifest::read(disk, &dir).map_err(io::Error::other)?.map(|it| it.content).unwrap_or_default();
    match group {
        RaftGroupId::CONTROLLER => controller::checkpointed(&content).map_err(io::Error::other),
        _ => Ok(shard::describe(group, &content, &dir).map_err(io::Error::other)?.applied),
    }
}

/// Locks a directory and creates its folders, or returns the reason why it can't be used. A new directory has no
/// [`Meta`] yet.
pub(crate) fn open(env: &Env, config: &BrokerConfig, node_id: Option<i32>) -> Result<(Lock, Option<Meta>), StartError> {
    let (disk, dir) = (&*env.disk, &config.data_dir());
    let failed = |reason| StartError::DataDirectory { path: dir.to_owned(), reason };
    let lock_file = dir.join(LOCK_FILE);
    if let Some(path) = permissions::first_denied(disk, config, MAX_CHECKED_AT_START) {
        return Err(StartError::Denied { path, hint: permissions::hint(config) });
    }
    // Checked before the lock is taken, since taking the lock creates a file.
    if Meta::find(disk, dir, node_id)?.is_none() && !disk.exists(&lock_file).map_err(failed)? {
        reject_data_without_meta(disk, dir)?;
    }
    disk.create_dir_all(dir).map_err(failed)?;
    let lock = disk.lock(&lock_file).map_err(|reason| match reason.kind() {
        io::ErrorKind::WouldBlock => StartError::InUse(dir.to_owned()),
        _ => failed(reason),
    })?;
    // Read again, because the process that held the lock until now may have written the file.
    let meta = Meta::find(disk, dir, node_id)?;
    match meta {
        Some(_) => reject_newer_manifests(disk, &dir.join("groups"))?,
        None => reject_data_without_meta(disk, dir)?,
    }
    let journal_lock = config.journal_dir().map(|it| journal_dir::open(disk, dir, it, meta.is_none())).transpose()?;
    let journal = journal_dir::folder(config);
    reject_data_without_journal(disk, dir, &journal)?;
    lay_out(disk, dir, &journal).map_err(failed)?;
    Ok((Box::new((lock, journal_lock)), meta))
}

/// Rejects a directory that has data but no `tidelog.meta`. With a new identity, the data would belong to another
/// broker.
fn reject_data_without_meta(disk: &dyn Disk, dir: &Path) -> Result<(), StartError> {
    match first_with_files(disk, dir, &FOLDERS)? {
        Some(_) if backup::is_restoring(disk, dir).unwrap_or(false) => Err(StartError::Restoring(dir.to_owned())),
        Some(holding) => Err(StartError::Incomplete { missing: meta::path(dir), holding }),
        None => Ok(()),
    }
}

/// Rejects a directory that has data but no journal. An empty journal would lose the entries that only the old one had,
/// and the files of partitions that those entries opened would be removed as unused.
fn reject_data_without_journal(disk: &dyn Disk, dir: &Path, journal: &Path) -> Result<(), StartError> {
    let failed = |reason| StartError::DataDirectory { path: journal.to_owned(), reason };
    match first_with_files(disk, dir, &["groups", "topics"])? {
        Some(holding) if !has_files(disk, journal).map_err(failed)? => {
            Err(StartError::NoJournal { missing: journal.to_owned(), holding })
        }
        _ => Ok(()),
    }
}

fn first_with_files(disk: &dyn Disk, dir: &Path, folders: &[&str]) -> Result<Option<PathBuf>, StartError> {
    for folder in folders.iter().map(|name| dir.join(name)) {
        if has_files(disk, &folder).map_err(|reason| StartError::DataDirectory { path: folder.clone(), reason })? {
            return Ok(Some(folder));
        }
    }
    Ok(None)
}

fn has_files(disk: &dyn Disk, folder: &Path) -> io::Result<bool> {
    Ok(disk.exists(folder)? && !disk.list(folder)?.is_empty())
}

/// Rejects manifests of a newer format before anything is changed. Other errors are reported when a manifest is opened.
fn reject_newer_manifests(disk: &dyn Disk, groups: &Path) -> Result<(), StartError> {
    let failed = |reason| StartError::DataDirectory { path: groups.to_owned(), reason };
    if !disk.exists(groups).map_err(failed)? {
        return Ok(());
    }
    for group in disk.list(groups).map_err(failed)? {
        if let Err(reason @ ManifestError::Newer { .. }) = Manifest::reject_newer(disk, &groups.join(&group.name)) {
            return Err(reason.into());
        }
    }
    Ok(())
}

/// Creates the folders and syncs their parent directories. Even a synced file is lost in a power cut if the directory
/// entry of one of its ancestors is not synced.
fn lay_out(disk: &dyn Disk, dir: &Path, journal: &Path) -> io::Result<()> {
    for folder in [&dir.join("groups"), journal, &dir.join("topics")] {
        disk.create_dir_all(folder)?;
    }
    if let Some(journal_dir) = journal.parent().filter(|parent| *parent != dir) {
        disk.sync_dir(journal_dir)?;
    }
    disk.sync_dir(dir)?;
    dir.parent().map_or(Ok(()), |parent| disk.sync_dir(parent))
}
