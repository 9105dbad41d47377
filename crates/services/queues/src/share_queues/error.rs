//! The reason why a queue was not changed, or why its change is not confirmed.

use amqp_routing::Name;
use backup_sync::Unconfirmed;
use controller::{Rejection, SubmitError};

use crate::client::error::ClientError;

pub(crate) enum Failed {
    Rejected(Rejection),
    Unconfirmed(Unconfirmed),
}

impl Failed {
    pub(crate) fn of_queue(self, name: &Name) -> ClientError {
        match self {
            Failed::Rejected(rejection) => ClientError::Rejected(name.clone(), rejection),
            Failed::Unconfirmed(reason) => reason.into(),
        }
    }
}

impl From<Rejection> for Failed {
    fn from(rejection: Rejection) -> Self {
        Failed::Rejected(rejection)
    }
}

impl From<SubmitError> for Failed {
    fn from(error: SubmitError) -> Self {
        Failed::Rejected(error.into())
    }
}

impl From<Unconfirmed> for Failed {
    fn from(reason: Unconfirmed) -> Self {
        Failed::Unconfirmed(reason)
    }
}
