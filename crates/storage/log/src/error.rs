//! The errors of a partition log.

use std::io;
use std::path::{Path, PathBuf};

/// An error of a partition log. Nothing was changed, and the operation may be tried again, unless
/// [`is_final`](Self::is_final).
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The offset is outside the log (Kafka's OFFSET_OUT_OF_RANGE).
    #[error("offset {offset} is out of range: the log starts at {start} and ends before {end}")]
    OffsetOutOfRange {
        /// The requested offset.
        offset: i64,
        /// The log start offset.
        start: i64,
        /// The log end offset.
        end: i64,
    },
    /// The batch does not come after the last batch. The log only grows at its end.
    #[error("a batch with offsets {base} to {last} can't follow log end offset {end} in {dir}")]
    NotAtEnd {
        /// The partition's directory.
        dir: PathBuf,
        /// The first offset of the rejected batch.
        base: i64,
        /// The last offset of the rejected batch.
        last: i64,
        /// The log end offset.
        end: i64,
    },
    /// Bytes on the disk are not those that were written. All other offsets can still be read.
    #[error("{}: {problem} at byte {position}: the offsets from {from} to before {to} can't be read on this broker", path.display())]
    Corrupt {
        /// The corrupt file, in the partition's directory.
        path: PathBuf,
        /// The position of the corruption in the file.
        position: u64,
        /// The first offset that may be lost.
        from: i64,
        /// The first offset after those that may be lost.
        to: i64,
        /// The problem in words.
        problem: String,
    },
    /// The segment was replaced so often that the files of its earlier versions have all its names.
    #[error("{}: too many earlier versions of this segment exist; see the log for files that could not be \
             removed", path.display())]
    NoFreeName {
        /// The segment's file.
        path: PathBuf,
    },
    /// The disk returned an error: it is full or broken.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The error of the disk.
        source: io::Error,
    },
    /// An fsync failed. The kernel may have dropped unsynced pages, so the file can't be trusted any more.
    #[error("{}: {source}: restart the broker, which replays the journal", path.display())]
    SyncFailed {
        /// The file or directory.
        path: PathBuf,
        /// The error of the disk.
        source: io::Error,
    },
    /// An earlier fsync of this log failed, so its files can't be trusted any more.
    #[error("{}: an earlier fsync failed: restart the broker, which replays the journal", dir.display())]
    SyncFailedBefore {
        /// The partition's directory.
        dir: PathBuf,
    },
}

impl LogError {
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> LogError {
        move |source| LogError::Io { path: path.to_owned(), source }
    }

    pub(crate) fn sync(path: &Path) -> impl FnOnce(io::Error) -> LogError {
        move |source| LogError::SyncFailed { path: path.to_owned(), source }
    }

    /// Returns the first offset of the corrupt range, if that is the error.
    pub fn corrupt_from(&self) -> Option<i64> {
        if let LogError::Corrupt { from, .. } = self { Some(*from) } else { None }
    }

    /// Returns true if only a restart helps: appended records may be missing on the disk, and no later sync would show
    /// it.
    pub fn is_final(&self) -> bool {
        matches!(self, LogError::SyncFailed { .. } | LogError::SyncFailedBefore { .. })
    }

    /// Returns true if bytes on this disk, or bytes from another replica, are not those that were written.
    pub fn is_corruption(&self) -> bool {
        use io::ErrorKind::{InvalidData, UnexpectedEof};
        match self {
            LogError::Corrupt { .. } => true,
            LogError::Io { source, .. } => matches!(source.kind(), InvalidData | UnexpectedEof),
            _ => false,
        }
    }

    /// Returns true if a file could not be opened because too many are open. That says nothing about the file.
    pub fn is_out_of_descriptors(&self) -> bool {
        matches!(self, LogError::Io { source, .. } if disk::is_out_of_descriptors(source))
    }

    /// Returns true if the disk is full. The caller may return a retriable error and try again later.
    pub fn is_disk_full(&self) -> bool {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        matches!(self, LogError::Io { source, .. } if matches!(source.kind(), StorageFull | QuotaExceeded))
    }
}
