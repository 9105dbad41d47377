//! The server-side assignors, which compute a group's target assignment from the subscriptions of its members. Only the
//! coordinator runs them, and it writes the result, so an algorithm may change between versions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::TopicId;

use crate::store::{ConsumerGroup, TopicPartition};

/// An assignor of the broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Assignor {
    /// Gives all members the same number of partitions, and moves as few as possible.
    Uniform,
    /// Gives each member a range of each topic. Topics with the same members and the same number of partitions are
    /// split alike, so that a member gets the same partitions of each.
    Range,
}

impl Assignor {
    /// Returns the assignor with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "uniform" => Some(Assignor::Uniform),
            "range" => Some(Assignor::Range),
            _ => None,
        }
    }

    /// Returns the assignor's name, as clients and tools know it.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    /// Returns the assignor that most members ask for, or the first of the broker's assignors.
    pub(super) fn preferred(group: &ConsumerGroup, assignors: &[Assignor]) -> Assignor {
        let requested = group.members.values().filter_map(|member| member.profile.assignor.as_deref());
        let requested: Vec<Assignor> = requested.filter_map(Assignor::from_name).collect();
        let votes = |assignor: &Assignor| requested.iter().filter(|choice| *choice == assignor).count();
        // On a tie `max_by_key` returns the last element. The list is reversed so that the first assignor, the default,
        // wins.
        assignors.iter().rev().copied().max_by_key(votes).unwrap_or(Assignor::Uniform)
    }

    /// Returns the partitions for each member, in the order of `members`.
    pub(super) fn assign(
        self,
        members: &[Subscriber],
        topics: &BTreeMap<TopicId, i32>,
    ) -> Vec<BTreeSet<TopicPartition>> {
        match self {
            Assignor::Uniform => uniform(members, topics),
            Assignor::Range => range(members, topics),
        }
    }
}

/// A member as an assignor sees it.
#[derive(Debug, Clone, Default)]
pub(super) struct Subscriber {
    pub(super) instance_id: Option<String>,
    /// The subscribed topics that exist.
    pub(super) topics: BTreeSet<TopicId>,
    /// The member's partitions in the previous target assignment.
    pub(super) previous: Arc<BTreeSet<TopicPartition>>,
}

/// Returns the subscribers of each topic.
fn subscribers(members: &[Subscriber]) -> BTreeMap<TopicId, Vec<usize>> {
    let mut of_topic: BTreeMap<TopicId, Vec<usize>> = BTreeMap::new();
    for (at, member) in members.iter().enumerate() {
        for &topic in &member.topics {
            of_topic.entry(topic).or_default().push(at);
        }
    }
    of_topic
}

/// Splits each topic into ranges. Static members come first, ordered by instance id, so that restarting a static member
/// does not change the assignment.
fn range(members: &[Subscriber], topics: &BTreeMap<TopicId, i32>) -> Vec<BTreeSet<TopicPartition>> {
    let mut assigned = vec![BTreeSet::new(); members.len()];
    for (topic, mut of_topic) in subscribers(members) {
        of_topic.sort_by_key(|&at| (members[at].instance_id.is_none(), members[at].instance_id.as_ref(), at));
        let partitions = topics.get(&topic).copied().unwrap_or(0);
        let count = i32::try_from(of_topic.len()).unwrap_or(i32::MAX);
        // The first `larger` ranges have one partition more than `least`.
        let (least, larger) = (partitions / count, partitions % count);
        let mut next = 0;
        for (at, place) in of_topic.into_iter().zip(0..) {
            let end = next + least + i32::from(place < larger);
            assigned[at].extend((next..end).map(|partition| (topic, partition)));
            next = end;
        }
    }
    assigned
}

/// Balances the number of partitions per member. Members keep their previous partitions, and unassigned partitions go
/// to the members with the fewest. Then partitions move from the most loaded members to the least loaded, as long as
/// that improves the balance.
fn uniform(members: &[Subscriber], topics: &BTreeMap<TopicId, i32>) -> Vec<BTreeSet<TopicPartition>> {
    let of_topic = subscribers(members);
    let mut taken = BTreeSet::new();
    let mut assigned: Vec<BTreeSet<TopicPartition>> = members.iter().map(|_| BTreeSet::new()).collect();
    for (at, member) in members.iter().enumerate() {
        for &(topic, partition) in member.previous.iter() {
            let is_there = topics.get(&topic).is_some_and(|&count| (0..count).contains(&partition));
            if is_there && member.topics.contains(&topic) && taken.insert((topic, partition)) {
                assigned[at].insert((topic, partition));
            }
        }
    }
    // The topics with the fewest subscribers go first, since they leave the least choice.
    let mut order: Vec<(&TopicId, &Vec<usize>)> = of_topic.iter().collect();
    order.sort_by_key(|(_, subscribers)| subscribers.len());
    for (&topic, subscribers) in order {
        for partition in 0..topics.get(&topic).copied().unwrap_or(0) {
            if !taken.contains(&(topic, partition))
                && let Some(&least) = subscribers.iter().min_by_key(|&&at| assigned[at].len())
            {
                assigned[least].insert((topic, partition));
            }
        }
    }
    while let Some((from, to, partition)) = better_place(&assigned, &of_topic) {
        assigned[from].remove(&partition);
        assigned[to].insert(partition);
    }
    assigned
}

/// Finds a partition whose move makes the assignment more even, and returns `(from, to, partition)`. Each such move
/// lowers the sum of the squared partition counts, so the caller's loop terminates.
fn better_place(
    assigned: &[BTreeSet<TopicPartition>],
    of_topic: &BTreeMap<TopicId, Vec<usize>>,
) -> Option<(usize, usize, TopicPartition)> {
    let (most, least) = (assigned.iter().map(BTreeSet::len).max()?, assigned.iter().map(BTreeSet::len).min()?);
    if most <= least + 1 {
        return None;
    }
    let mut owners: Vec<usize> = (0..assigned.len()).filter(|&at| assigned[at].len() > least + 1).collect();
    owners.sort_by_key(|&at| std::cmp::Reverse(assigned[at].len()));
    owners.into_iter().find_map(|from| {
        let topics: BTreeSet<TopicId> = assigned[from].iter().map(|(topic, _)| *topic).collect();
        topics.into_iter().find_map(|topic| {
            let to = *of_topic.get(&topic)?.iter().min_by_key(|&&at| assigned[at].len())?;
            let last = *assigned[from].range((topic, 0)..=(topic, i32::MAX)).next_back()?;
            (assigned[to].len() + 1 < assigned[from].len()).then_some((from, to, last))
        })
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use uuid::Uuid;

    use super::*;

    fn topic(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    fn member(topics: &[u128]) -> Subscriber {
        Subscriber { topics: topics.iter().map(|&number| topic(number)).collect(), ..Subscriber::default() }
    }

    fn sizes(assigned: &[BTreeSet<TopicPartition>]) -> Vec<usize> {
        assigned.iter().map(BTreeSet::len).collect()
    }

    /// Assigns again, with the result as the previous assignment.
    fn again(members: &mut [Subscriber], assigned: Vec<BTreeSet<TopicPartition>>) {
        for (member, partitions) in members.iter_mut().zip(assigned) {
            member.previous = Arc::new(partitions);
        }
    }

    #[test]
    fn range_gives_the_same_partitions_of_topics_of_the_same_size() {
        let topics = BTreeMap::from([(topic(1), 3), (topic(2), 3)]);
        let assigned = range(&[member(&[1, 2]), member(&[1, 2])], &topics);
        let partitions = |of: &[(u128, i32)]| of.iter().map(|&(number, at)| (topic(number), at)).collect();
        assert_eq!(assigned[0], partitions(&[(1, 0), (1, 1), (2, 0), (2, 1)]));
        assert_eq!(assigned[1], partitions(&[(1, 2), (2, 2)]));
    }

    #[test]
    fn range_keeps_the_place_of_a_static_member_with_a_new_id() {
        let topics = BTreeMap::from([(topic(1), 4)]);
        let named = |name: &str| Subscriber { instance_id: Some(name.into()), ..member(&[1]) };
        let before = range(&[named("a"), named("b")], &topics);
        let after = range(&[named("b"), named("a")], &topics);
        assert_eq!((&before[0], &before[1]), (&after[1], &after[0]));
    }

    #[test]
    fn a_new_member_takes_only_its_share_and_only_from_those_with_more() {
        let topics = BTreeMap::from([(topic(1), 1_000)]);
        let mut members = vec![member(&[1]); 99];
        let before = uniform(&members, &topics);
        again(&mut members, before.clone());
        members.push(member(&[1]));
        let after = uniform(&members, &topics);
        assert_eq!(sizes(&after), [10; 100]);
        let moved: usize = before.iter().zip(&after).map(|(before, after)| before.difference(after).count()).sum();
        assert_eq!(moved, 10);
    }

    proptest! {
        #[test]
        fn every_partition_has_one_owner_that_subscribes_to_it(
            subscriptions in prop::collection::vec(prop::collection::btree_set(0..4u128, 0..4), 1..8),
            counts in prop::collection::vec(0..9i32, 4),
            gone in 0..8usize,
            assignor in prop_oneof![Just(Assignor::Uniform), Just(Assignor::Range)],
        ) {
            let topics: BTreeMap<TopicId, i32> = (0..).map(topic).zip(counts).collect();
            let subscribe = |numbers: &BTreeSet<u128>| member(&numbers.iter().copied().collect::<Vec<_>>());
            let mut members: Vec<Subscriber> = subscriptions.iter().map(subscribe).collect();
            for _ in 0..2 {
                let assigned = assignor.assign(&members, &topics);
                let mut seen = BTreeSet::new();
                for (member, partitions) in members.iter().zip(&assigned) {
                    for partition in partitions {
                        prop_assert!(member.topics.contains(&partition.0) && partition.1 < topics[&partition.0]);
                        prop_assert!(seen.insert(*partition), "two owners");
                    }
                }
                let subscribed: BTreeSet<TopicId> = members.iter().flat_map(|member| member.topics.clone()).collect();
                let count: i32 = subscribed.iter().map(|topic| topics[topic]).sum();
                prop_assert_eq!(seen.len(), count as usize, "all are assigned");
                again(&mut members, assigned);
                members.remove(gone % members.len());
                if members.is_empty() {
                    break;
                }
            }
        }

        #[test]
        fn members_with_the_same_topics_differ_by_one_partition_at_most(
            count in 1..12usize, partitions in 0..40i32, joining in 1..4usize,
        ) {
            let topics = BTreeMap::from([(topic(1), partitions), (topic(2), 3)]);
            let mut members = vec![member(&[1, 2]); count];
            let assigned = uniform(&members, &topics);
            again(&mut members, assigned);
            members.extend(vec![member(&[1, 2]); joining]);
            let sizes = sizes(&uniform(&members, &topics));
            prop_assert!(sizes.iter().max().unwrap() - sizes.iter().min().unwrap() <= 1, "{sizes:?}");
        }
    }
}
