//! The [channels](super::Peers::call_on) with one broker: connections besides the main one, each on its own thread.
//!
//! A channel carries the calls of the broker that has dialled it, and nothing else. Only the main connection tells whether a
//! broker is up, and its end closes the channels. So a channel that can't be opened, or that breaks, only costs speed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, HostPort};
use tokio::time::Instant;

use super::Inner;
use super::connector::{HANDSHAKE_TIMEOUT, connect};
use crate::connection::End;
use crate::handshake::greeting::Purpose;
use crate::link::Link;

/// The minimum time between two attempts to open a channel. It outlasts an attempt.
const ATTEMPT_INTERVAL: Duration = HANDSHAKE_TIMEOUT.saturating_mul(2);

/// The channels with one broker, by their number.
#[derive(Default)]
pub(super) struct Channels {
    outgoing: BTreeMap<u8, Arc<Link>>,
    incoming: BTreeMap<u8, Arc<Link>>,
    attempts: BTreeMap<u8, Instant>,
}

impl Channels {
    /// Returns the channel for this broker's calls, if it is open.
    pub(super) fn outgoing(&self, number: u8) -> Option<&Arc<Link>> {
        self.outgoing.get(&number).filter(|link| link.is_current())
    }

    /// Returns true if an attempt to open a channel is due, and notes it.
    pub(super) fn begin_attempt(&mut self, number: u8) -> bool {
        let is_due = self.attempts.get(&number).is_none_or(|last| last.elapsed() >= ATTEMPT_INTERVAL);
        if is_due {
            self.attempts.insert(number, Instant::now());
        }
        is_due
    }

    /// Adds a channel. Its predecessor may have broken unnoticed while it rested.
    pub(super) fn add(&mut self, number: u8, link: Arc<Link>, dialled_by_me: bool) {
        link.set_watched(false);
        let links = if dialled_by_me { &mut self.outgoing } else { &mut self.incoming };
        if let Some(earlier) = links.insert(number, link) {
            earlier.end(End::Superseded.words());
        }
    }

    pub(super) fn close(&mut self, reason: &str) {
        let Channels { outgoing, incoming, .. } = std::mem::take(self);
        outgoing.values().chain(incoming.values()).for_each(|link| link.end(reason));
    }
}

/// Opens a channel, and runs it until it ends.
pub(super) async fn run(inner: Arc<Inner>, to: BrokerId, address: HostPort, number: u8) {
    let connected = tokio::select! {
        biased;
        () = inner.stopped() => return,
        connected = connect(&inner, &address, Purpose::Channel(number), Some(to)) => connected,
    };
    let serves = false;
    match connected {
        Ok((stream, registration)) => registration.run(stream, serves).await,
        Err(error) => tracing::debug!(broker = %to, number, %error, "a channel to a broker could not be opened"),
    }
}
