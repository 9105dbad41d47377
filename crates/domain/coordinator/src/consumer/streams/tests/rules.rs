//! The rules of streams groups (KIP-1071), one a test, with the group `g` and writes that are applied at once.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use internal_topic::RecordStore;
use model::ErrorCode;

use super::{task, word_count};
use crate::classic::{Config, ListFilter};
use crate::consumer::ConsumerConfig;
use crate::consumer::tests::{Counter, Topics, id_of};
use crate::group_type::GroupType;
use crate::request::{CommitPartition, CommitRequest, CommitTopic};
use crate::store::{Role, Task};
use crate::{
    CallerId, ConsumerHeartbeatReply, ConsumerHeartbeatRequest, Context, Effects, GroupStore, Groups, Reply, Request,
    StreamsHeartbeat, StreamsStatus,
};

struct Scene {
    groups: Groups,
    store: GroupStore,
    topics: Topics,
    now_ms: i64,
}

impl Scene {
    fn new(topics: &[(&'static str, i32)]) -> Self {
        Scene {
            groups: Groups::new(Config::default(), ConsumerConfig::default(), Arc::new(Counter::default())),
            store: GroupStore::default(),
            topics: Topics::new(topics),
            now_ms: 1_000_000,
        }
    }

    fn context(&self) -> Context<'_> {
        Context { now_ms: self.now_ms, store: &self.store, cluster: &self.topics }
    }

    fn ask(&mut self, request: Request) -> Reply {
        let Scene { groups, store, topics, now_ms } = self;
        let mut effects = groups.handle(Context { now_ms: *now_ms, store, cluster: topics }, CallerId(1), request);
        while !effects.writes.is_empty() {
            let write = effects.writes.remove(0);
            for (key, value) in &write.records {
                store.apply(0, key, value.as_deref()).unwrap();
            }
            let more: Effects = groups.written(Context { now_ms: *now_ms, store, cluster: topics }, write.id, Ok(()));
            effects.append(more);
        }
        effects.replies.pop().expect("a reply").1
    }

    fn beat(&mut self, request: ConsumerHeartbeatRequest) -> ConsumerHeartbeatReply {
        match self.ask(Request::ConsumerHeartbeat(Box::new(request))) {
            Reply::ConsumerHeartbeat(reply) => *reply,
            other => panic!("{other:?}"),
        }
    }

    fn state(&self) -> String {
        let listed = self.groups.list(&self.store, &ListFilter::default());
        listed.iter().map(|group| format!("{} {}", group.kind.name(), group.state)).collect()
    }
}

/// Returns a heartbeat that says nothing new.
fn stay(member: &str, epoch: i32) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        group: "g".into(),
        group_type: GroupType::Streams,
        member_id: member.into(),
        epoch,
        streams: Some(Box::default()),
        ..ConsumerHeartbeatRequest::default()
    }
}

/// Returns the heartbeat by which a member joins with the application of `word_count`.
fn join(member: &str) -> ConsumerHeartbeatRequest {
    let heartbeat = StreamsHeartbeat {
        topology: Some(word_count()),
        tasks: Some(BTreeSet::new()),
        process_id: Some(format!("process of {member}")),
        ..StreamsHeartbeat::default()
    };
    ConsumerHeartbeatRequest {
        rebalance_timeout_ms: Some(60_000),
        streams: Some(Box::new(heartbeat)),
        ..stay(member, 0)
    }
}

fn tasks(reply: &ConsumerHeartbeatReply) -> Vec<Task> {
    reply.streams.iter().flat_map(|streams| streams.tasks.clone()).flatten().collect()
}

fn status(reply: &ConsumerHeartbeatReply) -> Vec<StreamsStatus> {
    reply.streams.iter().flat_map(|streams| &streams.status).map(|(status, _)| *status).collect()
}

/// Lets the first assignment happen, and returns the member's epoch.
fn assigned(scene: &mut Scene, member: &str) -> i32 {
    let joined = scene.beat(join(member));
    assert_eq!((joined.error, status(&joined)), (ErrorCode::None, vec![StreamsStatus::AssignmentDelayed]));
    scene.now_ms += 3_000;
    let reply = scene.beat(stay(member, joined.epoch));
    assert_eq!(tasks(&reply).len(), 4, "{reply:?}");
    reply.epoch
}

/// All topics of the application, with their numbers of partitions.
const ALL: &[(&str, i32)] = &[("t", 2), ("words", 2), ("counts", 2)];

#[test]
fn the_first_assignment_waits_for_more_members_and_none_is_told_epoch_0() {
    let mut scene = Scene::new(ALL);
    let joined = scene.beat(join("a"));
    assert_eq!((joined.epoch, joined.heartbeat_interval_ms, tasks(&joined).len()), (1, 3_000, 0));
    scene.now_ms += 2_900;
    let second = scene.beat(join("b"));
    assert_eq!((second.epoch, second.heartbeat_interval_ms), (1, 100));
    scene.now_ms += 100;
    assert_eq!(tasks(&scene.beat(stay("a", 1))).len(), 2);
    assert_eq!(tasks(&scene.beat(stay("b", 1))).len(), 2);
    assert_eq!(scene.state(), "streams Stable");
}

#[test]
fn an_application_without_its_source_topics_is_told_the_usual_interval() {
    let mut scene = Scene::new(&[]);
    let joined = scene.beat(join("a"));
    assert!(status(&joined).contains(&StreamsStatus::MissingSourceTopics));
    assert_eq!(joined.heartbeat_interval_ms, 5_000);
}

#[test]
fn a_member_learns_which_topics_to_create_and_runs_when_they_are_there() {
    let mut scene = Scene::new(&[("t", 2)]);
    let joined = scene.beat(join("a"));
    let missing = &joined.streams.as_ref().unwrap().missing_topics;
    assert_eq!(missing.iter().map(|topic| &*topic.name).collect::<Vec<_>>(), ["counts", "words"]);
    assert!(status(&joined).contains(&StreamsStatus::MissingInternalTopics));
    assert_eq!(scene.state(), "streams NotReady");
    scene.topics.put("words", 2);
    scene.topics.put("counts", 2);
    scene.now_ms += 3_000;
    let reply = scene.beat(stay("a", joined.epoch));
    assert_eq!((status(&reply), tasks(&reply).len()), (vec![], 4));
    assert_eq!(scene.state(), "streams Stable");
}

#[test]
fn an_application_may_change_while_nobody_runs_it() {
    let mut scene = Scene::new(ALL);
    let epoch = assigned(&mut scene, "a");
    let mut changed = join("b");
    let heartbeat = changed.streams.as_mut().unwrap();
    heartbeat.topology.as_mut().unwrap().subtopologies.truncate(1);
    let rejected = scene.beat(changed.clone());
    assert_eq!(rejected.message.as_deref(), Some("Topology updates are not supported yet."));
    assert_eq!(scene.beat(ConsumerHeartbeatRequest { epoch: -1, ..stay("a", epoch) }).error, ErrorCode::None);
    assert_eq!((scene.state(), scene.beat(changed).error), ("streams Empty".into(), ErrorCode::None));
}

#[test]
fn a_member_that_asks_for_it_stops_the_whole_application() {
    let mut scene = Scene::new(ALL);
    let epoch = assigned(&mut scene, "a");
    let mut stop = stay("a", epoch);
    stop.streams.as_mut().unwrap().stops_all = true;
    assert_eq!(status(&scene.beat(stop)), [StreamsStatus::ShutdownApplication]);
    assert!(status(&scene.beat(join("b"))).contains(&StreamsStatus::ShutdownApplication));
}

#[test]
fn only_the_owner_of_a_task_commits_its_offsets() {
    let mut scene = Scene::new(ALL);
    let epoch = assigned(&mut scene, "a");
    let commit = |member: &str, generation: i32, topic: &str| {
        let partitions = vec![CommitPartition { partition: 1, offset: 7, leader_epoch: -1, metadata: None }];
        Request::Commit(CommitRequest {
            group: "g".into(),
            member_id: member.into(),
            generation,
            knows_group_id_not_found: true,
            topics: vec![CommitTopic { name: topic.into(), id: id_of(topic), partitions }],
            ..CommitRequest::default()
        })
    };
    let mut result = |request: Request| match scene.ask(request) {
        Reply::Commit(reply) => reply.topics[0].partitions[0].error,
        other => panic!("{other:?}"),
    };
    assert_eq!(result(commit("a", epoch, "t")), ErrorCode::None);
    assert_eq!(result(commit("a", epoch - 1, "t")), ErrorCode::StaleMemberEpoch);
    assert_eq!(result(commit("b", epoch, "t")), ErrorCode::UnknownMemberId);
    // The member moves on to the next epoch with the tasks that it keeps, but may not know it yet.
    scene.beat(join("b"));
    scene.now_ms += 2_000;
    let heartbeat = StreamsHeartbeat { tasks: Some(all_tasks()), ..StreamsHeartbeat::default() };
    let kept = scene.beat(ConsumerHeartbeatRequest { streams: Some(Box::new(heartbeat)), ..stay("a", epoch) });
    let keeps = |subtopology: &str| tasks(&kept).contains(&task(Role::Active, subtopology, 1));
    let heartbeat = StreamsHeartbeat { tasks: Some(tasks(&kept).into_iter().collect()), ..StreamsHeartbeat::default() };
    let moved = scene.beat(ConsumerHeartbeatRequest { streams: Some(Box::new(heartbeat)), ..stay("a", epoch) });
    assert!(moved.epoch > epoch);
    for (subtopology, topic) in [("0", "t"), ("1", "words")] {
        let expected = if keeps(subtopology) { ErrorCode::None } else { ErrorCode::StaleMemberEpoch };
        let Reply::Commit(reply) = scene.ask(commit("a", epoch, topic)) else { panic!() };
        assert_eq!(reply.topics[0].partitions[0].error, expected, "{topic}");
    }
}

fn all_tasks() -> BTreeSet<Task> {
    let both = |subtopology| [task(Role::Active, subtopology, 0), task(Role::Active, subtopology, 1)];
    ["0", "1"].into_iter().flat_map(both).collect()
}

#[test]
fn a_member_that_missed_its_tasks_is_told_again() {
    let mut scene = Scene::new(ALL);
    let epoch = assigned(&mut scene, "a");
    let heartbeat = StreamsHeartbeat { tasks: Some(BTreeSet::new()), ..StreamsHeartbeat::default() };
    let reply = scene.beat(ConsumerHeartbeatRequest { streams: Some(Box::new(heartbeat)), ..stay("a", epoch) });
    assert_eq!(tasks(&reply).len(), 4);
    assert_eq!(scene.beat(stay("a", epoch)).streams.unwrap().tasks, None);
}

#[test]
fn a_steady_heartbeat_gets_the_same_reply_as_any_other() {
    let mut scene = Scene::new(ALL);
    let epoch = assigned(&mut scene, "a");
    let request = stay("a", epoch);
    let slow = scene.beat(request.clone());
    let Scene { groups, store, topics, now_ms } = &mut scene;
    let steady = groups.steady_heartbeat(Context { now_ms: *now_ms, store, cluster: topics }, &request);
    assert_eq!(steady, Some(slow));
}

#[test]
fn the_description_of_the_topology_is_asked_for_once() {
    let mut scene = Scene::new(ALL);
    let epoch = assigned(&mut scene, "a");
    let wants = |scene: &mut Scene| scene.beat(stay("a", epoch)).streams.unwrap().wants_description;
    assert!(wants(&mut scene));
    let mut describe = |epoch, member| {
        let Scene { groups, store, topics, now_ms } = &mut scene;
        let context = Context { now_ms: *now_ms, store, cluster: topics };
        groups
            .describe_topology(context, ("g", member), epoch, Bytes::from_static(b"nodes"))
            .map_err(|(error, _)| error)
    };
    assert_eq!(describe(1, "a"), Err(ErrorCode::InvalidRequest));
    assert_eq!(describe(0, "b"), Err(ErrorCode::UnknownMemberId));
    assert_eq!(describe(0, "a"), Ok(()));
    assert!(!wants(&mut scene));
    let described = scene.groups.describe_consumer(scene.context().store, "g").unwrap();
    assert_eq!(described.topology_description.as_deref(), Some(&b"nodes"[..]));
}

#[test]
fn a_classic_group_becomes_a_streams_group_only_without_members() {
    let mut scene = Scene::new(ALL);
    let commit = CommitRequest {
        group: "g".into(),
        generation: -1,
        topics: vec![CommitTopic {
            name: "t".into(),
            id: id_of("t"),
            partitions: vec![CommitPartition { partition: 0, offset: 5, leader_epoch: -1, metadata: None }],
        }],
        ..CommitRequest::default()
    };
    assert!(matches!(scene.ask(Request::Commit(commit)), Reply::Commit(_)));
    assert_eq!(scene.state(), "classic Empty");
    assert_eq!(scene.beat(join("a")).error, ErrorCode::None);
    assert_eq!(scene.store.offset("g", "t", 0).unwrap().offset, 5);
    let consumer = ConsumerHeartbeatRequest {
        group_type: GroupType::Consumer,
        rebalance_timeout_ms: Some(60_000),
        topics: Some(vec!["t".into()]),
        owned: Some(Vec::new()),
        streams: None,
        ..stay("c", 0)
    };
    assert_eq!(scene.beat(consumer).error, ErrorCode::GroupIdNotFound);
}
