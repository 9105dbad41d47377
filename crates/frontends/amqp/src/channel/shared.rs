//! The state that all channels of a connection share.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use queues::{BufferLimits, Buffers, FREE_INPUT_BYTES, QueueClient, Reading};

use super::Done;
use crate::codec::{MethodId, Output};
use crate::context::Context;
use crate::exception::Exception;
use crate::front_end::Listed;
use crate::handshake::{ClientTraits, Negotiated};
use crate::limits::{
    CONGESTED_BYTES, CONNECTION_WINDOW_BYTES, MAX_EXTRA_COPIES, MAX_GETS, MAX_IN_FLIGHT_BYTES, MAX_OUTPUT_BYTES,
    TIGHT_OUTPUT_DIVISOR, WINDOW_BYTES,
};

/// The channel of a job, and its result.
pub(crate) type Completed = (u16, Result<Done, Exception>);

/// The state that all channels of a connection share.
pub(crate) struct Shared {
    pub(crate) context: Arc<Context>,
    pub(super) listed: Listed,
    /// The name with which the client has logged in.
    pub(super) user: String,
    pub(crate) client: ClientTraits,
    pub(crate) output: Output,
    pub(crate) jobs: FuturesUnordered<BoxFuture<'static, Completed>>,
    /// The time, as of the current round of work.
    pub(super) now_ms: i64,
    /// The channel of each consumer id, and of each address for direct replies.
    pub(super) receivers: BTreeMap<u64, u16>,
    /// The size of the waiting methods.
    pub(super) backlog_bytes: usize,
    /// The size of the unconfirmed messages, with their copies.
    pub(crate) unconfirmed_bytes: usize,
    /// The number of their copies, besides the first of each.
    pub(super) extra_copies: usize,
    /// The size of the incomplete and uncommitted messages.
    pub(super) incomplete_bytes: usize,
    /// The number of `basic.get` methods that wait for their queues.
    pub(super) gets: usize,
    /// The room that the broker has for this connection's buffers, as of the last round of work.
    pub(crate) limits: BufferLimits,
    /// True while unconfirmed messages wait for disk space.
    pub(crate) is_blocked: bool,
    /// True while reading has waited long for memory that other connections hold.
    pub(crate) lacks_memory: bool,
    pub(crate) is_throttled: bool,
    /// True once the connection ends. Each channel then closes after its last method.
    pub(crate) is_closing: bool,
    /// True if no client waits for results any more.
    pub(crate) is_abandoned: bool,
    /// An error of a channel that must close the connection.
    pub(crate) connection_error: Option<(Exception, MethodId)>,
}

impl Shared {
    pub(crate) fn new(Negotiated { context, listed, user, client, .. }: Negotiated, output: Output) -> Self {
        Shared {
            listed,
            user,
            client,
            output,
            jobs: FuturesUnordered::new(),
            now_ms: 0,
            receivers: BTreeMap::new(),
            backlog_bytes: 0,
            unconfirmed_bytes: 0,
            extra_copies: 0,
            incomplete_bytes: 0,
            gets: 0,
            limits: context.queues.report_buffers(Buffers::default()),
            is_blocked: false,
            lacks_memory: false,
            is_throttled: false,
            is_closing: false,
            is_abandoned: false,
            connection_error: None,
            context,
        }
    }

    /// Begins a round of work.
    pub(crate) fn refresh(&mut self) {
        self.now_ms = self.queues().now_ms();
    }

    pub(crate) fn queues(&self) -> &QueueClient {
        &self.context.queues
    }

    pub(crate) fn channel_of(&self, receiver: u64) -> Option<u16> {
        self.receivers.get(&receiver).copied()
    }

    /// Tells the broker the size of the connection's buffers. `output_capacity` is that of the socket's buffer.
    pub(crate) fn report_buffers(&mut self, output_capacity: usize) {
        // The queues may have used all their credit by now.
        let waiting_bytes = if self.is_congested() { self.window_bytes() as usize * self.receivers.len() } else { 0 };
        self.limits = self.queues().report_buffers(Buffers {
            incomplete_bytes: self.incomplete_bytes,
            in_flight_bytes: self.backlog_bytes + self.unconfirmed_bytes,
            output_bytes: output_capacity + waiting_bytes,
        });
    }

    /// Returns true if the connection has room for more input.
    pub(crate) fn has_room_for_input(&self) -> bool {
        let in_flight_bytes = self.backlog_bytes + self.unconfirmed_bytes;
        self.limits.reading != Reading::Waiting
            && in_flight_bytes < MAX_IN_FLIGHT_BYTES
            && self.output.bytes.len() < MAX_OUTPUT_BYTES
    }

    /// Returns true if another message may be routed. A small one can have thousands of copies.
    pub(crate) fn may_publish(&self) -> bool {
        let max_bytes = if self.limits.is_input_tight { FREE_INPUT_BYTES } else { MAX_IN_FLIGHT_BYTES };
        // A full disk must not keep the connection of a client that has left. Its messages are dropped at a limit.
        (self.unconfirmed_bytes < max_bytes && self.extra_copies < MAX_EXTRA_COPIES)
            || (self.is_abandoned && self.is_blocked)
    }

    /// Returns the bytes that a queue may send ahead to one consumer.
    pub(super) fn window_bytes(&self) -> u64 {
        let bytes = WINDOW_BYTES.min(CONNECTION_WINDOW_BYTES / self.receivers.len().max(1) as u64);
        bytes / self.output_divisor() as u64
    }

    fn is_congested(&self) -> bool {
        self.output.bytes.len() >= CONGESTED_BYTES / self.output_divisor()
    }

    fn output_divisor(&self) -> usize {
        if self.limits.is_output_tight { TIGHT_OUTPUT_DIVISOR } else { 1 }
    }

    pub(crate) fn may_deliver(&self) -> bool {
        !(self.is_congested() || self.is_throttled || self.is_closing || self.output.is_closed)
    }

    /// Returns true if channels may ask queues for more messages.
    pub(crate) fn has_space(&self) -> bool {
        self.output.is_closed || (!self.is_congested() && self.gets < MAX_GETS && !self.is_throttled)
    }

    pub(crate) fn start_job(
        &mut self,
        channel: u16,
        job: impl Future<Output = Result<Done, Exception>> + Send + 'static,
    ) {
        self.jobs.push(Box::pin(async move { (channel, job.await) }));
    }
}
