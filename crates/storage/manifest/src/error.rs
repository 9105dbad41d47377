//! The errors of a manifest.

use std::io;
use std::path::PathBuf;

/// An error in opening or writing a manifest.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// The disk returned an error.
    #[error("{action} {path} failed: {source}; repair the disk and restart the broker")]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the disk.
        source: io::Error,
    },
    /// Bytes that were durable have changed.
    #[error(
        "{path} is corrupt at byte {position}: {what}; restore the file, unless another broker has a replica to copy"
    )]
    Corrupt {
        /// The corrupt file.
        path: PathBuf,
        /// The position of the first corrupt part.
        position: u64,
        /// The problem in words.
        what: &'static str,
    },
    /// A later version has written the manifest.
    #[error("{path} has format version {found}, and this version reads up to {newest}; run the version that wrote it")]
    Newer {
        /// The file.
        path: PathBuf,
        /// The format version of the file.
        found: u32,
        /// The newest format version that this build reads.
        newest: u32,
    },
    /// A key or a value is larger than the format allows.
    #[error("a {what} of {bytes} bytes does not fit {path}: the limit is {limit}")]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// The part that is too large: key or value.
        what: &'static str,
        /// The size of the key or the value.
        bytes: u64,
        /// The maximum size in bytes that the format allows.
        limit: u64,
    },
    /// An earlier write failed, and the content of the disk is unknown. So nothing more is written.
    #[error("{path} accepts no more commits since an earlier one failed; repair the disk and restart the broker")]
    Failed {
        /// The file.
        path: PathBuf,
    },
}
