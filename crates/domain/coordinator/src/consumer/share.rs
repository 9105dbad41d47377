//! The rules of share groups (KIP-932), as far as they differ from those of consumer groups.

use std::collections::{BTreeMap, BTreeSet};

use model::{ErrorCode, TopicId};

use super::assignor::Subscriber;
use super::rejection::{Rejection, reject};
use crate::group_type::GroupType;
use crate::request::{ConsumerHeartbeatRequest, Request};
use crate::store::{ConsumerGroup, TopicPartition};

/// The name of the only assignor.
pub(super) const ASSIGNOR: &str = "simple";

/// The number of partitions that a member reads, if there are so many. With fewer, records pile up in one partition while
/// the members of others idle. More would make each fetch more expensive.
const PARTITIONS_PER_MEMBER: usize = 16;

/// Returns the error for a request that does not fit the group's type.
pub(crate) fn wrong_type_error(group: &ConsumerGroup, request: &Request) -> Option<ErrorCode> {
    match (group.group_type, request) {
        (_, Request::DeleteGroup { .. }) => None,
        (known, Request::ConsumerHeartbeat(request)) if known == request.group_type => None,
        (_, Request::ConsumerHeartbeat(_)) => Some(ErrorCode::GroupIdNotFound),
        (GroupType::Share, Request::Join(_)) => Some(ErrorCode::InconsistentGroupProtocol),
        (GroupType::Share, Request::Commit(_) | Request::DeleteOffsets(_)) => Some(ErrorCode::GroupIdNotFound),
        (GroupType::Share, _) => Some(ErrorCode::UnknownMemberId),
        (GroupType::Streams, Request::Join(_)) if !group.members.is_empty() => {
            Some(ErrorCode::InconsistentGroupProtocol)
        }
        (GroupType::Streams, Request::Sync(_) | Request::Leave(_)) => Some(ErrorCode::UnknownMemberId),
        _ => None,
    }
}

/// Validates the fields of a ShareGroupHeartbeat. The error messages are Kafka's.
pub(super) fn check(request: &ConsumerHeartbeatRequest) -> Result<(), Rejection> {
    let invalid = |message: &str| reject(ErrorCode::InvalidRequest, message);
    if request.member_id.is_empty() {
        return invalid("MemberId can't be empty.");
    }
    match request.epoch {
        epoch if epoch < -1 => invalid("MemberEpoch is invalid."),
        0 if request.topics.as_ref().is_none_or(Vec::is_empty) => {
            invalid("SubscribedTopicNames must be set in first request.")
        }
        _ => Ok(()),
    }
}

/// Returns the partitions for each member, in the order of `members`. Each partition has several members: a slow one
/// must not block the records of a partition, and no member may idle while others have records to spare.
pub(super) fn assign(members: &[Subscriber], topics: &BTreeMap<TopicId, i32>) -> Vec<BTreeSet<TopicPartition>> {
    let mut assigned: Vec<BTreeSet<TopicPartition>> = vec![BTreeSet::new(); members.len()];
    let mut sharing: BTreeMap<TopicPartition, usize> = BTreeMap::new();
    let all = topics.values().map(|&partitions| usize::try_from(partitions).unwrap_or(0)).sum();
    for (&topic, &partitions) in topics {
        let mut subscribers: Vec<usize> =
            (0..members.len()).filter(|&at| members[at].topics.contains(&topic)).collect();
        let readers = members_of_a_partition(subscribers.len(), all);
        for partition in (0..partitions).map(|index| (topic, index)) {
            subscribers.sort_by_key(|&at| assigned[at].len());
            for &at in subscribers.iter().take(readers) {
                assigned[at].insert(partition);
            }
            sharing.insert(partition, readers);
        }
    }
    for (member, partitions) in members.iter().zip(&mut assigned).filter(|(_, partitions)| partitions.is_empty()) {
        let subscribed = sharing.iter_mut().filter(|((topic, _), _)| member.topics.contains(topic));
        if let Some((partition, count)) = subscribed.min_by_key(|(_, count)| **count) {
            *count += 1;
            partitions.insert(*partition);
        }
    }
    assigned
}

/// Returns how many members share each partition: so many that each member reads [`PARTITIONS_PER_MEMBER`] partitions,
/// but at least two, if there are two members.
fn members_of_a_partition(members: usize, partitions: usize) -> usize {
    (PARTITIONS_PER_MEMBER * members / partitions.max(1)).max(2).min(members)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn topic(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    fn members(count: usize) -> Vec<Subscriber> {
        vec![Subscriber { topics: BTreeSet::from([topic(1), topic(2)]), ..Subscriber::default() }; count]
    }

    /// Returns the least and the greatest number of partitions of a member, and of members of a partition.
    fn spread(members_count: usize, partitions: i32) -> [usize; 4] {
        let assigned = assign(&members(members_count), &BTreeMap::from([(topic(1), partitions), (topic(2), 1)]));
        let mut sharing: BTreeMap<TopicPartition, usize> = BTreeMap::new();
        assigned.iter().flatten().for_each(|at| *sharing.entry(*at).or_default() += 1);
        assert_eq!(sharing.len() as i32, partitions + 1, "each partition has a member");
        let (sizes, counts) = (assigned.iter().map(BTreeSet::len), sharing.values().copied());
        [sizes.clone().min(), sizes.max(), counts.clone().min(), counts.max()].map(Option::unwrap)
    }

    #[test]
    fn a_slow_member_never_has_a_partition_alone() {
        assert_eq!(spread(1, 3), [4, 4, 1, 1]);
        assert_eq!(spread(10, 3), [4, 4, 10, 10], "few partitions are read by all");
        assert_eq!(spread(100, 7), [8, 8, 100, 100], "however many members there are");
        assert_eq!(spread(100, 63), [16, 16, 25, 25], "more partitions are spread evenly");
        assert_eq!(spread(10, 99), [20, 20, 2, 2], "of many partitions, each has two members");
    }

    #[test]
    fn a_member_gets_only_partitions_of_its_topics() {
        let topics = BTreeMap::from([(topic(1), 2), (topic(2), 2)]);
        let only = |number| Subscriber { topics: BTreeSet::from([topic(number)]), ..Subscriber::default() };
        let assigned = assign(&[only(1), only(2), only(2), only(2), only(3)], &topics);
        assert!(assigned[0].iter().all(|(id, _)| *id == topic(1)) && assigned[0].len() == 2);
        assert!(assigned[1..4].iter().all(|partitions| partitions.iter().all(|(id, _)| *id == topic(2))));
        assert!(assigned[4].is_empty());
    }
}
