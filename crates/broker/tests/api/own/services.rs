//! The services enforce their rules themselves. These tests call them like a front end that checks nothing.

use std::sync::Arc;
use std::time::Duration;

use access::{Client, Peer};
use amqp_routing::{Exchange, ExchangeKind, Name, Properties, Table};
use broker::Running;
use broker_core::Broker;
use bucket::SimStore;
use controller::{Growth, Layout, TopicSpec, UserChange};
use coordinator::{CommitPartition, CommitRequest, CommitTopic, DeleteOffsetsRequest, Producer};
use disk::SimDisk;
use model::{TopicName, Verdict};
use partitions::Deadline;
use push_queue::{Consumer, Credit, Message, Notice, Options};
use queue_spec::{DeadLetterRoute, Kind, PushSpec, QueueSpec, ShareSpec, Source};
use queues::{ClientError, DeleteIf, NextStep, QueueClient};
use security::{Acl, Credential, Operation, Pattern, Permission, ResourceType, Scram};
use settings::{ConfigChange, resource_type};
use transactions::ManualMarker;

use crate::audit::Log;
use crate::own::{SETTINGS, in_process, start};

pub(super) fn name(name: &str) -> Name {
    Name::in_default_vhost(name)
}

fn exclusive(queue: &str, owner: &QueueClient) -> QueueSpec {
    QueueSpec::new(name(queue), Kind::Push(PushSpec { exclusive_to: owner.connection_number(), ..PushSpec::default() }))
}

pub(super) fn share_rules() -> ShareSpec {
    ShareSpec { source: Source::Own, workers: 2, prefetch: 1, backoff: Duration::ZERO, lock: None }
}

pub(super) fn share_queue(queue: &str) -> QueueSpec {
    QueueSpec::new(name(queue), Kind::Share(share_rules()))
}

pub(super) fn spec(name: &str) -> TopicSpec {
    let layout = Layout::Spread { partitions: 1, replication_factor: 1 };
    TopicSpec { name: TopicName::parse(name).unwrap(), layout, configs: Default::default() }
}

pub(super) fn message(_delay_ms: Option<i64>) -> Message {
    Message::new(0, b"", b"job", std::iter::empty())
}

pub(super) fn read_acl(topic: &str) -> Acl {
    Acl {
        resource: ResourceType::Topic,
        name: topic.to_owned(),
        pattern: Pattern::Literal,
        principal: "User:stranger".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

/// Returns a new client of a listener. The first listener has no logins, and its clients are super users.
pub(super) fn peer(broker: &Broker, listener: usize) -> Peer {
    broker.access.admit(&broker.listeners()[listener], ([127, 0, 0, 1], 1).into()).unwrap().peer().clone()
}

/// Returns a user who has logged in, and has no ACL.
pub(super) async fn stranger(broker: &Broker) -> Peer {
    broker.access.create_user("stranger", "secret").await.unwrap();
    let mut peer = peer(broker, 1);
    let login = broker.access.log_in_with_password(&peer, "stranger", "secret").await.unwrap();
    peer.log_in(login);
    peer
}

/// Creates what [`changes`] and [`uses`] need, and returns the super user's client.
async fn prepare(running: &Running) -> QueueClient {
    let broker = &running.broker;
    broker.create(vec![spec("orders"), spec("old")]).await.unwrap();
    broker.ensure_internal(TopicName::CONSUMER_OFFSETS).await;
    broker.ensure_internal(TopicName::TRANSACTION_STATE).await;
    let (queues, _) = broker.queues.connect(peer(broker, 0), None).await.unwrap();
    for queue in ["jobs", "unused"] {
        queues.declare(&QueueSpec::durable(name(queue))).await.unwrap();
    }
    queues.declare(&share_queue("locked")).await.unwrap();
    queues
}

/// Returns the source text and the printed result of each call.
macro_rules! results {
    ($($call:expr),* $(,)?) => {
        vec![$((stringify!($call), format!("{:?}", Box::pin(async { $call }).await))),*]
    };
}

type Results = Vec<(&'static str, String)>;

/// Tries each change of committed offsets and of transactions.
async fn coordinator_changes(broker: &Broker, client: Client<'_>) -> Results {
    let partitions = vec![CommitPartition { partition: 0, offset: 0, leader_epoch: -1, metadata: None }];
    let id = broker.image().topic("orders").unwrap().id;
    let commit = CommitRequest {
        group: "readers".to_owned(),
        member_id: String::new(),
        instance_id: None,
        generation: -1,
        retention_ms: None,
        knows_group_id_not_found: true,
        topics: vec![CommitTopic { name: "orders".to_owned(), id, partitions }],
        transaction: None,
    };
    let deletion = DeleteOffsetsRequest { group: "readers".to_owned(), topics: vec![("orders".to_owned(), vec![0])] };
    let transactions = &broker.transactions;
    let initialized = transactions.init_transactional(client, "writer", 60_000, None).await;
    let producer = initialized.ok().and_then(Result::ok).unwrap_or(Producer { id: 0, epoch: 0 });
    let marker = ManualMarker { producer, commits: false, coordinator_epoch: 0 };
    results![
        broker.queues.commit_offsets(client, commit).await,
        broker.queues.delete_offsets(client, deletion).await,
        transactions.init_idempotent(client).await,
        initialized,
        transactions.end(client, "writer", producer, false, true).await,
        transactions.end_manually(client, marker, "orders", 0).await,
    ]
}

/// Tries each kind of change.
async fn changes(broker: &Broker, peer: Peer) -> Results {
    let (queues, _notices) = broker.queues.client_for_request(peer.clone(), None).await.unwrap();
    let client = Client { access: &broker.access, peer: &peer, id: None };
    let metadata = &broker.metadata;
    let growth = Growth { topic: TopicName::parse("orders").unwrap(), count: 2, assignments: None };
    let old = [broker.image().topic("old").unwrap().clone()];
    let credential = Some(Credential::new(Scram::Sha256, "secret", vec![1], Scram::MIN_ITERATIONS));
    let user = UserChange::new("new", Scram::Sha256, credential);
    let settings = vec![("retention.ms".to_owned(), settings::Operation::Set(Some("1000".to_owned())))];
    let change = [ConfigChange { kind: resource_type::TOPIC, name: "orders".to_owned(), replace: false, settings }];
    let bind =
        async || queues.bind(queues.bindable_queue(name("amq.fanout"), &name("jobs"))?, "".into(), &Table::EMPTY).await;
    let acknowledge = async || match broker.queues.share_member(client, "workers", "1") {
        Ok(member) => Ok(member.request(Vec::new(), NextStep::Nothing).await.map(drop)),
        Err(code) => Err(code),
    };
    let mut results = results![
        metadata.create_topics(&mut client.mutations(true), vec![Ok(spec("new"))], false).await,
        metadata.grow_topics(&mut client.mutations(true), vec![Ok(growth)], false).await,
        metadata.delete_topics(&mut client.mutations(true), &old).await,
        metadata.change_users(client, vec![user], false).await,
        metadata.add_acls(client, vec![read_acl("other")]).await,
        metadata.remove_acls(client, &[]).await,
        metadata.change_quotas(client, Vec::new()).await,
        broker.upgrades.set_features(client, &[], false).await,
        broker.settings.alter(client, &change, false).await,
        broker.partitions.delete_records(client, &[("orders", 0, 0)], Deadline::new(1000)).await,
        acknowledge().await,
        broker.queues.reset_share_offsets(client, "workers", &[("orders", 0, 0)]).await,
        broker.queues.delete_share_offsets(client, "workers", &["orders"]).await,
        broker.queues.delete_groups(client, &["workers"]).await,
        queues.declare(&QueueSpec::durable(name("more"))).await.map(drop),
        queues.declare(&QueueSpec::durable(name("jobs"))).await.map(drop),
        queues.declare_exchange(name("amq.fanout"), Exchange::plain(ExchangeKind::Fanout), false).await,
        queues.declare_exchange(name("events"), Exchange::plain(ExchangeKind::Fanout), false).await,
        queues.delete_exchange(name("events"), false).await,
        bind().await,
        queues.alter(&QueueSpec { max_attempts: Some(3), ..QueueSpec::durable(name("jobs")) }).await,
        queues.declare(&share_queue("shared")).await.map(drop),
        queues.declare(&share_queue("locked")).await.map(drop),
        queues.alter(&QueueSpec { max_attempts: Some(3), ..share_queue("locked") }).await,
        queues.purge(&name("jobs")).await,
        queues.delete(&name("unused"), DeleteIf { unused: false, empty: false }).await,
        queues.delete(&name("missing"), DeleteIf { unused: false, empty: false }).await,
    ];
    results.extend(coordinator_changes(broker, client).await);
    results
}

/// Tries the calls that change no definition.
async fn uses(broker: &Broker, peer: Peer) -> Results {
    let (queues, _notices) = broker.queues.connect(peer, None).await.unwrap();
    let (transactions, client) = (&broker.transactions, queues.client());
    let initialized = transactions.init_transactional(client, "adder", 60_000, None).await;
    let producer = initialized.unwrap().unwrap_or(Producer { id: 0, epoch: 0 });
    results![
        transactions.add_partitions(client, "adder", producer, vec![("orders".to_owned(), 0)], false).await,
        transactions.add_offsets(client, "adder", producer, "readers").await,
        transactions.transaction_for_offsets(client, "adder", producer, "readers", false).await,
        queues.find(&name("jobs")).map(drop),
        queues.find_exchange(&name("amq.fanout")).map(drop),
        queues.find_readable(&name("jobs")).map(drop),
        queues.route(&name(""), &["jobs".into()], &Properties::default(), message).map(drop),
        queues.route(&name("amq.fanout"), &[], &Properties::default(), message).map(drop),
        broker.metadata.raise_replicas(queues.client(), 1).await,
    ]
}

#[track_caller]
fn assert_all(mut results: Results, is_expected: impl Fn(&str) -> bool) {
    results.retain(|(_, result)| !is_expected(result));
    assert!(results.is_empty(), "{results:#?}");
}

fn is_denied(result: &str) -> bool {
    result.contains("Denied") || result.contains("AuthorizationFailed")
}

#[tokio::test(start_paused = true)]
async fn a_user_without_acls_is_denied_everything_that_a_super_user_may_do() {
    let running = start(&SimDisk::new(0), &[]).await;
    let broker = &running.broker;
    prepare(&running).await;
    let stranger = stranger(broker).await;
    let version = broker.image().version();
    assert_all([changes(broker, stranger.clone()).await, uses(broker, stranger).await].concat(), is_denied);
    assert_eq!(broker.image().version(), version);
    let allowed = [changes(broker, peer(broker, 0)).await, uses(broker, peer(broker, 0)).await];
    assert_all(allowed.concat(), |result| !result.contains("Err("));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_has_not_logged_in_is_denied_everything_even_without_acls() {
    let listeners = "listeners=PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9093";
    let running = in_process::start(&SimDisk::new(0), &[listeners, "sasl.enabled.mechanisms=SCRAM-SHA-512"]).await;
    let broker = &running.broker;
    prepare(&running).await;
    assert_all([changes(broker, peer(broker, 1)).await, uses(broker, peer(broker, 1)).await].concat(), is_denied);
}

#[tokio::test(start_paused = true)]
async fn a_fenced_broker_rejects_every_change() {
    let running = start(&SimDisk::new(0), &[]).await;
    let broker = &running.broker;
    prepare(&running).await;
    broker.fence();
    let version = broker.image().version();
    assert_all(changes(broker, peer(broker, 0)).await, |result| result.contains("Fenced"));
    assert_eq!(broker.image().version(), version);
}

#[tokio::test(start_paused = true)]
async fn a_change_that_the_backup_lacks_is_not_confirmed_but_audited() {
    let (log, _guard) = Log::record();
    let store = Arc::new(SimStore::default());
    let mut env = in_process::env(Arc::new(SimDisk::new(0)), Arc::new(in_process::SimulatedClock));
    env.store = Some(store.clone());
    let backup = ["remote.storage.url=file:///simulated", "remote.sync.ms=0"];
    let running = in_process::start_in(env, &[SETTINGS, &backup].concat()).await;
    let broker = &running.broker;
    let queues = prepare(&running).await;
    broker.backups.confirm().await.unwrap();
    store.set_unreachable(true);
    queues.declare(&QueueSpec::durable(name("jobs"))).await.expect("the backup has this queue");
    assert_all(changes(broker, peer(broker, 0)).await, |result| result.contains("NotInBucket"));
    queues.declare(&exclusive("mine", &queues)).await.expect("a queue in memory needs no backup");
    for change in [
        "created topic new",
        "reset group workers",
        "declared queue 'more'",
        "altered queue 'jobs'",
        "purged queue 'jobs'",
        "deleted queue 'unused'",
    ] {
        log.wait_for(change).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_has_lost_its_acl_opens_no_message_and_releases_it_when_it_is_dropped() {
    let running = start(&SimDisk::new(0), &[]).await;
    let broker = &running.broker;
    let owner = prepare(&running).await;
    broker.metadata.add_acls(owner.client(), vec![read_acl("jobs")]).await.unwrap().unwrap();
    let (worker, mut notices) = broker.queues.connect(stranger(broker).await, None).await.unwrap();
    let jobs = worker.find_readable(&name("jobs")).unwrap();
    let consumer = worker.new_consumer_id();
    worker.subscribe(&jobs, Consumer::new(consumer, 0, false)).await.unwrap();
    worker.grant(jobs.queue().id(), consumer, Credit { messages: 1, bytes: 1000 });
    owner.send(owner.route(&name(""), &["jobs".into()], &Properties::default(), message).unwrap(), 0);
    let Some(Notice::Delivery(_, held)) = notices.recv().await else { panic!("no delivery") };

    broker.controller.change_acls(Vec::new(), vec![read_acl("jobs")]).await.unwrap();
    assert!(matches!(worker.receive(&jobs, &held), Err(ClientError::Denied { .. })));
    assert!(matches!(worker.take(&jobs).await, Err(ClientError::Denied { .. })));
    drop(worker);
    let again = owner.take(&owner.find_readable(&name("jobs")).unwrap()).await.unwrap().delivery.unwrap();
    assert_eq!(again.message.body(), b"job");
    assert_eq!(owner.describe(&owner.find(&name("jobs")).unwrap()).await.unwrap().consumers, 0);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_has_lost_its_acl_cannot_discard_the_message_that_it_holds() {
    let running = start(&SimDisk::new(0), &[]).await;
    let broker = &running.broker;
    prepare(&running).await;
    let (owner, mut notices) = broker.queues.connect(peer(broker, 0), None).await.unwrap();
    broker.metadata.add_acls(owner.client(), vec![read_acl("jobs")]).await.unwrap().unwrap();
    owner.send(owner.route(&name(""), &["jobs".into()], &Properties::default(), message).unwrap(), 0);
    assert!(matches!(notices.recv().await, Some(Notice::Published(0, Ok(_)))));
    let (worker, _notices) = broker.queues.connect(stranger(broker).await, None).await.unwrap();
    let jobs = worker.find_readable(&name("jobs")).unwrap();
    let offset = worker.take(&jobs).await.unwrap().delivery.unwrap().offset;

    broker.controller.change_acls(Vec::new(), vec![read_acl("jobs")]).await.unwrap();
    assert!(matches!(worker.settle(&jobs, vec![offset], Verdict::Reject), Err(ClientError::Denied { .. })));
    assert_eq!(owner.describe(&owner.find(&name("jobs")).unwrap()).await.unwrap().ready, 1);
}

#[tokio::test(start_paused = true)]
async fn an_altered_queue_applies_its_new_limit_to_old_messages_and_keeps_it_after_a_restart() {
    let disk = SimDisk::new(0);
    let running = start(&disk, &[]).await;
    prepare(&running).await;
    let (client, mut notices) = running.broker.queues.connect(peer(&running.broker, 0), None).await.unwrap();
    client.declare(&exclusive("mine", &client)).await.unwrap();
    let options =
        Options { max_messages: Some(1), ttl_ms: Some(1 << 60), has_dead_letters: true, ..Options::default() };
    let dead = client.find(&name("unused")).unwrap();
    for (queue, dead_letters) in [("jobs", 2), ("mine", 4)] {
        for ticket in 0..3 {
            client.send(client.route(&name(""), &[queue.into()], &Properties::default(), message).unwrap(), ticket);
            assert!(matches!(notices.recv().await, Some(Notice::Published(_, Ok(_)))));
        }
        let limits = PushSpec { max_messages: options.max_messages, ttl_ms: options.ttl_ms, ..PushSpec::default() };
        let dead_letters_to = Some(DeadLetterRoute::Queue("unused".into()));
        let wanted = QueueSpec { dead_letters: dead_letters_to, ..QueueSpec::new(name(queue), Kind::Push(limits)) };
        client.alter(&wanted).await.unwrap();
        while client.describe(&dead).await.unwrap().ready < dead_letters {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(client.describe(&client.find(&name(queue)).unwrap()).await.unwrap().ready, 1);
    }
    drop(client);
    running.stop().await;
    let running = start(&disk, &[]).await;
    assert_eq!(running.broker.image().topology().queue(&name("jobs")).unwrap().options, options);
}
