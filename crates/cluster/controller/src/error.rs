//! The errors that end a controller, and the reasons why a command was not applied.

use manifest::ManifestError;
use model::{BrokerId, ErrorCode};
use raft::{ProposeError, RaftError};

use crate::apply::Rejection;
use crate::format::FormatError;

/// An error that ends the whole controller, not only one request.
#[derive(Debug, thiserror::Error)]
pub enum ControllerError {
    /// The manifest or the log has data that this version can't read. The image stays in its last state.
    #[error("the cluster's metadata can't be read: {0}")]
    Format(#[from] FormatError),
    /// The manifest can't be opened.
    #[error("the cluster's metadata can't be opened: {0}")]
    Manifest(#[from] ManifestError),
    /// The Raft group, or its journal, has failed.
    #[error(transparent)]
    Raft(#[from] RaftError),
    /// The group stopped before it had a leader.
    #[error("the controller's group has stopped; the log says why")]
    Stopped,
}

impl ControllerError {
    /// Returns true if data of this broker's replica is corrupt or missing. Data of another version is not corruption.
    pub fn is_corruption(&self) -> bool {
        use ManifestError::{Corrupt, Io};
        matches!(
            self,
            ControllerError::Manifest(Corrupt { .. } | Io { .. }) | ControllerError::Raft(RaftError::Lost { .. })
        )
    }
}

/// The reason why a command was not applied, or may not have been.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SubmitError {
    /// The command was processed, and rejected.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The leader of the controller's group was not found or not reached in time. Nothing was changed.
    #[error("the controller was not reached in time ({}); nothing was changed, try again", leader.map_or("it has no leader".to_owned(), |id| format!("its leader is broker {id}")))]
    NotController {
        /// The leader, if known.
        leader: Option<BrokerId>,
    },
    /// The command was sent to the leader, and no response came. It may or may not be applied.
    #[error("broker {leader} may or may not have made the change ({reason}); check if it was made")]
    Unknown {
        /// The leader that got the command.
        leader: BrokerId,
        /// The error.
        reason: String,
    },
    /// No majority answered in time. The command may or may not be applied.
    #[error("the controller's group did not respond in time; check if the change was made")]
    TimedOut,
    /// The group stopped, or its storage failed. The command may or may not be applied.
    #[error("the controller's group is not available: {0}")]
    Unavailable(ProposeError),
}

impl SubmitError {
    /// Returns the error code for the client.
    pub fn code(&self) -> ErrorCode {
        match self {
            SubmitError::Rejected(rejection) => rejection.code,
            SubmitError::NotController { .. } | SubmitError::Unknown { .. } => ErrorCode::NotController,
            SubmitError::TimedOut => ErrorCode::RequestTimedOut,
            SubmitError::Unavailable(ProposeError::Storage { .. }) => ErrorCode::KafkaStorageError,
            SubmitError::Unavailable(_) => ErrorCode::NotController,
        }
    }
}

impl From<SubmitError> for Rejection {
    /// Converts the error for the client that asked for the change.
    fn from(reason: SubmitError) -> Self {
        match reason {
            SubmitError::Rejected(rejection) => rejection,
            reason => Rejection::new(reason.code(), reason.to_string()),
        }
    }
}

pub(crate) fn too_large(bytes: usize, limit: usize) -> Rejection {
    let message = format!("A change of {bytes} bytes is larger than the limit of {limit}: split the change.");
    Rejection::new(ErrorCode::PolicyViolation, message)
}
