//! Detects that this broker has been unable to reach a majority of the controller's voters for a while. The other
//! brokers may then have elected new leaders that this broker does not know of.

use std::sync::atomic::Ordering;
use std::time::Duration;

use controller::ClusterImage;
use model::{BrokerId, RaftGroupId, has_majority};
use peer::Peers;

use super::conditions::STUCK_AFTER;
use crate::node::Node;

/// The time without a connection after which another broker is considered unreachable. The other brokers may have new
/// leaders by then: an election starts about a second after the old leader's last heartbeat ([`raft::Timings`]).
const LOST_AFTER: Duration = Duration::from_secs(1);

/// The problem of a broker that runs after its removal, and the fix.
pub(crate) const REMOVAL: (&str, &str) =
    ("this broker was removed from the cluster", "stop it and delete its data directory, or restart it to join again");

impl Node {
    /// Returns the problem and its fix if the cluster has removed this broker. It then counts as cut off.
    pub fn removal(&self) -> Option<(&'static str, &'static str)> {
        self.is_removed.load(Ordering::Relaxed).then_some(REMOVAL)
    }

    /// Returns true if this broker has not reached a majority of the controller's voters for a while.
    ///
    /// Its knowledge of leaders is then stale, except for groups that it leads under a valid lease. The only brokers
    /// that it knows to be alive are those that it can still reach.
    pub fn is_cut_off(&self, image: &ClusterImage) -> bool {
        self.is_cut_off_for(LOST_AFTER, image)
    }

    /// Returns true if this broker has not reached a majority of the controller's voters for this time.
    pub fn is_cut_off_for(&self, time: Duration, image: &ClusterImage) -> bool {
        let voters = image.voters(RaftGroupId::CONTROLLER);
        let is_reached = || has_majority(&voters, |voter| self.reached_within(time, voter.broker()));
        self.links.peers().is_some() && !voters.is_empty() && !is_reached()
    }

    /// Returns true if this broker learns of the cluster's changes late or never, so that clients should use another one. It
    /// [is cut off](Self::is_cut_off), or its journal has failed, hangs, or keeps it from applying changes that faster
    /// brokers have committed.
    pub fn is_stale(&self, image: &ClusterImage) -> bool {
        let wait = self.journal.latency().current();
        let lags = wait >= LOST_AFTER
            && self.controller.group().kept_up_ago().is_none_or(|ago| ago >= LOST_AFTER)
            && self.links.impaired_brokers().contains(&self.id());
        let is_stuck = self.journal.failed() || wait >= STUCK_AFTER || lags;
        self.is_cut_off(image) || (is_stuck && image.controllers().len() > 1)
    }

    /// Waits until this broker [is stale](Self::is_stale).
    pub async fn until_stale(&self) {
        while !self.is_stale(&self.image()) {
            tokio::time::sleep(LOST_AFTER / 4).await;
        }
    }

    /// Returns true if a broker is not live, or is unreachable while the controller can't fence it, or can't tell so.
    pub fn is_offline(&self, image: &ClusterImage, id: BrokerId) -> bool {
        let is_unled = || self.is_cut_off(image) || !self.controller.status().borrow().ready;
        let session = || Duration::from_millis(self.config().broker_session_timeout_ms().unsigned_abs().into());
        !self.is_live(image, id) || (self.has_lost(id) && (is_unled() || !self.reached_within(session(), id)))
    }

    /// Returns true if this broker has had no connection to broker `id` for a while.
    pub fn has_lost(&self, id: BrokerId) -> bool {
        !self.reached_within(LOST_AFTER, id)
    }

    /// Returns true if this broker is connected to broker `id`, or was within the last `time`. A removed broker reaches
    /// no other, since they no longer tell it of changes.
    pub fn reached_within(&self, time: Duration, id: BrokerId) -> bool {
        let state = |peers: &Peers| peers.states().borrow().get(&id).is_some_and(|state| state.was_up_within(time));
        id == self.id() || (self.removal().is_none() && self.links.peers().is_some_and(state))
    }
}
