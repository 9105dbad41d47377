//! Finds the Raft groups without a majority. `tidelog cluster status` mentions `--lost-brokers`, which may lose records, only
//! for those whose voters are mostly offline or have lost their disks: all others recover by themselves.

use std::collections::BTreeSet;

use model::{BrokerId, RaftGroupId};
use raft::MemberId;

use crate::leadership::conditions::Condition;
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

    /// Returns a problem if groups with several members have no majority without disks that hang. Their brokers still answer
    /// heartbeats, so such a group keeps its leader.
    pub fn hung_majority(&self) -> Option<Problem> {
        let (image, hung) = (self.image(), self.links.conditions.brokers(Condition::hangs));
        let is_blocked = |members: &[BrokerId]| {
            let missing = members.iter().filter(|id| hung.contains(id) || self.has_lost(**id)).count();
            members.len() > 1 && members.iter().any(|id| hung.contains(id)) && 2 * missing >= members.len()
        };
        let partitions: u32 = image.shards().filter(|it| is_blocked(&it.members)).map(|it| it.partitions).sum();
        let mut effects = Vec::new();
        if is_blocked(image.controllers()) {
            effects.push("the controller can't change the cluster's metadata".to_owned());
        }
        if partitions > 0 {
            effects.push(format!("{partitions} of the partitions can't be written"));
        }
        let brokers = hung.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(", ");
        let what = format!(
            "there is no majority without the disks that hang on brokers ({brokers}), so {}",
            effects.join(", and ")
        );
        let hint = "repair these disks, and start any broker that is offline; the cluster then continues automatically";
        (!effects.is_empty()).then(|| Problem::limited(what, hint))
    }
}
