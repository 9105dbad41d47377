//! Ending a transaction by hand, as `kafka-transactions abort` does, while its coordinator hangs.

use std::io::{Read, Write};
use std::net::TcpStream;

use client::{Client, Options};
use model::ErrorCode;
use rdkafka::producer::{BaseRecord, Producer};
use rustix::process::Signal;
use support::LIMIT;
use support::librdkafka::{create_topic_on, flush, producer};
use testkit::process::{Broker, Cluster};
use wire::StrBytes;
use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::{ProducerId, TopicName, WriteTxnMarkersRequest};

/// Asks a partition's leader to abort the first transaction of a producer.
fn abort(leader: &str, topic: &str, producer_id: i64) -> ErrorCode {
    let name = TopicName(StrBytes::from_string(topic.to_owned()));
    let topics = vec![WritableTxnMarkerTopic::default().with_name(name).with_partition_indexes(vec![0])];
    let marker = WritableTxnMarker::default().with_producer_id(ProducerId(producer_id)).with_topics(topics);
    let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
    let mut socket = TcpStream::connect(leader).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    socket.write_all(&wire::encode_request(1, 0, None, &request).unwrap().to_bytes()).unwrap();
    let mut size = [0; 4];
    socket.read_exact(&mut size).unwrap();
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    socket.read_exact(&mut frame).unwrap();
    let response = wire::decode_response::<WriteTxnMarkersRequest>(1, frame.into()).unwrap();
    ErrorCode::from_code(response.markers[0].topics[0].partitions[0].error_code)
}

#[test]
fn a_transaction_is_not_ended_by_hand_while_its_coordinator_does_not_respond() {
    // With one replica, no other broker takes over the transaction.
    let launch = Broker::launch().set("transaction.state.log.replication.factor", 1);
    let mut cluster = Cluster::start_as(&[launch.clone(), launch.clone(), launch]).unwrap();
    let address = cluster.addresses();
    let producer = producer(&address, &[("transactional.id", "t")]);
    producer.init_transactions(LIMIT).unwrap();
    producer.begin_transaction().unwrap();
    for broker in [1, 2] {
        let topic = format!("on-{broker}");
        create_topic_on(&address, &topic, &[broker]);
        producer.send(BaseRecord::<(), _>::to(&topic).payload("open")).unwrap();
    }
    flush(&producer);
    let client = Client::new(vec![cluster.broker(1).address().parse().unwrap()], Options::default());
    let open = tokio::runtime::Runtime::new().unwrap().block_on(client.open_transactions()).unwrap().remove(0);
    let (coordinator, leader) = (open.coordinator.0 as usize, if open.coordinator.0 == 1 { 2 } else { 1 });
    let (at, topic) = (cluster.broker(leader).address(), format!("on-{leader}"));
    assert_eq!(abort(&at, &topic, open.producer_id), ErrorCode::InvalidTxnState);
    cluster.broker(coordinator).process().signal(Signal::STOP).unwrap();
    assert_eq!(abort(&at, &topic, open.producer_id), ErrorCode::RequestTimedOut);
}
