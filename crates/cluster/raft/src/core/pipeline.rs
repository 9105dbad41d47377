//! Sends a leader's appends (Raft's AppendEntries) to one member, several at a time.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use futures::{FutureExt, Stream, StreamExt};
use openraft::AnyError;
use openraft::LogIdOptionExt;
use openraft::errors::{RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::time::{Instant, Sleep, sleep_until};

use super::log_store::READ_BYTES;
use super::messages;
use super::peer::Peer;
use super::types::{LogId, Types, log_id};
use crate::transport::Appended;

/// Payload bytes in flight to one member, above which the next append waits. A link of 1 GB/s carries this much in 4
/// ms. The limit is checked before an append starts, so the last append may exceed it.
const MAX_BYTES_IN_FLIGHT: usize = 4 * READ_BYTES;
/// Appends in flight to one member. The next append collects everything that is written meanwhile, so more appends in
/// flight would only make each smaller.
const MAX_APPENDS_IN_FLIGHT: usize = 3;
/// How long a new commit index is held back, so that it can be sent along with the next entries. The delay affects only
/// the member's state machine. This is the shortest delay that timers support.
const COMMIT_DELAY: Duration = Duration::from_millis(1);

type Appending = AppendEntriesRequest<Types>;
/// A member's answer to one append.
pub(super) type AppendAnswer = Result<AppendResult<Types>, RPCError<Types>>;

/// Sends the appends that openraft requests, within the limits above, and returns the responses in the same order. The
/// stream ends after the first answer that is not a full success.
pub(super) struct Pipeline<'s, S> {
    peer: &'s Peer,
    requests: S,
    requests_ended: bool,
    /// An append without entries that only carries a new commit index, and the timer until it is sent.
    lingering: Option<(Appending, Pin<Box<Sleep>>)>,
    /// The appends in flight, each with its payload bytes.
    calls: FuturesOrdered<BoxFuture<'s, (usize, Sent)>>,
    /// The payload bytes of all appends in flight.
    bytes: usize,
    /// The last entry that the member has confirmed.
    acknowledged: Option<LogId>,
    ended: bool,
}

/// The response to one append. `go_on` is true if another append may follow.
struct Sent {
    answer: AppendAnswer,
    go_on: bool,
}

impl<'s, S> Pipeline<'s, S>
where
    S: Stream<Item = Appending> + Unpin,
{
    pub(super) fn new(peer: &'s Peer, requests: S) -> Self {
        let calls = FuturesOrdered::new();
        Pipeline {
            peer,
            requests,
            requests_ended: false,
            lingering: None,
            calls,
            bytes: 0,
            acknowledged: None,
            ended: false,
        }
    }

    /// Takes requests from openraft while the limits on bytes and appends leave room.
    fn fill(&mut self, context: &mut Context<'_>) {
        while !self.requests_ended && self.bytes < MAX_BYTES_IN_FLIGHT && self.calls.len() < MAX_APPENDS_IN_FLIGHT {
            match self.requests.poll_next_unpin(context) {
                Poll::Ready(Some(request)) if self.is_given_up(&request) => self.give_up(),
                Poll::Ready(Some(request)) if request.entries.is_empty() => self.linger(request),
                Poll::Ready(Some(request)) => {
                    // This append carries the newer commit index too.
                    self.lingering = None;
                    self.send(request);
                }
                Poll::Ready(None) => self.requests_ended = true,
                Poll::Pending => break,
            }
        }
        let fires = |(_, timer): &mut (_, Pin<Box<Sleep>>)| timer.poll_unpin(context).is_ready();
        // Brokers send small messages ahead of large ones. So an append without entries could overtake appends with
        // entries, and the member would lack the entry before it.
        if self.calls.is_empty()
            && (self.requests_ended || self.lingering.as_mut().is_some_and(fires))
            && let Some((request, _)) = self.lingering.take()
        {
            self.send(request);
        }
    }

    /// Returns true if the append has entries that the leader must no longer send. An unreadable entry is replaced by a
    /// blank placeholder (`LogStore::limited_get_log_entries`), which no member may store.
    fn is_given_up(&self, request: &Appending) -> bool {
        let first = request.prev_log_id.next_index();
        !request.entries.is_empty() && first < self.peer.shared.given_up()
    }

    /// Ends the stream with an error. openraft then purges the entries, and offers the state to the member.
    fn give_up(&mut self) {
        let what = AnyError::error("it lacks entries that the journal has dropped");
        let sent = Sent { answer: Err(RPCError::Unreachable(Unreachable::new(&what))), go_on: false };
        self.requests_ended = true;
        self.lingering = None;
        self.calls.push_back(Box::pin(std::future::ready((0, sent))));
    }

    /// Turns a false conflict into an "unreachable" error. A member may report a conflict at an entry that it has
    /// already acknowledged. This happens when a new connection replaces the old one, and an append overtakes the
    /// previous append. openraft would conclude that the member has lost entries.
    fn correct_conflict(&mut self, answer: AppendAnswer) -> AppendAnswer {
        match answer {
            Ok(Ok(last)) => {
                self.acknowledged = self.acknowledged.max(last);
                Ok(Ok(last))
            }
            Ok(Err(AppendError::Conflict { log_id: previous, .. })) if Some(previous) <= self.acknowledged => {
                let what = AnyError::error("an append came before the one that it follows");
                Err(RPCError::Unreachable(Unreachable::new(&what)))
            }
            other => other,
        }
    }

    /// Holds back an append without entries for [`COMMIT_DELAY`]. It replaces an earlier one that is still held back,
    /// and keeps its timer.
    fn linger(&mut self, request: Appending) {
        let timer = match self.lingering.take() {
            Some((_, timer)) => timer,
            None => Box::pin(sleep_until(Instant::now() + COMMIT_DELAY)),
        };
        self.lingering = Some((request, timer));
    }

    fn send(&mut self, request: Appending) {
        let (previous, last) = bounds(&request);
        let append = messages::append(request, &self.peer.shared);
        let (bytes, call) = match self.peer.probably_stored(&append) {
            // This takes two calls. It counts as a full window, so that no later append overtakes the second one.
            Some(count) => (MAX_BYTES_IN_FLIGHT, self.peer.append_missing(append, count).left_future()),
            None => {
                let bytes = append.entries.iter().map(|entry| entry.payload.len()).sum();
                (bytes, self.peer.append(append).right_future())
            }
        };
        self.bytes += bytes;
        self.calls.push_back(Box::pin(async move {
            let sent = match call.await {
                Ok(appended) => Sent { answer: answer(appended, previous, last), go_on: appended == Appended::All },
                Err(error) => Sent { answer: Err(error), go_on: false },
            };
            (bytes, sent)
        }));
    }
}

/// Returns the entry before an append, and its last one.
pub(super) fn bounds(request: &Appending) -> (Option<LogId>, Option<LogId>) {
    (request.prev_log_id, request.entries.last().map_or(request.prev_log_id, |entry| Some(entry.id)))
}

/// Translates a member's answer to an append with the entries after `previous`, up to `last`.
pub(super) fn answer(appended: Appended, previous: Option<LogId>, last: Option<LogId>) -> AppendAnswer {
    match (appended, previous) {
        (Appended::All, _) => Ok(Ok(last)),
        (Appended::UpTo(id), _) => Ok(Ok(id.map(log_id))),
        (Appended::Conflict, Some(log_id)) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
        (Appended::Superseded(term_vote), _) => Ok(Err(AppendError::HigherVote(messages::vote(term_vote)))),
        (Appended::Conflict, None) => {
            let what = AnyError::error("it lacks an entry before the first");
            Err(RPCError::Unreachable(Unreachable::new(&what)))
        }
    }
}

impl<S> Stream for Pipeline<'_, S>
where
    S: Stream<Item = Appending> + Unpin,
{
    type Item = AppendAnswer;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.ended {
            return Poll::Ready(None);
        }
        self.fill(context);
        match self.calls.poll_next_unpin(context) {
            Poll::Ready(Some((bytes, sent))) => {
                self.bytes -= bytes;
                self.ended = !sent.go_on;
                Poll::Ready(Some(self.correct_conflict(sent.answer)))
            }
            Poll::Ready(None) if self.requests_ended => Poll::Ready(None),
            _ => Poll::Pending,
        }
    }
}
