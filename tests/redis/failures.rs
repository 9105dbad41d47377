//! Killed brokers.

use std::collections::BTreeSet;
use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use support::redis::{Client, Reply};
use testkit::process::Cluster;

use crate::{connect, launch, wait_until};

/// The clients of the reliable pattern, which connect to the next broker after any failure.
#[derive(Default)]
struct Workload {
    addresses: Mutex<Vec<String>>,
    pushed: Mutex<BTreeSet<String>>,
    done: Mutex<BTreeSet<String>>,
    is_over: AtomicBool,
}

impl Workload {
    fn repeat(&self, first_broker: usize, mut step: impl FnMut(&mut Client) -> io::Result<()>) {
        let mut broker = first_broker;
        let is_running = || !self.is_over.load(Ordering::Relaxed);
        while is_running() {
            let address = self.addresses.lock().unwrap()[broker % 3].clone();
            if let Ok(mut client) = Client::connect(&address) {
                while is_running() && step(&mut client).is_ok() {}
            }
            broker += 1;
        }
    }

    fn produce(&self, broker: usize) {
        let mut number = 0;
        self.repeat(broker, |client| {
            number += 1;
            let job = format!("{broker}-{number}");
            client.call(&["LPUSH", "jobs", &job])?;
            self.pushed.lock().unwrap().insert(job);
            Ok(())
        });
    }

    fn work(&self, broker: usize) {
        self.repeat(broker, |client| {
            let Reply::Bulk(job) = client.call(&["BLMOVE", "jobs", "running", "RIGHT", "LEFT", "0.2"])? else {
                return Ok(());
            };
            // A worker that knows of a failure leaves its job in the list.
            if !job.ends_with("00") {
                self.done.lock().unwrap().insert(job.clone());
                client.call(&["LREM", "running", "1", &job])?;
            }
            Ok(())
        });
    }
}

/// Ends the workload, also if the test fails.
struct Ending<'a>(&'a Workload);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, Ordering::Relaxed);
    }
}

#[test]
fn no_job_is_lost_between_two_lists_while_each_broker_is_killed() {
    let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
    let workload = &Workload::default();
    let publish_addresses = |cluster: &mut Cluster| {
        let addresses = cluster.brokers_mut().iter_mut().map(|broker| broker.redis_address().unwrap()).collect();
        *workload.addresses.lock().unwrap() = addresses;
    };
    publish_addresses(&mut cluster);
    std::thread::scope(|scope| {
        let _ending = Ending(workload);
        scope.spawn(|| workload.produce(0));
        (0..3).for_each(|broker| drop(scope.spawn(move || workload.work(broker))));
        let await_progress = || {
            let before = workload.done.lock().unwrap().len();
            wait_until("more jobs", || workload.done.lock().unwrap().len() > before + 100);
        };
        for id in 1..=3 {
            await_progress();
            cluster.broker(id).kill().unwrap();
            await_progress();
            cluster.broker(id).restart().unwrap();
            publish_addresses(&mut cluster);
        }
    });

    let mut missing = workload.pushed.lock().unwrap().clone();
    missing.retain(|job| !workload.done.lock().unwrap().contains(job));
    assert!(missing.len() >= 6, "some jobs were left");
    let mut client = connect(cluster.broker(1));
    // A job that a killed broker has held returns when the others have given up on that process.
    wait_until("all remaining jobs", || {
        let found = ["jobs", "running"].map(|list| client.call(&["LRANGE", list, "0", "-1"]).unwrap().texts()).concat();
        missing.iter().all(|job| found.contains(job))
    });
}

#[test]
fn what_was_removed_or_popped_before_stays_away_after_a_kill() {
    let mut broker = launch().start().unwrap();
    let mut client = connect(&mut broker);
    let replies =
        ["RPUSH jobs a b c d", "LPOP jobs", "LREM jobs 1 c", "RPUSH gone a", "DEL gone"].map(|it| client.ask(it));
    assert_eq!(replies, [":4", "a", ":1", ":1", ":1"]);
    broker.kill().unwrap();
    broker.restart().unwrap();
    let mut client = connect(&mut broker);
    assert_eq!(["LRANGE jobs 0 -1", "EXISTS gone"].map(|it| client.ask(it)), ["b d", ":0"]);
}
