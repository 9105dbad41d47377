//! Backups and tiered storage when things go wrong. `tests/clients/bucket.rs` has their normal use.
//!
//! | module | subject |
//! |---|---|
//! | `restores` | lost objects, drills, first starts, earlier times, backups of earlier versions |
//! | `clusters` | restored brokers among running ones; brokers with different buckets or keys |
//! | `corrupt_batches` | batches that are corrupt on the disk before or after their upload |
//! | `amqp` | the definitions and acknowledgements of AMQP clients |
//! | `network` | a store that is slow, fails, denies requests, or is behind a proxy |
//! | `minio`, `proxy` | a second S3 server; the proxy in front of it |

mod amqp;
mod clusters;
mod corrupt_batches;
mod minio;
mod network;
mod proxy;
mod restores;

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use support::{LIMIT, Program};
use testkit::process::{Broker, Launch, binary};

use crate::kit::files::holding;

const KEY: &str = "the key of the sample, which is no secret";

/// Returns a broker that uploads, releases and checks within a fraction of a second.
fn launch(url: &str) -> Launch {
    let launch = Broker::launch().set("remote.storage.url", url).set("remote.sync.ms", 200);
    let launch = launch.set("remote.log.manager.task.interval.ms", 200).set("log.segment.delete.delay.ms", 0);
    launch.set("remote.check.interval.ms", 500).set("offsets.topic.num.partitions", 1)
}

/// A directory as a bucket.
pub(crate) struct Nas(tempfile::TempDir);

impl Nas {
    pub(crate) fn new() -> Self {
        Nas(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    fn url(&self) -> String {
        format!("file://{}", self.path().display())
    }

    pub(crate) fn launch(&self) -> Launch {
        launch(&self.url())
    }

    pub(crate) fn restoring(&self) -> Launch {
        self.launch().argument("--restore").argument(&self.url())
    }

    /// Runs a command of `tidelog remote`, and returns its success and all its output.
    fn remote(&self, command: &str, arguments: &[&str]) -> (bool, String) {
        outcome(Program::new(binary()).args(["remote", command, &self.url()]).args(arguments))
    }

    /// Returns the objects of tiered segments, in the order of their offsets.
    fn segments(&self) -> Vec<PathBuf> {
        let mut found = holding(&self.path().join("topics"), ".segment");
        found.retain(|path| !path.to_string_lossy().contains('#'));
        found
    }

    /// Returns the objects of the backups, in the order of their numbers.
    fn backup_objects(&self) -> Vec<PathBuf> {
        let mut found = holding(&self.path().join("brokers"), "0000000000");
        found.retain(|path| fs::metadata(path).is_ok_and(|it| it.is_file()) && !path.to_string_lossy().contains('#'));
        found.sort_by_key(|path| path.file_name().map(ToOwned::to_owned));
        found
    }
}

fn outcome(program: Program) -> (bool, String) {
    let finished = program.finish();
    (finished.status.success(), finished.stdout + &finished.stderr)
}

/// Kills brokers and starts them at the same time, since none of them becomes ready without a majority.
pub(crate) fn restart_together(brokers: &mut [Broker]) {
    brokers.iter_mut().for_each(|broker| broker.kill().unwrap());
    std::thread::scope(|scope| brokers.iter_mut().for_each(|broker| drop(scope.spawn(|| broker.restart().unwrap()))));
}

/// Returns a command of `tidelog` for a broker. Its arguments are separated by spaces.
pub(crate) fn command(broker: &Broker, line: &str) -> Program {
    Program::new(binary()).args(line.split(' ')).env("TIDELOG_BOOTSTRAP", &broker.address())
}

/// Returns the success and all output of `tidelog cluster status`.
fn status(broker: &Broker) -> (bool, String) {
    outcome(command(broker, "cluster status"))
}

/// Creates a topic with small segments, which leave the disk as soon as the bucket has them.
fn create_tiered(broker: &Broker, topic: &str) {
    let settings = "--set remote.storage.enable=true --set local.retention.ms=1 --set internal.segment.bytes=1024";
    command(broker, &format!("topic create {topic} {settings}")).run();
}

fn lines(numbers: Range<usize>) -> String {
    numbers.map(|number| format!("record {number:03}\n")).collect()
}

/// Writes numbered records, 40 at a time. So many fill a small segment.
fn produce(broker: &Broker, topic: &str, numbers: Range<usize>) {
    for start in numbers.clone().step_by(40) {
        command(broker, &format!("produce {topic}")).input(lines(start..numbers.end.min(start + 40))).run();
    }
}

fn consume(broker: &Broker, topic: &str) -> String {
    command(broker, &format!("consume {topic} -b --no-follow")).run()
}

/// Returns the number of a topic's segments on a broker's disk.
fn local_segments(broker: &Broker, topic: &str) -> usize {
    let partitions = fs::read_dir(broker.data_dir().join("topics").join(topic)).into_iter().flatten().flatten();
    let files = partitions.flat_map(|partition| fs::read_dir(partition.path()).into_iter().flatten().flatten());
    files.filter(|file| file.path().extension().is_some_and(|extension| extension == "log")).count()
}

/// Waits until only the active segment of each of a topic's partitions is on a broker's disk.
#[track_caller]
pub(crate) fn wait_until_released(broker: &Broker, topic: &str) {
    let partitions = || fs::read_dir(broker.data_dir().join("topics").join(topic)).map_or(0, Iterator::count);
    wait_until("the segments leave the disk", || partitions() > 0 && local_segments(broker, topic) <= partitions());
}

/// Waits until `tidelog cluster status` fails with a problem that contains this string.
#[track_caller]
pub(crate) fn wait_for_problem(broker: &Broker, problem: &str) {
    wait_until(problem, || matches!(status(broker), (false, printed) if printed.contains(problem)));
}

#[track_caller]
pub(crate) fn wait_until(what: &str, mut is_so: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !is_so() {
        assert!(begun.elapsed() < LIMIT, "never happened: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}
