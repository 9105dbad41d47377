//! Keeps the replicas that have committed entries which their leader lacks.
//!
//! The other members have then forgotten what they confirmed, for example because one of them was started from an old
//! snapshot of its volume. Both sides may have acknowledged records that exist nowhere else, and only an operator can
//! choose between them. Until then the replica stays stopped, with its files. `tidelog repair` executes the choice.

use std::collections::BTreeSet;
use std::path::Path;

use disk::Disk;
use model::{BrokerId, RaftGroupId};
use shard::{distrust, distrusted};

use crate::directory::group_dir;
use crate::members::untrusted::Reason;
use crate::node::Node;
use crate::problem::{Effect, Problem};

/// The content of the marker file of a conflicting replica. It is stored on disk, so it must not change.
pub(crate) const CONFLICT: &str = "the leader has other entries than those that are committed here";

/// The content of the marker file once an operator has given the replica up. It then [rejoins](super::rejoin).
pub(crate) const DISCARDED: &str = "an operator has chosen the entries of the other replicas";

/// Marks a replica as conflicting, so that it does not start again. Returns false if that has failed.
pub(crate) fn mark(disk: &dyn Disk, data_dir: &Path, group: RaftGroupId) -> bool {
    let dir = group_dir(data_dir, group);
    if matches!(distrusted(disk, &dir), Ok(Some(_))) {
        return true;
    }
    let marked = distrust(disk, &dir, CONFLICT);
    marked.inspect_err(|err| tracing::warn!(raft_group = %group, %err, "a conflict could not be recorded")).is_ok()
}

/// Returns the problem of a broker whose replicas of these groups conflict with their leaders.
pub(crate) fn problem(groups: &BTreeSet<u32>) -> Problem {
    let names: Vec<String> = groups.iter().map(|group| RaftGroupId(*group).to_string()).collect();
    Problem::new(
        if groups.contains(&RaftGroupId::CONTROLLER.0) { Effect::Down } else { Effect::Limited },
        format!(
            "it has acknowledged records or changes that the other brokers have lost; its replicas of {} are stopped, and \
             keep their files",
            names.join(", ")
        ),
        "don't empty its data directory: another broker was probably started from an old snapshot, and you must choose whose \
         records to keep; see \"Replicas that conflict\" in docs/clusters.md",
    )
}

impl Node {
    /// Returns the problem of each broker that has reported conflicting replicas. Such a broker may be unable to start.
    pub fn conflicts(&self) -> Vec<(BrokerId, Problem)> {
        let (conditions, image) = (&self.links.conditions, self.image());
        let brokers = conditions.brokers(|condition| !condition.conflicts.is_empty());
        let listed = brokers.into_iter().filter(|id| image.broker(*id).is_some());
        listed.map(|id| (id, problem(&conditions.of(id).conflicts))).collect()
    }

    /// Waits until the controller's replica conflicts with its leader, and returns that problem. The broker must then exit,
    /// since it would serve clients by topics and permissions that the cluster no longer has.
    pub async fn until_controller_conflicts(&self) -> Problem {
        self.controller_conflict.requested().await;
        problem(&[RaftGroupId::CONTROLLER.0].into())
    }

    /// Returns true if the replica of a shard must be kept, whatever the cluster image says.
    pub(crate) fn has_conflict(&self, group: RaftGroupId) -> bool {
        self.is_distrusted(group) && self.untrusted.reason(group) == Some(Reason::Conflict)
    }

    /// Marks the replicas that have met a conflicting leader. Their Raft groups have stopped already.
    pub(super) async fn keep_conflicting_replicas(&self) {
        let (disk, data_dir) = (&*self.env.disk, self.config().data_dir());
        if self.controller.group().is_contradicted() {
            mark(disk, &data_dir, RaftGroupId::CONTROLLER);
            self.links.set_condition(self.condition());
            self.controller_conflict.stop();
        }
        for (group, here) in self.shards.load_full().iter() {
            if here.shard.group().is_contradicted() && mark(disk, &data_dir, *group) {
                self.untrusted.add(*group, Reason::Conflict);
                self.stop_shard(*group).await;
            }
        }
    }
}
