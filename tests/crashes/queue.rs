//! Workers share a queue while brokers are killed in turn. Each message is handled, or becomes a dead letter. A queue
//! is a topic whose partitions, the lanes, deliver records of another topic.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::BaseRecord;
use rdkafka::{Message, Offset, TopicPartitionList};
use support::librdkafka::{acknowledged, config, create_replicated_topic, producer, read_messages, reader};
use support::{LIMIT, alone, unique};
use testkit::process::{Broker, Cluster};

use crate::cluster::{BROKERS, broker_output, launches, restart, tidelog};

const WORKERS: usize = 4;

/// The messages that must be handled between two faults.
const STEP: usize = 25;

/// Each worker fails at the messages whose numbers are multiples of this. They must become dead letters.
const HOPELESS: usize = 25;

/// The messages that workers have handled.
type Handled = Arc<Mutex<BTreeSet<usize>>>;

/// Starts a thread that continues until `goes_on` is false.
fn spawn_while<T: Send + 'static>(
    goes_on: &Arc<AtomicBool>,
    run: impl FnOnce(&AtomicBool) -> T + Send + 'static,
) -> JoinHandle<T> {
    let goes_on = goes_on.clone();
    std::thread::spawn(move || run(&goes_on))
}

/// Writes numbers, and lets the workers keep up. Returns the count of the numbers when all are acknowledged.
fn write(address: &str, topic: &str, handled: &Handled, goes_on: &AtomicBool) -> usize {
    let producer = producer(address, &[("enable.idempotence", "true"), ("linger.ms", "0")]);
    let mut count = 0;
    while goes_on.load(Ordering::Relaxed) {
        if count < handled.lock().unwrap().len() + count / HOPELESS + STEP {
            producer.send(BaseRecord::<(), _>::to(topic).payload(&count.to_string())).unwrap();
            count += 1;
        }
        sleep(Duration::from_millis(5));
    }
    assert_eq!(acknowledged(&producer).len(), count);
    count
}

/// Handles one message after the other. A message that can't be handled is asked for again, which counts as a failed
/// attempt.
fn work(address: &str, queue: &str, handled: &Handled, goes_on: &AtomicBool) {
    let mut config = config(address);
    config.set("group.id", format!("{queue}-workers")).set("enable.auto.commit", "false");
    config.set("auto.offset.reset", "earliest").set("session.timeout.ms", "6000").set("heartbeat.interval.ms", "500");
    let worker: BaseConsumer = config.create().unwrap();
    worker.subscribe(&[queue]).unwrap();
    while goes_on.load(Ordering::Relaxed) {
        let Some(Ok(message)) = worker.poll(Duration::from_millis(100)) else { continue };
        let number: usize = number_in(&message);
        if number.is_multiple_of(HOPELESS) {
            // An error says that another worker has the lane now.
            worker.seek(queue, message.partition(), Offset::Offset(message.offset()), LIMIT).ok();
        } else {
            handled.lock().unwrap().insert(number);
            // Without this commit, the next one counts for this message, too, or another worker gets it again.
            worker.commit_message(&message, CommitMode::Sync).ok();
        }
    }
}

fn number_in(message: &impl Message) -> usize {
    message.payload_view::<str>().unwrap().unwrap().parse().unwrap()
}

/// Reads the topic of dead letters until all messages are handled or in it. Returns the dead ones.
fn read_dead(address: &str, topic: &str, all: usize, handled: &Handled) -> Result<BTreeSet<usize>, String> {
    let letters = reader(address, topic, 0, Offset::Beginning, &[]);
    let mut dead = BTreeSet::new();
    let deadline = Instant::now() + LIMIT;
    loop {
        if let Some(Ok(letter)) = letters.poll(Duration::from_millis(100)) {
            dead.insert(number_in(&letter));
        }
        let handled = handled.lock().unwrap();
        let missing: Vec<usize> =
            (0..all).filter(|number| !handled.contains(number) && !dead.contains(number)).collect();
        if missing.is_empty() {
            return Ok(dead);
        }
        if Instant::now() >= deadline {
            return Err(format!("of {all} messages, these are neither handled nor dead: {missing:?}"));
        }
    }
}

#[test]
fn a_queue_whose_brokers_are_killed_in_turn_loses_no_message() {
    let _alone = alone();
    let mut cluster = Cluster::start_as(&launches()).unwrap();
    let address = cluster.addresses();
    let [topic, queue, letters] = ["jobs", "work", "dead-jobs"].map(unique);
    create_replicated_topic(&address, &topic, 3, 3);
    let workers = WORKERS.to_string();
    let create = ["queue", "create", &queue, "--topic", &topic, "--workers", &workers, "--lock", "15s"];
    tidelog(&address, &[&create[..], &["--attempts", "5", "--pause", "0s", "--dead-letters", &letters]].concat()).run();

    let (writes, works, handled) =
        (Arc::new(AtomicBool::new(true)), Arc::new(AtomicBool::new(true)), Handled::default());
    let writer = spawn_while(&writes, {
        let (address, handled) = (address.clone(), handled.clone());
        move |goes_on| write(&address, &topic, &handled, goes_on)
    });
    let workers = [(); WORKERS].map(|()| {
        let (address, queue, handled) = (address.clone(), queue.clone(), handled.clone());
        spawn_while(&works, move |goes_on| work(&address, &queue, &handled, goes_on))
    });
    let wait_for_progress = |cluster: &Cluster, when: &str| {
        let before = handled.lock().unwrap().len();
        let deadline = Instant::now() + LIMIT;
        while handled.lock().unwrap().len() < before + STEP {
            assert!(Instant::now() < deadline, "no messages are handled {when}\n{}", broker_output(cluster));
            sleep(Duration::from_millis(20));
        }
    };
    for id in 1..=BROKERS {
        wait_for_progress(&cluster, &format!("before broker {id} was killed"));
        cluster.broker(id).kill().unwrap();
        wait_for_progress(&cluster, &format!("without broker {id}"));
        restart(&mut cluster, id).unwrap();
    }
    writes.store(false, Ordering::Relaxed);
    let all = writer.join().unwrap();

    let dead = read_dead(&address, &letters, all, &handled).unwrap_or_else(|err| {
        let described = tidelog(&address, &["queue", "describe", &queue]).finish().stdout;
        panic!("{err}\n{described}\n{}", broker_output(&cluster));
    });
    assert!((0..all).step_by(HOPELESS).all(|number| dead.contains(&number)), "{dead:?}");
    works.store(false, Ordering::Relaxed);
    workers.into_iter().for_each(|worker| worker.join().unwrap());
}

#[test]
fn a_late_commit_finishes_no_job_of_a_queue_that_was_created_again() {
    let broker = Broker::start().unwrap();
    let address = &broker.address();
    let run = |command: &str| tidelog(address, &command.split(' ').collect::<Vec<_>>()).run();
    let create = "queue create jobs --workers 1 --prefetch 4 --backoff 0s";
    run(create);
    run("queue send jobs old old");
    let mut config = config(address);
    let worker: BaseConsumer = config.set("group.id", "workers").set("enable.auto.commit", "false").create().unwrap();
    worker.subscribe(&["jobs"]).unwrap();
    let old = read_messages(&worker, 2).pop().unwrap();
    run("queue delete jobs");
    run(create);
    run("queue send jobs new new");
    let count = |key: &str| {
        let described = tidelog(address, &["queue", "describe", "jobs", "--json"]).finish().stdout;
        serde_json::from_str::<serde_json::Value>(&described).unwrap()[key].as_i64()
    };
    let deadline = Instant::now() + LIMIT;
    while count("in_work") != Some(2) {
        assert!(Instant::now() < deadline, "the worker has prefetched nothing");
    }
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset("jobs", 0, Offset::Offset(old.offset() + 1)).unwrap();
    worker.commit(&offsets, CommitMode::Sync).unwrap();
    assert_eq!(count("in_work"), Some(2));
}
