//! Detects a client that is stuck at this broker, and needs a new connection.
//!
//! * It mistakes this broker for another one, for example because of a stale DNS entry after brokers have swapped IP
//!   addresses. Such a client is redirected to the leader again and again, but believes that it is already connected to
//!   the leader. Clients with KIP-1242 detect the mistake when they connect.
//! * This broker is cut off from the others, and its responses may be stale. Clients keep asking a broker that
//!   responds, and no error code sends them to another one.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use model::{Mutex, PartitionId};
use tokio::time::Instant;

use crate::request::error::Close;

/// The time for which a client may keep asking the wrong broker.
const MAX_DURATION: Duration = Duration::from_secs(10);

/// A client that is not redirected again for this long is assumed to have followed the redirect.
const MAX_BACKOFF: Duration = Duration::from_secs(5);

/// The number of stale responses after which a connection is closed. The first one tells the client of the other
/// brokers, and is all that many tools need.
const MAX_STALE_RESPONSES: u32 = 2;

/// The subject of a request that was sent to the wrong broker.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Redirect {
    Partition(PartitionId),
    Group,
}

/// The redirects on one connection. One subject at a time is tracked.
#[derive(Default)]
pub(crate) struct Redirects {
    /// The tracked subject, with the times of its first and its latest redirect.
    tracked: Mutex<Option<(Redirect, Instant, Instant)>>,
    is_misrouted: AtomicBool,
    stale_responses: AtomicU32,
}

impl Redirects {
    /// Records that the client was sent to another broker.
    pub(crate) fn add(&self, subject: Redirect) {
        let now = Instant::now();
        let mut tracked = self.tracked.lock();
        tracked.take_if(|(_, _, last)| now - *last > MAX_BACKOFF);
        let (known, first, last) = tracked.get_or_insert((subject, now, now));
        if *known == subject {
            *last = now;
            self.is_misrouted.fetch_or(now - *first >= MAX_DURATION, Ordering::Relaxed);
        }
    }

    /// Records a response that this broker gives while it is cut off, and that another broker may give better.
    pub(crate) fn add_stale_response(&self) {
        self.stale_responses.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the reason to close the connection once its requests are answered, if the client is stuck.
    pub(crate) fn reason_to_close(&self) -> Option<Close> {
        if self.is_misrouted.load(Ordering::Relaxed) {
            return Some(Close::Misrouted);
        }
        (self.stale_responses.load(Ordering::Relaxed) >= MAX_STALE_RESPONSES).then_some(Close::CutOff)
    }
}
