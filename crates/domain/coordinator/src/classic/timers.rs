//! The timers of classic groups.

use std::sync::Arc;

/// The name of a timer. Arming it again changes its time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// The end of the session of a member, or of a pending member (KIP-394).
    Session { group: Arc<str>, member: Arc<str> },
    /// The time by which all members must have joined a rebalance.
    Join { group: Arc<str> },
    /// The time by which all members must have sent SyncGroup. The timer may run on in a stable group.
    Sync { group: Arc<str> },
}

impl Timer {
    pub(super) fn group(&self) -> &Arc<str> {
        match self {
            Timer::Session { group, .. } | Timer::Join { group } | Timer::Sync { group } => group,
        }
    }
}

/// The timers of all classic groups.
pub(super) type Timers = crate::timers::Timers<Timer>;
