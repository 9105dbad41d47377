//! Tracks which members of classic groups use which connection. `departures` uses this to detect dead members.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The minimum silence after which a member counts as dead. All clients send a heartbeat every three seconds, if their
/// defaults are unchanged.
pub(crate) const MIN_SILENCE: Duration = Duration::from_secs(5);

/// The maximum number of members of one connection that are watched. Usually it has one.
pub(crate) const MAX_MEMBERS: usize = 100;

/// A group, and the id of a member.
pub(crate) type MemberKey = (Arc<str>, Arc<str>);

/// The connection on which each member sent its latest request.
#[derive(Default)]
pub(crate) struct Present(pub(crate) Mutex<BTreeMap<MemberKey, u64>>);

impl Present {
    /// Forgets a member, unless it has since sent a request on another connection. Returns true if the member was
    /// removed.
    pub(crate) fn remove(&self, member: &MemberKey, connection: u64) -> bool {
        let mut present = self.0.lock();
        let is_gone = present.get(member) == Some(&connection);
        if is_gone {
            present.remove(member);
        }
        is_gone
    }
}

/// The group members that use one connection.
pub struct Memberships {
    pub(crate) connection: u64,
    pub(crate) members: Mutex<Vec<Membership>>,
}

pub(crate) struct Membership {
    pub(crate) key: MemberKey,
    pub(crate) heard: Instant,
    /// The longest interval observed between two heartbeats.
    pub(crate) longest: Duration,
}

impl Membership {
    /// Returns the silence after which the member counts as dead.
    pub(crate) fn time_limit(&self) -> Duration {
        MIN_SILENCE.max(self.longest * 3 / 2)
    }
}

impl Memberships {
    /// Creates the empty list of the connection with this id.
    pub fn of(connection: u64) -> Self {
        Memberships { connection, members: Mutex::default() }
    }

    /// Records a request from a member. Returns the member's key, or `None` if the connection has too many members.
    /// `since_last` says whether the time since the last request counts as a heartbeat interval. It is false after a
    /// request that had to wait for other members, because that wait says nothing about this member.
    pub(crate) fn note(&self, group: &str, member: &str, since_last: bool) -> Option<MemberKey> {
        let mut all = self.members.lock();
        let now = Instant::now();
        if let Some(known) = all.iter_mut().find(|it| *it.key.0 == *group && *it.key.1 == *member) {
            if since_last {
                known.longest = known.longest.max(now - known.heard);
            }
            known.heard = now;
            return Some(known.key.clone());
        }
        if all.len() >= MAX_MEMBERS {
            return None;
        }
        let key: MemberKey = (group.into(), member.into());
        all.push(Membership { key: key.clone(), heard: now, longest: Duration::ZERO });
        Some(key)
    }
}
