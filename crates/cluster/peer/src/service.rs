//! The service that a broker offers to the others.

use bytes::Bytes;

use crate::{BoxFuture, Identity, Message};

/// The longest gossip in a heartbeat. Longer gossip is not sent, and a warning is logged.
pub const MAX_GOSSIP_BYTES: usize = 64 << 10;

/// Answers other brokers' calls, and exchanges gossip with them.
///
/// The task of a connection calls all three methods, so they must not block.
pub trait Service: Send + Sync + 'static {
    /// Answers a call. The calls of one lane and kind begin in their order, and then run concurrently.
    ///
    /// The connection's task polls the future. It drops the future early if the caller gives up or the connection
    /// breaks. Work that must be finished needs its own task.
    ///
    /// # Errors
    /// A message for the caller, who receives it as [`crate::CallError::Failed`].
    fn serve(&self, from: &Identity, kind: u8, body: Bytes) -> BoxFuture<Result<Message, String>>;

    /// Returns the current gossip, such as the leaders of shards. It has at most [`MAX_GOSSIP_BYTES`]. A heartbeat carries it
    /// if it is new to the connection.
    fn gossip(&self) -> Bytes;

    /// Receives the gossip of another broker's heartbeat, which is empty if nothing has changed. Gossip arrives in the order of
    /// sending.
    fn on_gossip(&self, from: &Identity, gossip: Bytes);
}
