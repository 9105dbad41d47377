//! Keeps the buffers of all clients within the broker's memory limit. A front end reports them after each round of work.
//!
//! At the limit, incomplete messages would wait for each other forever. So one client at a time has a *turn*, in which its
//! input may grow beyond the limit. A client keeps its bytes when its turn expires, so from twice the limit on, a turn lasts
//! until the client has finished or stalls.

use std::sync::atomic::Ordering;
use std::time::Duration;

use access::FREE_BYTES;
use push_queue::{QueueError, Reply};
use tokio::time::Instant;

use super::QueueClient;
use crate::push::pool::Turn;

/// The input that a client may always hold, so that small messages and acknowledgements never wait for other clients.
pub const FREE_INPUT_BYTES: usize = 64 << 10;

/// The length of a turn, and the time without progress after which a client has stalled.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);

/// The sizes of a client's buffers.
#[derive(Clone, Copy, Default)]
pub struct Buffers {
    /// The messages that only the client can finish, because they are incomplete or uncommitted.
    pub incomplete_bytes: usize,
    /// The messages on their way to queues.
    pub in_flight_bytes: usize,
    /// The messages on their way to the client.
    pub output_bytes: usize,
}

/// The room that a client has for its buffers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BufferLimits {
    /// The permission to read the client's socket.
    pub reading: Reading,
    /// True if the client should have as few unconfirmed messages as it can.
    pub is_input_tight: bool,
    /// True if it should be sent as few messages ahead as it can.
    pub is_output_tight: bool,
}

/// The permission to read a client's socket. Unless it is `Allowed`, report the buffers again soon.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// The socket may be read.
    Allowed,
    /// The socket may be read, although the memory is used up.
    HasTurn,
    /// The socket must not be read.
    Waiting,
    /// The client has the turn and sends almost nothing, while others wait for it. Close the connection.
    Stalled,
}

impl QueueClient {
    /// Takes the sizes of the client's buffers.
    pub fn report_buffers(&self, buffers: Buffers) -> BufferLimits {
        let input_bytes = buffers.incomplete_bytes + buffers.in_flight_bytes;
        let was_large = self.input.bytes() >= FREE_INPUT_BYTES;
        self.input.set(input_bytes);
        self.output.set(buffers.output_bytes);
        let is_input_tight = self.input.is_exhausted();
        let mut reading = Reading::Allowed;
        if is_input_tight && input_bytes >= FREE_INPUT_BYTES {
            let has_grown = input_bytes > self.permitted_input_bytes.load(Ordering::Relaxed);
            reading = self.ask_for_turn(has_grown, buffers.in_flight_bytes > 0);
        } else if was_large {
            self.service.push.turn.lock().take_if(|turn| turn.connection == self.peer.connection);
        }
        if reading != Reading::Waiting {
            self.permitted_input_bytes.store(input_bytes, Ordering::Relaxed);
        }
        BufferLimits { reading, is_input_tight, is_output_tight: self.output.is_exhausted() }
    }

    /// Fails for a large reply while the broker's memory for output is used up.
    pub(super) fn check_room_for(&self, reply: &Reply) -> Result<(), QueueError> {
        if reply.message_bytes() > FREE_BYTES && self.output.is_far_exceeded() {
            let reason = "the broker's memory is full of responses that other clients read slowly";
            return Err(QueueError::NotStored(reason.to_owned()));
        }
        Ok(())
    }

    /// A client whose input does not grow needs no turn, so an idle transaction keeps nobody waiting.
    fn ask_for_turn(&self, has_grown: bool, waits_for_queues: bool) -> Reading {
        let connection = self.peer.connection;
        let now = Instant::now();
        let mut turn = self.service.push.turn.lock();
        match &mut *turn {
            Some(own) if own.connection == connection => {
                if waits_for_queues || self.input.bytes().abs_diff(own.active_bytes) >= FREE_INPUT_BYTES {
                    own.active = now;
                    own.active_bytes = self.input.bytes();
                }
                if self.input.is_far_exceeded() {
                    let is_stalled = own.is_wanted && now - own.active >= TURN_TIMEOUT;
                    return if is_stalled { Reading::Stalled } else { Reading::HasTurn };
                }
                if now - own.begun < TURN_TIMEOUT {
                    return Reading::HasTurn;
                }
                *turn = None;
                if has_grown { Reading::Waiting } else { Reading::Allowed }
            }
            _ if !has_grown => Reading::Allowed,
            Some(other) => {
                other.is_wanted = true;
                Reading::Waiting
            }
            None => {
                *turn = Some(Turn {
                    connection,
                    begun: now,
                    active: now,
                    active_bytes: self.input.bytes(),
                    is_wanted: false,
                });
                Reading::HasTurn
            }
        }
    }
}
