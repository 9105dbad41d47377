//! Share groups as work queues: dead letters, delays and priorities.

use std::rc::Rc;

use broker::Running;
use disk::SimDisk;
use futures::future::join_all;
use model::{Clock, ErrorCode};
use record::{BatchBuilder, BatchView, Header, Records};
use tokio::time::{Duration, Instant};
use wire::messages::share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
use wire::messages::{FetchRequest, ShareFetchRequest};

use crate::incremental_alter_configs::{DONE, GROUP, SET, TOPIC, alter, rejected};
use crate::own::in_process::SimulatedClock;
use crate::own::{start, target};
use crate::support::requests::{append, fetch, produce, produced, str_bytes};
use crate::support::{Connection, Target, Topic, a_moment, error};

// The types of acknowledgements.
pub(crate) const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
pub(crate) const REJECT: i8 = 3;

/// The setting of a group that names the topic of its dead letters.
pub(crate) const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";

/// A record as a consumer sees it: its offset, its value, and its headers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) offset: i64,
    pub(crate) value: String,
    headers: Vec<(String, String)>,
}

impl Message {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}

fn messages(mut records: &[u8]) -> Vec<Message> {
    let text = |bytes: Option<&[u8]>| String::from_utf8(bytes.unwrap_or_default().to_vec()).unwrap();
    let mut all = Vec::new();
    while let Ok((batch, rest)) = BatchView::split_first(records) {
        records = rest;
        for record in Records::of(&batch, 1 << 20).unwrap().iter().map(Result::unwrap) {
            let headers = record.headers.iter().map(|header| (text(Some(header.key)), text(header.value)));
            all.push(Message { offset: record.offset, value: text(record.value), headers: headers.collect() });
        }
    }
    all
}

/// A member of a share group that reads partition 0 of a topic.
pub(crate) struct Worker {
    connection: Connection,
    request: ShareFetchRequest,
    topic: Topic,
}

impl Worker {
    /// Opens a share session, and takes the records that are there.
    pub(crate) async fn new(target: &Target, group: &str, topic: &Topic) -> Self {
        Worker::named("a-worker", target, group, topic).await
    }

    async fn named(name: &str, target: &Target, group: &str, topic: &Topic) -> Self {
        let mut worker = Worker::idle(name, target, group, topic).await;
        worker.request.max_wait_ms = 0;
        worker.ask(&[]).await;
        worker.request.max_wait_ms = 10_000;
        worker
    }

    /// Connects, and asks for nothing yet. The first request opens a share session.
    pub(crate) async fn idle(name: &str, target: &Target, group: &str, topic: &Topic) -> Self {
        let request = ShareFetchRequest {
            group_id: Some(str_bytes(group)),
            member_id: Some(str_bytes(name)),
            max_wait_ms: 10_000,
            max_bytes: 1 << 20,
            max_records: 100,
            share_acquire_mode: 1,
            ..ShareFetchRequest::default()
        };
        Worker { connection: target.connect().await, request, topic: topic.clone() }
    }

    /// Acknowledges records, and returns the offsets of others with the numbers of their deliveries.
    pub(crate) async fn ask(&mut self, acknowledgements: &[(i64, i8)]) -> Vec<(i64, i16)> {
        let batch = |(offset, kind): &(i64, i8)| {
            AcknowledgementBatch::default()
                .with_first_offset(*offset)
                .with_last_offset(*offset)
                .with_acknowledge_types(vec![*kind])
        };
        let partition = FetchPartition::default()
            .with_partition_index(0)
            .with_acknowledgement_batches(acknowledgements.iter().map(batch).collect());
        self.request.topics = vec![FetchTopic::default().with_topic_id(self.topic.id).with_partitions(vec![partition])];
        let response = self.connection.call_unrecorded(2, &self.request).await;
        assert_eq!(error(response.error_code), ErrorCode::None);
        self.request.share_session_epoch += 1;
        let data = response.responses.iter().flat_map(|topic| &topic.partitions).map(|partition| &partition.data);
        let data: Vec<_> = data.collect();
        for data in &data {
            assert_eq!((data.error_code, data.acknowledge_error_code), (0, 0));
        }
        let runs = data.iter().flat_map(|data| &data.acquired_records);
        runs.flat_map(|run| (run.first_offset..=run.last_offset).map(|at| (at, run.delivery_count))).collect()
    }
}

/// Reads a partition from an offset on, and waits for a record.
pub(crate) async fn read(connection: &mut Connection, topic: &Topic, partition: i32, offset: i64) -> Vec<Message> {
    try_read(connection, topic, partition, offset).await.unwrap()
}

/// Reads like [`read`], and returns the error if the broker refuses.
pub(crate) async fn try_read(
    connection: &mut Connection,
    topic: &Topic,
    partition: i32,
    offset: i64,
) -> Result<Vec<Message>, ErrorCode> {
    let request: FetchRequest = fetch(13, topic, partition, offset).with_max_wait_ms(1_000).with_min_bytes(1);
    let response = connection.call_unrecorded(13, &request).await;
    let partition = &response.responses[0].partitions[0];
    match error(partition.error_code) {
        ErrorCode::None => Ok(messages(partition.records.as_deref().unwrap_or_default())),
        rejected => Err(rejected),
    }
}

/// Writes a record with a header.
pub(crate) async fn write(connection: &mut Connection, topic: &Topic, value: &str, key: &str, header: (&str, &str)) {
    let mut batch = BatchBuilder::new();
    let header = Header { key: header.0.as_bytes(), value: Some(header.1.as_bytes()) };
    batch.push(1_000, Some(key.as_bytes()), Some(value.as_bytes()), &[header]);
    let written = connection.call_unrecorded(13, &produce(13, topic, 0, batch.build().unwrap())).await;
    assert_eq!(produced(&written).0, ErrorCode::None);
}

pub(crate) async fn configure(connection: &mut Connection, group: &str, settings: &[(&str, &str)]) {
    let settings: Vec<_> = settings.iter().map(|(name, value)| (*name, SET, Some(*value))).collect();
    assert_eq!(alter(connection, GROUP, group, &settings).await, DONE);
}

#[tokio::test(start_paused = true)]
async fn each_waiting_worker_gets_one_of_the_records_that_come_together() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::waiting", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let mut workers = Vec::new();
    for name in ["a", "b", "c", "d"] {
        let mut worker = Worker::named(name, &target, &group, &topic).await;
        worker.request.max_records = 1;
        workers.push(worker);
    }
    let begun = Instant::now();
    let gone = workers.pop().unwrap();
    let write = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        drop(gone);
        append(&mut target.connect().await, &topic, 0, &[&["one", "two", "three"]]).await;
    };
    let ((), taken) = tokio::join!(write, join_all(workers.iter_mut().map(|worker| worker.ask(&[]))));
    let mut taken: Vec<(i64, i16)> = taken.concat();
    taken.sort_unstable();
    assert_eq!(taken, [(0, 1), (1, 1), (2, 1)]);
    assert!(begun.elapsed() < Duration::from_secs(1), "none waited for its deadline: {:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_worker_waits_before_it_is_rejected_a_session() {
    let running = Rc::new(start(&SimDisk::new(0), &["group.share.max.share.sessions=1"]).await);
    let target = target("queues::sessions", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let _first = Worker::new(&target, &group, &topic).await;
    let mut second = Worker::idle("another", &target, &group, &topic).await;
    let begun = Instant::now();
    let rejected = second.connection.call_unrecorded(2, &second.request).await;
    assert_eq!(error(rejected.error_code), ErrorCode::ShareSessionLimitReached);
    assert!(begun.elapsed() >= Duration::from_secs(10), "it would ask again at once");
}

#[tokio::test(start_paused = true)]
async fn a_record_that_kills_its_only_worker_reaches_its_last_attempt() {
    let disk = SimDisk::new(0);
    let running = Rc::new(start(&disk, &[]).await);
    let before = target("queues::deadly", &running);
    let (topic, group) = (before.topic("a").await, before.name("g"));
    let mut connection = before.connect().await;
    let settings = [("share.auto.offset.reset", "earliest"), ("share.delivery.count.limit", "4")];
    configure(&mut connection, &group, &settings).await;
    append(&mut connection, &topic, 0, &[&["deadly"]]).await;
    let mut worker = Worker::idle("a-worker", &before, &group, &topic).await;
    assert_eq!(worker.ask(&[]).await, [(0, 1)]);
    drop(worker);
    a_moment().await;
    let mut worker = Worker::idle("a-worker", &before, &group, &topic).await;
    assert_eq!(worker.ask(&[]).await, [(0, 2)]);
    drop((worker, connection, before));
    a_moment().await;
    Rc::into_inner(running).unwrap().stop().await;

    let running = Rc::new(start(&disk, &[]).await);
    let after = target("queues::deadly", &running);
    for expected in [vec![(0, 3)], vec![(0, 4)], vec![]] {
        let mut worker = Worker::idle("a-worker", &after, &group, &topic).await;
        worker.request.max_wait_ms = 100;
        assert_eq!(worker.ask(&[]).await, expected);
        drop(worker);
        a_moment().await;
    }
}

#[tokio::test(start_paused = true)]
async fn what_is_given_up_becomes_a_dead_letter_that_says_where_it_comes_from() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::dead", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let dead = target.topic_with("dead", 1, &[("errors.deadletterqueue.group.enable", "true")]).await;
    let mut connection = target.connect().await;
    let settings = [
        ("share.auto.offset.reset", "earliest"),
        ("share.delivery.count.limit", "2"),
        (DEAD_LETTERS, &dead.name),
        ("errors.deadletterqueue.copy.record.enable", "true"),
        ("queue.dead.letter.headers.enable", "true"),
    ];
    configure(&mut connection, &group, &settings).await;
    for value in ["hopeless", "good", "failing"] {
        write(&mut connection, &topic, value, "k", ("from", "shop")).await;
    }
    let mut worker = Worker::new(&target, &group, &topic).await;
    assert_eq!(worker.ask(&[(0, REJECT), (1, ACCEPT), (2, RELEASE)]).await, [(2, 2)]);
    assert_eq!(worker.ask(&[(2, RELEASE)]).await, []);
    let mut letters = Vec::new();
    while letters.len() < 2 {
        letters = read(&mut connection, &dead, 0, 0).await;
    }
    let names: Vec<&str> = letters[0].headers.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names[..3], ["from", "__dlq.errors.topic", "__dlq.errors.partition"]);
    let details = |letter: &Message| {
        let header = |name: &str| letter.header(name).unwrap().to_owned();
        let count = header("__dlq.errors.delivery.count");
        (letter.value.clone(), header("__dlq.errors.offset"), count, header("__dlq.errors.message"))
    };
    let expected = |value: &str, offset: &str, count: &str, reason: &str| {
        (value.to_owned(), offset.to_owned(), count.to_owned(), reason.to_owned())
    };
    assert_eq!(details(&letters[0]), expected("hopeless", "0", "1", "Offset rejected by client."));
    let reason = "Offset delivery count exceeded the threshold.";
    assert_eq!(details(&letters[1]), expected("failing", "2", "2", reason));
    assert_eq!(letters.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_dead_letter_that_cannot_be_written_waits() {
    let disk = SimDisk::new(0);
    let running = Rc::new(start(&disk, &[]).await);
    let before = target("queues::waits", &running);
    let (topic, group) = (before.topic("a").await, before.name("g"));
    let enable = "errors.deadletterqueue.group.enable";
    let dead = before.topic_with("dead", 1, &[(enable, "true")]).await;
    let mut connection = before.connect().await;
    configure(&mut connection, &group, &[("share.auto.offset.reset", "earliest"), (DEAD_LETTERS, &dead.name)]).await;
    assert_eq!(alter(&mut connection, TOPIC, &dead.name, &[(enable, SET, Some("false"))]).await, DONE);
    append(&mut connection, &topic, 0, &[&["hopeless"]]).await;
    Worker::new(&before, &group, &topic).await.ask(&[(0, REJECT)]).await;
    assert_eq!(read(&mut connection, &dead, 0, 0).await, []);
    drop((connection, before));
    Rc::into_inner(running).unwrap().stop().await;

    let running = Rc::new(start(&disk, &[]).await);
    let after = target("queues::waits", &running);
    let mut connection = after.connect().await;
    assert_eq!(alter(&mut connection, TOPIC, &dead.name, &[(enable, SET, Some("true"))]).await, DONE);
    Worker::new(&after, &group, &topic).await;
    while read(&mut connection, &dead, 0, 0).await.is_empty() {}
}

#[tokio::test(start_paused = true)]
async fn metrics_count_a_groups_records_by_their_state() {
    let disk = SimDisk::new(0);
    let running = Rc::new(start(&disk, &[]).await);
    let before = target("queues::counted", &running);
    let (topic, group) = (before.topic("a").await, before.name("g"));
    let dead = before.topic_with("dead", 1, &[("errors.deadletterqueue.group.enable", "true")]).await;
    let mut connection = before.connect().await;
    let settings =
        [("share.auto.offset.reset", "earliest"), ("queue.delay.enable", "true"), (DEAD_LETTERS, &dead.name)];
    configure(&mut connection, &group, &settings).await;
    let mut worker = Worker::new(&before, &group, &topic).await;
    let due_ms = (SimulatedClock.now_ms() + 3_600_000).to_string();
    write(&mut connection, &topic, "later", "k", ("queue.due.ms", &due_ms)).await;
    append(&mut connection, &topic, 0, &[&["hopeless", "done", "at work"]]).await;
    assert_eq!(worker.ask(&[]).await, [(1, 1), (2, 1), (3, 1)]);
    append(&mut connection, &topic, 0, &[&["new"], &["newer"]]).await;
    worker.request.max_records = 0;
    worker.ask(&[(1, REJECT), (2, ACCEPT)]).await;
    while read(&mut connection, &dead, 0, 0).await.is_empty() {}
    // The numbers of records that are ready, acquired, delayed, failed, and dead letters.
    let record_counts = async |running: &Running| {
        let shares = running.broker.metrics.snapshot().await.cluster.unwrap().shares;
        let [ref one] = shares[..] else { panic!("{shares:?}") };
        assert_eq!((&one.name, one.oldest_ms.is_some()), (&group, true));
        (one.ready, one.acquired, one.delayed, one.failed, one.dead)
    };
    while record_counts(&running).await.3 > 0 {} // a record is archived a moment after its dead letter is written
    assert_eq!(record_counts(&running).await, (2, 1, 1, 0, Some(1)));
    write(&mut connection, &topic, "nobody asked", "k", ("queue.due.ms", &due_ms)).await;
    assert_eq!(record_counts(&running).await, (2, 1, 2, 0, Some(1)));

    // Nobody has asked the broker for records since its start.
    drop((worker, connection, before));
    Rc::into_inner(running).unwrap().stop().await;
    let running = start(&disk, &[]).await;
    assert_eq!(record_counts(&running).await, (3, 0, 2, 0, Some(1)));
}

#[tokio::test(start_paused = true)]
async fn a_groups_places_in_a_deleted_topic_are_removed() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::deleted", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    Worker::new(&target, &group, &topic).await;
    assert_eq!(running.broker.metrics.snapshot().await.cluster.unwrap().shares.len(), 1);
    target.delete(&topic).await;
    for _ in 0..1_000 {
        if running.broker.metrics.snapshot().await.cluster.unwrap().shares.is_empty() {
            return;
        }
        a_moment().await;
    }
    panic!("the group is still there");
}

#[tokio::test(start_paused = true)]
async fn a_topic_that_takes_no_dead_letters_is_rejected_when_it_is_set() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::refused", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let mut connection = target.connect().await;
    let missing =
        "the topic nowhere does not exist; create it with the setting errors.deadletterqueue.group.enable=true";
    let closed = format!(
        "the topic {} does not accept dead letters; set its setting errors.deadletterqueue.group.enable to true",
        topic.name
    );
    for (name, reason) in [("nowhere", missing), (topic.name.as_str(), closed.as_str())] {
        let answer = alter(&mut connection, GROUP, &group, &[(DEAD_LETTERS, SET, Some(name))]).await;
        assert_eq!(answer, rejected(ErrorCode::InvalidConfig, reason));
    }
}

#[tokio::test(start_paused = true)]
async fn a_delayed_record_comes_when_it_is_due_and_holds_up_no_other() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::delayed", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let mut connection = target.connect().await;
    let settings =
        [("share.auto.offset.reset", "earliest"), ("queue.delay.enable", "true"), ("queue.retry.pause.ms", "3000")];
    configure(&mut connection, &group, &settings).await;
    let mut worker = Worker::new(&target, &group, &topic).await;
    let now_ms = SimulatedClock.now_ms();
    write(&mut connection, &topic, "later", "k", ("queue.due.ms", &(now_ms + 5_000).to_string())).await;
    write(&mut connection, &topic, "now", "k", ("queue.delay.ms", "0")).await;
    let begun = Instant::now();
    assert_eq!(worker.ask(&[]).await, [(1, 1)]);
    assert_eq!(worker.ask(&[(1, RELEASE)]).await, []);
    assert_eq!(worker.ask(&[]).await, [(1, 2)]);
    assert!((3_000..3_500).contains(&begun.elapsed().as_millis()), "a pause: {:?}", begun.elapsed());
    assert_eq!(worker.ask(&[(1, ACCEPT)]).await, []);
    assert_eq!(worker.ask(&[]).await, [(0, 1)]);
    assert!((5_000..5_500).contains(&begun.elapsed().as_millis()), "its time: {:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn each_waiting_worker_gets_a_delayed_record_when_it_is_due() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("queues::due", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let mut connection = target.connect().await;
    configure(&mut connection, &group, &[("queue.delay.enable", "true")]).await;
    let mut workers =
        [Worker::named("a", &target, &group, &topic).await, Worker::named("b", &target, &group, &topic).await];
    let begun = Instant::now();
    let write = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let mut batch = BatchBuilder::new();
        for delay_ms in ["1000", "2000"] {
            let header = Header { key: b"queue.delay.ms", value: Some(delay_ms.as_bytes()) };
            batch.push(SimulatedClock.now_ms(), None, Some(b"later"), &[header]);
        }
        connection.call_unrecorded(13, &produce(13, &topic, 0, batch.build().unwrap())).await;
    };
    let ((), taken) = tokio::join!(write, join_all(workers.iter_mut().map(|worker| worker.ask(&[]))));
    let mut taken: Vec<(i64, i16)> = taken.concat();
    taken.sort_unstable();
    assert_eq!(taken, [(0, 1), (1, 1)]);
    assert!(begun.elapsed() < Duration::from_secs(3), "nobody waited for a deadline: {:?}", begun.elapsed());
}
