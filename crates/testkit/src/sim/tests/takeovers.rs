//! Takeovers after the loss of a broker, within a timeout. The time is simulated, so a slow machine changes nothing.

use std::slice;
use std::sync::Arc;
use std::time::Duration;

use model::{Clock, ErrorCode};
use record::BatchBuilder;
use tokio::time::{Instant, sleep, timeout};
use wire::StrBytes;
use wire::messages::join_group_request::JoinGroupRequestProtocol;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{GroupId, JoinGroupRequest, OffsetCommitRequest, ProduceRequest, SyncGroupRequest, TopicName};

use crate::sim::client::{Admin, Connection, Contacts, Context, LONG_TIMEOUT_MS, NewTopic, committed};
use crate::sim::fault::Down;
use crate::sim::fleet::Fleet;
use crate::sim::heal;
use crate::sim::run::{in_simulated_time, start_all};
use crate::sim::scenario::Scenario;
use crate::sim::tampering::Tampering;
use crate::sim::topics::{Topic, Topics};
use crate::sim::world::World;

const SEED: u64 = 1;

/// The time after which leadership is surely spread over the brokers.
pub(super) const BALANCING_TIME: Duration = Duration::from_secs(10);

/// The timeout for a takeover. A leader is promised within 2 s, and the clients' pauses take additional time.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(4);

#[test]
fn a_topic_made_while_a_broker_is_frozen_is_open_as_soon_as_others_lead() {
    in_simulated_time(SEED, async {
        let context = three_brokers().await;
        make_topic(&context, Admin::new(&context, "admin"), "before").await;
        sleep(BALANCING_TIME).await;

        let frozen = &context.fleet.nodes()[2];
        frozen.pause();
        let begun = Instant::now();
        make_topic(&context, Admin::new(&context, "admin").without(frozen.id()), "meanwhile").await;
        assert!(heal::is_led_within(&context, Some(frozen.id()), TAKEOVER_TIMEOUT).await);
        assert!(begun.elapsed() < TAKEOVER_TIMEOUT, "{:?}", begun.elapsed());
        frozen.resume();
    });
}

/// Brokers that do not coordinate the group must forward the request. The coordinator may have changed while the
/// request was on its way, and librdkafka would not ask a second time.
#[test]
fn every_broker_tells_what_a_group_has_committed() {
    in_simulated_time(SEED, async {
        let context = three_brokers().await;
        let place = make_topic(&context, Admin::new(&context, "admin"), "read").await.place(0);
        let coordinator = coordinator(&context).await;
        let mut connection = Connection::open(&context, &coordinator, "client").unwrap();
        let done = connection.call(9, &commit("read", "")).await.unwrap();
        assert_eq!(done.topics[0].partitions[0].error_code, 0);
        sleep(BALANCING_TIME).await; // a broker learns of a new topic a moment after the one that creates it
        for address in context.fleet.addresses() {
            let mut connection = Connection::open(&context, address, "client").unwrap();
            let offsets = committed(&context, &mut connection, "group", slice::from_ref(&place)).await.unwrap();
            assert_eq!(offsets, Some(vec![7]), "{address}");
        }
    });
}

/// The second member's join waits for the first member, which never joins again. When the coordinator moves to another
/// broker, the second member must get a response at once, and not only after the rebalance timeout.
#[test]
fn members_that_wait_for_others_are_told_when_their_coordinator_moves() {
    in_simulated_time(SEED, async {
        let context = three_brokers().await;
        let topic = make_topic(&context, Admin::new(&context, "admin"), "read").await;
        let address = coordinator(&context).await;
        let protocol = JoinGroupRequestProtocol::default().with_name(StrBytes::from_static_str("range"));
        let join = JoinGroupRequest::default()
            .with_group_id(GroupId(StrBytes::from_static_str("group")))
            .with_session_timeout_ms(300_000)
            .with_rebalance_timeout_ms(300_000)
            .with_protocol_type(StrBytes::from_static_str("consumer"))
            .with_protocols(vec![protocol]);
        let mut first = Connection::open(&context, &address, "first").unwrap();
        let joined = first.call(3, &join).await.unwrap();
        assert_eq!(joined.error_code, 0);
        let sync = SyncGroupRequest::default()
            .with_group_id(GroupId(StrBytes::from_static_str("group")))
            .with_generation_id(joined.generation_id)
            .with_member_id(joined.member_id);
        assert_eq!(first.call(3, &sync).await.unwrap().error_code, 0);

        let mut second = Connection::open(&context, &address, "second").unwrap();
        second.send(3, &join).await.unwrap();
        sleep(Duration::from_secs(5)).await;
        let here = context.fleet.at(&address).unwrap().id();
        let mut replicas: Vec<i32> = (1..=3).filter(|id| *id != here).collect();
        replicas.push(here);
        let offsets = Topic::new("__consumer_offsets", topic.id, (2, 3), 0);
        for place in offsets.places() {
            Admin::new(&context, "admin").reassign(&place, Some(replicas.clone())).await;
        }
        let response = timeout(BALANCING_TIME, second.receive::<JoinGroupRequest>()).await.expect("an answer").unwrap();
        assert_eq!(ErrorCode::from_code(response.error_code), ErrorCode::NotCoordinator);
    });
}

/// The failure ends the replica's Raft group, while the broker runs on.
#[test]
fn a_replica_that_cannot_store_the_leaders_state_is_started_again() {
    in_simulated_time(SEED, async {
        let context = three_brokers().await;
        let topic = make_topic(&context, Admin::new(&context, "admin"), "large").await;
        sleep(BALANCING_TIME).await;
        let node = context.fleet.nodes()[2].clone();
        node.down(Down::Stop).await;
        // This is more than journals keep for a broker that is offline. So it needs a copy of the leader's state.
        for _ in 0..100 {
            write_to_all(&context, &topic, 200_000).await;
        }
        node.disk().fail_syncs("topics/", 1);
        assert!(start_all(&context, slice::from_ref(&node), "after a stop").await);
        let begun = Instant::now();
        while !heal::is_whole(&context).await {
            assert!(begun.elapsed() < heal::RECOVERY_TIMEOUT, "a replica stays down");
            sleep(Duration::from_millis(100)).await;
        }
    });
}

/// Returns the request with which the group commits offset 7 of a topic's first partition.
pub(super) fn commit(topic: &str, metadata: &str) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(7);
    let partition = partition.with_committed_metadata(Some(StrBytes::from_string(metadata.to_owned())));
    let name = TopicName(StrBytes::from_string(topic.to_owned()));
    let topic = OffsetCommitRequestTopic::default().with_name(name).with_partitions(vec![partition]);
    OffsetCommitRequest::default().with_group_id(GroupId(StrBytes::from_static_str("group"))).with_topics(vec![topic])
}

/// Returns the group's coordinator, once it has opened its partition of the new `__consumer_offsets`. For some round trips before
/// that, it returns errors that clients retry.
pub(super) async fn coordinator(context: &Context) -> String {
    let address = loop {
        match Contacts::new(context, "client").coordinator("group").await {
            Some(address) => break address,
            None => sleep(Duration::from_millis(100)).await,
        }
    };
    let (broker, begun) = (context.fleet.at(&address).unwrap().broker().unwrap(), Instant::now());
    while broker.lead_in("__consumer_offsets", "group").is_err() {
        assert!(begun.elapsed() < Duration::from_millis(100), "the coordinator does not open its partition");
        sleep(Duration::from_millis(1)).await;
    }
    address
}

/// A new leader takes over the list of in-sync replicas, as in Kafka. So with all brokers up, no client gets an error
/// about missing replicas.
#[test]
fn writes_that_all_replicas_must_have_are_taken_by_each_new_leader_immediately() {
    in_simulated_time(SEED, async {
        let context = three_brokers().await;
        let configs = vec![("min.insync.replicas".to_owned(), "3".to_owned())];
        let new_topic = NewTopic { name: "strict".to_owned(), partitions: 1, replicas: 3, configs, nth: 0 };
        let topic = Admin::new(&context, "admin").create(&new_topic).await;
        context.topics.add(topic.clone());
        let mut contacts = Contacts::new(&context, "client");
        let first = leader(&context, &topic, None).await;
        let node = context.fleet.at(&first).unwrap().clone();
        node.down(Down::Stop).await;
        assert!(start_all(&context, slice::from_ref(&node), "after a stop").await);
        while contacts.is_in_sync(&topic).await != Ok(true) {
            sleep(Duration::from_millis(100)).await;
        }
        // When all brokers are up, leadership returns to the first broker.
        let second = leader(&context, &topic, None).await;
        leader(&context, &topic, Some(&second)).await;
    });
}

/// Writes until a broker other than `before` accepts a record, and returns that broker, which is the leader. No broker
/// may report missing replicas meanwhile.
pub(super) async fn leader(context: &Context, topic: &Topic, before: Option<&str>) -> String {
    loop {
        for (address, code) in write_to_all(context, topic, 6).await {
            assert_ne!(code, ErrorCode::NotEnoughReplicas, "{address}");
            if code == ErrorCode::None && before != Some(&*address) {
                return address;
            }
        }
        sleep(Duration::from_millis(20)).await;
    }
}

/// Sends a record with a value of `bytes` bytes to every broker once, and returns the error code of each.
pub(super) async fn write_to_all(context: &Context, topic: &Topic, bytes: usize) -> Vec<(String, ErrorCode)> {
    write_to(context, topic, bytes, context.fleet.addresses()).await
}

/// Does the same for some of the brokers.
pub(super) async fn write_to(
    context: &Context,
    topic: &Topic,
    bytes: usize,
    addresses: &[String],
) -> Vec<(String, ErrorCode)> {
    let mut batch = BatchBuilder::new();
    batch.push(context.fleet.nodes()[0].clock().now_ms(), None, Some(&vec![7; bytes]), &[]);
    let partition = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
    let name = TopicName(StrBytes::from_string(topic.name.clone()));
    let data = TopicProduceData::default().with_name(name).with_partition_data(vec![partition]);
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(1_000).with_topic_data(vec![data]);
    let mut answers = Vec::new();
    for address in addresses {
        let Ok(mut connection) = Connection::open(context, address, "client") else { continue };
        if let Ok(answer) = connection.call(9, &request).await {
            let code = answer.responses[0].partition_responses[0].error_code;
            answers.push((address.to_string(), ErrorCode::from_code(code)));
        }
    }
    answers
}

/// Starts three brokers that know each other.
async fn three_brokers() -> Context {
    cluster_of(3).await
}

pub(super) async fn cluster_of(brokers: i32) -> Context {
    cluster_with(brokers, Tampering::default()).await
}

pub(super) async fn cluster_with(brokers: i32, tampering: Tampering) -> Context {
    let world = World::new(SEED);
    let mut scenario = Scenario { joins: false, ..Scenario::draw(&mut world.rng(), brokers, &tampering) };
    scenario.settings.push(format!("transaction.max.timeout.ms={LONG_TIMEOUT_MS}"));
    let fleet = Arc::new(Fleet::new(&world, scenario.configs(), scenario.founders(), &tampering));
    let context = Context { world, fleet, topics: Arc::new(Topics::default()) };
    assert!(start_all(&context, context.fleet.nodes(), "on an empty disk").await);
    context
}

pub(super) async fn make_topic(context: &Context, mut admin: Admin, name: &str) -> Arc<Topic> {
    let new_topic = NewTopic { name: name.to_owned(), partitions: 12, replicas: 3, configs: Vec::new(), nth: 0 };
    let topic = admin.create(&new_topic).await;
    context.topics.add(topic.clone());
    topic
}
