//! Queues for clients that do not know share groups. A queue is a topic whose partitions, the lanes, deliver records of
//! another topic. A committed offset acknowledges them.

use std::rc::Rc;

use disk::SimDisk;
use model::ErrorCode;
use tokio::time::{Duration, Instant, timeout};

use crate::offset_commit::commit;
use crate::offset_fetch::{committed, fetch_offsets};
use crate::own::{start, target};
use crate::queues::{Worker, configure, read, try_read};
use crate::support::requests::{append, delete_records, list_offsets, produce, produced};
use crate::support::{Connection, Target, Topic, a_moment, error};

/// Commits an offset of a lane, as a consumer without a group protocol does. This acknowledges the records before it.
pub(crate) async fn acknowledge(target: &Target, connection: &mut Connection, queue: &Topic, lane: i32, offset: i64) {
    let committed = connection.call_unrecorded(9, &commit(9, &target.name("workers"), queue, lane, offset)).await;
    assert_eq!(error(committed.topics[0].partitions[0].error_code), ErrorCode::None);
}

#[tokio::test(start_paused = true)]
async fn a_queue_gives_each_worker_a_record_until_it_is_acknowledged() {
    let disk = SimDisk::new(0);
    let running = Rc::new(start(&disk, &[]).await);
    let before = target("queues::lanes", &running);
    let topic = before.topic("a").await;
    let queue = before.topic_with("queue", 3, &[("queue.topic", &topic.name)]).await;
    let mut connection = before.coordinator(&before.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a", "b", "c", "d"]]).await;

    let first = read(&mut connection, &queue, 0, 0).await;
    assert_eq!((first.len(), &*first[0].value, first[0].header("queue.attempt")), (1, "a", Some("1")));
    assert_eq!(read(&mut connection, &queue, 0, 1).await, [], "one at a time");
    assert_eq!(read(&mut connection, &queue, 2, 0).await, [], "from whatever lane");
    let mut other = before.connect().await;
    assert_eq!(read(&mut other, &queue, 1, 0).await[0].value, "b");
    acknowledge(&before, &mut connection, &queue, 0, 1).await;
    assert_eq!(read(&mut connection, &queue, 0, 1).await[0].value, "c");

    // The worker of lane 1 is gone. Another one begins at the committed offset, and gets what is free first.
    other = before.connect().await;
    let again = read(&mut other, &queue, 1, 0).await;
    assert_eq!((&*again[0].value, again[0].header("queue.attempt")), ("b", Some("2")));
    acknowledge(&before, &mut connection, &queue, 1, again[0].offset + 1).await;
    drop((connection, other, before));
    Rc::into_inner(running).unwrap().stop().await;

    // The worker of lane 0 continues as if nothing had happened, and acknowledges "c" at a broker that never gave it out.
    let running = Rc::new(start(&disk, &[]).await);
    let after = target("queues::lanes", &running);
    let mut connection = after.coordinator(&after.name("workers")).await;
    acknowledge(&after, &mut connection, &queue, 0, 2).await;
    let last = read(&mut connection, &queue, 2, 0).await;
    assert_eq!(last[0].value, "d");
    acknowledge(&after, &mut connection, &queue, 2, 1).await;
    tokio::time::sleep(Duration::from_secs(60)).await; // all locks have ended
    assert_eq!(read(&mut connection, &queue, 0, 2).await, [], "nothing is left");
}

#[tokio::test(start_paused = true)]
async fn a_commit_counts_after_a_restart_although_the_delivery_was_never_saved() {
    let disk = SimDisk::new(0);
    let running = Rc::new(start(&disk, &[]).await);
    let before = target("queues::unsaved", &running);
    let topic = before.topic("a").await;
    let queue = before.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = before.coordinator(&before.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a", "b"]]).await;
    assert_eq!(read(&mut connection, &queue, 0, 0).await[0].value, "a");
    drop((connection, before));
    Rc::into_inner(running).unwrap().stop().await;

    let running = Rc::new(start(&disk, &[]).await);
    let after = target("queues::unsaved", &running);
    let mut connection = after.coordinator(&after.name("workers")).await;
    acknowledge(&after, &mut connection, &queue, 0, 1).await;
    assert_eq!(read(&mut connection, &queue, 0, 1).await[0].value, "b");
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_takes_no_attempt_from_a_record() {
    let disk = SimDisk::new(0);
    let running = Rc::new(start(&disk, &[]).await);
    let target = target("queues::full_disk", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    let settings = [("share.auto.offset.reset", "earliest"), ("share.delivery.count.limit", "2")];
    configure(&mut connection, &queue.name, &settings).await;
    append(&mut connection, &topic, 0, &[&["a", "b"]]).await;
    disk.set_capacity(Some(0));
    let write = || produce(13, &topic, 0, crate::support::records::batch(&["c"]));
    while produced(&connection.call_unrecorded(13, &write()).await).0 == ErrorCode::None {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    for _ in 0..4 {
        assert_eq!(try_read(&mut connection, &queue, 0, 0).await, Err(ErrorCode::KafkaStorageError));
        tokio::time::sleep(Duration::from_secs(31)).await; // a lock would have ended
    }
    disk.set_capacity(None);
    let record = loop {
        if let Some(record) = try_read(&mut connection, &queue, 0, 0).await.unwrap_or_default().pop() {
            break record;
        }
        tokio::time::sleep(Duration::from_secs(1)).await; // the broker looks at the disk now and then
    };
    assert_eq!((&*record.value, record.header("queue.attempt")), ("a", Some("1")));
}

#[tokio::test(start_paused = true)]
async fn a_commit_in_the_middle_of_a_batch_acknowledges_the_records_before_it() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::middle", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name), ("queue.prefetch", "3")]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a", "b", "c"]]).await;
    assert_eq!(read(&mut connection, &queue, 0, 0).await.len(), 3);
    acknowledge(&target, &mut connection, &queue, 0, 1).await;
    acknowledge(&target, &mut connection, &queue, 0, 2).await;
    tokio::time::sleep(Duration::from_secs(60)).await; // all locks have ended
    let again = read(&mut connection, &queue, 0, 3).await;
    assert_eq!(again.iter().map(|message| &*message.value).collect::<Vec<_>>(), ["c"]);
}

#[tokio::test(start_paused = true)]
async fn a_member_of_a_queues_share_group_gets_what_no_worker_has() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::both", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a"], &["b"]]).await;
    assert_eq!(read(&mut connection, &queue, 0, 0).await[0].value, "a");
    let mut member = Worker::idle("a-member", &target, &queue.name, &topic).await;
    assert_eq!(member.ask(&[]).await, [(1, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_has_gone_while_it_waited_gets_no_record() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::gone", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 2, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    let mut gone = target.connect().await;
    timeout(Duration::from_millis(500), read(&mut gone, &queue, 0, 0)).await.unwrap_err();
    let mut gone_member = Worker::idle("a-member", &target, &queue.name, &topic).await;
    timeout(Duration::from_millis(100), gone_member.ask(&[])).await.unwrap_err();
    drop((gone, gone_member));
    a_moment().await;
    append(&mut connection, &topic, 0, &[&["a"]]).await;
    let record = read(&mut connection, &queue, 1, 0).await.remove(0);
    assert_eq!((&*record.value, record.header("queue.attempt")), ("a", Some("1")));
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_reads_and_commits_on_one_connection_is_answered_at_once() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::one_connection", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a", "b"]]).await;
    assert_eq!(read(&mut connection, &queue, 0, 0).await[0].value, "a");
    acknowledge(&target, &mut connection, &queue, 0, 1).await;
    assert_eq!(read(&mut connection, &queue, 0, 1).await[0].value, "b");
    // The client asks for more before it commits, and its commit waits for the response.
    let asked = Instant::now();
    assert_eq!(read(&mut connection, &queue, 0, 2).await, []);
    assert!(asked.elapsed() < Duration::from_millis(100), "{:?}", asked.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_commit_does_not_acknowledge_what_the_worker_gave_back() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::given_back", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    let settings = [("share.auto.offset.reset", "earliest"), ("queue.retry.pause.ms", "3000")];
    configure(&mut connection, &queue.name, &settings).await;
    append(&mut connection, &topic, 0, &[&["a", "b"]]).await;

    assert_eq!(read(&mut connection, &queue, 0, 0).await[0].value, "a");
    // The worker asks from the same offset again, so it did not keep "a". That one has a pause, and "b" comes.
    let next = read(&mut connection, &queue, 0, 0).await;
    assert_eq!((&*next[0].value, next[0].offset), ("b", 1));
    acknowledge(&target, &mut connection, &queue, 0, 2).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let again = read(&mut connection, &queue, 0, 2).await;
    assert_eq!((&*again[0].value, again[0].header("queue.attempt")), ("a", Some("2")));
}

#[tokio::test(start_paused = true)]
async fn a_new_worker_of_a_lane_begins_before_what_a_dead_one_had() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::dead_worker", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name), ("queue.prefetch", "2")]).await;
    let group = target.name("workers");
    let mut connection = target.coordinator(&group).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a", "b"]]).await;

    // The first worker dies before its first commit.
    assert_eq!(read(&mut connection, &queue, 0, 0).await.len(), 2);
    for version in [1, 10] {
        let begin = connection.call_unrecorded(version, &fetch_offsets(version, &group, Some(&[(&queue, 0)]))).await;
        assert_eq!(committed(&begin), (ErrorCode::None, 0, String::new()));
    }
    let again = read(&mut connection, &queue, 0, 0).await;
    let values = again.iter().map(|message| (&*message.value, message.header("queue.attempt")));
    assert_eq!(values.collect::<Vec<_>>(), [("a", Some("2")), ("b", Some("2"))]);
}

#[tokio::test(start_paused = true)]
async fn a_commit_counts_though_the_first_references_of_the_lane_are_deleted() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::deleted_references", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name), ("queue.prefetch", "3")]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a", "b"]]).await;
    assert_eq!(read(&mut connection, &queue, 0, 0).await.len(), 2);
    append(&mut connection, &topic, 0, &[&["c"]]).await;
    assert_eq!(read(&mut connection, &queue, 0, 2).await[0].value, "c");

    let deleted = connection.call_unrecorded(2, &delete_records(&queue.name, 0, 2)).await;
    assert_eq!(error(deleted.topics[0].partitions[0].error_code), ErrorCode::None);
    acknowledge(&target, &mut connection, &queue, 0, 3).await;
    tokio::time::sleep(Duration::from_secs(60)).await; // all locks have ended
    let again = read(&mut connection, &queue, 0, 3).await;
    assert_eq!(again.iter().map(|message| &*message.value).collect::<Vec<_>>(), ["a", "b"]);
}

#[tokio::test(start_paused = true)]
async fn a_rejected_commit_acknowledges_nothing() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::refused_commit", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let group = target.name("workers");
    let mut connection = target.coordinator(&group).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a"]]).await;
    assert_eq!(read(&mut connection, &queue, 0, 0).await[0].value, "a");

    // Only members of a group may commit with a generation, and this group has none.
    let stale = commit(9, &group, &queue, 0, 1).with_generation_id_or_member_epoch(5);
    let rejected = connection.call_unrecorded(9, &stale).await;
    assert_eq!(error(rejected.topics[0].partitions[0].error_code), ErrorCode::GroupIdNotFound);
    let again = read(&mut connection, &queue, 0, 0).await;
    assert_eq!((&*again[0].value, again[0].header("queue.attempt")), ("a", Some("2")));
}

#[tokio::test(start_paused = true)]
async fn nobody_writes_to_a_queue() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::closed", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.connect().await;
    let batch = crate::support::records::batch(&["a"]);
    let written = connection.call_unrecorded(13, &produce(13, &queue, 0, batch)).await;
    assert_eq!(produced(&written).0, ErrorCode::InvalidTopicException);
    a_moment().await;
}

/// Starts a queue with the records "a" and "b", whose only worker has fetched "a" and is gone.
async fn queue_with_a_dead_worker(target: &Target) -> (Topic, Connection) {
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    configure(&mut connection, &queue.name, &[("share.auto.offset.reset", "earliest")]).await;
    append(&mut connection, &topic, 0, &[&["a", "b"]]).await;
    assert_eq!(read(&mut target.connect().await, &queue, 0, 0).await[0].value, "a");
    (queue, connection)
}

async fn end_of(connection: &mut Connection, queue: &Topic) -> i64 {
    connection.call_unrecorded(7, &list_offsets(&queue.name, 0, -1)).await.topics[0].partitions[0].offset
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_seeks_to_the_end_skips_no_unacknowledged_record() {
    let disk = SimDisk::new(0);
    let running = Rc::new(start(&disk, &[]).await);
    let before = target("queues::seek_to_end", &running);
    let (queue, mut connection) = queue_with_a_dead_worker(&before).await;
    let end = end_of(&mut connection, &queue).await;
    acknowledge(&before, &mut connection, &queue, 0, end).await;
    let again = read(&mut connection, &queue, 0, end).await;
    assert_eq!((&*again[0].value, again[0].offset), ("a", 1));
    acknowledge(&before, &mut connection, &queue, 0, 2).await;
    assert_eq!(end_of(&mut connection, &queue).await, 2);

    // A new leader knows no locks. Its end must not be before the committed offset, where some clients would stop.
    assert_eq!(read(&mut connection, &queue, 0, 2).await[0].value, "b");
    drop((connection, before));
    Rc::into_inner(running).unwrap().stop().await;
    let running = Rc::new(start(&disk, &[]).await);
    let after = target("queues::seek_to_end", &running);
    let mut connection = after.coordinator(&after.name("workers")).await;
    assert_eq!(end_of(&mut connection, &queue).await, 3);
    acknowledge(&after, &mut connection, &queue, 0, 3).await;
    assert_eq!(read(&mut connection, &queue, 0, 3).await[0].value, "b");
}
