//! The unacknowledged messages of a channel, and the client's verdicts on them.

use model::Verdict;
use push_queue::{ConsumerId, QueueId};

use super::{Channel, Shared};
use crate::exception::{Code, Exception};

/// Deleted queues are removed from `Channel::unflushed` whenever its size reaches a multiple of this.
const PRUNE_INTERVAL: usize = 1000;

/// A message that the client holds.
#[derive(Clone, Copy)]
pub(super) struct Unacknowledged {
    queue: QueueId,
    offset: i64,
    /// `None` for `basic.get`.
    consumer: Option<ConsumerId>,
}

impl Channel {
    /// Notes that the client gets a message, and returns its delivery tag.
    pub(super) fn hold(&mut self, queue: QueueId, offset: i64, no_ack: bool, consumer: Option<ConsumerId>) -> u64 {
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
        while let Some((&tag, &message)) = self.unacknowledged.range(tags.clone()).next() {
            self.unacknowledged.remove(&tag);
            match &mut self.transaction {
                Some(transaction) => transaction.verdicts.push((tag, message, verdict)),
                None => self.end_hold(message, verdict),
            }
        }
        Ok(())
    }

    /// Returns all unacknowledged messages to their queues.
    pub(super) fn release_all(&mut self) {
        std::mem::take(&mut self.unacknowledged).into_values().for_each(|it| self.end_hold(it, Verdict::Release));
    }

    pub(super) fn end_hold(&mut self, message: Unacknowledged, verdict: Verdict) {
        if let Some(consumer) = message.consumer {
            self.prefetched -= 1;
            self.consumers.entry(consumer).and_modify(|consumer| consumer.unacknowledged -= 1);
        }
        self.add_verdict(message.queue, message.offset, verdict);
    }

    pub(super) fn add_verdict(&mut self, queue: QueueId, offset: i64, verdict: Verdict) {
        self.verdicts.entry((queue, verdict)).or_default().push(offset);
    }

    pub(super) fn send_verdicts(&mut self, shared: &Shared) {
        while let Some(((queue, verdict), offsets)) = self.verdicts.pop_first() {
            shared.queues().settle(queue, offsets, verdict);
            let is_new = self.unflushed.insert(queue);
            if is_new && self.unflushed.len().is_multiple_of(PRUNE_INTERVAL) {
                let topology = shared.queues().topology();
                self.unflushed.retain(|queue| topology.queue_by_id(*queue).is_some());
            }
        }
    }
}
