//! The state of the connection with another broker.

use std::sync::Arc;
use std::time::Duration;

use model::BrokerId;
use tokio::time::Instant;

use crate::Identity;

/// The state of the connection with another broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PeerState {
    /// The brokers are connected. If the incarnation has changed, the previous process is dead. A watcher of these
    /// states may not have seen `Down` in between.
    Up {
        /// The process at the other end.
        identity: Arc<Identity>,
        /// The time since which that process has been connected without interruption.
        since: Instant,
    },
    /// There is no connection.
    Down {
        /// The reason, as text for users.
        reason: String,
        /// True if the last connected process is known to be dead. Either it said good-bye as it stopped, or its
        /// connection broke and its port rejects a new one ([`crate::Options::rejection_means_gone`]).
        gone: bool,
        /// True if that process said good-bye. Unlike a rejected connection, this can't be the work of a firewall.
        stopped: bool,
        /// The time at which the last connection ended, or at which this broker was first told of the other.
        since: Instant,
    },
}

impl PeerState {
    /// Returns the process at the other end, if connected.
    pub fn identity(&self) -> Option<&Arc<Identity>> {
        match self {
            PeerState::Up { identity, .. } => Some(identity),
            PeerState::Down { .. } => None,
        }
    }

    /// Returns true if there is a connection.
    pub fn is_up(&self) -> bool {
        self.identity().is_some()
    }

    /// Returns true if there is a connection, or if it ended or the broker was added within this time.
    pub fn was_up_within(&self, time: Duration) -> bool {
        match self {
            PeerState::Up { .. } => true,
            PeerState::Down { since, .. } => since.elapsed() < time,
        }
    }

    /// Returns true if the last connected process said good-bye as it stopped.
    pub fn has_stopped(&self) -> bool {
        matches!(self, PeerState::Down { stopped: true, .. })
    }

    /// Returns true if the process is known to be dead.
    pub fn is_gone(&self) -> bool {
        matches!(self, PeerState::Down { gone: true, .. })
    }
}

/// A network fault between this broker and another running broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LinkFault {
    /// There is no direct connection, and other brokers relay the traffic.
    Relayed {
        /// The relays, the nearest first.
        route: Vec<BrokerId>,
        /// The time since the last direct connection.
        duration: Duration,
        /// The result of the last attempt to connect directly.
        reason: String,
    },
    /// There is no connection, because large packets are lost.
    LargePacketsLost,
    /// The connection was lost this many times within the last minute, although neither process was restarted.
    Unstable(usize),
}
