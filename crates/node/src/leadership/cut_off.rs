//! Detects that this broker has not reached a majority of the controllers for a while. The others may then have elected
//! new leaders, which it does not know.

use std::time::Duration;

use controller::ClusterImage;
use model::{BrokerId, RaftGroupId};
use peer::Peers;

use crate::node::Node;

/// The time without a connection after which another broker counts as lost. The others may have new leaders by then:
/// they elect one about a second after the old one's last heartbeat ([`raft::Timings`]).
const LOST_AFTER: Duration = Duration::from_secs(1);

impl Node {
    /// Returns true if this broker has not reached a majority of the controller's voters for a while.
    ///
    /// Its knowledge of leaders is then out of date, except for groups that it leads under a valid lease. Of the living
    /// brokers it knows only those that it still reaches.
    #[inline]
    pub fn is_cut_off(&self, image: &ClusterImage) -> bool {
        let controllers = image.voters(RaftGroupId::CONTROLLER);
        let reached = controllers.iter().filter(|voter| !self.has_lost(voter.broker())).count();
        self.links.peers().is_some() && !controllers.is_empty() && reached * 2 <= controllers.len()
    }

    /// Returns true if this broker has had no connection with another for a while.
    pub fn has_lost(&self, id: BrokerId) -> bool {
        !self.reached_within(LOST_AFTER, id)
    }

    /// Returns true if this broker has a connection with another, or had one within this time.
    pub fn reached_within(&self, time: Duration, id: BrokerId) -> bool {
        let state = |peers: &Peers| peers.states().borrow().get(&id).is_some_and(|state| state.was_up_within(time));
        id == self.id() || self.links.peers().is_some_and(state)
    }
}
