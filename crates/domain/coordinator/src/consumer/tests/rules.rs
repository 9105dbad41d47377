//! The rules of consumer groups (KIP-848), one a test, with the group `g` and writes that are applied at once.

use std::collections::BTreeMap;
use std::sync::Arc;

use internal_topic::RecordStore;
use model::ErrorCode;

use super::{Counter, Topics, id_of};
use crate::classic::{Config, ListFilter};
use crate::consumer::{ConsumerConfig, ConsumerGroups, Migration};
use crate::effects::Effects;
use crate::outbox::Outbox;
use crate::request::{CommitPartition, CommitRequest, CommitTopic};
use crate::store::TopicPartition;
use crate::{CallerId, ConsumerHeartbeatReply, ConsumerHeartbeatRequest, Context, GroupStore, Groups, Reply, Request};

struct Scene {
    groups: Groups,
    store: GroupStore,
    topics: Topics,
    now_ms: i64,
}

impl Scene {
    fn new(config: ConsumerConfig) -> Self {
        Scene {
            groups: Groups::new(Config::default(), config, Arc::new(Counter::default())),
            store: GroupStore::default(),
            topics: Topics::new(&[("t", 4), ("u", 2), ("other", 1)]),
            now_ms: 1_000_000,
        }
    }

    /// Applies all writes, and returns the replies.
    fn settle(&mut self, mut effects: Effects) -> Vec<Reply> {
        let mut replies = Vec::new();
        loop {
            replies.extend(effects.replies.drain(..).map(|(_, reply)| reply));
            if effects.writes.is_empty() {
                return replies;
            }
            let write = effects.writes.remove(0);
            for (key, value) in &write.records {
                self.store.apply(0, key, value.as_deref()).unwrap();
            }
            let context = Context { now_ms: self.now_ms, store: &self.store, cluster: &self.topics };
            effects.append(self.groups.written(context, write.id, Ok(())));
        }
    }

    fn ask(&mut self, request: Request) -> Reply {
        let context = Context { now_ms: self.now_ms, store: &self.store, cluster: &self.topics };
        let effects = self.groups.handle(context, CallerId(1), request);
        self.settle(effects).pop().expect("a reply")
    }

    fn beat(&mut self, request: ConsumerHeartbeatRequest) -> ConsumerHeartbeatReply {
        match self.ask(Request::ConsumerHeartbeat(Box::new(request))) {
            Reply::ConsumerHeartbeat(reply) => *reply,
            other => panic!("{other:?}"),
        }
    }

    fn pass(&mut self, ms: i64) {
        self.now_ms += ms;
        let context = Context { now_ms: self.now_ms, store: &self.store, cluster: &self.topics };
        let effects = self.groups.expire(context);
        self.settle(effects);
    }

    fn state(&self) -> String {
        let listed = self.groups.list(&self.store, &ListFilter::default());
        listed.iter().map(|group| format!("{} {}", group.kind.name(), group.state)).collect()
    }
}

/// Returns the heartbeat by which a member joins.
fn join(member: &str, topics: &[&str]) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        rebalance_timeout_ms: Some(60_000),
        topics: Some(topics.iter().map(|&topic| topic.to_owned()).collect()),
        owned: Some(Vec::new()),
        ..stay(member, 0)
    }
}

/// Returns a heartbeat that says nothing new.
fn stay(member: &str, epoch: i32) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        group: "g".into(),
        member_id: member.into(),
        epoch,
        member_id_required: true,
        ..ConsumerHeartbeatRequest::default()
    }
}

/// A commit of offset 7 in partition 0.
fn offset(member: &str, generation: i32, topic: &str) -> CommitRequest {
    let partition = CommitPartition { partition: 0, offset: 7, leader_epoch: 0, metadata: None };
    CommitRequest {
        group: "g".into(),
        member_id: member.into(),
        generation,
        knows_group_id_not_found: true,
        topics: vec![CommitTopic { name: topic.into(), id: id_of(topic), partitions: vec![partition] }],
        transaction: None,
        ..CommitRequest::default()
    }
}

/// Returns the number of assigned partitions, or `None` if the reply leaves the assignment out because it is unchanged.
fn count(reply: &ConsumerHeartbeatReply) -> Option<usize> {
    reply.assigned.as_ref().map(Vec::len)
}

#[test]
fn partitions_move_only_after_their_member_gave_them_back() {
    let mut scene = Scene::new(ConsumerConfig::default());
    let a = scene.beat(join("a", &["t"]));
    assert_eq!((a.error, a.epoch, count(&a), a.heartbeat_interval_ms), (ErrorCode::None, 1, Some(4), 5_000));
    let b = scene.beat(join("b", &["t"]));
    assert_eq!((b.epoch, count(&b), b.heartbeat_interval_ms), (2, Some(0), 500));
    assert_eq!(scene.state(), "consumer Reconciling");

    let a = scene.beat(stay("a", 1));
    assert_eq!((a.epoch, count(&a)), (1, Some(2)), "it must give two back, and stays in its epoch until then");
    assert_eq!(count(&scene.beat(stay("b", 2))), None);
    let a = scene.beat(ConsumerHeartbeatRequest { owned: a.assigned, ..stay("a", 1) });
    assert_eq!((a.epoch, count(&a)), (2, None));
    let b = scene.beat(stay("b", 2));
    assert_eq!((count(&b), b.heartbeat_interval_ms), (Some(2), 5_000));
    assert_eq!(scene.state(), "consumer Stable");
}

#[test]
fn a_heartbeat_that_changes_nothing_needs_no_turn_of_the_coordinator() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    let context = Context { now_ms: scene.now_ms, store: &scene.store, cluster: &scene.topics };
    let reply = scene.groups.steady_heartbeat(context, &stay("a", 1)).unwrap();
    assert_eq!((reply.epoch, reply.assigned), (1, None));
    assert!(scene.groups.steady_heartbeat(context, &stay("a", 0)).is_none());
    assert!(scene.groups.steady_heartbeat(context, &stay("b", 1)).is_none());
    scene.topics.put("new", 1);
    let context = Context { now_ms: scene.now_ms, store: &scene.store, cluster: &scene.topics };
    assert!(scene.groups.steady_heartbeat(context, &stay("a", 1)).is_none(), "topics may have changed");
}

#[test]
fn a_topic_that_grows_is_reassigned() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    scene.topics.put("t", 6);
    let a = scene.beat(stay("a", 1));
    assert_eq!((a.epoch, count(&a)), (2, Some(6)));
    scene.topics.put("unrelated", 6);
    let a = scene.beat(stay("a", 2));
    assert_eq!((a.epoch, count(&a)), (2, None));
}

#[test]
fn a_regular_expression_finds_topics_that_come_later() {
    let mut scene = Scene::new(ConsumerConfig::default());
    let by_pattern = ConsumerHeartbeatRequest { topics: None, pattern: Some("[tu]2?".into()), ..join("a", &[]) };
    assert_eq!(count(&scene.beat(by_pattern)), Some(6));
    scene.topics.put("t2", 3);
    let a = scene.beat(stay("a", 1));
    assert_eq!((a.epoch, count(&a)), (2, Some(9)));
    let rejected = scene.beat(ConsumerHeartbeatRequest { pattern: Some("(".into()), ..stay("a", 2) });
    assert_eq!(rejected.error, ErrorCode::InvalidRegularExpression);
    let no_more =
        ConsumerHeartbeatRequest { pattern: Some(String::new()), topics: Some(vec!["u".into()]), ..stay("a", 2) };
    assert_eq!(count(&scene.beat(no_more)), Some(2));
    assert!(scene.store.consumer("g").unwrap().patterns.is_empty(), "an unused expression is removed");
}

#[test]
fn a_member_with_another_epoch_is_fenced_unless_it_missed_a_response() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    scene.beat(join("a", &["t", "u"]));
    assert_eq!(scene.beat(stay("a", 3)).error, ErrorCode::FencedMemberEpoch);
    assert_eq!(scene.beat(stay("a", 1)).error, ErrorCode::FencedMemberEpoch, "it must say what it has");
    let missed = ConsumerHeartbeatRequest { owned: Some(vec![(id_of("t"), 0)]), ..stay("a", 1) };
    assert_eq!(scene.beat(missed).error, ErrorCode::None);
    assert_eq!(scene.beat(stay("b", 1)).error, ErrorCode::UnknownMemberId);
    let elsewhere = ConsumerHeartbeatRequest { group: "nobodys".into(), ..stay("a", 1) };
    assert_eq!(scene.beat(elsewhere).error, ErrorCode::GroupIdNotFound);
}

#[test]
fn a_silent_member_is_removed_and_a_new_leader_gives_everybody_a_whole_session() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    scene.pass(44_000);
    let (classic, consumer) = (Config::default(), ConsumerConfig::default());
    scene.groups = Groups::new(classic, consumer, Arc::new(Counter::default()));
    let context = Context { now_ms: scene.now_ms, store: &scene.store, cluster: &scene.topics };
    scene.groups.load_all(context);
    scene.pass(44_000);
    assert_eq!(scene.state(), "consumer Stable");
    scene.pass(1_000);
    assert_eq!(scene.state(), "consumer Empty");
}

#[test]
fn a_write_that_takes_long_lets_one_removal_of_a_silent_member_wait() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    let mut groups = ConsumerGroups::new(ConsumerConfig::default(), Arc::new(Counter::default()));
    let at = |now_ms| Context { now_ms, store: &scene.store, cluster: &scene.topics };
    groups.load_all(at(0));
    let mut outbox = Outbox::default();
    groups.handle(at(0), CallerId(1), Request::ConsumerHeartbeat(Box::new(join("b", &["t"]))), &mut outbox);
    for seconds in 45..55 {
        groups.expire(at(seconds * 1_000), &mut outbox);
    }
    assert_eq!((outbox.take_effects().writes.len(), groups.live["g"].waiting.len()), (1, 1));
}

#[test]
fn a_member_that_keeps_its_partitions_too_long_is_removed() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    scene.beat(join("b", &["t"]));
    scene.beat(stay("a", 1));
    for _ in 0..3 {
        scene.pass(20_000);
        scene.beat(stay("b", 2));
        assert!(scene.store.consumer("g").unwrap().members.len() == 2 || scene.now_ms >= 1_060_000);
        scene.beat(stay("a", 1));
    }
    let group = scene.store.consumer("g").unwrap();
    assert_eq!((group.members.len(), group.members["b"].current.assigned.len()), (1, 4));
}

#[test]
fn a_static_member_comes_back_to_its_partitions_under_a_new_id() {
    let named = |request| ConsumerHeartbeatRequest { instance_id: Some("i".into()), ..request };
    let mut scene = Scene::new(ConsumerConfig::default());
    let before = scene.beat(named(join("a", &["t"])));
    scene.beat(join("z", &["u"]));
    assert_eq!(scene.beat(named(join("b", &["t"]))).error, ErrorCode::UnreleasedInstanceId);
    let epoch = scene.store.consumer("g").unwrap().members["a"].current.epoch;
    assert_eq!(scene.beat(named(stay("a", -2))).epoch, -2);
    let epoch_away = scene.store.consumer("g").unwrap().epoch;
    let after = scene.beat(named(join("b", &["t"])));
    assert_eq!((after.error, after.assigned), (ErrorCode::None, before.assigned));
    assert_eq!(scene.store.consumer("g").unwrap().epoch, epoch_away, "nobody else notices");
    assert_eq!(scene.beat(named(stay("a", epoch))).error, ErrorCode::FencedInstanceId);
}

#[test]
fn offsets_are_committed_by_those_who_have_the_partitions() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    scene.beat(join("a", &["t", "u"]));
    let mut commit = |request| match scene.ask(Request::Commit(request)) {
        Reply::Commit(reply) => reply.topics[0].partitions[0].error,
        other => panic!("{other:?}"),
    };
    assert_eq!(commit(offset("a", 2, "t")), ErrorCode::None);
    assert_eq!(commit(offset("a", 1, "t")), ErrorCode::None, "it has had the partition since 1");
    assert_eq!(commit(offset("a", 1, "u")), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(offset("a", 3, "t")), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(offset("b", 2, "t")), ErrorCode::UnknownMemberId);
    assert_eq!(commit(offset("", -1, "t")), ErrorCode::UnknownMemberId);
    let old = CommitRequest { knows_group_id_not_found: false, ..offset("a", 2, "t") };
    assert_eq!(commit(old), ErrorCode::UnsupportedVersion);
    assert_eq!(scene.store.offset("g", "t", 0).unwrap().offset, 7);
}

#[test]
fn a_group_is_deleted_once_it_has_no_members() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    let delete = || Request::DeleteGroup { group: "g".into() };
    assert_eq!(scene.ask(delete()), Reply::DeleteGroup(ErrorCode::NonEmptyGroup));
    scene.beat(stay("a", -1));
    assert_eq!(scene.ask(delete()), Reply::DeleteGroup(ErrorCode::None));
    assert!(scene.store.is_empty(), "{:?}", scene.store);
}

#[test]
fn offsets_expire_once_nobody_reads_the_topic_and_then_the_group() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.beat(join("a", &["t"]));
    for topic in ["t", "u"] {
        scene.ask(Request::Commit(offset("a", 1, topic)));
    }
    let expire = |scene: &mut Scene| {
        let context = Context { now_ms: scene.now_ms, store: &scene.store, cluster: &scene.topics };
        let (effects, _) = scene.groups.expire_offsets(context, None, 10);
        scene.settle(effects);
        scene.store.offsets_of("g").map(|(topic, ..)| topic.to_owned()).collect::<Vec<_>>()
    };
    scene.now_ms += Config::default().offsets_retention_ms;
    assert_eq!(expire(&mut scene), ["t"]);
    scene.beat(stay("a", -1));
    assert_eq!(expire(&mut scene), [""; 0]);
    assert_eq!(scene.state(), "consumer Empty");
    expire(&mut scene);
    assert!(scene.store.is_empty(), "{:?}", scene.store);
}

#[test]
fn a_full_group_and_an_unknown_assignor_are_rejected() {
    let mut scene = Scene::new(ConsumerConfig { max_size: 1, ..ConsumerConfig::default() });
    scene.beat(join("a", &["t"]));
    assert_eq!(scene.beat(join("b", &["t"])).error, ErrorCode::GroupMaxSizeReached);
    let rejected = scene.beat(ConsumerHeartbeatRequest { assignor: Some("mine".into()), ..stay("a", 1) });
    assert_eq!(rejected.error, ErrorCode::UnsupportedAssignor);
    assert!(rejected.message.unwrap().contains("uniform, range"));
}

/// Each member sends its next heartbeat when it was told to, and reports at once what it has given back.
#[test]
fn a_hundred_members_of_a_thousand_partitions_settle_within_a_heartbeat_and_a_second() {
    let mut scene = Scene::new(ConsumerConfig::default());
    scene.topics = Topics::new(&[("t", 1_000)]);
    scene.topics.settings.assignment_interval_ms = 1_000;
    let mut next: BTreeMap<(i64, String), i32> = BTreeMap::new();
    let mut joined_ms = 0;
    for number in 0..100 {
        if number == 99 {
            joined_ms = scene.now_ms + 20_000; // the others have settled
        }
        let at_ms = if number == 99 { joined_ms } else { scene.now_ms + number * 50 };
        next.insert((at_ms, format!("m{number}")), 0);
    }
    let mut owned: BTreeMap<String, Vec<TopicPartition>> = BTreeMap::new();
    while let Some(((at_ms, member), epoch)) = next.pop_first() {
        scene.now_ms = at_ms;
        let has = owned.get(&member).cloned().unwrap_or_default();
        let heartbeat = if epoch == 0 { join(&member, &["t"]) } else { stay(&member, epoch) };
        let reply = scene.beat(ConsumerHeartbeatRequest { owned: Some(has.clone()), ..heartbeat });
        assert_eq!(reply.error, ErrorCode::None);
        let gives_back = reply.assigned.as_ref().is_some_and(|assigned| has.iter().any(|old| !assigned.contains(old)));
        owned.insert(member.clone(), reply.assigned.unwrap_or(has));
        let pause_ms = if gives_back { 1 } else { i64::from(reply.heartbeat_interval_ms) };
        next.insert((at_ms + pause_ms, member), reply.epoch);
        if at_ms > joined_ms && scene.state() == "consumer Stable" {
            break;
        }
    }
    assert!(owned.values().all(|partitions| partitions.len() == 10));
    let took_ms = scene.now_ms - joined_ms;
    assert!(took_ms <= 6_000, "{took_ms} ms");
}

#[test]
fn the_policy_decides_about_groups_of_the_other_type() {
    assert_eq!(Migration::from_name("Upgrade"), Some(Migration::Upgrade));
    assert!(!Migration::Downgrade.may_upgrade() && Migration::Bidirectional.may_downgrade());
}
