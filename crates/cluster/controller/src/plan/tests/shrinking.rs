//! Tests the removal of shards without partitions.

use model::{PartitionId, TopicId};

use super::*;

impl World {
    /// Creates a pinned shard, as AlterPartitionReassignments does.
    fn assign(&mut self, members: &[i32]) -> RaftGroupId {
        let wishes = vec![ShardRequest { members: brokers(members), at_least: 1, pinned: true }];
        self.apply(Command::CreateShards(CreateShards { wishes }));
        self.image().shards().last().unwrap().id
    }

    /// Returns the number of shards with `factor` members.
    fn shards(&self, factor: usize) -> usize {
        self.image().shards().filter(|shard| shard.members.len() == factor).count()
    }

    pub(super) fn delete_all_topics(&mut self) {
        let topics: Vec<TopicId> = self.image().topics().map(|topic| topic.id).collect();
        self.apply(Command::DeleteTopics(DeleteTopics { topics }));
    }
}

#[test]
fn a_shard_that_was_made_for_a_move_goes_when_it_has_been_empty_for_a_while() {
    let mut world = World::new(3);
    world.create_topic("orders", 6, 3);
    world.run();
    let by_hand = world.assign(&[3, 1, 2]);
    let removal = Some(RemoveShards { shards: vec![by_hand] });
    let planned = |world: &World| unused_shards(world.image(), &world.known, &world.policy);
    assert_eq!(planned(&world), None, "it was made just now");
    world.known.empty.insert(by_hand, world.policy.empty - Duration::from_millis(1));
    assert_eq!(planned(&world), None);
    world.known.empty.insert(by_hand, world.policy.empty);
    assert_eq!(planned(&world), removal);

    let partition = PartitionId { topic: world.image().topic("orders").unwrap().id, index: 0 };
    let from = world.image().partition(partition).unwrap().shard;
    let mut go = |to| {
        let moves = vec![PartitionMove { partition, from, to }];
        world.apply(Command::MovePartitions(MovePartitions { moves }));
        planned(&world)
    };
    assert_eq!(go(Some(by_hand)), None, "a partition is on its way there");
    assert_eq!(go(None), removal);
}

#[test]
fn shards_that_would_be_recreated_stay_until_no_partition_has_so_many_replicas() {
    let mut world = World::new(3);
    world.create_topic("alone", 1, 1);
    world.create_topic("triple", 1, 3);
    world.run();
    assert_eq!((world.shards(1), world.shards(3)), (6, 6));
    world.delete_all_topics();
    world.create_topic("alone", 1, 1);
    world.run();
    assert_eq!((world.shards(1), world.shards(3)), (6, 0));
}

#[test]
fn a_cluster_without_topics_keeps_its_shards_for_the_first() {
    let mut world = World::new(3);
    world.create_topic("orders", 1, 3);
    world.run();
    world.delete_all_topics();
    world.run();
    assert_eq!(world.shards(3), 6);
}

#[test]
fn more_shards_than_are_ever_made_for_the_brokers_that_are_left_do_not_stay() {
    let mut world = World::new(6);
    world.create_topic("orders", 1, 1);
    world.run();
    assert_eq!(world.shards(1), 12);
    (3..=6).for_each(|id| world.drain(id, true));
    world.run();
    assert_eq!(world.shards(1), 8, "twice the two of each broker");
}

/// Lets a broker lose its disk, and come back with an empty one. Its shards without other members elect no leader.
fn wipe(world: &mut World, id: i32) -> Vec<RaftGroupId> {
    let alone: Vec<RaftGroupId> =
        world.image().shards().filter(|shard| shard.members == brokers(&[id])).map(|shard| shard.id).collect();
    world.lose(id);
    world.join(Registration::new(BrokerId(id), directory(100 + id)));
    alone
}

#[test]
fn an_empty_shard_whose_disk_is_lost_is_replaced() {
    let mut world = World::new(3);
    world.create_topic("alone", 1, 1);
    world.run();
    world.delete_all_topics();
    world.create_topic("other", 1, 1); // on broker 1, the first without partitions
    let lost = wipe(&mut world, 3);
    let leaderless = |world: &mut World, time: Duration| {
        world.settle();
        for shard in &lost {
            world.known.groups.remove(shard);
            world.known.leaderless.insert(*shard, time);
        }
    };
    let short = world.policy.leaderless - Duration::from_millis(1);
    leaderless(&mut world, short);
    assert_eq!(world.commands(), [], "it may still elect a leader");
    let long = world.policy.leaderless;
    leaderless(&mut world, long);
    assert_eq!(
        world.commands(),
        [Command::RemoveShards(RemoveShards { shards: lost.iter().rev().copied().collect() })]
    );
    for command in world.commands() {
        world.apply(command);
    }
    world.known.leaderless.clear();
    world.run();
    let new = world.image().shards().filter(|shard| shard.members == brokers(&[3]));
    assert_eq!(new.filter(|shard| world.image().can_be_founded(shard)).count(), lost.len());
}

#[test]
fn a_lost_shard_with_partitions_stays_and_keeps_nobody_from_balancing_and_draining() {
    let mut world = World::new(3);
    world.create_topic("alone", 6, 1);
    world.create_topic("triple", 6, 3);
    world.run();
    let lost = wipe(&mut world, 3);
    for _ in 0..100 {
        world.settle();
        for shard in &lost {
            world.known.groups.remove(shard);
            world.known.leaderless.insert(*shard, HOUR);
        }
        let next = world.commands();
        if next.is_empty() {
            break;
        }
        next.into_iter().for_each(|command| world.apply(command));
    }
    assert!(lost.iter().all(|shard| world.image().shard(*shard).is_some_and(|shard| shard.partitions > 0)));
    let usable = world.image().shards().filter(|it| it.members == brokers(&[3]) && !lost.contains(&it.id)).count();
    assert_eq!(usable, lost.len(), "broker 3 leads as many shards as before");
    world.drain(1, true);
    assert!(matches!(world.commands()[..], [Command::SetControllers(_) | Command::ChangeShardMembers(_)]));
}

#[test]
fn surplus_shards_are_emptied_and_removed_by_moves_that_keep_the_leader() {
    let mut world = World::new(3);
    let wish = |members: [i32; 3]| ShardRequest { members: brokers(&members), at_least: 40, pinned: false };
    world.apply(Command::CreateShards(CreateShards { wishes: [[1, 2, 3], [2, 3, 1], [3, 1, 2]].map(wish).into() }));
    world.create_topic("orders", 240, 3);
    world.seen(3).gone = true;
    assert!(!world.run().iter().any(|command| matches!(command, Command::MovePartitions(_))), "a broker is away");

    world.seen(3).gone = false;
    loop {
        world.run();
        for (partition, moving) in world.image().moves() {
            let from = world.image().replicas(world.image().partition(partition).unwrap());
            assert_eq!(from[0], world.image().shard(moving.to).unwrap().members[0]);
        }
        let arrival =
            |(partition, moving): (PartitionId, crate::Move)| Arrival { partition, id: moving.id, base_epoch: 1 };
        let arrivals: Vec<Arrival> = world.image().moves().map(arrival).collect();
        if arrivals.is_empty() {
            break;
        }
        world.apply(Command::FinishMoves(FinishMoves { arrivals }));
    }
    assert_eq!(world.shards(3), 12);
}
