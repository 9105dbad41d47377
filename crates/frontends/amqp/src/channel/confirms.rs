//! Tracks published messages until all their copies are stored, and confirms them in order.

use std::collections::VecDeque;

use push_queue::QueueError;
use queues::Routed;

use super::{Channel, Shared};
use crate::codec::{MethodId, Response};
use crate::exception::{Code, Exception};
use crate::limits::OVERHEAD_BYTES;

/// A ticket has the channel above these bits, and the message's number in them.
const NUMBER_BITS: u32 = 48;

/// The published messages of a channel whose results are not reported yet.
#[derive(Default)]
pub(super) struct Confirms {
    /// The number of messages whose results are reported.
    reported: u64,
    unreported: VecDeque<Unconfirmed>,
    /// The value of `reported` when the client enabled confirms.
    enabled_at: Option<u64>,
}

struct Unconfirmed {
    missing_copies: usize,
    extra_copies: usize,
    bytes: usize,
    /// True if a deleted queue counts as an error.
    has_list: bool,
    error: Option<QueueError>,
}

impl Unconfirmed {
    fn release(&self, shared: &mut Shared) {
        shared.unconfirmed_bytes -= self.bytes;
        shared.extra_copies -= self.extra_copies;
    }
}

pub(crate) fn channel_of_ticket(ticket: u64) -> u16 {
    (ticket >> NUMBER_BITS) as u16
}

impl Confirms {
    pub(super) fn is_empty(&self) -> bool {
        self.unreported.is_empty()
    }

    pub(super) fn are_enabled(&self) -> bool {
        self.enabled_at.is_some()
    }

    /// Notes the result of one copy. A deleted queue needs no copy.
    pub(super) fn note(&mut self, ticket: u64, result: Result<(), QueueError>) {
        let position = (ticket & ((1 << NUMBER_BITS) - 1)).checked_sub(self.reported);
        let Some(message) = position.and_then(|position| self.unreported.get_mut(position as usize)) else { return };
        message.missing_copies -= 1;
        match result {
            Ok(()) => {}
            Err(QueueError::Deleted) if !message.has_list => {}
            Err(QueueError::Full) if message.error.is_some() => {}
            Err(error) => message.error = Some(error),
        }
    }
}

impl Channel {
    pub(super) fn enable_confirms(&mut self) -> Result<(), Exception> {
        if self.transaction.is_some() {
            return Err(Code::PreconditionFailed.because("cannot switch from tx to confirm mode"));
        }
        self.confirms.enabled_at.get_or_insert(self.confirms.reported);
        Ok(())
    }

    /// Stops waiting for the results of messages, whose client has left.
    pub(super) fn abandon_confirms(&mut self, shared: &mut Shared) {
        self.confirms.reported += self.confirms.unreported.len() as u64;
        self.confirms.unreported.drain(..).for_each(|message| message.release(shared));
    }

    /// Adds a message, and returns the ticket for its copies.
    pub(super) fn await_confirm(&mut self, shared: &mut Shared, routed: &Routed, bytes: usize) -> u64 {
        let (copies, has_list) = (routed.copies(), routed.has_list());
        let (confirms, bytes) = (&mut self.confirms, bytes + (copies + 1) * OVERHEAD_BYTES);
        let extra_copies = copies.saturating_sub(1);
        shared.unconfirmed_bytes += bytes;
        shared.extra_copies += extra_copies;
        confirms.unreported.push_back(Unconfirmed {
            missing_copies: copies,
            extra_copies,
            bytes,
            has_list,
            error: None,
        });
        u64::from(self.number) << NUMBER_BITS | (confirms.reported + confirms.unreported.len() as u64 - 1)
    }

    /// Reports the results that are complete. One frame confirms consecutive messages.
    pub(super) fn send_confirms(&mut self, shared: &mut Shared) {
        let mut stored = 0;
        while let Some(message) = self.confirms.unreported.pop_front_if(|message| message.missing_copies == 0) {
            message.release(shared);
            if message.error.is_some() {
                self.confirm(shared, std::mem::take(&mut stored), true);
            }
            self.confirms.reported += 1;
            match (message.error, &mut self.transaction) {
                (None, _) => stored += 1,
                (Some(_), _) if self.confirms.are_enabled() => self.confirm(shared, 1, false),
                (Some(error), Some(transaction)) => transaction.error = Some(error),
                // The application has asked for this with the queue's arguments, and the queue logs it.
                (Some(QueueError::Full), None) => {}
                // Without confirms, only an error can tell the client.
                (Some(error), None) => {
                    let exception = Code::PreconditionFailed.because(format!("a message was not stored: {error}"));
                    self.fail(shared, exception, MethodId::PUBLISH);
                }
            }
        }
        self.confirm(shared, stored, true);
    }

    /// Confirms the last `count` reported messages, if the client has asked for confirms.
    fn confirm(&self, shared: &mut Shared, count: u64, is_stored: bool) {
        if let Some(enabled_at) = self.confirms.enabled_at.filter(|_| count > 0) {
            let tag = self.confirms.reported - enabled_at;
            shared.output.method(self.number, Response::Confirm { tag, is_multiple: count > 1, is_stored });
        }
    }
}
