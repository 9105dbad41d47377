//! Finds the Raft groups on this broker whose voters are mostly offline or have lost their disks. Only for these does
//! `tidelog cluster status` mention `--lost-brokers`, which may lose records: all others recover by themselves.

use std::collections::BTreeSet;

use model::RaftGroupId;
use raft::MemberId;

use crate::node::Node;
use crate::problem::Problem;

impl Node {
    /// Returns a problem if this broker votes in groups that have no majority of connected voters.
    pub fn lost_majority(&self) -> Option<Problem> {
        self.links.peers()?;
        let is_missing = |voter: &&MemberId| self.has_lost(voter.broker()) || self.links.is_replaced(**voter);
        let image = self.image();
        let groups = image.shards().map(|shard| shard.id).chain([RaftGroupId::CONTROLLER]);
        let (mut count, mut brokers) = (0, BTreeSet::new());
        for members in groups.filter_map(|group| Some(self.links.member(group)?.members())) {
            let lacks_majority = |voters: &&BTreeSet<MemberId>| {
                voters.contains(&self.voter()) && 2 * voters.iter().filter(is_missing).count() >= voters.len()
            };
            if let Some(voters) = members.voters.iter().find(lacks_majority) {
                count += 1;
                brokers.extend(voters.iter().filter(is_missing).map(|voter| voter.broker));
            }
        }
        let brokers = brokers.iter().map(i32::to_string).collect::<Vec<_>>().join(", ");
        let what = format!(
            "there is no majority in {count} of its Raft groups, because brokers ({brokers}) are unreachable or have new \
             data directories"
        );
        let hint = "start them with their data directories; if their disks are lost, see `tidelog repair --help` for \
                    --lost-brokers";
        (count > 0).then(|| Problem::limited(what, hint))
    }
}
