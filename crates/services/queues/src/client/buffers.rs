//! Keeps the buffers of all clients within the broker's memory limit. A front end reports them after each round of work.

use std::time::Duration;

use tokio::time::Instant;

use super::QueueClient;

/// The input that a client may always hold, so that small messages and acknowledgements never wait for other clients.
pub const FREE_INPUT_BYTES: usize = 64 << 10;

/// The time after which a client that has not finished a large message must let another one try.
const OVERDRAFT_TIMEOUT: Duration = Duration::from_secs(5);

/// The room that a client has for its buffers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BufferLimits {
    /// False if the client's socket must not be read now. Ask again soon.
    pub may_read: bool,
    /// True if the client should have as few unconfirmed messages as it can.
    pub is_input_tight: bool,
    /// True if it should be sent as few messages ahead as it can.
    pub is_output_tight: bool,
}

impl QueueClient {
    /// Takes the size of the client's messages on their way to queues, and of those on their way to the client.
    pub fn report_buffers(&self, input_bytes: usize, output_bytes: usize) -> BufferLimits {
        let was_large = self.input.bytes() >= FREE_INPUT_BYTES;
        let is_large = input_bytes >= FREE_INPUT_BYTES;
        self.input.set(input_bytes);
        self.output.set(output_bytes);
        if was_large && !is_large {
            self.service.push.overdraft.lock().take_if(|(holder, _)| *holder == self.peer.connection);
        }
        let is_input_tight = self.input.is_exhausted();
        BufferLimits {
            may_read: !is_input_tight || !is_large || self.takes_overdraft(),
            is_input_tight,
            is_output_tight: self.output.is_exhausted(),
        }
    }

    /// Returns true if this is the one client that may exceed the limit. Incomplete messages would otherwise wait for each
    /// other forever. A client keeps its bytes when its turn expires, so turns stop expiring once these add up.
    fn takes_overdraft(&self) -> bool {
        let mut overdraft = self.service.push.overdraft.lock();
        let expired =
            overdraft.take_if(|(_, since)| since.elapsed() >= OVERDRAFT_TIMEOUT && !self.input.is_far_exceeded());
        if expired.is_some_and(|(holder, _)| holder == self.peer.connection) {
            return false;
        }
        overdraft.get_or_insert_with(|| (self.peer.connection, Instant::now())).0 == self.peer.connection
    }
}
