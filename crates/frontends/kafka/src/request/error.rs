//! The errors that end a connection.

use std::io;

use access::WaitError;
use backup_sync::Unconfirmed;
use model::ErrorCode;
use wire::{Malformed, Unencodable};

/// The reason why a connection is closed without a response, as Kafka does.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Close {
    /// The client closed the connection.
    #[error("the client closed the connection")]
    Gone,
    /// No request arrived for `connections.max.idle.ms`.
    #[error("the connection was idle for connections.max.idle.ms")]
    Idle,
    /// The client did not read its response for `connections.max.idle.ms`.
    #[error("the client did not read its response for connections.max.idle.ms")]
    Unread,
    /// The client holds memory that other connections wait for, and is neither sending its request nor reading its
    /// response.
    #[error("the client made no progress while others waited for its memory (queued.max.request.bytes)")]
    Stalled,
    /// The disk can't read records of a response that has begun.
    #[error("the disk can't read the records of a response ({0}); the client's next fetch gets an error code")]
    Unreadable(io::Error),
    /// The client sent bytes that no Kafka client sends.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// The client could not log in.
    #[error("authentication failed: {0}")]
    Login(#[from] security::LoginError),
    /// The client did not log in in time.
    #[error("the client did not authenticate in time")]
    LoginTooSlow,
    /// The client's login has expired, and it did not log in again.
    #[error("the session has expired (connections.max.reauth.ms, or the token); the client must authenticate again")]
    LoginExpired,
    /// The client must log in first.
    #[error("the client sent {0} before it authenticated; it must use SASL on this listener (security.protocol)")]
    NotLoggedIn(wire::ApiKey),
    /// A produce with acks=0 failed. Closing the connection is the only way to tell the client.
    #[error("a produce request with acks=0 failed: {0}")]
    Unacknowledged(ErrorCode),
    /// This broker has not reached a majority of the controllers for a while, and the others may have elected new
    /// leaders. A client that got the old leaders from here would come back again and again. When the connection
    /// closes, the client asks another broker.
    #[error("this broker is cut off from the others, or its disk has failed; the client must use another broker")]
    CutOff,
    /// This broker no longer learns of changes, so any response could be wrong.
    #[error("this broker was removed from the cluster; the client must use another broker")]
    Removed,
    /// The client keeps asking for another broker's partition or group. It resolves the address again when it reconnects.
    #[error(
        "the client keeps sending requests for another broker; unless leaders keep changing, check DNS, proxies and the \
         advertised addresses"
    )]
    Misrouted,
    /// The backup allows no confirmation of a change.
    #[error(transparent)]
    Unconfirmed(#[from] Unconfirmed),

    /// The response can't be encoded in the requested version.
    #[error(transparent)]
    Unencodable(#[from] Unencodable),
}

impl From<io::Error> for Close {
    fn from(_: io::Error) -> Self {
        Close::Gone
    }
}

impl From<WaitError> for Close {
    fn from(error: WaitError) -> Self {
        match error {
            WaitError::Idle => Close::Idle,
            WaitError::Stalled => Close::Stalled,
        }
    }
}
