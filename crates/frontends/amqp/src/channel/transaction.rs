//! Transactions. As in RabbitMQ, a commit is not atomic across queues. Its messages are stored before its
//! acknowledgements take effect, so a failure in between causes duplicates, and no loss.

use std::collections::VecDeque;

use model::Verdict;
use push_queue::QueueError;
use queues::Traffic;

use super::settle::{Unacknowledged, all_flushed};
use super::{Channel, Done, Shared};
use crate::codec::{MethodId, Publish};
use crate::exception::{Code, Exception};
use crate::limits::OVERHEAD_BYTES;

const COMMIT: MethodId = MethodId(90, 20);

/// The open transaction of a channel.
#[derive(Default)]
pub(super) struct Transaction {
    pub(super) publishes: VecDeque<Publish>,
    /// The verdicts, each with its delivery tag.
    pub(super) verdicts: Vec<(u64, Unacknowledged, Verdict)>,
    /// True while a commit waits for its messages to be stored.
    is_committing: bool,
    /// The reason why one of them was not stored.
    pub(super) error: Option<QueueError>,
}

impl Channel {
    pub(super) fn begin_transactions(&mut self) -> Result<(), Exception> {
        if self.confirms.are_enabled() {
            return Err(Code::PreconditionFailed.because("cannot switch from confirm to tx mode"));
        }
        self.transaction.get_or_insert_default();
        Ok(())
    }

    pub(super) fn is_committing(&self) -> bool {
        self.transaction.as_ref().is_some_and(|transaction| transaction.is_committing)
    }

    pub(super) fn begin_commit(&mut self) -> Result<(), Exception> {
        self.transaction.as_mut().ok_or_else(not_transactional)?.is_committing = true;
        Ok(())
    }

    /// Routes the messages of a commit, as far as the connection has room for their copies. Finishes it once they are stored.
    pub(super) fn continue_commit(&mut self, shared: &mut Shared) {
        while let Some(publishes) = self.transaction.as_mut().map(|it| &mut it.publishes).filter(|it| !it.is_empty()) {
            let Some(publish) = publishes.pop_front_if(|_| shared.may_publish()) else {
                self.waits_to_publish = true;
                return;
            };
            shared.incomplete_bytes -= publish.size_bytes() + OVERHEAD_BYTES;
            if let Err(exception) = self.route(shared, &publish) {
                return self.fail(shared, exception, COMMIT);
            }
            self.send_confirms(shared); // of messages without a queue
        }
        if self.confirms.is_empty() || shared.is_abandoned {
            self.finish_commit(shared);
        }
    }

    /// Applies the verdicts of a commit whose messages are stored.
    fn finish_commit(&mut self, shared: &mut Shared) {
        let Some(transaction) = &mut self.transaction else { return };
        transaction.is_committing = false;
        // An abandoned connection does not wait for its messages, so they may still fail.
        if let Some(error) = transaction.error.take().or((!self.confirms.is_empty()).then_some(QueueError::Unavailable))
        {
            return self.fail(shared, partial(&error), COMMIT);
        }
        for (_, message, verdict) in std::mem::take(&mut transaction.verdicts) {
            self.end_hold(message, verdict);
        }
        if let Err(exception) = self.send_verdicts(shared) {
            return self.fail(shared, exception, COMMIT);
        }
        let flushes = std::mem::take(&mut self.unflushed).into_iter();
        let flushes: Vec<_> = flushes.map(|queue| shared.queues().flush(queue)).collect();
        self.start(shared, COMMIT, false, async move {
            all_flushed(flushes).await.map(|()| Done::Committed).map_err(|error| partial(&error))
        });
    }

    /// Discards the messages of the transaction. Its acknowledged messages are unacknowledged again.
    pub(super) fn roll_back(&mut self, shared: &mut Shared) -> Result<(), Exception> {
        let transaction = self.transaction.as_mut().ok_or_else(not_transactional)?;
        for publish in std::mem::take(&mut transaction.publishes) {
            shared.incomplete_bytes -= publish.size_bytes() + OVERHEAD_BYTES;
            shared.queues().charge(Traffic::Sent, publish.size_bytes());
        }
        transaction.is_committing = false;
        self.unacknowledged.extend(transaction.verdicts.drain(..).map(|(tag, message, _)| (tag, message)));
        Ok(())
    }
}

fn not_transactional() -> Exception {
    Code::PreconditionFailed.because("channel is not transactional")
}

fn partial(error: &QueueError) -> Exception {
    Code::PreconditionFailed.because(format!("partial tx completion: {error}"))
}
