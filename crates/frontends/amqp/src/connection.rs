//! Reads and writes the socket of a connection, and keeps its timers.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task;
use std::task::Poll;
use std::time::Duration;

use access::Peer;
use bytes::{Buf, BytesMut};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::Stream;
use queues::{Notices, QueueClient, Reading, Traffic};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, Sleep, sleep, timeout};

use crate::codec::{Frame, MethodId, Output, Payload, Response};
use crate::exception::{Code, Exception};
use crate::front_end::Amqp;
use crate::handshake::{Failure, Handshake};
use crate::limits::MAX_FRAME_BYTES;
use crate::session::Session;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// The time for which a closed connection waits for the client to read the last frames and to disconnect. Closing a
/// socket with unread input would discard those frames.
const LINGER: Duration = Duration::from_secs(3);

/// The heartbeat timer fires twice per interval. A client is dead after two silent intervals.
const MAX_SILENT_TICKS: u32 = 4;

/// The smallest and the largest read. A connection keeps no larger buffer while it is idle.
const MIN_READ_BYTES: usize = 4096;
const MAX_READ_BYTES: usize = 256 << 10;

/// The pause after which a connection asks again for memory that other connections hold.
const MEMORY_BACKOFF: Duration = Duration::from_millis(20);

/// The wait for memory after which a client is told that it is blocked. Shorter waits are normal under load.
const BLOCKED_AFTER: Duration = Duration::from_secs(2);

/// The interval at which a client without heartbeats gets one anyway while its socket is not read. Only a failed write
/// shows that such a client has died.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// An output buffer that has grown beyond [`MIN_READ_BYTES`] is freed after this long.
const TRIM_INTERVAL: Duration = Duration::from_secs(1);

/// The number of rounds after which a busy connection lets other tasks run.
const MAX_ROUNDS: usize = 8;

/// Serves a client until the connection ends. Returns the error with which the server has closed it, if any.
pub(crate) async fn serve(amqp: &Arc<Amqp>, peer: Peer, mut stream: Box<dyn Stream>) -> Option<Exception> {
    let (mut input, mut output) = (BytesMut::new(), Output::new(MAX_FRAME_BYTES));
    let handshake = Handshake { stream: &mut stream, input: &mut input, output: &mut output, amqp, peer };
    let (exception, id) = match timeout(HANDSHAKE_TIMEOUT, handshake.run()).await {
        Ok(Ok((negotiated, notices))) => {
            let queues = negotiated.context.queues.clone();
            let tick = Duration::from_secs(negotiated.tuning.heartbeat_seconds.into()) / 2;
            let mut connection = Connection {
                session: Session::new(negotiated, output),
                stream,
                queues: &queues,
                closing: Some(closing(&queues).boxed()),
                input,
                read_bytes: MIN_READ_BYTES,
                notices,
                heartbeat: (!tick.is_zero()).then(|| (tick, Box::pin(sleep(tick)))),
                silent_ticks: 0,
                needs_flush: false,
                output_capacity: 0,
                trim: None,
                memory_wait: None,
                waiting_since: None,
                probe: None,
                throttles: [None, None],
            };
            poll_fn(|task| connection.poll(task)).await;
            let Connection { session, mut notices, input, mut stream, .. } = connection;
            notices.close();
            let (output, exception) = session.finish(std::iter::from_fn(|| notices.try_recv().ok()));
            let last = if exception.is_some() { LastOutput::Close } else { LastOutput::CloseOk };
            linger(&mut stream, input, output, last).await;
            return exception;
        }
        Ok(Err(Failure::Gone)) => return None,
        Ok(Err(Failure::OtherProtocol)) => {
            linger(&mut stream, input, output, LastOutput::ProtocolHeader).await;
            return Some(
                Code::FrameError
                    .because("the client does not speak AMQP 0-9-1; check its protocol version, TLS setting and port"),
            );
        }
        Ok(Err(Failure::Rejected(exception, id))) => (exception, id),
        Err(_) => (Code::ConnectionForced.because("the handshake has timed out"), MethodId::default()),
    };
    output.method(0, Response::Close(&exception, id));
    linger(&mut stream, input, output, LastOutput::Close).await;
    Some(exception)
}

/// Returns when the broker must close a connection.
async fn closing(queues: &QueueClient) -> Exception {
    tokio::select! {
        biased;
        reason = queues.revoked() => reason.into(),
        () = queues.client().peer.disconnected.requested() => Code::ConnectionForced.because("Closed via management API"),
    }
}

/// The last output of a connection.
#[derive(PartialEq)]
enum LastOutput {
    ProtocolHeader,
    Close,
    CloseOk,
}

/// Sends the last output, and discards input until the client disconnects.
async fn linger(stream: &mut Box<dyn Stream>, mut input: BytesMut, mut output: Output, last: LastOutput) {
    let mut awaits_close_ok = last == LastOutput::Close;
    let work = async {
        stream.write_all_buf(&mut output.bytes).await?;
        stream.flush().await?;
        // Some clients report an early end of the stream instead of the error that they were sent.
        while awaits_close_ok && let Ok(frame) = Frame::parse(&input, MAX_FRAME_BYTES as usize) {
            if let Some(frame) = frame {
                awaits_close_ok = !matches!(frame.payload, Payload::Method([0, 10, 0, 50 | 51, ..]));
                input.advance(frame.size_bytes);
            } else {
                input.reserve(MIN_READ_BYTES);
                awaits_close_ok = stream.read_buf(&mut input).await? > 0;
            }
        }
        // The client closes the socket first, as with RabbitMQ. Otherwise lapin reports a failed close.
        if last == LastOutput::CloseOk {
            tokio::io::copy(stream, &mut tokio::io::sink()).await?;
        }
        stream.shutdown().await?;
        tokio::io::copy(stream, &mut tokio::io::sink()).await
    };
    timeout(LINGER, work).await.ok();
}

/// An open connection.
struct Connection<'a> {
    session: Session,
    stream: Box<dyn Stream>,
    queues: &'a QueueClient,
    closing: Option<BoxFuture<'a, Exception>>,
    input: BytesMut,
    /// The size of the next read, which follows the client's rate.
    read_bytes: usize,
    notices: Notices,
    /// Half of the heartbeat interval, and its timer.
    heartbeat: Option<(Duration, Pin<Box<Sleep>>)>,
    silent_ticks: u32,
    needs_flush: bool,
    /// The size to which the output buffer has grown, and the time at which it is freed.
    output_capacity: usize,
    trim: Option<Pin<Box<Sleep>>>,
    /// The time of the next request for memory, and that of the first one that has failed.
    memory_wait: Option<Pin<Box<Sleep>>>,
    waiting_since: Option<Instant>,
    probe: Option<Pin<Box<Sleep>>>,
    /// The ends of the pauses that quotas impose, for each kind of [`Traffic`].
    throttles: [Option<Pin<Box<Sleep>>>; 2],
}

impl Connection<'_> {
    /// Does all work that is possible now. Returns ready when the session has ended.
    fn poll(&mut self, task: &mut task::Context<'_>) -> Poll<()> {
        self.poll_timers(task);
        for _ in 0..MAX_ROUNDS {
            let begun = self.queues.client().access.has_quotas().then(Instant::now);
            let mut has_progressed = self.poll_read(task);
            has_progressed |= self.session.receive(&mut self.input);
            self.poll_notices(task);
            while let Poll::Ready(result) = self.session.poll_job(task) {
                // A reply must not overtake the deliveries that its queue has sent before it.
                while let Ok(notice) = self.notices.try_recv() {
                    self.session.notice(notice);
                }
                self.session.complete(result);
            }
            has_progressed |= self.session.advance(self.throttles[Traffic::Received as usize].is_some());
            has_progressed |= self.poll_write(task);
            has_progressed |= self.poll_buffers(task);
            has_progressed |= self.throttle(task, begun.filter(|_| has_progressed).map(|begun| begun.elapsed()));
            if self.session.has_ended() {
                return Poll::Ready(());
            }
            if !has_progressed {
                return Poll::Pending;
            }
        }
        task.waker().wake_by_ref();
        Poll::Pending
    }

    /// Each poll uses up some of the task's budget, without which it can't write. So only an empty channel is polled.
    fn poll_notices(&mut self, task: &mut task::Context<'_>) {
        let mut wait =
            |notices: &mut Notices| if let Poll::Ready(notice) = notices.poll_recv(task) { notice } else { None };
        while let Some(notice) = self.notices.try_recv().ok().or_else(|| wait(&mut self.notices)) {
            self.session.notice(notice);
        }
    }

    fn poll_timers(&mut self, task: &mut task::Context<'_>) {
        if let Some(Poll::Ready(exception)) = self.closing.as_mut().map(|closing| closing.poll_unpin(task)) {
            self.closing = None;
            self.session.fail(exception, MethodId::default());
        }
        for throttle in &mut self.throttles {
            throttle.take_if(|timer| timer.poll_unpin(task).is_ready());
        }
        let is_reading = self.may_read();
        while let Some((tick, timer)) = &mut self.heartbeat
            && timer.poll_unpin(task).is_ready()
        {
            timer.as_mut().reset(Instant::now() + *tick);
            self.silent_ticks = if is_reading { self.silent_ticks + 1 } else { 0 };
            if self.silent_ticks > MAX_SILENT_TICKS {
                let reason = format!("missed heartbeats from the client, whose interval is {:?}", *tick * 2);
                self.session.disconnect(Some(Code::ConnectionForced.because(reason)));
            } else if self.session.output().is_closed && !is_reading {
                self.session.disconnect(None); // a write has failed, and no read will notice
            } else if self.session.output().bytes.is_empty() {
                self.read_bytes = MIN_READ_BYTES; // frees the input buffer
                self.session.output().heartbeat();
            }
        }
    }

    fn may_read(&self) -> bool {
        self.session.wants_input() && self.throttles[Traffic::Sent as usize].is_none()
    }

    fn poll_read(&mut self, task: &mut task::Context<'_>) -> bool {
        if !self.may_read() {
            return false;
        }
        if self.input.is_empty() && self.input.capacity() > 2 * self.read_bytes {
            self.input = BytesMut::new();
        }
        self.input.reserve(self.read_bytes);
        match pin!(self.stream.read_buf(&mut self.input)).poll(task) {
            Poll::Pending => return false,
            Poll::Ready(Ok(count @ 1..)) => {
                self.silent_ticks = 0;
                self.read_bytes = (2 * count).max(self.read_bytes / 2).clamp(MIN_READ_BYTES, MAX_READ_BYTES);
            }
            Poll::Ready(_) => {
                while self.session.receive(&mut self.input) {}
                self.session.disconnect(None);
            }
        }
        true
    }

    fn poll_write(&mut self, task: &mut task::Context<'_>) -> bool {
        let (output, mut has_written) = (self.session.output(), false);
        self.output_capacity = self.output_capacity.max(output.bytes.len());
        while !output.bytes.is_empty() {
            match Pin::new(&mut self.stream).poll_write(task, &output.bytes) {
                Poll::Pending => return has_written,
                Poll::Ready(Ok(count @ 1..)) => output.bytes.advance(count),
                // The input may still have messages from before the client left. Reading them ends the connection.
                Poll::Ready(_) => (output.bytes, output.is_closed) = (BytesMut::new(), true),
            }
            (has_written, self.needs_flush) = (true, true);
        }
        self.needs_flush = self.needs_flush && Pin::new(&mut self.stream).poll_flush(task).is_pending();
        has_written
    }

    /// Frees a large output buffer, and reports the buffers to the broker. Returns true if there is new work.
    fn poll_buffers(&mut self, task: &mut task::Context<'_>) -> bool {
        while self.output_capacity > MIN_READ_BYTES && has_passed(&mut self.trim, TRIM_INTERVAL, task) {
            let output = &mut self.session.output().bytes;
            if output.is_empty() {
                (*output, self.output_capacity) = (BytesMut::new(), 0);
            }
        }
        let could_read = self.may_read();
        let reading = self.session.report_buffers(self.output_capacity);
        while reading != Reading::Allowed && has_passed(&mut self.memory_wait, MEMORY_BACKOFF, task) {}
        self.waiting_since = (reading == Reading::Waiting).then(|| self.waiting_since.unwrap_or_else(Instant::now));
        let output_bytes = self.session.output().bytes.len();
        self.session.set_lacks_memory(self.waiting_since.is_some_and(|since| since.elapsed() >= BLOCKED_AFTER));
        if reading == Reading::Stalled && could_read {
            let reason = "other clients wait for the memory of an unfinished message or transaction; finish it sooner";
            self.session.fail(Code::ResourceError.because(reason), MethodId::default());
            return true;
        }
        self.probe(task);
        (self.may_read() && !could_read) || self.session.output().bytes.len() > output_bytes
    }

    fn probe(&mut self, task: &mut task::Context<'_>) {
        if self.heartbeat.is_some() || self.may_read() {
            self.probe = None;
            return;
        }
        while has_passed(&mut self.probe, PROBE_INTERVAL, task) {
            if self.session.output().is_closed {
                self.session.disconnect(None);
                task.waker().wake_by_ref();
            } else if self.session.output().bytes.is_empty() {
                self.session.output().heartbeat();
            }
        }
    }

    /// Charges the CPU time of a round, and begins the pauses that the client's quotas impose. Returns true if a pause was so
    /// short that it is over.
    fn throttle(&mut self, task: &mut task::Context<'_>, cpu_time: Option<Duration>) -> bool {
        let for_cpu_ms = cpu_time.map_or(0, |spent| self.queues.client().charge_time(spent));
        let mut is_over = false;
        for traffic in [Traffic::Sent, Traffic::Received] {
            let for_bytes = self.queues.take_throttle_time(traffic);
            let pause = for_bytes.max(Duration::from_millis(for_cpu_ms.unsigned_abs().into()));
            let throttle = &mut self.throttles[traffic as usize];
            if !pause.is_zero() && throttle.as_ref().is_none_or(|timer| timer.deadline() < Instant::now() + pause) {
                *throttle = Some(Box::pin(sleep(pause)));
                is_over |= throttle.take_if(|timer| timer.poll_unpin(task).is_ready()).is_some();
            }
        }
        is_over
    }
}

/// Starts a timer if it is not running. Returns true, and clears it, once its time has passed.
fn has_passed(timer: &mut Option<Pin<Box<Sleep>>>, duration: Duration, task: &mut task::Context<'_>) -> bool {
    timer.get_or_insert_with(|| Box::pin(sleep(duration)));
    timer.take_if(|timer| timer.poll_unpin(task).is_ready()).is_some()
}
