//! Every order of events in small groups with two partitions: members join, report, give partitions back, miss responses,
//! and leave. Each state is visited once.

use std::collections::{BTreeMap, BTreeSet};

use model::ErrorCode;

use super::{Counter, Topics};
use crate::consumer::ConsumerConfig;
use crate::consumer::draft::Draft;
use crate::request::ConsumerHeartbeatRequest;
use crate::schema::Key;
use crate::store::{ConsumerGroup, TopicPartition};

/// The knowledge of one client.
#[derive(Debug, Clone, Default)]
struct Client {
    epoch: i32,
    /// The partitions that it reads.
    reads: BTreeSet<TopicPartition>,
    /// The partitions that the last reply told it to read.
    assigned: BTreeSet<TopicPartition>,
}

#[derive(Debug, Clone, Default)]
struct World {
    group: ConsumerGroup,
    clients: BTreeMap<&'static str, Client>,
}

/// Sends a heartbeat, and returns the world after it. If the response is lost, the client learns nothing.
fn beat(world: &World, topics: &Topics, id: &'static str, epoch: i32, is_heard: bool) -> World {
    let mut next = world.clone();
    let client = next.clients.entry(id).or_default();
    if epoch == 0 {
        client.reads.clear();
    }
    let request = ConsumerHeartbeatRequest {
        group: "g".into(),
        member_id: id.into(),
        epoch,
        rebalance_timeout_ms: Some(60_000),
        topics: Some(vec!["t".into()]),
        owned: Some(client.reads.iter().copied().collect()),
        ..ConsumerHeartbeatRequest::default()
    };
    let (config, random) = (ConsumerConfig::default(), Counter::default());
    let mut draft = Draft {
        name: "g",
        now_ms: 0,
        config: &config,
        settings: topics.settings,
        cluster: topics,
        random: &random,
        group: world.group.clone(),
        records: Vec::new(),
        is_outdated: false,
        visible: None,
        streams: Default::default(),
    };
    let reply = draft.heartbeat(&request);
    let mut replayed = world.group.clone();
    for (key, value) in &draft.records {
        assert!(replayed.apply(Key::decode(key).unwrap(), value.as_deref()).unwrap());
    }
    assert_eq!(replayed, draft.group, "the records lead to the same group");
    next.group = replayed;
    match reply {
        _ if epoch < 0 => drop(next.clients.remove(id)),
        _ if !is_heard => {}
        Ok(reply) => {
            client.epoch = reply.epoch;
            if let Some(assigned) = reply.assigned {
                client.assigned = assigned.into_iter().collect();
                // New partitions are read at once. To give partitions back takes its own step.
                client.reads.extend(client.assigned.iter().copied());
            }
        }
        Err(rejection) => {
            assert_ne!(rejection.error, ErrorCode::None);
            *client = Client::default();
        }
    }
    next
}

/// Returns all worlds that can follow.
fn next(world: &World, topics: &Topics, members: &[&'static str]) -> Vec<World> {
    let mut next = Vec::new();
    for &id in members {
        let Some(client) = world.clients.get(id) else {
            next.push(beat(world, topics, id, 0, true));
            next.push(beat(world, topics, id, 0, false));
            continue;
        };
        next.push(beat(world, topics, id, client.epoch, true));
        next.push(beat(world, topics, id, client.epoch, false));
        if client.epoch > 0 {
            next.push(beat(world, topics, id, -1, true));
        }
        if client.reads != client.assigned {
            let mut revoked = world.clone();
            revoked.clients.entry(id).or_default().reads = client.assigned.clone();
            next.push(revoked);
        }
    }
    next
}

/// Checks that no partition has two owners or two readers.
#[track_caller]
fn check(world: &World) {
    let mut owners = BTreeSet::new();
    for member in world.group.members.values() {
        for partition in member.current.assigned.keys().chain(member.current.revoking.keys()) {
            assert!(owners.insert(partition), "{partition:?} has two owners: {world:#?}");
        }
    }
    let mut readers = BTreeSet::new();
    for partition in world.clients.values().flat_map(|client| &client.reads) {
        assert!(readers.insert(partition), "{partition:?} is read twice: {world:#?}");
    }
}

/// Lets all clients do what they must, and checks that the group comes to rest with all partitions read.
fn come_to_rest(mut world: World, topics: &Topics) {
    for _ in 0..8 {
        for id in world.clients.keys().copied().collect::<Vec<_>>() {
            let epoch = world.clients[id].epoch;
            world = beat(&world, topics, id, epoch, true);
            let client = world.clients.entry(id).or_default();
            client.reads = client.assigned.clone();
            check(&world);
        }
    }
    let read: usize = world.clients.values().map(|client| client.reads.len()).sum();
    assert_eq!(read, if world.clients.is_empty() { 0 } else { 2 }, "{world:#?}");
}

/// Visits all states up to an epoch of the group. Those of later epochs are the same with higher numbers.
fn search(members: &[&'static str], last_epoch: i32) -> usize {
    let topics = Topics::new(&[("t", 2)]);
    let mut seen = BTreeSet::new();
    let mut waiting = vec![World::default()];
    while let Some(world) = waiting.pop() {
        check(&world);
        if world.group.epoch > last_epoch || !seen.insert(format!("{world:?}")) {
            continue;
        }
        come_to_rest(world.clone(), &topics);
        waiting.extend(next(&world, &topics, members));
    }
    seen.len()
}

#[test]
fn in_no_order_of_events_do_two_members_read_a_partition_twice_or_forget_it() {
    let states = search(&["a", "b"], 4);
    assert!(states > 500, "only {states} states");
}

#[test]
fn in_no_order_of_events_do_three_members_read_a_partition_twice_or_forget_it() {
    let states = search(&["a", "b", "c"], 3);
    assert!(states > 500, "only {states} states");
}
