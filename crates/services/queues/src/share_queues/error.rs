//! The reason why a queue was not changed, or why its change is not confirmed.

use amqp_routing::Name;
use backup_sync::Unconfirmed;
use controller::{Rejection, SubmitError};

use crate::client::error::ClientError;

/// The failure to create, change or delete the queue of a share group.
pub enum ShareQueueError {
    /// The request was rejected.
    Rejected(Rejection),
    /// The change may have been made, but is not confirmed.
    Unconfirmed(Unconfirmed),
}

impl ShareQueueError {
    pub(crate) fn of_queue(self, name: &Name) -> ClientError {
        match self {
            ShareQueueError::Rejected(rejection) => ClientError::Rejected(name.clone(), rejection),
            ShareQueueError::Unconfirmed(reason) => reason.into(),
        }
    }
}

impl From<Rejection> for ShareQueueError {
    fn from(rejection: Rejection) -> Self {
        ShareQueueError::Rejected(rejection)
    }
}

impl From<SubmitError> for ShareQueueError {
    fn from(error: SubmitError) -> Self {
        ShareQueueError::Rejected(error.into())
    }
}

impl From<Unconfirmed> for ShareQueueError {
    fn from(reason: Unconfirmed) -> Self {
        ShareQueueError::Unconfirmed(reason)
    }
}
