//! The unacknowledged messages of a channel, and the client's verdicts on them.

use std::ops::RangeInclusive;
use std::sync::Arc;

use model::Verdict;
use push_queue::{ConsumerId, Pending, QueueError};
use queues::Readable;

use super::{Channel, Shared};
use crate::exception::{Code, Exception};

/// Deleted queues are removed from `Channel::unflushed` whenever its size reaches a multiple of this.
const PRUNE_INTERVAL: usize = 1000;

/// A message that the client holds.
pub(super) struct Unacknowledged {
    queue: Arc<Readable>,
    offset: i64,
    /// `None` for `basic.get`.
    consumer: Option<ConsumerId>,
}

impl Channel {
    /// Notes that the client gets a message, and returns its delivery tag.
    pub(super) fn hold(
        &mut self,
        queue: Arc<Readable>,
        offset: i64,
        no_ack: bool,
        consumer: Option<ConsumerId>,
    ) -> u64 {
        self.last_tag += 1;
        if no_ack {
            self.add_verdict(queue, offset, Verdict::Accept);
        } else {
            self.unacknowledged.insert(self.last_tag, Unacknowledged { queue, offset, consumer });
            self.prefetched += usize::from(consumer.is_some());
        }
        self.last_tag
    }

    pub(super) fn settle(&mut self, tag: u64, is_multiple: bool, verdict: Verdict) -> Result<(), Exception> {
        let tags = match (tag, is_multiple) {
            (0, true) => 0..=u64::MAX,
            _ if !self.unacknowledged.contains_key(&tag) => {
                return Err(Code::PreconditionFailed.because(format!("unknown delivery tag {tag}")));
            }
            (_, true) => 0..=tag,
            (_, false) => tag..=tag,
        };
        while let Some((tag, message)) = self.take_unacknowledged(tags.clone()) {
            match &mut self.transaction {
                Some(transaction) => transaction.verdicts.push((tag, message, verdict)),
                None => self.end_hold(message, verdict),
            }
        }
        Ok(())
    }

    fn take_unacknowledged(&mut self, tags: RangeInclusive<u64>) -> Option<(u64, Unacknowledged)> {
        self.unacknowledged.extract_if(tags, |_, _| true).next()
    }

    /// Returns all unacknowledged messages to their queues.
    pub(super) fn requeue_all(&mut self, verdict: Verdict) {
        std::mem::take(&mut self.unacknowledged).into_values().for_each(|it| self.end_hold(it, verdict));
    }

    pub(super) fn end_hold(&mut self, message: Unacknowledged, verdict: Verdict) {
        if let Some(consumer) = message.consumer {
            self.prefetched -= 1;
            self.consumers.entry(consumer).and_modify(|consumer| consumer.unacknowledged -= 1);
        }
        self.add_verdict(message.queue, message.offset, verdict);
    }

    pub(super) fn add_verdict(&mut self, queue: Arc<Readable>, offset: i64, verdict: Verdict) {
        self.verdicts.entry((queue.queue().id(), verdict)).or_insert((queue, Vec::new())).1.push(offset);
    }

    /// Sends all verdicts. Fails if the client has lost the permission for one of them.
    pub(super) fn send_verdicts(&mut self, shared: &Shared) -> Result<(), Exception> {
        let mut result = Ok(());
        while let Some(((queue, verdict), (readable, offsets))) = self.verdicts.pop_first() {
            result = result.and(shared.queues().settle(&readable, offsets, verdict));
            let is_new = self.unflushed.insert(queue);
            if is_new && self.unflushed.len().is_multiple_of(PRUNE_INTERVAL) {
                let topology = shared.queues().topology();
                self.unflushed.retain(|queue| topology.queue_by_id(*queue).is_some());
            }
        }
        Ok(result?)
    }
}

/// Waits for the flushes of queues. A deleted queue has nothing to store.
pub(super) async fn all_flushed(flushes: Vec<Pending>) -> Result<(), QueueError> {
    for flush in flushes {
        match flush.await {
            Ok(_) | Err(QueueError::Deleted) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
