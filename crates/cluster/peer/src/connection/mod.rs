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
//! | `heartbeats` | the times of heartbeats, and the limit of silence |

mod call_server;
mod frame_reader;
mod frame_writer;
mod heartbeats;

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::{BoxFuture, BrokerId};
use tokio::io::{copy, sink};
use tokio::task::yield_now;
use tokio::time::{Duration, Instant, timeout_at};

use crate::frame::{FrameType, Goodbye, Head, Violation};
use crate::handshake::greeting::{Purpose, put_identity, take_identity};
use crate::link::{Link, Next, Orders, Phase, URGENT_SHARE};
use crate::{CallError, Identity, MAX_GOSSIP_BYTES, Options, Service, Stream, Urgency};
use call_server::CallServer;
use frame_reader::FrameReader;
use frame_writer::FrameWriter;
use heartbeats::Heartbeats;
pub use heartbeats::{HEARTBEAT_INTERVAL, MAX_SILENCE};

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

/// A change that the other end has announced.
pub(crate) enum Announcement {
    /// It has a new identity.
    Identity(Identity),
    /// Its [neighbors](Link::has_neighbor) have changed.
    Neighbors,
}

/// Called for each announcement. It may close the connection.
pub(crate) type OnAnnouncement = Box<dyn Fn(&Link, Announcement) + Send>;

/// The state of one connection's task.
pub(crate) struct Connection {
    stream: Box<dyn Stream>,
    link: Arc<Link>,
    service: Arc<dyn Service>,
    /// True if the other end may call this broker.
    serves: bool,
    /// The identity of the other end.
    from: Arc<Identity>,
    on_announcement: OnAnnouncement,
    reader: FrameReader,
    writer: FrameWriter,
    server: CallServer,
    heartbeats: Heartbeats,
    /// The gossip at the time of the last heartbeat.
    gossip: Bytes,
    /// The pause before a write, in which the other tasks of this thread add their messages. It is in a set, because a set
    /// polls it only when it has ended, and not whenever a message wakes this task.
    gathering: FuturesUnordered<BoxFuture>,
    /// True from the end of that pause until all is written.
    has_gathered: bool,
    /// This broker's new identity, to be sent to the other end.
    introduction: Option<Arc<Identity>>,
    /// This broker's direct connections, to be sent to the other end.
    neighbors: Option<Arc<[BrokerId]>>,
    /// The time at which this end began to close the connection.
    leaving: Option<Instant>,
    /// True if this end closes the connection because its process ends.
    is_stopping: bool,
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
        on_announcement: OnAnnouncement,
    ) -> Self {
        Connection {
            stream,
            from: link.identity(),
            link,
            server: CallServer::new(service.clone(), [options.window_bytes / URGENT_SHARE, options.window_bytes]),
            service,
            serves,
            on_announcement,
            reader: FrameReader::default(),
            writer: FrameWriter::default(),
            heartbeats: Heartbeats::new(options),
            gossip: Bytes::new(),
            gathering: FuturesUnordered::new(),
            has_gathered: false,
            introduction: None,
            neighbors: None,
            leaving: None,
            is_stopping: false,
            we_retired: false,
            they_retired: false,
        }
    }

    /// Runs the connection until it ends.
    pub(crate) async fn run(mut self) -> End {
        let end = poll_fn(|cx| {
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
        .await;
        if let (End::Left(_), Some(since)) = (&end, self.leaving.filter(|_| self.is_stopping)) {
            // The other end closes the connection when it has read the good-bye. So it knows of the stop before this
            // process has ended, and no reset for unread bytes can overtake the good-bye.
            timeout_at(since + GOODBYE_TIME, copy(&mut self.stream, &mut sink())).await.ok();
        }
        end
    }

    /// Does one turn. Returns true if there may be more to do. Otherwise the task is woken when there is.
    fn turn(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        let has_read = self.read(cx)?;
        self.follow_orders(cx)?;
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
            Poll::Ready(Ok(_)) => self.heartbeats.heard(),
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
            FrameType::Heartbeat => {
                self.heartbeats.received(head.kind);
                // If another connection has replaced this one, it may have brought later gossip already.
                if self.link.is_current() && self.link.purpose == Purpose::Pair {
                    self.service.on_gossip(&self.from, body);
                }
            }
            FrameType::Unknown => {}
            FrameType::Identity => {
                let identity = take_identity(&mut &body[..]).filter(|identity| identity.is_process(&self.from));
                let identity = identity.ok_or_else(|| broken(Violation::OutOfPlace))?;
                self.from = Arc::new(identity.clone());
                (self.on_announcement)(&self.link, Announcement::Identity(identity));
            }
            FrameType::Neighbors => {
                self.link
                    .set_neighbors(body.as_chunks().0.iter().map(|id| BrokerId(i32::from_le_bytes(*id))).collect());
                (self.on_announcement)(&self.link, Announcement::Neighbors);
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
        if !self.heartbeats.poll_tick(cx) {
            return Ok(false);
        }
        self.link.expire(Instant::now(), self.writer.request());
        match self.heartbeats.excessive_silence().filter(|_| !has_read) {
            Some(silence) => Err(End::Silent(format!("nothing was received for {} ms", silence.as_millis()))),
            None => Ok(true),
        }
    }

    /// Returns true if the prepared frames should be written now. A write costs more than most messages, so the first
    /// frame waits until the thread has nothing else to do.
    fn poll_gathered(&mut self, cx: &mut Context<'_>) -> bool {
        if self.writer.is_flushed() {
            self.has_gathered = false;
        } else if !self.has_gathered {
            if self.gathering.is_empty() {
                self.gathering.push(Box::pin(yield_now()));
            }
            self.has_gathered = self.gathering.poll_next_unpin(cx).is_ready();
        }
        self.has_gathered
    }

    fn write(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        while self.leaving.is_none()
            && self.writer.has_space()
            && (self.put_own() || self.put_urgent() || self.put_bulk())
        {}
        if !self.poll_gathered(cx) && self.leaving.is_none() {
            return Ok(false);
        }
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

    /// Takes the orders from the link.
    fn follow_orders(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        let Orders { phase, is_drained, is_watched, introduction, neighbors, heartbeat_wanted } =
            self.link.take_orders(cx.waker());
        if heartbeat_wanted {
            self.heartbeats.send_now();
        } else if is_watched {
            self.heartbeats.watch();
        }
        self.introduction = introduction.or(self.introduction.take());
        self.neighbors = neighbors.or(self.neighbors.take());
        match phase {
            Phase::Ended(reason) => return Err(End::Broken(reason)),
            Phase::Leaving(reason, words) => self.say_goodbye(reason, words),
            Phase::Retiring if is_drained && self.writer.is_between_messages() && !self.we_retired => {
                self.put_control(FrameType::Retire, 0, Bytes::new());
                self.we_retired = true;
            }
            Phase::Open | Phase::Retiring => {}
        }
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
        if let Some(kind) = self.heartbeats.take_due() {
            let gossip = self.new_gossip().unwrap_or_default();
            self.put_control(FrameType::Heartbeat, kind, gossip);
            return true;
        }
        false
    }

    /// Returns the gossip, unless the other end has it already.
    fn new_gossip(&mut self) -> Option<Bytes> {
        let gossip = (self.link.purpose == Purpose::Pair).then(|| self.service.gossip())?;
        if std::mem::replace(&mut self.gossip, gossip.clone()) == gossip {
            return None;
        }
        if gossip.len() > MAX_GOSSIP_BYTES {
            tracing::warn!(bytes = gossip.len(), "the status for other brokers is too long, and is not sent");
            return None;
        }
        Some(gossip)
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
            self.is_stopping = matches!(reason, Goodbye::Stopping);
            self.put_control(FrameType::Goodbye, reason as u8, words.into());
        }
    }

    fn put_control(&mut self, frame_type: FrameType, kind: u8, body: Bytes) {
        let head = Head { kind, ..Head::whole(frame_type, Urgency::Urgent, 0, body.len()) };
        self.writer.put(head, &body);
    }
}
