//! Tests of the planners with brokers that join.

use model::{TopicId, TopicName};
use proptest::prelude::*;

use super::*;
use crate::image::PartitionImage;

fn join(world: &mut World, id: i32) {
    world.join(Registration::new(BrokerId(id), directory(id)));
    world.run();
}

#[test]
fn a_single_broker_that_becomes_three_shares_its_partitions_and_its_vote() {
    let mut world = World::new(1);
    world.create_topic("orders", 40, 1);
    assert_eq!(world.run(), []);
    join(&mut world, 2);
    assert_eq!(world.image().controllers(), brokers(&[1]));
    assert_eq!(world.stored(), [(1, 20), (2, 20)].into());
    join(&mut world, 3);
    assert_eq!(world.image().controllers(), brokers(&[1, 2, 3]));
    assert_eq!(world.stored(), [(1, 40), (2, 40), (3, 40)].into());
    assert_eq!(world.image().shards().filter(|shard| shard.members[0] == BrokerId(3)).count(), 2);
}

#[test]
fn brokers_lead_in_proportion_to_their_shards() {
    for sizes in [&[8, 2, 8][..], &[2, 2, 16], &[1, 4, 4, 8, 8]] {
        let mut world = World::new(sizes.len() as i32);
        for (id, size) in (1..).zip(sizes) {
            world.join(Registration { shards: Some(*size), ..Registration::new(BrokerId(id), directory(id)) });
        }
        world.create_topic("orders", 20 * sizes.iter().sum::<u32>() as usize, 3);
        world.run();
        let is_near = |(led, size): (&u32, &u32)| led.abs_diff(20 * size) <= 20;
        assert!(world.led().values().zip(sizes).all(is_near), "{sizes:?}: {:?}", world.led());
    }
}

#[test]
fn a_broker_with_a_bad_disk_gives_replicas_away_and_gets_none() {
    for (impaired, is_balanced) in [(1, true), (4, false)] {
        let mut world = World::new(3);
        world.create_topic("orders", 48, 3);
        world.known.impaired.insert(BrokerId(impaired));
        join(&mut world, 4);
        let stored = |id| world.stored().get(&id).copied().unwrap_or(0);
        assert_eq!((stored(1) < 48, stored(4) > 0), (is_balanced, is_balanced));
    }
}

#[test]
fn a_shard_gets_more_replicas_on_good_disks_if_there_are_enough() {
    let mut world = World::new(4);
    world.create_topic("orders", 4, 1);
    for (impaired, factor) in [(1, 3), (4, 3), (4, 4)] {
        let (image, impaired) = (world.image(), BrokerId(impaired));
        let shards = shards_below(image, factor).into_iter().filter(|shard| shard.members != [impaired]);
        let changes = add_members(image, &[impaired].into(), shards, factor).unwrap().shards;
        assert!(changes.iter().all(|change| change.to.contains(&impaired) == (factor == 4)), "{changes:?}");
    }
}

/// Returns the replication factors that the partitions of a topic have.
fn factors(world: &World, topic: &str) -> Vec<usize> {
    let partitions = &world.image().topic(topic).unwrap().partitions;
    BTreeSet::from_iter(partitions.iter().map(|it| world.image().replicas(it).len())).into_iter().collect()
}

#[test]
fn topics_get_three_replicas_with_the_third_broker_whatever_else_exists_and_later_topics_keep_theirs() {
    for (voters, has_groups) in [(1, false), (1, true), (2, false), (2, true)] {
        let mut world = World::new(voters);
        world.create_topic("orders", 5, 1);
        if has_groups {
            world.create_topic("__consumer_offsets", 1, 1);
        }
        join(&mut world, 2);
        world.create_topic("pairs", 5, 2);
        assert_eq!(factors(&world, "orders"), [1]);
        join(&mut world, 3);
        assert_eq!([factors(&world, "orders"), factors(&world, "pairs")], [[3], [3]]);
        world.create_topic("later", 5, 1);
        join(&mut world, 4);
        assert_eq!(factors(&world, "later"), [1]);
    }
}

#[test]
fn the_third_voter_waits_for_a_shard_that_elects_a_leader_but_not_for_one_that_has_none() {
    let mut world = World::new(1);
    world.create_topic("orders", 1, 1);
    join(&mut world, 2);
    world.join(Registration::new(BrokerId(3), directory(3)));
    world.settle();
    let shard = world.image().topic("orders").unwrap().partitions[0].shard;
    world.known.groups.remove(&shard);
    for (leaderless, adds_voters) in [(Duration::ZERO, false), (HOUR, true)] {
        world.known.leaderless.insert(shard, leaderless);
        assert_eq!(first_replication(world.image(), &world.known, &world.policy), None);
        assert_eq!(controllers(world.image(), &world.known, &world.policy, world.now_ms).is_some(), adds_voters);
    }
}

#[test]
fn internal_topics_of_a_single_broker_get_three_replicas_as_soon_as_there_are_three() {
    let mut world = World::new(1);
    world.create_topic("__consumer_offsets", 3, 1);
    world.run();
    let replicas = |world: &World| -> Vec<usize> {
        let image = world.image();
        let topic = image.topic("__consumer_offsets").unwrap();
        topic.partitions.iter().map(|partition| image.replicas(partition).len()).collect()
    };
    join(&mut world, 2);
    assert_eq!(replicas(&world), [1, 1, 1], "two replicas bear no more losses than one");
    join(&mut world, 3);
    assert_eq!(replicas(&world), [3, 3, 3]);
    assert_eq!(world.run(), []);
}

#[test]
fn shards_for_what_is_created_next_are_led_by_all_alike_however_few_the_first_broker_had() {
    let mut world = World::new(1);
    world.create_topic("__consumer_offsets", 50, 1);
    world.run();
    join(&mut world, 2);
    join(&mut world, 3);
    let image = world.image();
    let led_by =
        |id| image.shards().filter(|shard| shard.members.len() == 3 && shard.members[0] == BrokerId(id)).count();
    assert_eq!([led_by(1), led_by(2), led_by(3)], [2, 2, 2]);
}

#[test]
fn a_group_whose_members_change_counts_as_moving_though_its_voters_are_right() {
    let mut world = World::new(3);
    world.create_topic("__consumer_offsets", 3, 1);
    world.settle();
    world.known.groups.values_mut().for_each(|seen| seen.is_changing = true);
    assert_eq!(internal_growth(world.image(), &world.known, &world.policy), None);
    assert_eq!(rebalance(world.image(), &world.known, &world.policy, world.now_ms), None);
}

#[test]
fn balancing_replaces_no_working_replica_beside_a_broken_one() {
    for broken in (1..=3).map(BrokerId) {
        let mut world = World::new(3);
        world.create_topic("orders", 120, 3);
        world.run();
        let before = world.image().clone();
        world.known.broken = [broken].into();
        join(&mut world, 4);
        let moved =
            before.shards().filter_map(|it| world.image().shard(it.id).filter(|after| after.members != it.members));
        let moved: Vec<_> = moved.collect();
        assert!(!moved.is_empty() && moved.iter().all(|it| !it.members.contains(&broken)), "{moved:?}");
    }
}

#[test]
fn a_fourth_broker_gets_its_part_of_what_three_stored_and_led() {
    let mut world = World::new(3);
    world.create_topic("orders", 120, 3);
    world.run();
    join(&mut world, 4);
    assert_eq!(world.image().controllers().len(), 3);
    let stored = world.stored();
    // An even share is 90: 120 partitions with 3 replicas on 4 brokers.
    assert!(stored.values().all(|count| (60..=120).contains(count)), "{stored:?}");
    assert!(world.led()[&4] > 0, "{:?}", world.led());
}

#[test]
fn a_broker_gets_as_many_shards_as_it_says_of_each_replication_factor_in_use() {
    let mut world = World::new(3);
    world.create_topic("alone", 6, 1);
    world.create_topic("triples", 6, 3);
    world.run();
    world.join(Registration { shards: Some(4), ..Registration::new(BrokerId(4), directory(4)) });
    let wishes = new_shards(world.image(), &world.known, &world.policy).unwrap().wishes;
    let of = |factor: usize| -> u32 {
        let led = wishes.iter().filter(|wish| wish.members.len() == factor && wish.members[0] == BrokerId(4));
        led.map(|wish| wish.at_least).sum()
    };
    assert_eq!((of(1), of(2), of(3)), (4, 0, 4));
}

#[test]
fn things_are_not_evened_at_the_cost_of_racks() {
    let mut world = World::in_racks(&[Some("a"), Some("b"), Some("c")]);
    world.create_topic("orders", 60, 3);
    world.run();
    world.join(Registration { rack: Some("a".into()), ..Registration::new(BrokerId(4), directory(4)) });
    world.run();
    assert!(world.stored()[&4] > 20, "{:?}", world.stored());
    for shard in world.image().shards().filter(|shard| shard.members.len() == 3) {
        let racks: BTreeSet<_> = shard.members.iter().map(|id| &world.image().broker(*id).unwrap().rack).collect();
        assert_eq!(racks.len(), 3, "{:?}", shard.members);
    }
}

#[test]
fn nothing_moves_while_a_broker_is_offline_for_a_moment() {
    let mut world = World::new(3);
    world.create_topic("orders", 40, 1);
    world.run();
    world.lose(3);
    assert_eq!(world.run(), []);
    world.join(Registration::new(BrokerId(4), directory(4)));
    world.run();
    assert_eq!(world.stored()[&4], 0);
}

#[test]
fn the_controllers_of_a_large_cluster_are_in_several_racks() {
    let mut world = World::in_racks(&[Some("a")]);
    for (id, rack) in [(2, "a"), (3, "b"), (4, "c")] {
        let broker = Registration { rack: Some(rack.into()), ..Registration::new(BrokerId(id), directory(id)) };
        world.join(broker);
    }
    world.run();
    assert_eq!(world.image().controllers(), brokers(&[1, 3, 4]));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    /// In any cluster planning comes to an end, and every live broker gets replicas.
    #[test]
    fn planning_ends_and_leaves_things_even(
        first in 1..4_i32,
        topics in prop::collection::vec((1..60_usize, 1..4_usize), 1..6),
        joining in 0..4_i32,
        drained in prop::option::of(1..4_i32),
        racks in 1..4_i32,
    ) {
        let rack = |id: i32| Some(format!("rack-{}", id % racks));
        let mut world = World::new(1);
        let brokers = first + joining;
        for id in 1..=first {
            world.join(Registration { rack: rack(id), ..Registration::new(BrokerId(id), directory(id)) });
        }
        for (number, (partitions, factor)) in topics.iter().enumerate() {
            world.create_topic(&format!("topic-{number}"), *partitions, (*factor).min(first as usize));
        }
        for id in first + 1..=brokers {
            world.join(Registration { rack: rack(id), ..Registration::new(BrokerId(id), directory(id)) });
        }
        world.run();
        if let Some(id) = drained.filter(|id| *id <= brokers && brokers > 3) {
            world.drain(id, true);
            world.run();
            prop_assert_eq!(world.stored()[&id], 0);
        }
        let available: Vec<i32> = world.image().brokers().filter(|it| it.is_available()).map(|it| it.id.0).collect();
        let largest = world.image().shards().map(|shard| shard.partitions).max().unwrap_or(0);
        // Racks of unequal size can't be filled evenly.
        if racks == 1 {
            let counts: BTreeMap<i32, u32> =
                world.stored().into_iter().filter(|(id, _)| available.contains(id)).collect();
            let mean = counts.values().sum::<u32>() / counts.len() as u32;
            prop_assert!(spread(&counts) <= 2 * largest + mean / 5 + 4, "{:?}, largest {}", counts, largest);
        }
    }
}

#[test]
fn pinned_shards_keep_their_place_and_get_no_other_partitions() {
    let mut world = World::new(2);
    let wish = ShardRequest { members: brokers(&[1]), at_least: 1, pinned: true };
    world.apply(Command::CreateShards(CreateShards { wishes: vec![wish] }));
    let by_hand = world.image().shards().find(|shard| shard.pinned).unwrap().id;
    let partitions = vec![PartitionImage::new(by_hand); 100];
    let (id, name) = (TopicId(Uuid::from_u128(7)), TopicName::parse("heavy").unwrap());
    let topics = vec![NewTopic { id, name, partitions, configs: Settings::new() }];
    world.apply(Command::CreateTopics(CreateTopics { planned_at: None, topics }));
    world.create_topic("light", 10, 1);
    world.run();
    let shard = world.image().shard(by_hand).unwrap();
    assert_eq!((&shard.members, shard.partitions), (&brokers(&[1]), 100));

    world.drain(1, true);
    world.run();
    assert_eq!(world.image().shard(by_hand).unwrap().members, brokers(&[2]), "a drained broker carries nothing");
}

#[test]
fn balancing_leaves_a_partition_that_was_assigned_to_the_replicas_that_it_had() {
    for is_assigned in [false, true] {
        let mut world = World::new(3);
        world.create_topic("orders", 40, 1);
        world.run();
        let topic = world.image().topic("orders").unwrap().clone();
        let stay = |(partition, place): (_, &PartitionImage)| PartitionMove {
            partition,
            from: place.shard,
            to: Some(place.shard),
        };
        let moves = topic.ids().zip(&topic.partitions).filter(|_| is_assigned).map(stay).collect();
        world.apply(Command::MovePartitions(MovePartitions { moves }));
        world.join(Registration::new(BrokerId(4), directory(4)));
        world.run();
        let mut replicas = topic.partitions.iter().flat_map(|place| world.image().replicas(place));
        assert_eq!(replicas.any(|broker| broker.0 == 4), !is_assigned);
    }
}
