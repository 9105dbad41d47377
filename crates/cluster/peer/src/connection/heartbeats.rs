//! Decides when a connection carries heartbeats, and when its silence means that it is broken.
//!
//! Most pairs of brokers in a large cluster have nothing to say to each other, so a connection has heartbeats only while
//! one of its ends *watches* the other. Each heartbeat tells whether its sender does. While either end watches, both send
//! heartbeats and expect them. Otherwise the connection *rests*, and costs nothing.

use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

use crate::Options;

/// The interval of heartbeats. It equals that of Raft's heartbeats, so that both share a packet.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(150);

/// How long a connection with heartbeats may receive nothing before it counts as broken. The limit is extended while this
/// process's timers run late.
pub const MAX_SILENCE: Duration = Duration::from_millis(500);

/// The `kind` of a heartbeat whose sender watches the receiver. Older versions send no other kind.
const WATCHING: u8 = 0;
/// The `kind` of a heartbeat whose sender needs none in return.
const RESTING: u8 = 1;

/// The heartbeats of one connection.
pub(super) struct Heartbeats {
    options: Arc<Options>,
    timer: Pin<Box<Sleep>>,
    we_watch: bool,
    they_watch: bool,
    /// True if there was a reason to watch since the last tick.
    is_needed: bool,
    /// True if bytes have arrived since this end began to watch.
    has_heard: bool,
    /// The start of the current silence.
    silent_since: Instant,
    /// True if a heartbeat must be sent.
    is_due: bool,
}

impl Heartbeats {
    /// Both ends of a new connection watch.
    pub(super) fn new(options: Arc<Options>) -> Self {
        Heartbeats {
            timer: Box::pin(sleep_until(options.cadence.next(HEARTBEAT_INTERVAL))),
            options,
            we_watch: true,
            they_watch: true,
            is_needed: true,
            has_heard: false,
            silent_since: Instant::now(),
            is_due: true,
        }
    }

    /// Watches the other end until the tick after the next, and at least until it has shown a sign of life.
    pub(super) fn watch(&mut self) {
        self.is_needed = true;
        if !self.we_watch {
            self.wake_up();
            (self.we_watch, self.has_heard, self.is_due) = (true, false, true);
        }
    }

    /// Watches the other end, and sends it a heartbeat at once.
    pub(super) fn send_now(&mut self) {
        self.watch();
        self.is_due = true;
    }

    /// Notes that bytes have arrived.
    pub(super) fn heard(&mut self) {
        (self.has_heard, self.silent_since) = (true, Instant::now());
    }

    /// Notes a heartbeat of the other end. One that ends a rest is answered at once, since its sender's limit of silence must
    /// cover a round trip already.
    pub(super) fn received(&mut self, kind: u8) {
        let watches = kind != RESTING;
        self.is_due |= watches && self.rests();
        self.wake_up();
        self.they_watch = watches;
    }

    /// Returns true at each tick of the timer, which does not run while the connection rests.
    pub(super) fn poll_tick(&mut self, cx: &mut Context<'_>) -> bool {
        if self.rests() || self.timer.as_mut().poll(cx).is_pending() {
            return false;
        }
        self.options.lateness.note(self.timer.deadline().elapsed());
        self.set_timer();
        self.we_watch = std::mem::take(&mut self.is_needed) || (self.we_watch && !self.has_heard);
        self.is_due = true;
        true
    }

    /// Returns the length of the silence, if it is too long.
    pub(super) fn excessive_silence(&self) -> Option<Duration> {
        Some(self.silent_since.elapsed()).filter(|silence| *silence >= MAX_SILENCE + self.options.lateness.time_limit())
    }

    /// Returns the `kind` of the heartbeat that must be sent now, if there is one.
    pub(super) fn take_due(&mut self) -> Option<u8> {
        std::mem::take(&mut self.is_due).then_some(if self.we_watch { WATCHING } else { RESTING })
    }

    fn rests(&self) -> bool {
        !self.we_watch && !self.they_watch
    }

    /// Restarts the clocks of a connection that rests.
    fn wake_up(&mut self) {
        if self.rests() {
            self.silent_since = Instant::now();
            self.set_timer();
        }
    }

    fn set_timer(&mut self) {
        self.timer.as_mut().reset(self.options.cadence.next(HEARTBEAT_INTERVAL));
    }
}
