//! The errors that keep a broker from starting.

use std::io;
use std::path::PathBuf;

use controller::{ControllerError, SubmitError};
use journal::JournalError;
use manifest::ManifestError;
use model::RaftGroupId;
use shard::ShardError;

/// The reason why a broker does not start. Each message is one line that names the problem and the fix.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Another broker holds the data directory.
    #[error("{0} is in use by another broker; stop it, or choose another --data-dir")]
    InUse(PathBuf),
    /// The data directory cannot be used.
    #[error("cannot use the data directory {path}: {reason}; fix the problem, or choose another --data-dir")]
    DataDirectory {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        reason: io::Error,
    },
    /// The broker's user may not use one of its files.
    #[error("this user may not read or write {path}; {hint}")]
    Denied {
        /// The file or directory.
        path: PathBuf,
        /// The command that fixes the permissions.
        hint: String,
    },
    /// The brokers given with `--lost-brokers` do not match the Raft groups in the data directory.
    #[error("--lost-brokers can't be applied: {0}")]
    LostBrokers(io::Error),
    /// The data directory was written by a version that this one does not know.
    #[error(
        "{path} has format {found}, this version reads up to {known}; start the version that wrote it, or a later one"
    )]
    Format {
        /// The file that has the format.
        path: PathBuf,
        /// The format in the file.
        found: u32,
        /// The newest format that this version reads.
        known: u32,
    },
    /// The bucket for old segments can't be used.
    #[error("cannot use remote.storage.url={url}: {reason}")]
    Bucket {
        /// The setting.
        url: String,
        /// The reason.
        reason: String,
    },
    /// The keys for the bucket can't be used.
    #[error("cannot read the keys for the bucket from {path}: {reason}")]
    BucketKeys {
        /// The file with the keys.
        path: PathBuf,
        /// The reason, without any key.
        reason: String,
    },
    /// The data directory has an unfinished restore.
    #[error("{0} has an unfinished restore; start with --restore again to resume it, or choose another --data-dir")]
    Restoring(PathBuf),
    /// The data directory can't be filled from the bucket.
    #[error("cannot restore from {url}: {reason}")]
    Restore {
        /// The URL of the bucket.
        url: String,
        /// The reason, with the fix.
        reason: String,
    },
    /// `tidelog.meta` can't be parsed.
    #[error("{path} cannot be read: {reason}; restore it from a backup, or choose another --data-dir")]
    Meta {
        /// The path of `tidelog.meta`.
        path: PathBuf,
        /// The parser's error.
        reason: String,
    },
    /// A part of the data directory is missing.
    #[error(
        "{missing} is missing, but there are files in {holding}; restore it from a backup, or choose another --data-dir"
    )]
    Incomplete {
        /// The missing path.
        missing: PathBuf,
        /// A folder with data that needs the missing part.
        holding: PathBuf,
    },
    /// The journal is missing, or the broker looks for it in the wrong place.
    #[error(
        "{missing} is missing, but there are files in {holding}; if the journal is on a separate disk, mount it and \
         set journal.dir; otherwise restore it from a backup, or choose another --data-dir"
    )]
    NoJournal {
        /// The folder in which the journal should be.
        missing: PathBuf,
        /// A folder with data that needs the journal.
        holding: PathBuf,
    },
    /// The directory for the journal can't be used.
    #[error("cannot use journal.dir={path}: {reason}")]
    JournalDir {
        /// The setting.
        path: PathBuf,
        /// The reason, with the fix.
        reason: String,
    },
    /// The directory belongs to another broker.
    #[error(
        "{path} belongs to node.id {found}, but node.id is {configured}; set node.id={found}, or choose another --data-dir"
    )]
    OtherNode {
        /// The path of `tidelog.meta`.
        path: PathBuf,
        /// The `node.id` in the file.
        found: i32,
        /// The configured `node.id`.
        configured: i32,
    },
    /// The directory to repair has no data.
    #[error("there is no {path}; specify the broker's data directory with --data-dir")]
    NoData {
        /// The path of `tidelog.meta`, which every data directory has.
        path: PathBuf,
    },
    /// The repair failed to discard a shard's corrupt entries.
    #[error("{group} was not repaired: {reason}; repair the disk and try again")]
    Repair {
        /// The shard.
        group: RaftGroupId,
        /// The disk's error.
        reason: io::Error,
    },
    /// A listener's address cannot be bound.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// The address.
        address: String,
        /// The system's error.
        reason: String,
    },
    /// The cluster's secret is missing or not usable.
    #[error(
        "the cluster's secret can't be used: {0}; set cluster.secret.file to a file with the same secret on each node"
    )]
    Secret(String),
    /// The cluster port's certificates can't be used.
    #[error(transparent)]
    Certificates(#[from] peer::TlsError),
    /// This broker wants to join a cluster, but no broker of that cluster responds.
    #[error("no broker of the cluster responds: {0}; check cluster.join, or set node.id")]
    Join(String),
    /// A manifest was written by a version that this one does not know.
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    /// The journal cannot be opened.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The controller cannot start.
    #[error(transparent)]
    Controller(#[from] ControllerError),
    /// The controller rejected a command that the start needs.
    #[error("the cluster's metadata could not be updated at the start: {0}")]
    Submit(#[from] SubmitError),
    /// A shard cannot start.
    #[error(transparent)]
    Shard(#[from] ShardError),
}
