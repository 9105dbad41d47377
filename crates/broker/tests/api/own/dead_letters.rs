//! The topics that take the dead letters of share groups, and what a dead letter keeps of its record.

use std::rc::Rc;

use disk::SimDisk;
use model::{Clock, ErrorCode};
use record::{BatchBuilder, BatchView, Records};

use crate::incremental_alter_configs::{GROUP, SET, TOPIC, alter, rejected, value};
use crate::own::in_process::SimulatedClock;
use crate::own::{start, target};
use crate::queues::{DEAD_LETTERS, REJECT, Worker, configure, write};
use crate::support::requests::{fetch, list_offsets, produce, produced};
use crate::support::{Connection, Target, Topic, a_moment, error};

const ENABLE: (&str, &str) = ("errors.deadletterqueue.group.enable", "true");
const COPY_RECORD: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");
const COPY_HEADERS: (&str, &str) = ("queue.dead.letter.headers.enable", "true");

/// Rejects the first record of a topic. Returns the timestamp of its dead letter, and the size of the copied value.
async fn reject(target: &Target, connection: &mut Connection, topic: &Topic, dead: &Topic) -> (i64, usize) {
    let group = target.name(&format!("group-of-{}", dead.name));
    let settings = [("share.auto.offset.reset", "earliest"), (DEAD_LETTERS, &dead.name), COPY_RECORD, COPY_HEADERS];
    configure(connection, &group, &settings).await;
    Worker::new(target, &group, topic).await.ask(&[(0, REJECT)]).await;
    loop {
        let request = fetch(13, dead, 0, 0).with_max_wait_ms(1_000).with_min_bytes(1);
        let response = connection.call_unrecorded(13, &request).await;
        let records = response.responses[0].partitions[0].records.clone().unwrap_or_default();
        let Ok(batch) = BatchView::new(&records) else { continue };
        let records = Records::of(&batch, 10 << 20).unwrap();
        let letter = records.iter().next().unwrap().unwrap();
        return (letter.timestamp, letter.value.unwrap_or_default().len());
    }
}

#[tokio::test(start_paused = true)]
async fn the_dead_letter_of_an_old_record_is_not_deleted_at_once() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("dead_letters::old", &running);
    let topic = target.topic("a").await;
    let mut connection = target.connect().await;
    write(&mut connection, &topic, "old", "k", ("from", "shop")).await; // with the timestamp 1,000
    let kept = target.topic_with("kept", 1, &[ENABLE, ("retention.ms", "-1")]).await;
    assert_eq!(reject(&target, &mut connection, &topic, &kept).await.0, 1_000);
    let now_ms = SimulatedClock.now_ms();
    let week = target.topic_with("week", 1, &[ENABLE, ("retention.ms", "604800000")]).await;
    assert!(reject(&target, &mut connection, &topic, &week).await.0 >= now_ms, "it has the time of its death");
}

#[tokio::test(start_paused = true)]
async fn a_topic_that_the_broker_creates_keeps_dead_letters_for_ever() {
    let settings =
        ["errors.deadletterqueue.auto.create.topics.enable=true", "errors.deadletterqueue.topic.name.prefix="];
    let running = Rc::new(start(&SimDisk::new(0), &settings).await);
    let target = target("dead_letters::created", &running);
    let topic = target.topic("a").await;
    let mut connection = target.connect().await;
    write(&mut connection, &topic, "old", "k", ("from", "shop")).await;
    let (group, dead) = (target.name("g"), target.name("dead"));
    configure(&mut connection, &group, &[("share.auto.offset.reset", "earliest"), (DEAD_LETTERS, &dead)]).await;
    Worker::new(&target, &group, &topic).await.ask(&[(0, REJECT)]).await;
    // A topic that does not exist has no offsets.
    while error(connection.call_unrecorded(7, &list_offsets(&dead, 0, -1)).await.topics[0].partitions[0].error_code)
        != ErrorCode::None
    {
        a_moment().await;
    }
    assert_eq!(value(&mut connection, TOPIC, &dead, "retention.ms").await.0, "-1");
}

#[tokio::test(start_paused = true)]
async fn a_large_record_is_in_its_dead_letter_if_the_topic_allows_that() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("dead_letters::large", &running);
    let large = ("max.message.bytes", "10000000");
    let topic = target.topic_with("a", 1, &[large]).await;
    let dead = target.topic_with("dead", 1, &[ENABLE, large]).await;
    let mut connection = target.connect().await;
    let content = vec![b'x'; 3 << 20];
    let batch = BatchBuilder::new().record(SimulatedClock.now_ms(), None, Some(&content)).build().unwrap();
    let written = connection.call_unrecorded(13, &produce(13, &topic, 0, batch)).await;
    assert_eq!(produced(&written).0, ErrorCode::None);
    assert_eq!(reject(&target, &mut connection, &topic, &dead).await.1, content.len());
}

#[tokio::test(start_paused = true)]
async fn a_topic_where_dead_letters_would_be_lost_or_come_again_is_rejected() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("dead_letters::refused", &running);
    let source = target.topic_with("a", 1, &[ENABLE]).await;
    let queue = target.topic_with("queue", 1, &[ENABLE, ("queue.topic", &source.name)]).await;
    let compacted = target.topic_with("compacted", 1, &[ENABLE, ("cleanup.policy", "delete,compact")]).await;
    let mut connection = target.connect().await;
    for (topic, reason) in [
        (&source, "can't go to NAME, where they would be delivered again; choose another topic"),
        (&queue, "the topic NAME is a queue, which can't store dead letters; choose another topic"),
        (
            &compacted,
            "the topic NAME is compacted, which deletes dead letters with the same key; set its cleanup.policy to delete",
        ),
    ] {
        let reason = reason.replace("can't go", "the dead letters of NAME can't go").replace("NAME", &topic.name);
        let settings = [(DEAD_LETTERS, SET, Some(topic.name.as_str())), (COPY_RECORD.0, SET, Some("true"))];
        let answer = alter(&mut connection, GROUP, &queue.name, &settings).await;
        assert_eq!(answer, rejected(ErrorCode::InvalidConfig, &reason));
    }
}
