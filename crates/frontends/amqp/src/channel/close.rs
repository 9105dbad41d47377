//! Closes a channel. The client learns of it only when the channel's messages are stored, its acknowledgements are
//! durable, and its unacknowledged messages are back in their queues.

use model::Verdict;
use push_queue::{ConsumerId, Pending, QueueError};

use super::consume::Consumer;
use super::settle::all_flushed;
use super::{Channel, Done, Shared};
use crate::codec::{Method, MethodId, Response};
use crate::exception::{Code, Exception};

/// The error that closes a channel, with the method that caused it.
type Failure = Option<(Exception, MethodId)>;

/// The stages of a channel's life.
pub(super) enum Phase {
    Open,
    /// The channel waits for its job, and for its messages to be stored.
    Draining(Failure),
    /// The channel waits for its queues.
    Releasing(Failure),
    /// The server has sent `channel.close`.
    AwaitingCloseOk,
    Finished,
}

impl Channel {
    pub(crate) fn is_finished(&self) -> bool {
        matches!(self.phase, Phase::Finished)
    }

    /// Returns true if the client may open a new channel with this number.
    pub(crate) fn is_closed_by_both(&self) -> bool {
        self.is_finished() || (matches!(self.phase, Phase::AwaitingCloseOk) && self.is_closed_by_client)
    }

    /// Closes the channel or the connection because of an error.
    pub(super) fn fail(&mut self, shared: &mut Shared, exception: Exception, id: MethodId) {
        if exception.closes_connection() {
            shared.connection_error.get_or_insert((exception, id));
            return self.begin_closing(shared, None);
        }
        self.begin_closing(shared, Some((exception, id)));
    }

    pub(super) fn begin_closing(&mut self, shared: &mut Shared, failure: Failure) {
        match &mut self.phase {
            Phase::Open => self.phase = Phase::Draining(failure),
            Phase::Draining(first @ None) => *first = failure,
            _ => {}
        }
        self.discard_input(shared);
    }

    pub(super) fn receive_while_closing(&mut self, shared: &mut Shared, method: &Method) {
        match (&self.phase, method) {
            (Phase::AwaitingCloseOk, Method::ChannelCloseOk) => self.phase = Phase::Finished,
            (Phase::AwaitingCloseOk, Method::ChannelClose) => {
                shared.output.method(self.number, Response::Ok(MethodId::CHANNEL_CLOSE));
            }
            _ => {}
        }
    }

    pub(super) fn continue_closing(&mut self, shared: &mut Shared) {
        let is_idle = self.running.is_none() && self.backlog.is_empty() && !self.is_committing();
        match self.phase {
            Phase::Open if shared.is_closing && is_idle => self.begin_closing(shared, None),
            Phase::AwaitingCloseOk if shared.is_closing => self.phase = Phase::Finished,
            _ => {}
        }
        let is_drained = self.running.is_none() && (self.confirms.is_empty() || shared.is_abandoned);
        if let (Phase::Draining(failure), true) = (&mut self.phase, is_drained) {
            self.phase = Phase::Releasing(failure.take());
            self.abandon_confirms(shared);
            self.await_deliveries(shared);
        }
    }

    /// Withdraws all credit, and waits for the deliveries that are on their way. They must return to their queues with
    /// the others, or the next consumer would get later messages first.
    fn await_deliveries(&mut self, shared: &mut Shared) {
        self.grant_credit(shared);
        let ask = |consumer: &Consumer| shared.queues().await_deliveries(&consumer.source.readable);
        let replies = self.consumers.values().map(ask).collect();
        self.start(shared, MethodId::CHANNEL_CLOSE, false, after(replies, Done::Quiet));
    }

    pub(super) fn release(&mut self, shared: &mut Shared) {
        self.roll_back(shared).ok(); // there may be no transaction
        self.stop_consuming_replies(shared);
        // The messages return before the consumers leave, so that a successor gets them in their order.
        self.requeue_all(Verdict::Release);
        let mut consumers = Vec::new();
        while let Some(id) = self.consumers.keys().next().copied() {
            consumers.extend(self.remove_consumer(shared, id).map(|consumer| (consumer.source.id(), id)));
        }
        self.send_verdicts(shared).ok(); // a release needs no permission
        let queues = shared.queues();
        let unsubscribe = |(queue, id): (_, ConsumerId)| queues.unsubscribe(queue, id);
        let replies: Vec<Pending> = consumers.into_iter().map(unsubscribe).collect();
        let unflushed = std::mem::take(&mut self.unflushed).into_iter().filter(|_| !shared.is_abandoned);
        let flushes = unflushed.map(|queue| queues.flush(queue)).collect();
        self.start(shared, MethodId::CHANNEL_CLOSE, false, async {
            let flushed = all_flushed(flushes).await;
            after(replies, Done::Closed(flushed.err())).await
        });
    }

    pub(super) fn closed(&mut self, shared: &mut Shared, unflushed: Option<QueueError>) {
        if let Some(error) = unflushed {
            // The client may have closed the channel already, so only the connection can carry the error.
            let reason = format!("the acknowledgements of channel {} may not be stored: {error}", self.number);
            shared.connection_error.get_or_insert((Code::InternalError.because(reason), MethodId::CHANNEL_CLOSE));
            self.phase = Phase::Finished;
            return;
        }
        if let Phase::Releasing(Some((exception, id))) = std::mem::replace(&mut self.phase, Phase::Finished) {
            shared.output.method(self.number, Response::Close(&exception, id));
            self.phase = Phase::AwaitingCloseOk;
        }
        if self.is_closed_by_client {
            shared.output.method(self.number, Response::Ok(MethodId::CHANNEL_CLOSE));
        }
    }
}

/// Waits for replies. A failure changes nothing, because the gateway keeps its state until the queue is back.
async fn after(replies: Vec<Pending>, done: Done) -> Result<Done, Exception> {
    for reply in replies {
        reply.await.ok();
    }
    Ok(done)
}
