//! The errors of calls.

use model::BrokerId;

/// The reason why a call has no reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// This broker does not know the other broker, see [`crate::Peers::set_addresses`]. Nothing was sent.
    #[error("broker {0} is not in this broker's cluster image; check the id, or try again when the broker has joined")]
    Unknown(BrokerId),
    /// There is no connection. Nothing was sent.
    #[error("broker {to} can't be reached: {reason}; check its process and the network")]
    Down {
        /// The broker that was called.
        to: BrokerId,
        /// The result of the last attempt to connect.
        reason: String,
    },
    /// Too many bytes wait to be sent already ([`crate::Options::queue_bytes`]). Nothing was sent. Try again when other
    /// calls have been answered.
    #[error("broker {to} is slow: {queued_bytes} bytes wait to be sent to it; try again later")]
    Busy {
        /// The broker that was called.
        to: BrokerId,
        /// Bytes that wait to be sent.
        queued_bytes: usize,
    },
    /// The message is longer than [`crate::MAX_MESSAGE_BYTES`]. Nothing was sent.
    #[error("a message of {bytes} bytes to a broker is longer than {}; send it in parts", crate::MAX_MESSAGE_BYTES)]
    TooLong {
        /// The length of the message.
        bytes: usize,
    },
    /// The connection broke before the reply. The other broker may have received the call.
    #[error("the connection was lost before the reply came: {reason}")]
    Lost {
        /// The reason why the connection broke.
        reason: String,
    },
    /// No reply came within [`crate::CALL_TIMEOUT`]. The other broker may have received the call.
    #[error("the request timed out")]
    Timeout,
    /// The other broker's [`crate::Service`] rejected the call with this message.
    #[error("{0}")]
    Failed(String),
    /// Nothing answers at the address. Nothing was sent.
    #[error("{0}")]
    Unreachable(String),
    /// The broker at the address belongs to another cluster, or rejects this broker. Nothing was sent.
    #[error("{0}")]
    Rejected(String),
    /// The address is this broker's own.
    #[error("this is the broker's own address")]
    Myself,
    /// This broker is being shut down.
    #[error("the broker is being shut down")]
    Stopped,
}

impl CallError {
    /// Returns true if the other broker can't have received the call. Such a call is always safe to repeat.
    pub fn was_never_sent(&self) -> bool {
        match self {
            CallError::Unknown(_) | CallError::Down { .. } | CallError::Busy { .. } | CallError::TooLong { .. } => true,
            CallError::Unreachable(_) | CallError::Rejected(_) | CallError::Myself => true,
            CallError::Lost { .. } | CallError::Timeout | CallError::Failed(_) | CallError::Stopped => false,
        }
    }
}
