//! Every order of events in small groups with two tasks and a copy of each: members join, report, stop tasks, miss
//! responses, and leave. Each state is visited once.

use std::collections::{BTreeMap, BTreeSet};

use super::word_count;
use crate::cluster::{GroupSettings, StreamsSettings};
use crate::consumer::ConsumerConfig;
use crate::consumer::draft::Draft;
use crate::consumer::streams::VolatileStreamsState;
use crate::consumer::tests::{Counter, Topics};
use crate::group_type::GroupType;
use crate::request::{ConsumerHeartbeatRequest, StreamsHeartbeat};
use crate::schema::Key;
use crate::store::{ConsumerGroup, Role, Task, Topology};

/// The members with their processes.
const MEMBERS: [(&str, &str); 3] = [("a", "p"), ("b", "q"), ("c", "p")];

/// The knowledge of one client.
#[derive(Debug, Clone, Default, PartialEq)]
struct Client {
    epoch: i32,
    /// The tasks that it runs.
    runs: BTreeSet<Task>,
    /// The tasks that the last reply told it to run.
    assigned: BTreeSet<Task>,
}

#[derive(Debug, Clone, Default, PartialEq)]
struct World {
    group: ConsumerGroup,
    clients: BTreeMap<&'static str, Client>,
}

fn counting() -> Topology {
    let subtopologies = word_count().subtopologies.into_iter().skip(1).map(|mut count| {
        count.source_topics = vec!["t".into()];
        count.repartition_sources.clear();
        count
    });
    Topology { epoch: 0, subtopologies: subtopologies.collect() }
}

/// Sends a heartbeat, and returns the world after it. If the response is lost, the client learns nothing.
fn beat(world: &World, topics: &Topics, id: &'static str, epoch: i32, is_heard: bool) -> World {
    let mut next = world.clone();
    let client = next.clients.entry(id).or_default();
    if epoch == 0 {
        client.runs.clear();
    }
    let process = MEMBERS.iter().find(|(member, _)| *member == id).map(|(_, process)| (*process).to_owned());
    let heartbeat = StreamsHeartbeat {
        topology: (epoch == 0).then(counting),
        tasks: Some(client.runs.clone()),
        process_id: process,
        ..StreamsHeartbeat::default()
    };
    let request = ConsumerHeartbeatRequest {
        group: "g".into(),
        group_type: GroupType::Streams,
        member_id: id.into(),
        epoch,
        rebalance_timeout_ms: Some(60_000),
        streams: Some(Box::new(heartbeat)),
        ..ConsumerHeartbeatRequest::default()
    };
    let settings = StreamsSettings { initial_rebalance_delay_ms: 0, standby_replicas: 1, ..Default::default() };
    let (config, random) = (ConsumerConfig::default(), Counter::default());
    let mut draft = Draft {
        name: "g",
        now_ms: 0,
        config: &config,
        settings: GroupSettings { assignment_interval_ms: 0, ..GroupSettings::default() },
        cluster: topics,
        random: &random,
        group: ConsumerGroup { group_type: GroupType::Streams, ..world.group.clone() },
        records: Vec::new(),
        is_outdated: false,
        visible: None,
        streams: VolatileStreamsState { settings, ..VolatileStreamsState::default() },
    };
    let mut replayed = draft.group.clone();
    let reply = draft.heartbeat(&request);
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
            if let Some(tasks) = reply.streams.and_then(|streams| streams.tasks) {
                client.assigned = tasks;
                // New tasks run at once. To stop tasks takes its own step.
                client.runs.extend(client.assigned.iter().cloned());
            }
        }
        Err(_) => *client = Client::default(),
    }
    next
}

/// Returns all worlds that can follow.
fn next(world: &World, topics: &Topics, members: usize) -> Vec<World> {
    let mut next = Vec::new();
    for (id, _) in &MEMBERS[..members] {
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
        if client.runs != client.assigned {
            let mut stopped = world.clone();
            stopped.clients.entry(id).or_default().runs = client.assigned.clone();
            next.push(stopped);
        }
    }
    next
}

/// Checks that no task is active at two members, and that no process has a task twice.
#[track_caller]
fn check(world: &World) {
    let mut active = BTreeSet::new();
    let mut in_processes: BTreeMap<(&str, &str, i32), &str> = BTreeMap::new();
    for (id, client) in &world.clients {
        let process = MEMBERS.iter().find(|(member, _)| member == id).map_or("", |(_, process)| process);
        for task in &client.runs {
            let is_new = task.role != Role::Active || active.insert((&task.subtopology, task.partition));
            assert!(is_new, "{task:?} is processed twice: {world:#?}");
            let other = in_processes.insert((process, &task.subtopology, task.partition), id);
            assert!(other.is_none_or(|other| other == *id), "a process has {task:?} twice: {world:#?}");
        }
    }
}

/// Lets all clients do what they must, and checks that the group comes to rest with all tasks and copies running.
fn come_to_rest(mut world: World, topics: &Topics) {
    for _ in 0..10 {
        let before = world.clone();
        for id in world.clients.keys().copied().collect::<Vec<_>>() {
            let epoch = world.clients[id].epoch;
            world = beat(&world, topics, id, epoch, true);
            let client = world.clients.entry(id).or_default();
            client.runs = client.assigned.clone();
            check(&world);
        }
        if world == before {
            break;
        }
    }
    let running =
        |role: Role| world.clients.values().flat_map(|client| &client.runs).filter(|task| task.role == role).count();
    let processes: BTreeSet<&str> =
        MEMBERS.iter().filter(|(id, _)| world.clients.contains_key(id)).map(|(_, process)| *process).collect();
    let expected = match processes.len() {
        0 => (0, 0),
        1 => (2, 0),
        _ => (2, 2),
    };
    assert_eq!((running(Role::Active), running(Role::Standby)), expected, "{world:#?}");
}

/// Visits all states up to an epoch of the group. Those of later epochs are the same with higher numbers.
fn search(members: usize, last_epoch: i32) -> usize {
    let topics = Topics::new(&[("t", 2), ("counts", 2)]);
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
fn in_no_order_of_events_do_two_members_process_a_task_twice_or_forget_it() {
    let states = search(2, 5);
    assert!(states > 300, "only {states} states");
}

#[test]
fn in_no_order_of_events_does_a_process_with_two_members_have_a_task_twice() {
    let states = search(3, 4);
    assert!(states > 300, "only {states} states");
}
