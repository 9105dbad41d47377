//! Detects a client that takes this broker for another one, for example by a stale DNS entry after brokers have swapped
//! their IP addresses. It is told the leader again and again, and believes that it is connected to it. Only a new connection
//! helps. Clients with KIP-1242 find this out when they connect.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::{Mutex, PartitionId};
use tokio::time::Instant;

/// The time for which a client may keep asking the wrong broker.
const MAX_DURATION: Duration = Duration::from_secs(10);

/// The pause after which a client counts as having followed the redirect.
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// The subject of a request that was sent to the wrong broker.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Redirect {
    Partition(PartitionId),
    Group,
}

/// The redirects on one connection. One subject at a time is tracked.
#[derive(Default)]
pub(crate) struct Redirects {
    /// The subject, with its first and its last time.
    tracked: Mutex<Option<(Redirect, Instant, Instant)>>,
    is_misrouted: AtomicBool,
}

impl Redirects {
    /// Records that the client was sent to another broker.
    pub(crate) fn add(&self, subject: Redirect) {
        let (now, mut tracked) = (Instant::now(), self.tracked.lock());
        tracked.take_if(|(_, _, last)| now - *last > MAX_PAUSE);
        let (known, first, last) = tracked.get_or_insert((subject, now, now));
        if *known == subject {
            *last = now;
            self.is_misrouted.fetch_or(now - *first >= MAX_DURATION, Ordering::Relaxed);
        }
    }

    /// Returns true if the client has kept asking for too long.
    pub(crate) fn is_misrouted(&self) -> bool {
        self.is_misrouted.load(Ordering::Relaxed)
    }
}
