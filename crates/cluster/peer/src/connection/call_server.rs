//! Runs the calls that the other broker makes on this connection. Urgent and bulk calls each have a *lane*: a priority
//! class with its own queues and limits.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::StreamExt;
use futures::future::{AbortHandle, Abortable, Aborted};
use futures::stream::FuturesUnordered;

use crate::frame::{FrameType, Violation, charge};
use crate::{BoxFuture, Identity, MAX_MESSAGE_BYTES, MAX_URGENT_BYTES, Message, Service, Urgency};

/// The maximum number of bulk calls of one kind from one broker that run concurrently. With one limit for all kinds, calls
/// that wait for a commit could block the Raft messages that the commit needs.
const MAX_BULK_AT_ONCE: usize = 256;

/// Bytes of bulk replies that may wait to be sent. Above this limit bulk calls pause.
const MAX_REPLY_BYTES: usize = 32 << 20;

/// The maximum length of the error message with which a service rejects a call.
const MAX_WORDS_BYTES: usize = 4 << 10;

/// The calls of the other broker: running, waiting for their turn, or answered and not sent yet.
pub(crate) struct CallServer {
    service: Arc<dyn Service>,
    /// The flow-control windows that this broker has granted: the maximum bytes of unanswered calls, by lane.
    windows: [usize; 2],
    /// Bytes of the calls without a reply, by lane.
    taken_bytes: [usize; 2],
    calls: BTreeMap<u64, PendingCall>,
    /// The running calls, by lane. Some may be aborted already.
    running: [FuturesUnordered<Abortable<BoxFuture<Served>>>; 2],
    /// The bulk calls, by kind.
    bulk: BTreeMap<u8, BulkCalls>,
    replies: [VecDeque<Reply>; 2],
    reply_bytes: usize,
}

/// The bulk calls of one kind.
#[derive(Default)]
struct BulkCalls {
    running: usize,
    /// The calls that wait for their turn: number and body.
    held: VecDeque<(u64, Bytes)>,
}

/// The number of a call, and the service's result.
type Served = (u64, Result<Message, String>);

/// A call of the other broker that has no reply yet.
struct PendingCall {
    lane: Urgency,
    kind: u8,
    charge: usize,
    /// The means to abort the call. `None` while the call waits for its turn.
    abort: Option<AbortHandle>,
}

/// A reply, or a rejection, for the caller.
pub(crate) struct Reply {
    pub(crate) call: u64,
    pub(crate) frame_type: FrameType,
    pub(crate) message: Message,
}

impl CallServer {
    pub(crate) fn new(service: Arc<dyn Service>, windows: [usize; 2]) -> Self {
        CallServer {
            service,
            windows,
            taken_bytes: [0; 2],
            calls: BTreeMap::new(),
            running: Default::default(),
            bulk: BTreeMap::new(),
            replies: Default::default(),
            reply_bytes: 0,
        }
    }

    /// Accepts a call from the other broker. An urgent call starts immediately, and a bulk call is queued.
    ///
    /// # Errors
    /// If the caller exceeds the agreed window, or uses a call number twice.
    pub(crate) fn take(
        &mut self,
        from: &Identity,
        (call, kind): (u64, u8),
        lane: Urgency,
        body: Bytes,
    ) -> Result<(), Violation> {
        let charge = charge(body.len());
        let taken_bytes = &mut self.taken_bytes[lane as usize];
        let is_only = *taken_bytes == 0; // a call that is longer than the window may come alone
        *taken_bytes += charge;
        if *taken_bytes > self.windows[lane as usize] && !is_only {
            return Err(Violation::Window);
        }
        if self.calls.insert(call, PendingCall { lane, kind, charge, abort: None }).is_some() {
            return Err(Violation::OutOfPlace);
        }
        match lane {
            Urgency::Urgent => self.begin(from, call, kind, body),
            Urgency::Bulk => self.bulk.entry(kind).or_default().held.push_back((call, body)),
        }
        Ok(())
    }

    /// Aborts a call that the caller has cancelled.
    pub(crate) fn cancel(&mut self, call: u64) {
        if let Some(PendingCall { abort: Some(abort), .. }) = self.remove(call) {
            abort.abort();
        }
    }

    /// Polls all running calls, and returns true if any has produced a reply. Bulk calls pause while too many replies
    /// wait to be sent. Sending those replies triggers the next poll.
    pub(crate) fn poll(&mut self, from: &Identity, cx: &mut Context<'_>) -> bool {
        let mut answered = false;
        while let Poll::Ready(Some(done)) = self.running[Urgency::Urgent as usize].poll_next_unpin(cx) {
            answered |= self.finish(done);
        }
        while self.reply_bytes < MAX_REPLY_BYTES {
            self.begin_held(from); // before each poll, since nothing else wakes a call that has only begun
            match self.running[Urgency::Bulk as usize].poll_next_unpin(cx) {
                Poll::Ready(Some(done)) => answered |= self.finish(done),
                Poll::Ready(None) | Poll::Pending => break,
            }
        }
        answered
    }

    /// Queues the reply of a call that has ended. Returns false if the call was cancelled, and so gets no reply.
    fn finish(&mut self, ended: Result<Served, Aborted>) -> bool {
        match ended {
            Ok((call, result)) => {
                self.reply(call, result);
                true
            }
            Err(Aborted) => false,
        }
    }

    /// Returns the next reply of a lane.
    pub(crate) fn next_reply(&mut self, lane: Urgency) -> Option<Reply> {
        let reply = self.replies[lane as usize].pop_front()?;
        if lane == Urgency::Bulk {
            self.reply_bytes -= reply.message.bytes();
        }
        Some(reply)
    }

    /// Returns true if no calls and no replies are left.
    pub(crate) fn is_empty(&self) -> bool {
        self.calls.is_empty() && self.replies.iter().all(VecDeque::is_empty)
    }

    /// Frees the room that a call takes. Returns `None` if it was answered or cancelled already.
    fn remove(&mut self, call: u64) -> Option<PendingCall> {
        let pending = self.calls.remove(&call)?;
        self.taken_bytes[pending.lane as usize] -= pending.charge;
        if pending.lane == Urgency::Bulk {
            let of_kind = self.bulk.entry(pending.kind).or_default();
            match pending.abort {
                Some(_) => of_kind.running -= 1,
                None => of_kind.held.retain(|(held, _)| *held != call),
            }
        }
        Some(pending)
    }

    fn begin_held(&mut self, from: &Identity) {
        let mut bulk = std::mem::take(&mut self.bulk);
        for (kind, of_kind) in &mut bulk {
            while of_kind.running < MAX_BULK_AT_ONCE
                && let Some((call, body)) = of_kind.held.pop_front()
            {
                of_kind.running += 1;
                self.begin(from, call, *kind, body);
            }
        }
        self.bulk = bulk;
    }

    /// Starts a call. [`poll`](Self::poll) runs it.
    fn begin(&mut self, from: &Identity, call: u64, kind: u8, body: Bytes) {
        let served = self.service.serve(from, kind, body);
        let (abort, registration) = AbortHandle::new_pair();
        let numbered: BoxFuture<Served> = Box::pin(async move { (call, served.await) });
        let Some(taken) = self.calls.get_mut(&call) else { return };
        taken.abort = Some(abort);
        self.running[taken.lane as usize].push(Abortable::new(numbered, registration));
    }

    fn reply(&mut self, call: u64, result: Result<Message, String>) {
        let Some(PendingCall { lane, .. }) = self.remove(call) else { return };
        let bytes = result.as_ref().map_or(0, Message::bytes);
        let failure = |words: &str| {
            let words = &words[..words.floor_char_boundary(MAX_WORDS_BYTES)];
            (FrameType::Failure, Message::from(Bytes::copy_from_slice(words.as_bytes())))
        };
        let (frame_type, message) = match result {
            Ok(_) if bytes > MAX_MESSAGE_BYTES => failure(&format!("the reply of {bytes} bytes is too long")),
            Ok(message) => (FrameType::Reply, message),
            Err(words) => failure(&words),
        };
        let bytes = message.bytes();
        // A long reply takes the bulk lane, even if its call was urgent.
        let lane = if bytes > MAX_URGENT_BYTES { Urgency::Bulk } else { lane };
        if lane == Urgency::Bulk {
            self.reply_bytes += bytes;
        }
        self.replies[lane as usize].push_back(Reply { call, frame_type, message });
    }
}

#[cfg(test)]
mod tests;
