//! The ends of transactions that Kafka handles differently.

use std::rc::Rc;

use disk::SimDisk;
use model::ErrorCode;
use wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use wire::messages::{ApiVersionsRequest, WriteTxnMarkersRequest};

use crate::own::{start, target};
use crate::support::error;
use crate::support::requests::{str_bytes, topic_name};
use crate::transactions::{NEW, Producer};

/// `kafka-transactions abort` sends this request. Kafka ends any transaction by it, even one in use.
#[tokio::test(start_paused = true)]
async fn a_transaction_in_use_is_not_ended_by_hand() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("markers::in_use", &running);
    let topic = target.topic("a").await;
    let mut producer = Producer::new(&target, &target.name("id"), NEW).await;
    producer.send(&topic, "x").await;
    let of_topic = WritableTxnMarkerTopic::default().with_name(topic_name(&topic.name)).with_partition_indexes(vec![0]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer.producer.0)
        .with_producer_epoch(producer.producer.1)
        .with_topics(vec![of_topic]);
    let markers = vec![marker];
    let abort = WriteTxnMarkersRequest::default().with_markers(markers);
    let mut connection = target.connect().await;
    let mut aborted = async || {
        let answered = connection.call_unrecorded(1, &abort).await;
        error(answered.markers[0].topics[0].partitions[0].error_code)
    };
    assert_eq!(aborted().await, ErrorCode::InvalidTxnState);
    producer.end(true).await;
    while aborted().await != ErrorCode::None {} // the marker of the commit is on its way
}

#[tokio::test(start_paused = true)]
async fn a_java_producer_may_retry_a_commit_that_has_overtaken_its_records() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("markers::early", &running);
    let topic = target.topic("a").await;
    let mut producer = Producer::new(&target, &target.name("id"), NEW).await;
    let java = ApiVersionsRequest::default()
        .with_client_software_name(str_bytes("apache-kafka-java"))
        .with_client_software_version(str_bytes("4.3.1"));
    producer.connection.call_unrecorded(3, &java).await;
    assert_eq!(producer.try_to_end(true).await, ErrorCode::ConcurrentTransactions);
    producer.send(&topic, "x").await;
    producer.end(true).await;
    assert_eq!(producer.try_to_end(true).await, ErrorCode::ConcurrentTransactions);
    assert_eq!(producer.try_to_end(true).await, ErrorCode::InvalidTxnState, "this transaction really has no records");
}
