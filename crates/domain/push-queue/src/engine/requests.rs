//! Answers the requests of gateways, in order.

use std::cmp::Reverse;

use super::dispatch::Pause;
use super::{Origin, Queue};
use crate::protocol::{Event, QueueError, Reply, Request};

impl Queue {
    /// Answers requests. Call it after [`Queue::dispatch`], so that counts omit expired messages.
    pub(super) fn answer_requests(&mut self, now_ms: i64) -> Result<(), Pause> {
        while !self.must_be_deleted
            && let Some((origin, request)) = self.requests.front().cloned()
        {
            match request {
                Request::Flush => self.saving.flush(origin),
                request => {
                    let result = self.answer(origin, request, now_ms)?;
                    self.send(origin, Event::Reply { id: origin.id, result });
                }
            }
            self.requests.pop_front();
            self.dispatch(now_ms)?;
        }
        Ok(())
    }

    fn answer(&mut self, origin: Origin, request: Request, now_ms: i64) -> Result<Result<Reply, QueueError>, Pause> {
        let mut reply = Reply {
            ready: self.length() + self.count_unreadable(0),
            consumers: self.consumers.len() as u64,
            ..Reply::default()
        };
        match request {
            Request::Subscribe(consumer) => match self.consumers.subscribe(origin.gateway, consumer) {
                Ok(seniority) => (reply.seniority, self.had_consumer) = (seniority, true),
                Err(error) => return Ok(Err(error)),
            },
            Request::Take => {
                self.last_use_ms = now_ms;
                if let Some(&Reverse(entry)) = self.ready.peek().filter(|_| !self.waits_for_unreadable()) {
                    reply.delivery = Some(self.hold(entry, origin.gateway)?);
                    reply.ready -= 1;
                } else if reply.ready > 0 {
                    let reason = format!("its next message can't be read: {}", self.read_error);
                    return Ok(Err(QueueError::NotStored(reason)));
                }
            }
            Request::Count { is_use: true } => self.last_use_ms = now_ms,
            Request::Purge => {
                self.purge();
                self.saving.hurry();
            }
            Request::Seek(offset) => self.seek(offset, now_ms),
            Request::Delete { if_unused: true, .. } if reply.consumers > 0 => return Ok(Err(QueueError::InUse)),
            Request::Delete { if_empty: true, .. } if reply.ready + self.stats().dead > 0 => {
                return Ok(Err(QueueError::NotEmpty));
            }
            Request::Delete { .. } => self.must_be_deleted = true,
            Request::Count { .. } | Request::Unsubscribe(_) | Request::Flush | Request::Extend(_) => {}
        }
        Ok(Ok(reply))
    }
}
