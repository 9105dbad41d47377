//! The file `tidelog.backup`, which ties a data directory to its backup.

use std::io::{self, ErrorKind};
use std::path::Path;

use disk::Disk;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::current::Owner;

const FILE: &str = "tidelog.backup";

/// The maximum number of bytes that are read of the file. It has less than 500.
const MAX_BYTES: u64 = 4096;

/// The content of `tidelog.backup`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Mark {
    /// The directory owns the backup as long as `current` has this owner id.
    pub(crate) owner: Uuid,
    /// The object numbers of the most recent states that matched this directory's files. If the bucket has a different
    /// state, the directory was replaced by an older copy of itself, and everything must be uploaded again.
    pub(crate) states: Vec<u64>,
    /// True if the directory was restored from the state in `states`, and so lacks whatever was uploaded for a later
    /// state.
    #[serde(default)]
    pub(crate) is_restored: bool,
    /// The last processes that have written the backup from this directory, the newest first.
    #[serde(default)]
    pub(crate) processes: Vec<Uuid>,
}

impl Mark {
    /// Returns false if the backup has another owner, or a later state than this directory ever stored. The latter
    /// means that the directory is an old copy.
    pub(crate) fn owns(&self, found: &Owner) -> bool {
        let is_old = found.state.zip(self.states.iter().max()).is_some_and(|(newest, known)| newest.number > *known);
        found.owner == self.owner && !is_old
    }

    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Mark>> {
        match disk::read_start(disk, &dir.join(FILE), MAX_BYTES) {
            Ok(json) => Ok(serde_json::from_slice(&json).ok()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        disk::replace(disk, &dir.join(FILE), &serde_json::to_vec(self)?)
    }
}
