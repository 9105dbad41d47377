//! Queues over long times: jobs that take days, records that are deleted meanwhile, and clocks that are corrected.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use disk::{Disk, SimDisk};
use model::Clock;
use tokio::time::{Duration, sleep};

use crate::lanes::acknowledge;
use crate::own::in_process::{self, SimulatedClock};
use crate::own::{start, target};
use crate::queues::{ACCEPT, Worker, configure, read, write};
use crate::support::requests::{append, delete_records};

const FROM_START: (&str, &str) = ("share.auto.offset.reset", "earliest");

#[tokio::test(start_paused = true)]
async fn a_job_that_takes_long_holds_up_no_later_one() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("long_jobs::held", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let mut connection = target.connect().await;
    configure(&mut connection, &group, &[FROM_START, ("share.record.lock.duration.ms", "604800000")]).await;
    append(&mut connection, &topic, 0, &[&["long"]]).await;
    let mut slow = Worker::idle("slow", &target, &group, &topic).await;
    assert_eq!(slow.ask(&[]).await, [(0, 1)]);
    append(&mut connection, &topic, 0, &[&["short"; 100][..]; 30]).await;

    let mut fast = Worker::idle("fast", &target, &group, &topic).await;
    let (mut done, mut taken) = (Vec::new(), fast.ask(&[]).await);
    while !taken.is_empty() {
        done.extend(taken.iter().map(|(offset, _)| *offset));
        taken = fast.ask(&taken.iter().map(|(offset, _)| (*offset, ACCEPT)).collect::<Vec<_>>()).await;
    }
    assert_eq!(done, (1..=3000).collect::<Vec<i64>>());
    assert_eq!(slow.ask(&[(0, ACCEPT)]).await, []);
}

#[tokio::test(start_paused = true)]
async fn jobs_that_are_deleted_before_they_are_finished_are_counted() {
    let running = Rc::new(start(&SimDisk::new(0), &[]).await);
    let target = target("long_jobs::deleted", &running);
    let (topic, group) = (target.topic("a").await, target.name("g"));
    let mut connection = target.connect().await;
    configure(&mut connection, &group, &[FROM_START]).await;
    append(&mut connection, &topic, 0, &[&["done", "held"]]).await;
    let mut worker = Worker::idle("worker", &target, &group, &topic).await;
    assert_eq!(worker.ask(&[]).await.len(), 2);
    worker.ask(&[(0, ACCEPT)]).await;
    append(&mut connection, &topic, 0, &[&["waiting"], &["kept"]]).await;
    connection.call_unrecorded(2, &delete_records(&topic.name, 0, 3)).await;
    assert_eq!(worker.ask(&[]).await, [(3, 1)]);
    assert_eq!(running.broker.metrics.snapshot().await.work.deleted_unfinished, 2);
}

struct WrongClock {
    error_ms: AtomicI64,
}

impl Clock for WrongClock {
    fn now_ms(&self) -> i64 {
        SimulatedClock.now_ms() + self.error_ms.load(Ordering::Relaxed)
    }
}

#[tokio::test(start_paused = true)]
async fn delays_follow_a_clock_that_is_corrected_after_the_start() {
    for (error_ms, delay_ms) in [(600_000, 120_000), (-600_000, 5_000)] {
        let clock = Arc::new(WrongClock { error_ms: error_ms.into() });
        let env = in_process::env(Arc::new(SimDisk::new(0)), clock.clone());
        let running = Rc::new(in_process::start_in(env, &[]).await);
        clock.error_ms.store(0, Ordering::Relaxed);
        let target = target("long_jobs::corrected", &running);
        let (topic, group) = (target.topic("a").await, target.name("g"));
        let mut connection = target.connect().await;
        configure(&mut connection, &group, &[FROM_START, ("queue.delay.enable", "true")]).await;
        let mut worker = Worker::new(&target, &group, &topic).await;
        let due_ms = clock.now_ms() + delay_ms;
        write(&mut connection, &topic, "later", "k", ("queue.due.ms", &due_ms.to_string())).await;
        while worker.ask(&[]).await.is_empty() && clock.now_ms() < due_ms + 1000 {}
        let late_ms = clock.now_ms() - due_ms;
        assert!((0..500).contains(&late_ms), "{late_ms} ms late after an error of {error_ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_lane_keeps_no_closed_segments_of_finished_jobs() {
    let disk = SimDisk::new(0);
    let settings = ["data-dir=data", "log.roll.ms=60000", "log.segment.delete.delay.ms=0"];
    let running = Rc::new(in_process::start(&disk, &settings).await);
    let target = target("long_jobs::segments", &running);
    let topic = target.topic("a").await;
    let queue = target.topic_with("queue", 1, &[("queue.topic", &topic.name)]).await;
    let mut connection = target.coordinator(&target.name("workers")).await;
    configure(&mut connection, &queue.name, &[FROM_START]).await;
    for offset in 0..8 {
        append(&mut connection, &topic, 0, &[&["job"]]).await;
        assert_eq!(read(&mut connection, &queue, 0, offset).await.len(), 1);
        acknowledge(&target, &mut connection, &queue, 0, offset + 1).await;
        sleep(Duration::from_secs(61)).await;
    }
    let topic_dir = std::path::Path::new("data/topics").join(&queue.name);
    let files = disk.list(&topic_dir.join(&disk.list(&topic_dir).unwrap()[0].name)).unwrap();
    assert!(files.iter().filter(|file| file.name.ends_with(".log")).count() <= 1, "{files:?}");
}
