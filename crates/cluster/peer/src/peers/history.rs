//! The recent faults of the connection with one broker.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use crate::LinkFault;
use crate::handshake::PROBE_LOST;
use crate::link::Link;

/// The time for which a lost connection is remembered.
const WINDOW: Duration = Duration::from_secs(60);

/// A link counts as unstable if it has lost at least this many connections within [`WINDOW`].
const UNSTABLE_FROM: usize = 3;

/// The maximum number of lost connections that are remembered.
const MAX_BREAKS: usize = 200;

/// The maximum time for which a relayed connection is preferred to a direct one that keeps breaking.
const MAX_HOLD_DOWN: Duration = Duration::from_secs(30);

/// The recent faults of the connection with one broker.
#[derive(Default)]
pub(super) struct History {
    /// The other broker's incarnation on the last connection.
    incarnation: Option<u64>,
    /// The times at which that process was connected again after a lost connection, the oldest first.
    breaks: VecDeque<Instant>,
    /// The time since which there has been no direct connection, and the last reason.
    not_direct: Option<(Instant, String)>,
}

impl History {
    /// Notes a new connection. `was_down` is false if it replaces one that still works.
    pub(super) fn connected(&mut self, link: &Link, was_down: bool) {
        let incarnation = link.identity().incarnation;
        if self.incarnation.replace(incarnation) != Some(incarnation) {
            self.breaks.clear();
        } else if was_down {
            self.breaks.drain(..self.breaks.len().saturating_sub(MAX_BREAKS - 1));
            self.breaks.push_back(Instant::now());
        }
        if link.is_direct() {
            self.not_direct = None;
        } else {
            self.not_direct.get_or_insert_with(|| (Instant::now(), "no connection yet".to_owned()));
        }
    }

    /// Notes that a direct connection has ended, or could not be opened.
    pub(super) fn failed(&mut self, reason: &str) {
        let since = self.not_direct.as_ref().map_or_else(Instant::now, |(since, _)| *since);
        self.not_direct = Some((since, reason.to_owned()));
    }

    /// Returns how much longer to keep a relayed connection before dialling directly again. The hold-down time doubles
    /// with each recent break.
    pub(super) fn hold_down(&self) -> Duration {
        let (Some(last), breaks @ 2..) = (self.breaks.back(), self.recent_breaks()) else { return Duration::ZERO };
        Duration::from_secs(1 << breaks.min(8)).min(MAX_HOLD_DOWN).saturating_sub(last.elapsed())
    }

    /// Returns the fault to report. `link` is the current connection.
    pub(super) fn fault(&self, link: Option<&Link>) -> Option<LinkFault> {
        let relayed = || {
            let (link, (since, reason)) = link.zip(self.not_direct.as_ref())?;
            Some(LinkFault::Relayed { route: link.route.clone(), duration: since.elapsed(), reason: reason.clone() })
        };
        // The other broker notices the lost probe, and reports it only in the text of its rejection.
        let is_mtu = |(_, reason): &(Instant, String)| reason.contains(PROBE_LOST);
        if link.is_none() && self.not_direct.as_ref().is_some_and(is_mtu) {
            return Some(LinkFault::LargePacketsLost);
        }
        let breaks = self.recent_breaks();
        (breaks >= UNSTABLE_FROM).then_some(LinkFault::Unstable(breaks)).or_else(relayed)
    }

    fn recent_breaks(&self) -> usize {
        self.breaks.iter().filter(|at| at.elapsed() < WINDOW).count()
    }
}
