//! One broker's clock is wrong by a month for a while.

use std::path::Path;
use std::time::Duration;

use disk::Disk;
use tokio::time::sleep;
use wire::StrBytes;
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{BrokerId, ListOffsetsRequest, TopicName};

use super::takeovers::{cluster_of, leader, make_topic, write_to_all};
use crate::sim::client::{Admin, Connection, Context, NewTopic};
use crate::sim::run::in_simulated_time;
use crate::sim::topics::Topic;

const MONTH_MS: i64 = 30 * 86_400_000;

/// The longest `log.segment.delete.delay.ms` of a scenario, and the time for a checkpoint.
const CLEANUP_TIME: Duration = Duration::from_secs(90);

/// Returns the log start offset of a topic's first partition.
async fn log_start(context: &Context, topic: &Topic) -> i64 {
    let earliest = ListOffsetsPartition::default().with_timestamp(-2).with_current_leader_epoch(-1);
    let name = TopicName(StrBytes::from_string(topic.name.clone()));
    let topics = vec![ListOffsetsTopic::default().with_name(name).with_partitions(vec![earliest])];
    let request = ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics);
    let mut connection = Connection::open(context, &leader(context, topic, None).await, "client").unwrap();
    connection.call(6, &request).await.unwrap().topics[0].partitions[0].offset
}

/// Lets the clock of a leader jump, and deletes a topic afterwards. Returns the log start of an older topic.
async fn log_start_after_jump(error_ms: i64, lasts: Duration) -> i64 {
    let context = cluster_of(3).await;
    let old = make_topic(&context, Admin::new(&context, "admin"), "old").await;
    let deleted = make_topic(&context, Admin::new(&context, "admin"), "deleted").await;
    sleep(super::takeovers::BALANCING_TIME).await;
    let node = context.fleet.at(&leader(&context, &old, None).await).unwrap().clone();
    node.clock().set_error(error_ms);
    sleep(lasts).await;
    make_topic(&context, Admin::new(&context, "admin"), "meanwhile").await; // an entry in each shard
    write_to_all(&context, &deleted, 10).await;
    node.clock().set_error(0);

    Admin::new(&context, "admin").delete(&deleted).await;
    sleep(CLEANUP_TIME).await;
    for node in context.fleet.nodes() {
        let has_files = |topic| node.disk().exists(&Path::new("data/topics").join(topic)).unwrap();
        assert_eq!((has_files("old"), has_files("deleted")), (true, false), "broker {}", node.id());
    }
    log_start(&context, &old).await
}

#[test]
fn a_short_jump_neither_deletes_records_nor_stops_the_cleanup() {
    for error_ms in [MONTH_MS, -MONTH_MS] {
        assert_eq!(in_simulated_time(1, log_start_after_jump(error_ms, Duration::from_secs(6))), 0);
    }
}

#[test]
fn a_jump_that_lasts_is_believed_and_does_not_stop_the_cleanup() {
    assert_eq!(in_simulated_time(1, log_start_after_jump(MONTH_MS, Duration::from_secs(320))), 1);
}

#[test]
fn records_that_are_appended_during_a_short_jump_back_are_kept() {
    in_simulated_time(1, async {
        let context = cluster_of(1).await;
        let configs = vec![("message.timestamp.type".to_owned(), "LogAppendTime".to_owned())];
        let new_topic = NewTopic { name: "stamped".to_owned(), partitions: 1, replicas: 1, configs, nth: 0 };
        let topic = Admin::new(&context, "admin").create(&new_topic).await;
        context.fleet.nodes()[0].clock().set_error(-MONTH_MS);
        leader(&context, &topic, None).await; // writes a record
        context.fleet.nodes()[0].clock().set_error(0);
        sleep(CLEANUP_TIME).await;
        assert_eq!(log_start(&context, &topic).await, 0);
    });
}
