//! The members and committed offsets of the groups that this broker coordinates, for metrics.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::service::Groups;
use crate::state_machine::StateMachine;

/// The members and committed offsets of one group. Sent to other brokers as an array without names, so the fields and
/// their order can't change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupProgress {
    /// The name of the group.
    pub group: String,
    /// The number of members.
    pub members: u32,
    /// The time of the last commit, in milliseconds since 1970, or 0 if the group has no offsets.
    pub committed_ms: i64,
    /// The committed offsets: for each topic its partitions with their offsets.
    pub topics: Vec<(String, Vec<(i32, i64)>)>,
}

impl Groups {
    /// Returns all groups whose coordinator runs here.
    ///
    /// Locks are held for at most one group at a time, because holding them delays heartbeats or commits.
    pub fn progress(&self) -> Vec<GroupProgress> {
        let coordinators = self.actors.lock();
        let state: Vec<Arc<StateMachine>> =
            coordinators.values().map(|coordinator| coordinator.state.clone()).collect();
        drop(coordinators);
        state.iter().flat_map(|state| self.progress_of(state)).collect()
    }

    fn progress_of(&self, state: &StateMachine) -> Vec<GroupProgress> {
        let sizes = state.consult(self, |groups, context| groups.sizes(context.store));
        let progress = |(group, members): (String, usize)| {
            let mut progress = GroupProgress {
                group,
                members: u32::try_from(members).unwrap_or(u32::MAX),
                ..GroupProgress::default()
            };
            let committed = self.committed(&state.partition.replica)?;
            for (topic, partition, offset) in committed.offsets_of(&progress.group) {
                progress.committed_ms = progress.committed_ms.max(offset.commit_timestamp);
                match progress.topics.last_mut().filter(|(name, _)| name == topic) {
                    Some((_, partitions)) => partitions.push((partition, offset.offset)),
                    None => progress.topics.push((topic.to_owned(), vec![(partition, offset.offset)])),
                }
            }
            Some(progress)
        };
        sizes.unwrap_or_default().into_iter().filter_map(progress).collect()
    }
}
