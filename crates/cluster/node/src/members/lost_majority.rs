//! Finds the Raft groups without a majority. `tidelog cluster status` mentions `--lost-brokers`, which may lose records, only
//! for those whose voters are mostly offline or have lost their disks: all others recover by themselves.

use std::collections::BTreeSet;

use model::{BrokerId, RaftGroupId, has_majority};
use raft::MemberId;

use crate::leadership::bad_disk::blockers;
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
                voters.contains(&self.voter()) && !has_majority(*voters, |voter| !is_missing(&voter))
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

    /// Returns a problem if groups with several members have no majority without disks that hang or reject writes. Their
    /// brokers still answer heartbeats, so such a group may keep its leader.
    pub fn blocked_majority(&self) -> Option<Problem> {
        let image = self.image();
        let hung = self.links.conditions.brokers(Condition::hangs);
        let unwritable = self.links.conditions.brokers(|it| it.hangs() || it.rejects_writes);
        let mut blocking = BTreeSet::new();
        let mut needs = |members: &[BrokerId], bad: &BTreeSet<BrokerId>| {
            let needed = blockers(members, |id| members.len() > 1 && !self.has_lost(*id), |id| bad.contains(id));
            blocking.extend(needed.iter().map(|id| **id));
            !needed.is_empty()
        };
        let mut effects = Vec::new();
        // A full disk still takes the controller's entries.
        if needs(image.controllers(), &hung) {
            effects.push("the controller can't change the cluster's metadata".to_owned());
        }
        let used = image.shards().filter(|it| it.partitions > 0);
        let partitions: u32 = used.filter(|it| needs(&it.members, &unwritable)).map(|it| it.partitions).sum();
        if partitions > 0 {
            effects.push(format!("{partitions} of the partitions can't be written"));
        }
        let brokers = blocking.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(", ");
        let what =
            format!("there is no majority without the bad disks of brokers ({brokers}), so {}", effects.join(", and "));
        let hint = "see the problems of these brokers, and start any broker that is offline";
        (!effects.is_empty()).then(|| Problem::limited(what, hint))
    }
}
