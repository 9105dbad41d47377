//! Tracks the local replicas that must not start, because they may have lost votes or acknowledged entries.

use std::collections::BTreeMap;

use model::{Mutex, RaftGroupId};

/// The reason why a replica must not start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Reason {
    /// The replica's files are corrupt, or an operator has given them up.
    Corrupt,
    /// The replica may have lost entries it confirmed, see [`power_loss`](crate::members::power_loss).
    InDoubt,
    /// The replica was restored from a backup and lacks everything newer, see [`restored`](crate::members::restored).
    Restored,
    /// The leader's log lacks entries that this replica has committed, see [`conflicts`](crate::members::conflicts).
    Conflict,
}

/// The replicas on this broker that must not start.
#[derive(Default)]
pub(crate) struct UntrustedReplicas {
    /// For each replica the reason, and the state that was logged last.
    members: Mutex<BTreeMap<RaftGroupId, (Reason, String)>>,
}

impl UntrustedReplicas {
    fn members(&self) -> std::sync::MutexGuard<'_, BTreeMap<RaftGroupId, (Reason, String)>> {
        self.members.lock()
    }

    /// Adds a replica, or changes its reason.
    pub(crate) fn add(&self, group: RaftGroupId, reason: Reason) {
        self.members().insert(group, (reason, String::new()));
    }

    pub(crate) fn reason(&self, group: RaftGroupId) -> Option<Reason> {
        self.members().get(&group).map(|(reason, _)| reason.clone())
    }

    pub(crate) fn remove(&self, group: RaftGroupId) {
        self.members().remove(&group);
    }

    pub(crate) fn all(&self) -> BTreeMap<RaftGroupId, Reason> {
        self.members().iter().map(|(group, (reason, _))| (*group, reason.clone())).collect()
    }

    /// Logs the state of a replica, unless it is the same as the last state logged.
    pub(crate) fn log_state(&self, group: RaftGroupId, how: &str) {
        if let Some((_, logged)) = self.members().get_mut(&group)
            && logged != how
        {
            how.clone_into(logged);
            tracing::warn!(raft_group = %group, "this broker's replica can't be trusted: {how}");
        }
    }
}
