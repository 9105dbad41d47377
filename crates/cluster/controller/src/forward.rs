//! The interface that forwards a command to the leader of the controller's Raft group.

use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use model::BrokerId;

/// Sends an encoded command to another broker, which passes it to [`Controller::receive`], and returns the response.
/// The caller enforces the timeout by dropping the future.
///
/// [`Controller::receive`]: crate::Controller::receive
pub trait Forward: Send + Sync + Debug + 'static {
    /// Sends a command to a broker.
    fn forward(&self, to: BrokerId, entry: Bytes) -> Forwarding;

    /// Returns the leader of the controller's group as other brokers report it, unless its term is below `min_term`. The
    /// local Raft group knows no leader on a broker that has not registered yet, and an old one if its disk hangs.
    fn leader(&self, _min_term: u64) -> Option<BrokerId> {
        None
    }
}

/// The future of a response.
pub type Forwarding = Pin<Box<dyn Future<Output = Result<Bytes, ForwardError>> + Send>>;

/// The reason why there is no response. A command that was certainly not sent is sent again, to the current leader.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ForwardError {
    /// The command did not leave this broker.
    #[error("the command was not sent: {0}")]
    NotSent(String),
    /// The command may have arrived.
    #[error("the command was sent, but got no response: {0}")]
    Unanswered(String),
}

/// The `Forward` of a broker without connections to others.
#[derive(Clone, Copy, Debug)]
pub struct Alone;

impl Forward for Alone {
    fn forward(&self, _: BrokerId, _: Bytes) -> Forwarding {
        let error = ForwardError::NotSent("this broker has no connections to others".to_owned());
        Box::pin(std::future::ready(Err(error)))
    }
}
