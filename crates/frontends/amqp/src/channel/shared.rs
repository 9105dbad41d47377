//! The state that all channels of a connection share.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use queues::QueueClient;

use super::Done;
use crate::codec::{MethodId, Output};
use crate::context::Context;
use crate::exception::Exception;
use crate::front_end::Listed;
use crate::handshake::{ClientTraits, Negotiated};
use crate::limits::{CONGESTED_BYTES, MAX_GETS};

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
    /// The size of the waiting methods and unconfirmed messages.
    pub(crate) in_flight_bytes: usize,
    /// The size of the incomplete and uncommitted messages.
    pub(super) incomplete_bytes: usize,
    /// The number of `basic.get` methods that wait for their queues.
    pub(super) gets: usize,
    /// The number of unconfirmed messages.
    pub(crate) unconfirmed: usize,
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
            context,
            listed,
            user,
            client,
            output,
            jobs: FuturesUnordered::new(),
            now_ms: 0,
            receivers: BTreeMap::new(),
            in_flight_bytes: 0,
            incomplete_bytes: 0,
            gets: 0,
            unconfirmed: 0,
            is_throttled: false,
            is_closing: false,
            is_abandoned: false,
            connection_error: None,
        }
    }

    /// Begins a round of work.
    pub(crate) fn refresh(&mut self) {
        self.now_ms = self.context.amqp.now_ms();
    }

    pub(crate) fn queues(&self) -> &QueueClient {
        &self.context.queues
    }

    pub(crate) fn channel_of(&self, receiver: u64) -> Option<u16> {
        self.receivers.get(&receiver).copied()
    }

    pub(crate) fn may_deliver(&self) -> bool {
        self.output.bytes.len() < CONGESTED_BYTES && !(self.is_throttled || self.is_closing || self.output.is_closed)
    }

    /// Returns true if channels may ask queues for more messages.
    pub(crate) fn has_space(&self) -> bool {
        self.output.is_closed
            || (self.output.bytes.len() < CONGESTED_BYTES && self.gets < MAX_GETS && !self.is_throttled)
    }

    pub(crate) fn start_job(
        &mut self,
        channel: u16,
        job: impl Future<Output = Result<Done, Exception>> + Send + 'static,
    ) {
        self.jobs.push(Box::pin(async move { (channel, job.await) }));
    }
}
