//! Tests the controller's handle with a real Raft group, a real journal, and simulated files.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use controller::{
    Bootstrap, Command, Config, Controller, CreateShards, DrainBroker, Environment, Growth, Layout, Outcome,
    Reassignment, Registration, Rejection, Resource, SetFeatures, SettingChange, SettingsChange, ShardRequest,
    SubmitError, TopicSpec, initial_levels,
};
use disk::{Disk, SimDisk};
use journal::{Journal, Options};
use model::{BrokerId, ErrorCode, Inline, PartitionId, Random, TopicId, TopicName};
use uuid::Uuid;

const BROKER: BrokerId = BrokerId(1);
const DIRECTORY: Uuid = Uuid::from_u128(7);

/// A counter in place of random bytes.
#[derive(Default)]
struct Counting(AtomicU64);

impl Random for Counting {
    fn bytes(&self) -> [u8; 16] {
        let next = self.0.fetch_add(1, Ordering::Relaxed) + 1;
        u128::from(next).to_be_bytes()
    }
}

/// One broker's controller, with the parts that survive its restart.
struct Node {
    controller: Controller,
    environment: Environment,
}

impl Node {
    async fn empty() -> Node {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        let executor = Arc::new(Inline);
        let (path, identity) = (Path::new("data/journal"), *DIRECTORY.as_bytes());
        let (journal, _) = Journal::open(disk.clone(), path, identity, Options::default(), executor.clone()).unwrap();
        let random = Arc::new(Counting::default());
        let node = Node::start(Environment { disk, journal, executor, random }).await;
        node.controller.bootstrap(bootstrap()).await.unwrap();
        node
    }

    async fn start(environment: Environment) -> Node {
        let config = Config::single(BROKER, DIRECTORY, 2);
        let controller = Controller::start(config, Path::new("data/groups/0"), environment.clone()).await.unwrap();
        controller.ready().await.unwrap();
        Node { controller, environment }
    }

    /// Stops the controller without a checkpoint, and starts it again.
    async fn restart(self) -> Node {
        self.controller.shutdown().await;
        Node::start(self.environment).await
    }
}

fn registration() -> Registration {
    Registration::new(BROKER, DIRECTORY)
}

fn bootstrap() -> Bootstrap {
    Bootstrap {
        cluster_id: "kraken".into(),
        broker: registration(),
        shards: 2,
        features: initial_levels(),
        founders: vec![],
    }
}

fn name(text: &str) -> TopicName {
    TopicName::parse(text).unwrap()
}

fn spec(text: &str, partitions: usize, replication_factor: usize) -> TopicSpec {
    TopicSpec { name: name(text), layout: Layout::Spread { partitions, replication_factor }, configs: [].into() }
}

fn codes<T>(results: &[Result<T, Rejection>]) -> Vec<ErrorCode> {
    results.iter().map(|result| result.as_ref().err().map_or(ErrorCode::None, |rejection| rejection.code)).collect()
}

#[tokio::test]
async fn acknowledged_topics_are_in_the_image() {
    let node = Node::empty().await;
    let mut watch = node.controller.watch();
    let results = node
        .controller
        .create_topics(vec![spec("orders", 3, 1), spec("no", 1, 2), spec("orders", 1, 1)], crate::allow_all);
    let results = results.await.unwrap();
    let expected = [ErrorCode::None, ErrorCode::InvalidReplicationFactor, ErrorCode::TopicAlreadyExists];
    assert_eq!(codes(&results), expected);
    let image = node.controller.image();
    assert_eq!(image.topic("orders"), results[0].as_ref().ok());
    assert!(Arc::ptr_eq(&image, &watch.borrow_and_update()));
    assert_eq!(node.controller.leader(), Some(BROKER));
}

#[tokio::test]
async fn a_second_bootstrap_and_an_unchanged_registration_write_nothing() {
    let node = Node::empty().await;
    let version = node.controller.image().version();
    node.controller.bootstrap(bootstrap()).await.unwrap();
    node.controller.register(registration()).await.unwrap();
    assert_eq!(node.controller.image().version(), version);
    node.controller.register(Registration { rack: Some("r".into()), ..registration() }).await.unwrap();
    assert!(node.controller.image().version() > version);
}

#[tokio::test]
async fn topics_grow_change_and_go() {
    let node = Node::empty().await;
    let controller = &node.controller;
    let created = controller.create_topics(vec![spec("orders", 1, 1)], crate::allow_all).await.unwrap();
    let id = created[0].as_ref().unwrap().id;
    let growth = |count| Growth { topic: name("orders"), count, assignments: None };
    let grown = controller.create_partitions(vec![growth(4), growth(1)]).await.unwrap();
    assert_eq!(codes(&grown), [ErrorCode::None, ErrorCode::InvalidPartitions]);
    let changes = vec![SettingChange { name: "retention.ms".into(), value: Some("1".into()), expected: None }];
    let resource = Resource::Topic(name("orders"));
    let change = SettingsChange { resource, replace: false, changes };
    assert_eq!(codes(&controller.set_settings(vec![change]).await.unwrap()), [ErrorCode::None]);
    let topic = controller.image().topic("orders").unwrap().clone();
    assert_eq!((topic.partitions.len(), topic.configs.len()), (4, 1));
    let deleted = controller.delete_topics(vec![id, TopicId::NIL]).await.unwrap();
    assert_eq!(codes(&deleted), [ErrorCode::None, ErrorCode::UnknownTopicId]);
    assert_eq!(controller.image().topic_count(), 0);
}

#[tokio::test]
async fn two_growths_of_one_topic_in_one_request_are_planned_one_after_the_other() {
    let node = Node::empty().await;
    node.controller.create_topics(vec![spec("orders", 1, 1)], crate::allow_all).await.unwrap();
    let growth = |count| Growth { topic: name("orders"), count, assignments: None };
    let grown = node.controller.create_partitions(vec![growth(3), growth(5)]).await.unwrap();
    assert_eq!(codes(&grown), [ErrorCode::None, ErrorCode::None]);
    assert_eq!(node.controller.image().topic("orders").unwrap().partitions.len(), 5);
}

#[tokio::test]
async fn many_concurrent_creators_each_get_a_topic_or_a_no() {
    let node = Node::empty().await;
    let creators: Vec<_> = (0..20)
        .map(|number| {
            let controller = node.controller.clone();
            let topic = format!("topic-{}", number / 2);
            tokio::spawn(async move {
                codes(&controller.create_topics(vec![spec(&topic, 2, 1)], crate::allow_all).await.unwrap())
            })
        })
        .collect();
    let mut answers = Vec::new();
    for creator in creators {
        answers.extend(creator.await.unwrap());
    }
    assert_eq!(answers.iter().filter(|code| **code == ErrorCode::None).count(), 10);
    assert_eq!(answers.iter().filter(|code| **code == ErrorCode::TopicAlreadyExists).count(), 10);
    assert_eq!(node.controller.image().violations(), Vec::<String>::new());
}

#[tokio::test]
async fn a_restart_finds_the_image_in_the_manifest_and_the_log() {
    let node = Node::empty().await;
    node.controller.create_topics(vec![spec("before", 2, 1), spec("deleted", 1, 1)], crate::allow_all).await.unwrap();
    node.controller.checkpoint().await.unwrap();
    let deleted = node.controller.image().topic("deleted").unwrap().id;
    node.controller.delete_topics(vec![deleted]).await.unwrap();
    node.controller.create_topics(vec![spec("after", 2, 1)], crate::allow_all).await.unwrap();
    let image = node.controller.image();
    let node = node.restart().await;
    assert_eq!(node.controller.image(), image);
    node.controller.checkpoint().await.unwrap();
    let node = node.restart().await;
    assert_eq!(node.controller.image(), image);
}

#[tokio::test]
async fn no_producer_id_is_issued_twice() {
    let mut node = Node::empty().await;
    let mut seen = BTreeSet::new();
    for restart in 0..3 {
        for _ in 0..1500 {
            let id = node.controller.allocate_producer_id().await.unwrap();
            assert!(seen.insert(id), "{id} after restart {restart}");
        }
        node = node.restart().await;
    }
}

#[tokio::test]
async fn a_stopped_controller_says_so() {
    let node = Node::empty().await;
    node.controller.shutdown().await;
    let command = Command::SetFeatures(SetFeatures { levels: [].into() });
    let error = node.controller.submit(command).await.unwrap_err();
    assert!(matches!(error, SubmitError::Unavailable(_)), "{error:?}");
    assert!(node.controller.ready().await.is_err());
}

#[tokio::test]
async fn a_rejected_command_is_an_error_with_kafkas_code() {
    let node = Node::empty().await;
    let levels = [("group.version".to_owned(), -1)].into();
    let error = node.controller.submit(Command::SetFeatures(SetFeatures { levels })).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidRequest);
    let levels = [("group.version".to_owned(), 0)].into();
    let outcome = node.controller.submit(Command::SetFeatures(SetFeatures { levels })).await.unwrap();
    assert!(matches!(outcome, Outcome::FeaturesSet { .. }));
}

#[tokio::test]
async fn a_change_that_is_too_large_is_rejected_before_it_is_written() {
    let node = Node::empty().await;
    let version = node.controller.image().version();
    let changes = vec![SettingChange { name: "x".into(), value: Some("x".repeat(9 << 20)), expected: None }];
    let change = SettingsChange { resource: Resource::ClusterDefault, replace: false, changes };
    let error = node.controller.set_settings(vec![change]).await.unwrap_err();
    assert_eq!((error.code(), node.controller.image().version()), (ErrorCode::PolicyViolation, version));
}

fn assigned(name: &str, replicas: &[BrokerId]) -> TopicSpec {
    TopicSpec { layout: Layout::Assigned(vec![replicas.to_vec()]), ..spec(name, 1, 1) }
}

#[tokio::test]
async fn topics_and_moves_beyond_the_limit_of_shards_are_rejected() {
    let node = Node::empty().await;
    let (controller, other) = (&node.controller, BrokerId(2));
    controller.register(Registration::new(other, Uuid::from_u128(8))).await.unwrap();
    // Then there are 4096 shards, the most that a cluster has.
    for (members, at_least, pinned) in [(vec![BROKER], 4094, false), (vec![BROKER, other], 2, true)] {
        let wishes = vec![ShardRequest { members, at_least, pinned }];
        controller.submit(Command::CreateShards(CreateShards { wishes })).await.unwrap();
    }
    let specs = vec![assigned("orders", &[BROKER, other]), assigned("late", &[other, BROKER])];
    let created = controller.create_topics(specs, crate::allow_all).await.unwrap();
    assert_eq!(codes(&created), [ErrorCode::None, ErrorCode::PolicyViolation]);
    let rejection = created[1].as_ref().unwrap_err();
    assert!(rejection.message.contains("at most 4096 shards"), "{rejection}");

    let partition = PartitionId { topic: created[0].as_ref().unwrap().id, index: 0 };
    let wish = |replicas: &[BrokerId]| Reassignment { partition, replicas: Some(replicas.to_vec()) };
    let moved = controller.reassign(&[wish(&[other, BROKER]), wish(&[BROKER, other])]).await.unwrap();
    assert_eq!(codes(&moved), [ErrorCode::PolicyViolation, ErrorCode::None]);
}

#[tokio::test]
async fn a_taken_name_and_an_assignment_to_a_drained_broker_are_rejected_without_new_shards() {
    let node = Node::empty().await;
    let (controller, drained) = (&node.controller, BrokerId(2));
    controller.create_topics(vec![spec("taken", 1, 1)], crate::allow_all).await.unwrap();
    controller.register(Registration::new(drained, Uuid::from_u128(8))).await.unwrap();
    controller.submit(Command::DrainBroker(DrainBroker { id: drained, drained: true })).await.unwrap();
    let shards = controller.image().shards().count();

    let specs = vec![assigned("taken", &[BROKER]), assigned("new", &[BROKER, drained])];
    let created = controller.create_topics(specs, crate::allow_all).await.unwrap();
    assert_eq!(codes(&created), [ErrorCode::TopicAlreadyExists, ErrorCode::InvalidReplicaAssignment]);
    assert_eq!(controller.image().shards().count(), shards);
}
