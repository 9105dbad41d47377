//! Answers the requests of gateways, in order.

use super::dispatch::Pause;
use super::{Origin, Queue, Stats};
use crate::protocol::{Consumer, QueueError, Reply, Request};

impl Queue {
    /// Answers requests. Call it after [`Queue::serve`], so that counts omit expired messages.
    pub(super) fn answer_requests(&mut self, now_ms: i64) -> Result<(), Pause> {
        while !self.must_be_deleted
            && let Some((origin, request)) = self.requests.front().cloned()
        {
            match request {
                Request::Flush => self.saving.reply_when_saved(origin, Reply::default()),
                Request::Lease(request) => self.add_poll(origin, request, now_ms),
                Request::ChangeLeases(changes) => self.change_leases(origin, changes, now_ms),
                request => {
                    let result = self.answer(origin, request, now_ms)?;
                    self.reply(origin, result);
                }
            }
            self.requests.pop_front();
            self.serve(now_ms)?;
        }
        Ok(())
    }

    fn answer(&mut self, origin: Origin, request: Request, now_ms: i64) -> Result<Result<Reply, QueueError>, Pause> {
        let Stats { ready, held, delayed, consumers, .. } = self.stats();
        let mut reply =
            Reply { ready, held, delayed, consumers, push_end: self.direction.push_end(), ..Reply::default() };
        match request {
            Request::Subscribe(consumer @ Consumer { is_waiter, .. }) => match self
                .consumers
                .subscribe(origin.gateway, consumer)
            {
                Ok(seniority) => (reply.seniority, self.had_consumer) = (seniority, self.had_consumer || !is_waiter),
                Err(error) => return Ok(Err(error)),
            },
            // Its subscription may have waited before it.
            Request::Unsubscribe(consumer) => self.consumers.remove((origin.gateway, consumer)),
            Request::Take => {
                self.last_use_ms = now_ms;
                if let Some(entry) = self.ready.peek().filter(|_| !self.waits_for_unreadable()) {
                    reply.delivery = Some(self.hold(entry, origin.gateway)?);
                    reply.ready -= 1;
                } else if let Err(error) = self.check_readable() {
                    return Ok(Err(error));
                }
            }
            Request::Select(selection) => match self.select(origin.gateway, &selection, now_ms)? {
                Ok(selected) => reply.selected = selected,
                Err(error) => return Ok(Err(error)),
            },
            Request::Count { is_use: true } => self.last_use_ms = now_ms,
            Request::Purge => self.purge_with_ids(),
            Request::Clear => {
                for offset in Vec::from_iter(self.held.keys().copied()) {
                    self.finish(offset);
                }
                self.purge_with_ids();
            }
            Request::Seek(offset) => self.seek(offset, now_ms),
            Request::Delete { if_unused: true, .. } if reply.consumers > 0 => return Ok(Err(QueueError::InUse)),
            Request::Delete { if_empty: true, .. } if self.stats().messages() > self.held.len() as u64 => {
                return Ok(Err(QueueError::NotEmpty));
            }
            Request::Delete { .. } => self.must_be_deleted = true,
            Request::Withdraw(token) => self.withdraw(token),
            Request::Lease(_)
            | Request::ChangeLeases(_)
            | Request::Count { .. }
            | Request::Flush
            | Request::Extend(_) => {}
        }
        Ok(Ok(reply))
    }

    /// Discards the ready messages, and the ids by which repeated messages are recognized.
    fn purge_with_ids(&mut self) {
        self.purge();
        self.expire_ids(i64::MAX);
        self.saving.hurry();
    }
}
