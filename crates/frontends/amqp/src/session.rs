//! The state of an open connection, without its socket. It passes frames and notices to channels.
//!
//! However a connection ends, its channels first execute the methods that they have received. So a client may publish
//! and disconnect immediately. Then they release their messages, and the exclusive queues are deleted.

use std::collections::{BTreeMap, VecDeque};
use std::task;
use std::task::Poll;

use bytes::{Buf, BytesMut};
use futures::StreamExt;
use push_queue::Notice;
use queues::Reading;

use crate::channel::{Channel, Completed, Done, Shared, channel_of_ticket};
use crate::codec::{Frame, Method, MethodId, Output, Payload, Response};
use crate::exception::{Code, Exception};
use crate::handshake::Negotiated;
use crate::limits::{MAX_BODY_BYTES, MAX_CHANNELS, MAX_FRAME_BYTES};

/// An open connection.
pub(crate) struct Session {
    shared: Shared,
    channels: BTreeMap<u16, Channel>,
    /// The channels that have work to do, and those whose deliveries wait for the socket.
    scheduled: VecDeque<u16>,
    stalled: VecDeque<u16>,
    /// The channels that wait for [`Shared::has_space`].
    without_space: VecDeque<u16>,
    /// The channels that wait for [`Shared::may_publish`].
    publishing: VecDeque<u16>,
    max_channel: u16,
    max_payload_bytes: usize,
    phase: Phase,
    /// The error that has ended the connection.
    exception: Option<Exception>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Open,
    ClosingChannels,
    DeletingQueues,
    Ended,
}

impl Session {
    pub(crate) fn new(negotiated: Negotiated, mut output: Output) -> Self {
        let tuning = negotiated.tuning;
        if tuning.frame_bytes != 0 {
            output.max_frame_bytes = tuning.frame_bytes as usize;
        }
        Session {
            shared: Shared::new(negotiated, output),
            channels: BTreeMap::new(),
            scheduled: VecDeque::new(),
            stalled: VecDeque::new(),
            without_space: VecDeque::new(),
            publishing: VecDeque::new(),
            max_channel: if tuning.channels == 0 { MAX_CHANNELS } else { tuning.channels },
            // Properties can't be split, so some clients exceed a small frame size that they have chosen.
            max_payload_bytes: if tuning.frame_bytes == 0 { MAX_BODY_BYTES } else { MAX_FRAME_BYTES as usize },
            phase: Phase::Open,
            exception: None,
        }
    }

    pub(crate) fn output(&mut self) -> &mut Output {
        &mut self.shared.output
    }

    /// Returns true if more input can be processed now. A closing connection is read to notice a disconnect.
    pub(crate) fn wants_input(&self) -> bool {
        !self.shared.is_abandoned && (self.shared.has_room_for_input() || self.phase != Phase::Open)
    }

    /// Tells the broker the size of the connection's buffers.
    pub(crate) fn report_buffers(&mut self, output_capacity: usize) -> Reading {
        self.shared.report_buffers(output_capacity);
        self.shared.limits.reading
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.phase == Phase::Ended
    }

    /// Processes the complete frames of the input. Returns false if there were none.
    pub(crate) fn receive(&mut self, input: &mut BytesMut) -> bool {
        let before = input.len();
        while self.phase == Phase::Open {
            match Frame::parse(input, self.max_payload_bytes) {
                Ok(None) => break,
                Ok(Some(frame)) => {
                    let size_bytes = frame.size_bytes;
                    if let Err((exception, id)) = self.take_frame(frame) {
                        self.fail(exception, id);
                    }
                    input.advance(size_bytes);
                }
                Err(exception) => self.fail(exception, MethodId::default()),
            }
        }
        if self.phase != Phase::Open && !self.shared.is_abandoned {
            input.clear(); // nothing may follow `connection.close`
        }
        input.len() < before
    }

    fn take_frame(&mut self, frame: Frame<'_>) -> Result<(), (Exception, MethodId)> {
        let number = frame.channel;
        let payload = match frame.payload {
            Payload::Heartbeat => return Ok(()),
            Payload::Method(payload) => payload,
            content => {
                let channel = self.channels.get_mut(&number).ok_or_else(|| (not_open(number), MethodId::default()))?;
                channel.receive_content(&mut self.shared, content).map_err(|err| (err, MethodId::PUBLISH))?;
                self.schedule(number);
                return Ok(());
            }
        };
        let (id, method) = Method::decode(payload).map_err(|err| (err, MethodId::default()))?;
        self.take_method(number, id, method).map_err(|err| (err, id))
    }

    fn take_method(&mut self, number: u16, id: MethodId, method: Method) -> Result<(), Exception> {
        match (number, method, self.channels.get_mut(&number)) {
            (0, Method::Close, _) => self.begin_closing(),
            // The connection's password does not expire, so there is nothing to renew.
            (0, Method::UpdateSecret, _) => self.shared.output.method(0, Response::Ok(id)),
            (0, ..) => return Err(Code::CommandInvalid.because("this method is not allowed on channel 0")),
            (_, Method::ChannelOpen, _) if number > self.max_channel => {
                let reason = format!("channel {number} is above the negotiated channel_max of {}", self.max_channel);
                return Err(Code::NotAllowed.because(reason));
            }
            (_, Method::ChannelOpen, channel) => {
                if channel.is_some_and(|channel| !channel.is_closed_by_both()) {
                    return Err(Code::ChannelError.because("second 'channel.open' seen"));
                }
                self.channels.insert(number, Channel::new(number));
                self.shared.output.method(number, Response::Ok(id));
            }
            (_, method, Some(channel)) => {
                channel.receive_method(&mut self.shared, id, method)?;
                self.schedule(number);
            }
            (_, Method::ChannelCloseOk, None) => {} // both sides have closed the channel at the same time
            (_, _, None) => return Err(not_open(number)),
        }
        Ok(())
    }

    /// Takes a notice from a queue.
    pub(crate) fn notice(&mut self, notice: Notice) {
        let number = match &notice {
            Notice::Published(ticket, _) => Some(channel_of_ticket(*ticket)),
            Notice::Delivery(consumer, _) | Notice::Cancelled(consumer) => self.shared.channel_of(consumer.0),
            Notice::Direct(address, _) => self.shared.channel_of(*address),
            Notice::Blocked => return self.set_blocked(true, self.shared.lacks_memory),
            Notice::Lost => {
                let reason = "this broker was unreachable, and its unacknowledged messages were requeued; reconnect";
                return self.fail(Code::ConnectionForced.because(reason), MethodId::default());
            }
        };
        match number.and_then(|number| Some((number, self.channels.get_mut(&number)?))) {
            Some((number, channel)) => {
                channel.notice(&mut self.shared, notice);
                self.schedule(number);
            }
            None => self.return_delivery(notice),
        }
    }

    fn return_delivery(&self, notice: Notice) {
        match notice {
            Notice::Delivery(_, held) => self.shared.queues().return_unopened(held),
            Notice::Direct(..) => self.shared.queues().drop_direct(),
            _ => {}
        }
    }

    pub(crate) fn set_lacks_memory(&mut self, lacks_memory: bool) {
        self.set_blocked(self.shared.is_blocked, lacks_memory);
    }

    fn set_blocked(&mut self, lacks_disk: bool, lacks_memory: bool) {
        let shared = &mut self.shared;
        let was_blocked = shared.is_blocked || shared.lacks_memory;
        shared.is_blocked = lacks_disk;
        shared.lacks_memory = lacks_memory;
        if shared.client.takes_blocked && was_blocked != (lacks_disk || lacks_memory) {
            let reason = if lacks_disk { "low on disk, or a temporary queue is full" } else { "low on memory" };
            shared.output.method(0, if was_blocked { Response::Unblocked } else { Response::Blocked { reason } });
        }
    }

    /// Returns the result of a job, which the caller passes to [`Session::complete`].
    pub(crate) fn poll_job(&mut self, task: &mut task::Context<'_>) -> Poll<Completed> {
        match self.shared.jobs.poll_next_unpin(task) {
            Poll::Ready(Some(completed)) => Poll::Ready(completed),
            _ => Poll::Pending,
        }
    }

    pub(crate) fn complete(&mut self, (number, result): Completed) {
        match self.channels.get_mut(&number) {
            Some(channel) => {
                channel.complete(&mut self.shared, result);
                self.schedule(number);
            }
            // The only job without a channel deletes the exclusive queues of a connection that closes.
            None => {
                self.shared.output.method(0, Response::Ok(MethodId::CONNECTION_CLOSE));
                self.phase = Phase::Ended;
            }
        }
    }

    fn schedule(&mut self, number: u16) {
        if self.channels.get_mut(&number).is_some_and(|channel| !std::mem::replace(&mut channel.is_scheduled, true)) {
            self.scheduled.push_back(number);
        }
    }

    /// Lets the channels do their work. Returns false if none had any. With `is_throttled`, nothing is delivered.
    pub(crate) fn advance(&mut self, is_throttled: bool) -> bool {
        self.shared.is_throttled = is_throttled;
        if self.shared.may_deliver() && !self.stalled.is_empty() {
            self.stalled.rotate_left(1); // so that each channel is first in turn
            std::mem::take(&mut self.stalled).into_iter().for_each(|number| self.schedule(number));
        }
        if self.shared.has_space() {
            std::mem::take(&mut self.without_space).into_iter().for_each(|number| self.schedule(number));
        }
        if self.shared.may_publish() {
            std::mem::take(&mut self.publishing).into_iter().for_each(|number| self.schedule(number));
        }
        let mut has_worked = !self.scheduled.is_empty();
        if has_worked {
            self.shared.refresh();
        }
        while let Some(number) = self.scheduled.pop_front() {
            let Some(channel) = self.channels.get_mut(&number) else { continue };
            channel.is_scheduled = false;
            channel.advance(&mut self.shared);
            if std::mem::take(&mut channel.needs_space) && !self.without_space.contains(&number) {
                self.without_space.push_back(number);
            }
            if std::mem::take(&mut channel.waits_to_publish) && !self.publishing.contains(&number) {
                self.publishing.push_back(number);
            }
            if channel.is_finished() {
                self.channels.remove(&number);
            } else if channel.has_waiting_deliveries() && !self.shared.may_deliver() && !self.stalled.contains(&number)
            {
                self.stalled.push_back(number);
            }
            if let Some((exception, id)) = self.shared.connection_error.take() {
                self.fail(exception, id);
            }
        }
        if self.shared.unconfirmed_bytes == 0 {
            self.set_blocked(false, self.shared.lacks_memory);
        }
        if self.phase == Phase::ClosingChannels && self.channels.is_empty() {
            let context = self.shared.context.clone();
            self.shared.start_job(0, async move {
                context.queues.delete_exclusive_queues().await;
                Ok(Done::Closed(None))
            });
            (self.phase, has_worked) = (Phase::DeletingQueues, true);
        }
        has_worked
    }

    /// Closes the connection with an error.
    pub(crate) fn fail(&mut self, exception: Exception, id: MethodId) {
        self.shared.output.method(0, Response::Close(&exception, id));
        self.disconnect(Some(exception));
    }

    /// Ends the connection without sending any further frame.
    pub(crate) fn disconnect(&mut self, exception: Option<Exception>) {
        if !std::mem::replace(&mut self.shared.is_abandoned, true) {
            self.exception = exception;
        }
        self.shared.output.is_closed = true;
        self.begin_closing();
    }

    fn begin_closing(&mut self) {
        if self.phase == Phase::Open {
            self.phase = Phase::ClosingChannels;
        }
        self.shared.is_closing = true;
        self.channels.keys().copied().collect::<Vec<u16>>().into_iter().for_each(|number| self.schedule(number));
    }

    /// Returns the last deliveries to their queues. Returns the unsent output, and the error that ended the connection.
    pub(crate) fn finish(self, notices: impl Iterator<Item = Notice>) -> (Output, Option<Exception>) {
        notices.for_each(|notice| self.return_delivery(notice));
        (self.shared.output, self.exception)
    }
}

fn not_open(number: u16) -> Exception {
    Code::ChannelError.because(format!("expected 'channel.open' on channel {number}"))
}
