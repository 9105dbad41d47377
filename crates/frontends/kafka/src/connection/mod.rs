//! One client connection: reads requests, starts their handlers, and writes the responses.
//!
//! Requests are handled one after another, as in Kafka. Produce is the exception: its requests are queued in order and
//! answered later, so that the appends of several requests share a write to the journal. Responses leave in the order
//! of the requests.
//!
//! A connection is one task. Its memory is bounded by [`MAX_IN_FLIGHT`] requests, the response being written, and the
//! [budget](access::Budget) that all connections share.
//!
//! | module | job |
//! |---|---|
//! | `serve`, `threads` | starts the task of a connection; the threads that serve connections |
//! | `request_reader`, `stream` | reads requests; writes responses, with `sendfile` for records on plain sockets |
//! | `login` | carries the messages of a SASL login |
//! | `state` | the client, as handlers know it |
//! | `redirects` | detects a client that mistakes this broker for another one |

pub(crate) mod login;
pub(crate) mod redirects;
pub(crate) mod request_reader;
pub(crate) mod serve;
pub(crate) mod state;
pub(crate) mod stream;
pub(crate) mod threads;

use std::collections::VecDeque;
use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::time::Duration;

use access::{Accepted, Share, WaitError};
use broker_core::Broker;
use bytes::{Buf, Bytes};
use futures::FutureExt;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, sleep_until};
use wire::{ApiKey, Frame};

use crate::connection::request_reader::{RequestReader, idle_time};
use crate::connection::state::KafkaPeer;
use crate::connection::stream::ClientStream;
use crate::connection::threads::ThreadAssignment;
use crate::front_end::Kafka;
use crate::request::dispatch;
use crate::request::error::Close;
use crate::request::response::{EncodedResponse, PendingResponse, StartedRequest};

/// The maximum number of produce requests in flight on one connection. Clients that need ordering send at most 5
/// (`max.in.flight.requests.per.connection`).
const MAX_IN_FLIGHT: usize = 16;

/// The minimum time between two reauthentications on a connection, as in Kafka. An earlier one is rejected.
const MIN_LOGIN_INTERVAL: Duration = Duration::from_secs(1);

/// The size up to which responses that are ready are joined in one write.
const JOINED_BYTES: usize = 64 * 1024;

/// The state of a client's connection, without its socket.
pub(crate) struct Connection {
    broker: Arc<Broker>,
    /// Shared with the requests in flight. A login changes a copy.
    peer: Arc<KafkaPeer>,
    inbox: RequestReader,
    in_flight: VecDeque<InFlight>,
    /// The time until which the client is throttled by a quota.
    muted_until: Option<Instant>,
    /// `None` until the client has logged in.
    login: Option<Login>,
    accepted: Accepted,
}

/// The times of a connection's login.
#[derive(Clone, Copy)]
struct Login {
    /// The time of the last reauthentication.
    renewed: Option<Instant>,
    /// The time after which the client must log in again.
    expires: Option<Instant>,
}

/// The reason why `serve` returns.
pub(crate) enum End {
    /// The connection is closed: the client has left, or has sent a request for which Kafka closes the connection.
    Over,
    /// The connection must continue on another thread.
    Moves,
}

/// A request in flight, with its share of the memory budget.
struct InFlight {
    response: PendingResponse,
    _share: Share,
}

impl Connection {
    pub(crate) fn new(kafka: &Arc<Kafka>, accepted: Accepted) -> Self {
        let broker = kafka.broker.clone();
        let inbox = RequestReader::new(&broker.config(), broker.access.budget.clone());
        let peer = Arc::new(KafkaPeer::new(kafka.clone(), accepted.peer().clone()));
        Connection { broker, peer, inbox, in_flight: VecDeque::new(), muted_until: None, login: None, accepted }
    }

    /// Serves the client until the connection ends, or until it must move to another thread. It moves between two
    /// requests.
    pub(crate) async fn serve<S>(&mut self, stream: &mut S, thread: &ThreadAssignment) -> End
    where
        S: ClientStream,
    {
        let broker = self.broker.clone();
        let result = tokio::select! {
            biased;
            () = broker.stop.requested() => return End::Over,
            result = self.run(stream, thread) => result,
        };
        match result {
            Ok(end) => return end,
            Err(Close::Gone) => {}
            Err(err @ (Close::Login(_) | Close::LoginTooSlow | Close::LoginExpired | Close::NotLoggedIn(_))) => {
                self.accepted.log_rejection(&err.to_string())
            }
            Err(err @ Close::Idle) => tracing::info!(client = %self.peer.address, reason = %err, "connection closed"),
            Err(err) => self.broker.access.warn_of_close(self.peer.address, &err.to_string()),
        }
        End::Over
    }

    async fn run<S>(&mut self, stream: &mut S, thread: &ThreadAssignment) -> Result<End, Close>
    where
        S: ClientStream,
    {
        if self.peer.listener.has_login && self.login.is_none() {
            self.log_in(stream, None).await?;
        }
        loop {
            if let Some(until) = self.muted_until.take() {
                self.wait_while_muted(stream, until).await?;
            }
            if thread.must_move() && self.in_flight.is_empty() {
                return Ok(End::Moves);
            }
            if let Some(err) = self.peer.redirects.reason_to_close() {
                self.answer_all(stream).await?;
                return Err(err);
            }
            let is_busy = !self.in_flight.is_empty();
            let is_full = self.in_flight.len() >= MAX_IN_FLIGHT;
            tokio::select! {
                biased;
                response = first(&mut self.in_flight) => self.respond(stream, response?).await?,
                request = self.inbox.next(stream, is_busy), if !is_full => match request {
                    Ok((frame, _)) if self.logs_in_again(&frame)? => {
                        self.answer_all(stream).await?;
                        self.log_in(stream, Some(frame)).await?;
                    }
                    Ok((frame, share)) => self.begin(stream, frame, share).await?,
                    // The requests in flight are answered first, and the idle time starts again.
                    Err(Close::Idle) if is_busy => {}
                    Err(err) => return Err(err),
                },
            }
        }
    }

    /// Answers the requests in flight, and reads no new request until the client is no longer throttled. Kafka's
    /// clients back off on their own, so this only affects other clients.
    async fn wait_while_muted<S: ClientStream>(&mut self, stream: &mut S, until: Instant) -> Result<(), Close> {
        loop {
            tokio::select! {
                biased;
                response = first(&mut self.in_flight) => self.respond(stream, response?).await?,
                () = sleep_until(until) => return Ok(()),
            }
        }
    }

    /// Starts a request. A produce request waits in the queue for its append. Any other request is answered before the
    /// next one starts, and after all requests before it.
    async fn begin<S>(&mut self, stream: &mut S, frame: Bytes, share: Share) -> Result<(), Close>
    where
        S: ClientStream,
    {
        self.peer.stats.count_request(size_of::<i32>() + frame.len()); // with its length field
        let StartedRequest { response, may_overlap } = dispatch::begin(&self.peer, frame).await?;
        if may_overlap {
            self.in_flight.push_back(InFlight { response, _share: share });
            return Ok(());
        }
        self.answer_all(stream).await?;
        let response = tokio::select! {
            biased;
            response = response => response?,
            never = self.inbox.watch(stream, &self.peer.disconnected) => match never {},
        };
        drop(share);
        self.respond(stream, response).await
    }

    /// Waits for the requests in flight, and answers them.
    async fn answer_all<S: ClientStream>(&mut self, stream: &mut S) -> Result<(), Close> {
        while !self.in_flight.is_empty() {
            let response = first(&mut self.in_flight).await?;
            self.respond(stream, response).await?;
        }
        Ok(())
    }

    async fn log_in<S>(&mut self, stream: &mut S, first: Option<Bytes>) -> Result<(), Close>
    where
        S: ClientStream,
    {
        let logged_in = login::log_in(&self.peer, &mut self.inbox, stream, first).await?;
        let expires = logged_in.lifetime_ms.and_then(|ms| Instant::now().checked_add(Duration::from_millis(ms)));
        Arc::make_mut(&mut self.peer).peer.log_in(logged_in);
        self.login = Some(Login { renewed: self.login.map(|_| Instant::now()), expires });
        Ok(())
    }

    /// Returns true if a request begins another login (KIP-368). After a login has expired, no other request is answered.
    fn logs_in_again(&self, frame: &[u8]) -> Result<bool, Close> {
        let Some(Login { renewed, expires }) = self.login else { return Ok(false) };
        if frame.starts_with(&ApiKey::SaslHandshake.code().to_be_bytes()) {
            // If it comes too early, its handler rejects it.
            return Ok(renewed.is_none_or(|at| at.elapsed() >= MIN_LOGIN_INTERVAL));
        }
        if expires.is_some_and(|expires| Instant::now() >= expires) { Err(Close::LoginExpired) } else { Ok(false) }
    }

    /// Writes a response, together with the next ones that are ready.
    async fn respond<S: ClientStream>(&mut self, stream: &mut S, response: EncodedResponse) -> Result<(), Close> {
        let EncodedResponse { mut frame, mut throttled } = response;
        // An error of a later request ends the connection after the responses before it are written.
        let mut end = Ok(());
        while end.is_ok()
            && frame.remaining() < JOINED_BYTES
            && let Some(next) = first(&mut self.in_flight).now_or_never()
        {
            end = next.map(|next| {
                frame.append(next.frame);
                throttled = throttled.max(next.throttled);
            });
        }
        self.write(stream, frame).await?;
        if !throttled.is_zero() {
            self.mute(throttled);
        }
        end
    }

    /// Throttles the client: no request is read for `time`. A disconnect is noticed only afterwards, so `time` is
    /// capped at the idle timeout.
    fn mute(&mut self, time: Duration) {
        let until = Instant::now() + time.min(idle_time(&self.broker.config()));
        self.muted_until = self.muted_until.max(Some(until));
    }

    async fn write<S: ClientStream>(&mut self, stream: &mut S, mut frame: Frame) -> Result<(), Close> {
        self.peer.stats.count_response(frame.remaining());
        let budget = &self.broker.access.budget;
        let _share = budget.take(frame.own_bytes());
        let idle = idle_time(&self.broker.config());
        while frame.has_remaining() {
            let sent = budget.wait(idle, true, poll_fn(|context| stream.poll_send(context, &mut frame))).await;
            match sent {
                Ok(Ok(1..)) => {}
                Ok(Ok(0)) => return Err(Close::Gone),
                Ok(Err(reason)) => return Err(reason),
                Err(WaitError::Idle) => return Err(Close::Unread),
                Err(WaitError::Stalled) => return Err(Close::Stalled),
            }
        }
        // The TLS layer may still have the end of the response in its buffer.
        if self.peer.listener.has_tls() {
            budget.wait(idle, true, stream.flush()).await??;
        }
        Ok(())
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.broker.queues.close_share_sessions_of(&self.peer);
        self.peer.disconnected.stop();
        self.broker.groups.miss_members_of(&self.peer.memberships);
    }
}

/// Waits for the response to the oldest request in flight. Never returns if there is none. Cancel-safe.
async fn first(in_flight: &mut VecDeque<InFlight>) -> Result<EncodedResponse, Close> {
    let Some(oldest) = in_flight.front_mut() else { return pending().await };
    let response = (&mut oldest.response).await;
    in_flight.pop_front();
    response
}
