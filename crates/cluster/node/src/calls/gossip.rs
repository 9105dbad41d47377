//! This broker's *gossip*: its report of the groups that it leads or follows closely, and of its condition. It is
//! sent on each new connection, and to all brokers when it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use controller::Controller;
use model::{BrokerId, RaftGroupId};
use peer::{HEARTBEAT_INTERVAL, PeerState, Peers};
use raft::{MemberId, Members, Status};
use tokio::sync::watch;
use tokio::time::sleep_until;

use crate::calls::links::{CLOSE_BEHIND, Links};
use crate::calls::member::Member;
use crate::leadership::leaders::{GroupReport, gossip};

impl Links {
    /// Rebuilds the report. If it has changed, records it like that of another broker, and sends it to all others.
    pub(crate) fn refresh_gossip(&self) {
        // Locked first, so that an older report never replaces a newer one.
        let mut current = self.gossip.lock();
        let new = self.build_gossip();
        if *current != new {
            self.leaders.note_report(self.me, &new);
            *current = new;
            self.peers().into_iter().for_each(Peers::spread_gossip);
        }
    }

    fn build_gossip(&self) -> Bytes {
        let image = self.controller.get().map(Controller::image);
        let is_registered = |voter: &MemberId| {
            let known = image.as_ref().and_then(|image| image.broker(voter.broker()));
            known.is_none_or(|broker| broker.directory == voter.directory)
        };
        let states = self.peers().map(|peers| peers.states().borrow().clone()).unwrap_or_default();
        // The in-sync replicas are the members that keep up with this leader. For a limited time, they also include the
        // connected members that were in sync under the previous leader, unless they turn out to need a copy.
        let group_report = |(group, term, member): (RaftGroupId, u64, Arc<dyn Member>)| {
            let members = member.members();
            let mut keeping_up = self.leaders.inherited_in_sync(group, term, members.all_voters(), self.lag());
            keeping_up = connected(keeping_up, &states);
            for follower in member.followers() {
                if follower.keeps_up(self.lag()) {
                    keeping_up.insert(follower.member);
                } else if follower.has_needed_state() {
                    keeping_up.remove(&follower.member);
                }
            }
            let in_sync = in_sync(self.me, &keeping_up, &members, is_registered);
            GroupReport { group, term, in_sync, members }
        };
        let led: Vec<GroupReport> = self.led().into_iter().map(group_report).collect();
        [&gossip(&led, &self.readable_shards())[..], &self.conditions.encode(self.me)].concat().into()
    }

    /// Returns the shards that this broker follows closely enough for consumers to read them here. The gossip reports
    /// them to the leaders.
    fn readable_shards(&self) -> Vec<RaftGroupId> {
        if !self.has_readable_followers.load(Ordering::Relaxed) {
            return Vec::new();
        }
        let shards = self.shards.load();
        let readable = shards.iter().filter(|(_, here)| here.following_term(self.me, CLOSE_BEHIND).is_some());
        readable.map(|(group, _)| *group).collect()
    }
}

/// Returns the voters with which this broker is connected.
pub(super) fn connected(mut voters: BTreeSet<MemberId>, states: &BTreeMap<BrokerId, PeerState>) -> BTreeSet<MemberId> {
    voters.retain(|voter| {
        let identity = states.get(&voter.broker()).and_then(PeerState::identity);
        identity.is_some_and(|identity| identity.directory == voter.directory)
    });
    voters
}

/// Returns the ids of the in-sync replicas of a group that `me` leads, including `me`. A replica is in sync if it keeps
/// up and the group could continue with it. This excludes a member that does not vote yet. It also excludes a broker
/// whose disk was recently wiped, because the replica that kept up was in its previous data directory.
fn in_sync(
    me: BrokerId,
    keeping_up: &BTreeSet<MemberId>,
    members: &Members,
    is_registered: impl Fn(&MemberId) -> bool,
) -> Vec<BrokerId> {
    let counts = |voter: &&MemberId| is_registered(voter) && members.voters.iter().all(|set| set.contains(voter));
    let mut in_sync: Vec<BrokerId> = keeping_up.iter().filter(counts).map(|voter| voter.broker()).collect();
    in_sync.push(me);
    in_sync.sort_unstable();
    in_sync
}

/// Keeps the report up to date, since replicas fall out of sync without any event. Runs until the links are dropped.
pub(super) async fn refresh_regularly(links: Weak<Links>) {
    while let Some(current) = links.upgrade() {
        current.refresh_gossip();
        let next = current.cadence.next(HEARTBEAT_INTERVAL);
        drop(current);
        sleep_until(next).await;
    }
}

/// Tells all other brokers at once when this broker becomes the leader of a group, so that they can send clients here.
/// Runs until the group ends.
pub(super) async fn announce(links: Weak<Links>, mut status: watch::Receiver<Status>) {
    let mut announced_term = None;
    loop {
        let Some(links) = links.upgrade() else { return };
        let now = *status.borrow_and_update();
        // A leader that was cut off may become ready again in the same term.
        let led_term = (now.ready && now.leader == Some(links.me)).then_some(now.term);
        if std::mem::replace(&mut announced_term, led_term) != led_term && led_term.is_some() {
            links.became_leader.notify_one();
            links.refresh_gossip();
        }
        drop(links);
        if status.changed().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use model::HostPort;
    use peer::Identity;
    use tokio::time::Instant;
    use uuid::Uuid;

    use super::*;

    fn voters(ids: &[(i32, u128)]) -> BTreeSet<MemberId> {
        ids.iter().map(|(id, directory)| MemberId::new(BrokerId(*id), Uuid::from_u128(*directory))).collect()
    }

    #[test]
    fn leadership_goes_to_none_that_there_is_no_connection_with() {
        let place = HostPort { host: "localhost".to_owned(), port: 9093 };
        let up = |id: i32, directory: u128| {
            let random = &model::SystemRandom;
            let directory = Uuid::from_u128(directory);
            let identity = Arc::new(Identity::new(BrokerId(id), directory, place.clone(), None, random));
            (BrokerId(id), PeerState::Up { identity, since: Instant::now() })
        };
        let gone = PeerState::Down { reason: "stopped".to_owned(), gone: true, stopped: true, since: Instant::now() };
        let states = BTreeMap::from([up(2, 2), (BrokerId(3), gone), up(4, 9)]);
        let all = voters(&[(1, 1), (2, 2), (3, 3), (4, 4), (5, 5)]);
        assert_eq!(connected(all, &states), voters(&[(2, 2)]));
    }

    #[test]
    fn in_sync_is_who_keeps_up_and_votes_and_has_the_disk_that_kept_up() {
        let looked = |sets: &[&[(i32, u128)]], keeping_up: &[(i32, u128)]| -> Vec<i32> {
            let sets = sets.iter().map(|set| voters(set)).collect();
            let members = Members { voters: sets, learners: BTreeSet::new(), committed: true };
            let keeping_up = voters(keeping_up);
            let wiped = MemberId::new(BrokerId(3), Uuid::from_u128(3));
            in_sync(BrokerId(1), &keeping_up, &members, |voter| *voter != wiped).into_iter().map(|id| id.0).collect()
        };
        let (before, after) = ([(1, 1), (2, 2), (3, 3)], [(1, 1), (2, 2), (3, 9)]);
        assert_eq!(looked(&[&before], &[(2, 2), (3, 3)]), [1, 2], "another directory has registered");
        assert_eq!(looked(&[&before], &[(2, 2), (3, 9)]), [1, 2], "it learns");
        assert_eq!(looked(&[&before, &after], &[(2, 2), (3, 9)]), [1, 2], "it votes in one set of two");
        assert_eq!(looked(&[&after], &[(3, 9)]), [1, 3]);
    }
}
