//! One connection after its handshake: a task that reads frames, serves calls, and writes.
//!
//! The task runs in turns. Each turn reads once, checks the timers, polls the calls that are being served, and writes
//! once. So none of these starves, even if another is always ready.
//!
//! | module | job |
//! |---|---|
//! | `frame_reader` | splits received bytes into frames |
//! | `frame_writer` | cuts messages into frames and writes them |
//! | `call_server` | runs the other broker's calls |

mod call_server;
mod frame_reader;
mod frame_writer;

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use model::BrokerId;
use tokio::time::{Duration, Instant, Interval, MissedTickBehavior, interval};

use crate::frame::{FrameType, Goodbye, Head, Violation};
use crate::handshake::greeting::{Purpose, put_identity, take_identity};
use crate::link::{Link, Next, Orders, Phase, URGENT_SHARE};
use crate::{CallError, Identity, MAX_GOSSIP_BYTES, Options, Service, Stream, Urgency};
use call_server::CallServer;
use frame_reader::FrameReader;
use frame_writer::FrameWriter;

/// The interval at which each end sends a heartbeat with gossip.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);

/// How long a connection may receive nothing before it counts as broken. The limit is extended while this process's
/// timers run late.
pub const MAX_SILENCE: Duration = Duration::from_millis(500);

/// Turns after which the task yields to others.
const MAX_TURNS: usize = 64;

/// The maximum time to send a good-bye. The broker does not wait for a peer that does not read.
const GOODBYE_TIME: Duration = Duration::from_millis(200);

/// The reason why a connection ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum End {
    /// The connection failed, or this end aborted it.
    Broken(String),
    /// This end aborted the connection, because it received nothing for too long.
    Silent(String),
    /// The other end closed the connection with this message. `gone` is true if its process was ending.
    Goodbye { gone: bool, words: String },
    /// This end closed the connection.
    Left(String),
    /// A better connection has replaced this one, and no calls are left here.
    Superseded,
}

impl End {
    /// Returns the reason as text for users.
    pub(crate) fn words(&self) -> &str {
        match self {
            End::Broken(words) | End::Silent(words) | End::Goodbye { words, .. } | End::Left(words) => words,
            End::Superseded => "another connection has replaced it",
        }
    }
}

/// Called when the other end sends a new identity. It may close the connection.
pub(crate) type Reintroduced = Box<dyn Fn(&Link, Identity) + Send>;

/// The state of one connection's task.
pub(crate) struct Connection {
    stream: Box<dyn Stream>,
    link: Arc<Link>,
    service: Arc<dyn Service>,
    options: Arc<Options>,
    /// True if the other end may call this broker.
    serves: bool,
    /// The identity of the other end.
    from: Arc<Identity>,
    reintroduced: Reintroduced,
    reader: FrameReader,
    writer: FrameWriter,
    server: CallServer,
    ticks: Interval,
    /// The time at which bytes were last received.
    heard_at: Instant,
    /// True if a heartbeat must be sent, at each tick or because a caller wants one.
    heartbeat_due: bool,
    /// This broker's new identity, to be sent to the other end.
    introduction: Option<Arc<Identity>>,
    /// This broker's direct connections, to be sent to the other end.
    neighbors: Option<Vec<BrokerId>>,
    /// The time at which this end began to close the connection.
    leaving: Option<Instant>,
    /// True once this end has announced that it sends no more calls. `they_retired` is the same for the other end.
    we_retired: bool,
    they_retired: bool,
}

impl Connection {
    pub(crate) fn new(
        stream: Box<dyn Stream>,
        link: Arc<Link>,
        serves: bool,
        (service, options): (Arc<dyn Service>, Arc<Options>),
        reintroduced: Reintroduced,
    ) -> Self {
        let mut ticks = interval(HEARTBEAT_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Connection {
            stream,
            from: link.identity(),
            link,
            server: CallServer::new(service.clone(), [options.window_bytes / URGENT_SHARE, options.window_bytes]),
            service,
            options,
            serves,
            reintroduced,
            reader: FrameReader::default(),
            writer: FrameWriter::default(),
            ticks,
            heard_at: Instant::now(),
            heartbeat_due: false,
            introduction: None,
            neighbors: None,
            leaving: None,
            we_retired: false,
            they_retired: false,
        }
    }

    /// Runs the connection until it ends.
    pub(crate) async fn run(mut self) -> End {
        poll_fn(move |cx| {
            for _ in 0..MAX_TURNS {
                match self.turn(cx) {
                    Ok(true) => {}
                    Ok(false) => return Poll::Pending,
                    Err(end) => return Poll::Ready(end),
                }
            }
            cx.waker().wake_by_ref();
            Poll::Pending
        })
        .await
    }

    /// Does one turn. Returns true if there may be more to do. Otherwise the task is woken when there is.
    fn turn(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        let has_read = self.read(cx)?;
        let has_ticked = self.tick(cx, has_read)?;
        let has_answered = self.server.poll(&self.from, cx);
        let has_written = self.write(cx)?;
        let has_sent_all = self.writer.is_between_messages() && self.writer.is_flushed();
        let is_done = self.we_retired && self.they_retired && has_sent_all;
        if is_done && self.server.is_empty() && self.link.has_no_calls() {
            return Err(End::Superseded);
        }
        Ok(has_read || has_ticked || has_answered || has_written)
    }

    fn read(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        match self.reader.poll_read(&mut *self.stream, cx) {
            Poll::Pending => return Ok(false),
            Poll::Ready(Ok(0)) => return Err(End::Broken("the other broker closed the connection".to_owned())),
            Poll::Ready(Err(err)) => return Err(End::Broken(err.to_string())),
            Poll::Ready(Ok(_)) => self.heard_at = Instant::now(),
        }
        while let Some((head, body)) = self.reader.next().map_err(|violation| End::Broken(violation.to_string()))? {
            self.handle(head, body)?;
        }
        Ok(true)
    }

    fn handle(&mut self, head: Head, body: Bytes) -> Result<(), End> {
        let broken = |violation: Violation| End::Broken(violation.to_string());
        match head.frame_type {
            FrameType::Request if !self.serves => return Err(broken(Violation::OutOfPlace)),
            FrameType::Request => {
                self.server.take(&self.from, (head.call, head.kind), head.lane, body).map_err(broken)?;
            }
            FrameType::Reply => self.link.answer(head.call, Ok(body)),
            FrameType::Failure => {
                let words = String::from_utf8_lossy(&body).into_owned();
                self.link.answer(head.call, Err(CallError::Failed(words)));
            }
            FrameType::Cancel => self.server.cancel(head.call),
            // If another connection has replaced this one, it may have brought later heartbeats already.
            FrameType::Heartbeat if !self.link.is_current() => {}
            FrameType::Heartbeat if self.link.purpose == Purpose::Pair => self.service.on_gossip(&self.from, body),
            FrameType::Heartbeat | FrameType::Unknown => {}
            FrameType::Identity => {
                let identity = take_identity(&mut &body[..]).filter(|identity| identity.is_process(&self.from));
                let identity = identity.ok_or_else(|| broken(Violation::OutOfPlace))?;
                self.from = Arc::new(identity.clone());
                (self.reintroduced)(&self.link, identity);
            }
            FrameType::Neighbors => {
                self.link
                    .set_neighbors(body.as_chunks().0.iter().map(|id| BrokerId(i32::from_le_bytes(*id))).collect());
            }
            FrameType::Retire => self.they_retired = true,
            FrameType::Goodbye => {
                let gone = head.kind == Goodbye::Stopping as u8;
                return Err(End::Goodbye { gone, words: String::from_utf8_lossy(&body).into_owned() });
            }
        }
        Ok(())
    }

    /// Handles the heartbeat timer: expires calls, schedules a heartbeat, and checks for silence. A connection that has
    /// just delivered bytes is never considered silent, however late this task runs.
    fn tick(&mut self, cx: &mut Context<'_>, has_read: bool) -> Result<bool, End> {
        let Poll::Ready(due) = self.ticks.poll_tick(cx) else { return Ok(false) };
        let now = Instant::now();
        self.options.lateness.note(now - due);
        self.link.expire(now, self.writer.request());
        self.heartbeat_due = true;
        let silence = now - self.heard_at;
        if !has_read && silence >= MAX_SILENCE + self.options.lateness.time_limit() {
            return Err(End::Silent(format!("nothing was received for {} ms", silence.as_millis())));
        }
        Ok(true)
    }

    fn write(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        self.fill(cx)?;
        let written = match self.writer.poll_write(&mut *self.stream, cx) {
            Poll::Ready(Ok(written)) => written > 0,
            Poll::Ready(Err(err)) => return Err(End::Broken(err.to_string())),
            Poll::Pending => false,
        };
        match self.leaving {
            Some(since) if self.writer.is_flushed() || since.elapsed() >= GOODBYE_TIME => {
                Err(End::Left("this broker closed the connection".to_owned()))
            }
            _ => Ok(written),
        }
    }

    /// Prepares the next frames, the most urgent first.
    fn fill(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        let Orders { phase, is_drained, introduction, neighbors, heartbeat_wanted } = self.link.take_orders(cx.waker());
        self.heartbeat_due |= heartbeat_wanted;
        self.introduction = introduction.or(self.introduction.take());
        self.neighbors = neighbors.or(self.neighbors.take());
        match phase {
            Phase::Ended(reason) => return Err(End::Broken(reason)),
            Phase::Leaving(reason, words) => {
                self.say_goodbye(reason, words);
                return Ok(());
            }
            Phase::Retiring if is_drained && self.writer.is_between_messages() && !self.we_retired => {
                self.put_control(FrameType::Retire, 0, Bytes::new());
                self.we_retired = true;
            }
            Phase::Open | Phase::Retiring => {}
        }
        while self.writer.has_space() && (self.put_own() || self.put_urgent() || self.put_bulk()) {}
        Ok(())
    }

    /// Prepares one control frame: this broker's new identity, its neighbors, or a heartbeat. Returns false if none is
    /// due.
    fn put_own(&mut self) -> bool {
        if let Some(identity) = self.introduction.take() {
            let mut body = Vec::new();
            put_identity(&mut body, &identity);
            self.put_control(FrameType::Identity, 0, body.into());
            return true;
        }
        if let Some(neighbors) = self.neighbors.take() {
            self.put_control(FrameType::Neighbors, 0, neighbors.iter().flat_map(|id| id.0.to_le_bytes()).collect());
            return true;
        }
        if std::mem::take(&mut self.heartbeat_due) {
            let gossip = if self.link.purpose == Purpose::Pair { self.service.gossip() } else { Bytes::new() };
            let gossip = match gossip.len() {
                ..=MAX_GOSSIP_BYTES => gossip,
                bytes => {
                    tracing::warn!(bytes, "the status for other brokers is too long, and is not sent");
                    Bytes::new()
                }
            };
            self.put_control(FrameType::Heartbeat, 0, gossip);
            return true;
        }
        false
    }

    fn put_urgent(&mut self) -> bool {
        self.put_reply(Urgency::Urgent) || self.put_call(Urgency::Urgent)
    }

    /// Replies go before calls, since each reply frees room in the other end's window.
    fn put_bulk(&mut self) -> bool {
        self.writer.put_piece() || self.put_reply(Urgency::Bulk) || self.put_call(Urgency::Bulk)
    }

    fn put_reply(&mut self, lane: Urgency) -> bool {
        let Some(reply) = self.server.next_reply(lane) else { return false };
        self.writer.put_message(reply.frame_type, lane, (0, reply.call), reply.message);
        true
    }

    fn put_call(&mut self, lane: Urgency) -> bool {
        match self.link.next(lane) {
            None => return false,
            Some(Next::Call(call)) => {
                self.writer.put_message(FrameType::Request, lane, (call.kind, call.call), call.message);
            }
            Some(Next::Cancelled(call)) => {
                self.writer.put(Head::whole(FrameType::Cancel, lane, call, 0), &Bytes::new());
            }
        }
        true
    }

    fn say_goodbye(&mut self, reason: Goodbye, words: String) {
        if self.leaving.is_none() {
            self.leaving = Some(Instant::now());
            self.put_control(FrameType::Goodbye, reason as u8, words.into());
        }
    }

    fn put_control(&mut self, frame_type: FrameType, kind: u8, body: Bytes) {
        let head = Head { kind, ..Head::whole(frame_type, Urgency::Urgent, 0, body.len()) };
        self.writer.put(head, &body);
    }
}
