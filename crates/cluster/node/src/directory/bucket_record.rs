//! The file `tidelog.bucket`: what a data directory remembers about its bucket, in a few lines of TOML.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use disk::Disk;
use serde::{Deserialize, Serialize};

/// The maximum number of bytes that are read. A normal file has about 150.
const MAX_FILE_BYTES: u64 = 64 << 10;

/// The content of the file. Fields keep their names and meaning, and a new one needs a default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BucketRecord {
    /// The last `remote.storage.url`.
    pub(crate) url: String,
    /// The id of that bucket.
    pub(crate) id: Option<String>,
    /// True if the directory was restored for a drill (a restore rehearsal). Such a broker never changes the bucket.
    pub(crate) is_drill: bool,
    /// The time until which the previous broker may have uploaded segments that the restored state does not know. `None`
    /// once they are scheduled for deletion.
    pub(crate) orphans_until_ms: Option<i64>,
}

impl BucketRecord {
    pub(crate) fn path(dir: &Path) -> PathBuf {
        dir.join("tidelog.bucket")
    }

    /// Returns the default if the directory has never used a bucket.
    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let text = match disk::read_start(disk, &Self::path(dir), MAX_FILE_BYTES) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            text => text?,
        };
        toml::from_str(&String::from_utf8_lossy(&text))
            .map_err(|error| io::Error::other(format!("{} is invalid: {}", Self::path(dir).display(), error.message())))
    }

    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        disk::replace(disk, &Self::path(dir), toml::to_string(self).map_err(io::Error::other)?.as_bytes())
    }
}
