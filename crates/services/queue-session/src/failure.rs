//! The failure of a request.

use backup_sync::Unconfirmed;
use controller::Rejection;
use model::ErrorCode;
use push_queue::QueueError;
use queues::{ClientError, ShareQueueError};

/// The code and the reason of a failure.
pub(crate) struct Failure(pub(crate) ErrorCode, pub(crate) String);

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        let code = match &error {
            ClientError::Denied { .. } | ClientError::NoAcl(_) => ErrorCode::TopicAuthorizationFailed,
            ClientError::Queue(_, QueueError::Unavailable)
            | ClientError::Unavailable(_)
            | ClientError::Controller(_) => ErrorCode::LeaderNotAvailable,
            _ => ErrorCode::InvalidRequest,
        };
        let hint = match error {
            ClientError::NoQueue(_) => {
                "; see `tidelog queue list`, and read a plain share group with `tidelog consume --share`"
            }
            _ => "",
        };
        Failure(code, format!("{error}{hint}"))
    }
}

impl From<Rejection> for Failure {
    fn from(Rejection { code, message }: Rejection) -> Self {
        Failure(code, message)
    }
}

impl From<ShareQueueError> for Failure {
    fn from(error: ShareQueueError) -> Self {
        match error {
            ShareQueueError::Rejected(rejection) => rejection.into(),
            ShareQueueError::Unconfirmed(reason @ Unconfirmed::NotInBucket) => {
                Failure(ErrorCode::RequestTimedOut, reason.to_string())
            }
            ShareQueueError::Unconfirmed(reason) => ClientError::from(reason).into(),
        }
    }
}

pub(crate) fn invalid(reason: impl Into<String>) -> Failure {
    Failure(ErrorCode::InvalidRequest, reason.into())
}
