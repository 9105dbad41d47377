//! ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe, and the state of these groups for ListGroups.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::{Assignor, ConsumerGroups};
use crate::group_type::GroupType;
use crate::request::TaskOffsets;
use crate::store::{ConsumerGroup, ConsumerMember, MemberState, Task, TopicPartition, Topology};

/// The state of a consumer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ConsumerGroupState {
    /// The group has no members, but may have offsets.
    Empty,
    /// Topics of a streams group are missing, or have the wrong number of partitions.
    NotReady,
    /// The group needs a new target assignment.
    Assigning,
    /// Members move to their target assignment.
    Reconciling,
    /// All members have their target assignment.
    Stable,
}

impl ConsumerGroupState {
    /// Returns the name of the state, as Kafka's tools show it.
    pub fn name(self) -> &'static str {
        match self {
            ConsumerGroupState::Empty => "Empty",
            ConsumerGroupState::NotReady => "NotReady",
            ConsumerGroupState::Assigning => "Assigning",
            ConsumerGroupState::Reconciling => "Reconciling",
            ConsumerGroupState::Stable => "Stable",
        }
    }
}

/// A consumer group, as ConsumerGroupDescribe shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedConsumerGroup {
    /// The group's type.
    pub group_type: GroupType,
    /// The group's state.
    pub state: ConsumerGroupState,
    /// The group's epoch.
    pub epoch: i32,
    /// The epoch of the target assignment.
    pub target_epoch: i32,
    /// The name of the assignor.
    pub assignor: &'static str,
    /// The members, sorted by their ids.
    pub members: Vec<DescribedConsumer>,
    /// The topology of a streams group.
    pub topology: Option<Arc<Topology>>,
    /// The description of that topology, as a member has sent it.
    pub topology_description: Option<Bytes>,
}

/// A member of a [`DescribedConsumerGroup`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedConsumer {
    /// The member's id.
    pub member_id: String,
    /// The data that the member has sent, and the partitions that it has.
    pub member: ConsumerMember,
    /// The member's partitions in the target assignment.
    pub target: Vec<TopicPartition>,
    /// The member's tasks in the target assignment of a streams group.
    pub target_tasks: Arc<BTreeSet<Task>>,
    /// The offsets up to which a member of a streams group has read the changelogs of its tasks.
    pub task_offsets: TaskOffsets,
}

impl DescribedConsumer {
    /// Returns the partitions that the member owns, including those that it must revoke.
    pub fn assigned(&self) -> impl Iterator<Item = TopicPartition> {
        let current = &self.member.current;
        current.assigned.keys().chain(current.revoking.keys()).copied()
    }
}

/// Returns the state of a group.
pub(crate) fn state_of(group: &ConsumerGroup) -> ConsumerGroupState {
    // As in Kafka, a static member that is offline does not count as having its target.
    let has_target = |member: &ConsumerMember| {
        member.current.state == MemberState::Stable && member.current.epoch == group.target_epoch
    };
    if group.members.is_empty() {
        ConsumerGroupState::Empty
    } else if group.group_type == GroupType::Share {
        ConsumerGroupState::Stable // a share group has no other states
    } else if group.group_type == GroupType::Streams && !group.streams.is_ready() {
        ConsumerGroupState::NotReady
    } else if group.epoch > group.target_epoch {
        ConsumerGroupState::Assigning
    } else if group.members.values().all(|member| has_target(member)) {
        ConsumerGroupState::Stable
    } else {
        ConsumerGroupState::Reconciling
    }
}

impl ConsumerGroups {
    /// Describes a group.
    pub(crate) fn describe(&self, name: &str, group: &ConsumerGroup) -> DescribedConsumerGroup {
        let live = self.live.get(name);
        let member = |(id, member): (&Arc<str>, &Arc<ConsumerMember>)| DescribedConsumer {
            member_id: id.to_string(),
            member: (**member).clone(),
            target: group.targets.get(id).map(|target| target.iter().copied().collect()).unwrap_or_default(),
            target_tasks: group.streams.targets.get(id).cloned().unwrap_or_default(),
            task_offsets: live.map(|live| live.streams.offsets_of(id)).unwrap_or_default(),
        };
        DescribedConsumerGroup {
            group_type: group.group_type,
            state: state_of(group),
            epoch: group.epoch,
            target_epoch: group.target_epoch,
            assignor: match group.group_type {
                GroupType::Share => super::share::ASSIGNOR,
                GroupType::Streams => super::streams::ASSIGNOR,
                _ => Assignor::preferred(group, &self.config.assignors).name(),
            },
            members: group.members.iter().map(member).collect(),
            topology: group.streams.topology.clone(),
            topology_description: live.and_then(|live| live.streams.description_of(&group.streams)),
        }
    }
}
