//! The errors that keep a shard from starting.

use manifest::ManifestError;
use model::RaftGroupId;
use raft::RaftError;

/// An error at the start of a shard.
#[derive(Debug, thiserror::Error)]
pub enum ShardError {
    /// The shard's manifest could not be read.
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    /// The shard's Raft group could not be started.
    #[error(transparent)]
    Raft(#[from] RaftError),
    /// The manifest holds a value that this version cannot read.
    #[error(
        "the manifest of {group} holds a value that this version cannot read ({reason}); start the version that wrote it"
    )]
    Malformed {
        /// The shard.
        group: RaftGroupId,
        /// The reason in words.
        reason: String,
    },
    /// The corruption affects more than journal entries, so it cannot be repaired.
    #[error("{group} can't be repaired: {reason}; restore the data directory from a backup")]
    BeyondRepair {
        /// The shard.
        group: RaftGroupId,
        /// The reason in words.
        reason: String,
    },
}

impl ShardError {
    /// Returns true if the error is corruption of this shard alone: its bytes are bad or missing, and other shards of
    /// the same directory may be good. A value that only another version can read is not corruption.
    pub fn is_corruption(&self) -> bool {
        use ManifestError::{Corrupt, Io};
        matches!(self, ShardError::Manifest(Corrupt { .. } | Io { .. }) | ShardError::Raft(RaftError::Lost { .. }))
    }

    pub(crate) fn malformed(group: RaftGroupId, reason: impl std::fmt::Display) -> Self {
        ShardError::Malformed { group, reason: reason.to_string() }
    }
}
