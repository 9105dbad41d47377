//! The errors of opening a journal, and the report of its recovery.

use std::io;
use std::path::PathBuf;

use model::RaftGroupId;

/// An error in opening a journal.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The disk returned an error.
    #[error("can't {what} {}: {source}", path.display())]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the disk.
        source: io::Error,
    },
    /// A newer version of Tidelog has written the file.
    #[error("{} has format version {version}, this build reads up to {supported}: start a newer Tidelog", file.display())]
    NewerVersion {
        /// The file.
        file: PathBuf,
        /// The format version of the file.
        version: u16,
        /// The newest format version that this build reads.
        supported: u16,
    },
    /// The file was copied from another data directory.
    #[error("{} belongs to another data directory: put it back, or start with an empty directory", file.display())]
    ForeignFile {
        /// The file.
        file: PathBuf,
    },
    /// Synced bytes are corrupt, and the Raft group that they belong to is unknown.
    #[error("{0}: restore a backup; in a cluster, this broker can also rejoin with an empty directory")]
    Corrupt(Corruption),
}

/// Synced bytes that cannot be read back.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} is corrupt at byte {position} ({}): {what}", file.display(), group_name(group))]
pub struct Corruption {
    /// The file.
    pub file: PathBuf,
    /// The position in the file.
    pub position: u64,
    /// The group that the bytes belong to, if known.
    pub group: Option<RaftGroupId>,
    /// The missing data, in words.
    pub what: String,
}

fn group_name(group: &Option<RaftGroupId>) -> String {
    group.map_or_else(|| "of unknown group".to_owned(), |group| group.to_string())
}

/// The report of a journal's recovery.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recovery {
    /// Number of entries that are not purged.
    pub entries: u64,
    /// Bytes that were read.
    pub bytes: u64,
    /// The file and position of an unfinished write that was cut off. This is normal after a crash.
    pub torn: Option<(PathBuf, u64)>,
    /// True if the journal was shut down cleanly. If not, with `durability=relaxed`, acknowledged entries may be
    /// missing after a power cut.
    pub clean_stop: bool,
    /// Corruption to synced bytes. Each item names its Raft group, which rejects appends and votes. This member must
    /// rejoin the group as a new replica.
    pub corruption: Vec<Corruption>,
}
