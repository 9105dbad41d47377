//! Corrupt batches in a cluster. No reader gets their bytes, an intact replica repairs them, and if there is none, one
//! command gives up exactly these batches.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rdkafka::Offset;
use rdkafka::producer::BaseRecord;
use rustix::fs::{Advice, fadvise};
use support::librdkafka::{acknowledged, create_replicated_topic, producer};
use support::{LIMIT, Program};
use testkit::process::{Broker, Cluster, Launch};

use super::tidelog;
use crate::bucket::restart_together;
use crate::kit::files::{flip, holding, overwrite, position_of};
use crate::kit::records::read_from;

/// The number of batches in a topic. Each has two records.
const BATCHES: i64 = 5;

/// The distance from the start of a batch to the value of its first record.
const VALUE_AT: u64 = 67;

/// Three brokers, with the command line as their client.
struct Setup {
    cluster: Cluster,
}

impl Setup {
    fn start(launch: Launch) -> Self {
        Self::start_as([launch.clone(), launch.clone(), launch])
    }

    fn start_as(launches: [Launch; 3]) -> Self {
        let quick = |it: Launch| it.set("group.initial.rebalance.delay.ms", 0).set("broker.session.timeout.ms", 2000);
        Setup { cluster: Cluster::start_as(&launches.map(|it| quick(it).set("shards.per.broker", 1))).unwrap() }
    }

    fn tidelog(&self, arguments: &str) -> Program {
        tidelog(&self.cluster.addresses(), arguments)
    }

    /// Creates topics with one partition, and waits until all brokers have their records in a segment.
    fn fill(&self, topics: &[&str]) {
        for topic in topics {
            create_replicated_topic(&self.cluster.addresses(), topic, 1, 3);
            self.produce(topic, 0..2 * BATCHES);
        }
        for topic in topics {
            (1..=3).for_each(|id| drop(self.place(id, topic, 2 * BATCHES - 1)));
        }
    }

    fn produce(&self, topic: &str, offsets: Range<i64>) {
        let producer = producer(&self.cluster.addresses(), &[("batch.num.messages", "2"), ("linger.ms", "1000")]);
        for offset in offsets {
            producer.send(BaseRecord::<(), _>::to(topic).partition(0).payload(&value(offset))).unwrap();
        }
        acknowledged(&producer);
    }

    /// Returns a broker's segment with this record, and the position of its value. Waits until it is written.
    #[track_caller]
    fn place(&self, id: usize, topic: &str, offset: i64) -> (PathBuf, u64) {
        let dir = self.cluster.brokers()[id - 1].data_dir().join("topics").join(topic);
        let in_file = |file: PathBuf| position_of(&file, value(offset).as_bytes()).map(|at| (file, at));
        self.until(|| holding(&dir, ".log").into_iter().find_map(in_file).ok_or(format!("{dir:?} lacks {offset}")))
    }

    /// Flips a bit of a record on a broker's disk. Returns the segment.
    fn corrupt(&self, id: usize, topic: &str, offset: i64) -> PathBuf {
        let (segment, at) = self.place(id, topic, offset);
        flip(&segment, at);
        segment
    }

    /// Waits until `cluster status` has all these words, and returns its output.
    #[track_caller]
    fn status_with(&self, words: &[&str]) -> String {
        self.until(|| {
            let finished = self.tidelog("cluster status").finish();
            let status = finished.stdout + &finished.stderr;
            if words.iter().all(|word| status.contains(word)) { Ok(status) } else { Err(status) }
        })
    }

    #[track_caller]
    fn wait_until_healthy(&self) {
        self.status_with(&["healthy\tyes"]);
    }

    /// Starts a consumer that runs into the corruption, and waits until the cluster has found that no replica is intact.
    #[track_caller]
    fn find_loss(&self, topic: &str, offset: i64) {
        let _consumer = self.tidelog(&format!("consume {topic} --partition 0 --offset {offset}")).spawn();
        self.status_with(&[&format!("`tidelog topic accept-loss {topic} --partition 0`")]);
    }

    /// Checks that librdkafka reads exactly these offsets, without an error.
    #[track_caller]
    fn assert_reads(&self, topic: &str, offsets: impl Iterator<Item = i64>) {
        let read = read_from(&self.cluster.addresses(), topic, 0, Offset::Beginning);
        assert_eq!(read, offsets.map(|offset| (offset, value(offset))).collect());
    }

    #[track_caller]
    fn until<T>(&self, attempt: impl Fn() -> Result<T, String>) -> T {
        let deadline = Instant::now() + LIMIT;
        loop {
            match attempt() {
                Ok(result) => return result,
                Err(last) if Instant::now() > deadline => {
                    let output: Vec<String> = self.cluster.brokers().iter().map(Broker::printed).collect();
                    panic!("{last}\n{}", output.join("\n"));
                }
                Err(_) => std::thread::sleep(Duration::from_millis(50)),
            }
        }
    }
}

fn value(offset: i64) -> String {
    format!("record {offset:03}")
}

fn lines(offsets: impl Iterator<Item = i64>) -> String {
    offsets.map(|offset| value(offset) + "\n").collect()
}

/// Removes a file from the page cache, so that its bytes come from the disk.
fn evict(path: &Path) {
    let file = fs::File::open(path).unwrap();
    file.sync_all().unwrap();
    fadvise(&file, 0, None, Advice::DontNeed).unwrap();
}

#[test]
fn no_reader_gets_a_bit_that_has_flipped_on_the_leaders_disk() {
    let setup = Setup::start(Broker::launch());
    let topics = ["fetched", "shared", "queued", "cached", "cached-shared"];
    setup.fill(&topics);
    // Each broker has another corrupt batch, so it does not matter which one leads.
    for (topic, id) in topics.into_iter().flat_map(|topic| [1, 2, 3].map(|id| (topic, id))) {
        let segment = setup.corrupt(id, topic, 2 * id as i64);
        if !topic.starts_with("cached") {
            evict(&segment);
        }
    }
    let all = lines(0..2 * BATCHES);
    setup.assert_reads("fetched", 0..2 * BATCHES);
    setup.tidelog("config set group workers share.auto.offset.reset=earliest").run();
    assert_eq!(setup.tidelog("consume shared --share workers --count 10").run(), all);
    setup.tidelog("queue create work --topic queued --workers 1 --from-beginning").run();
    // A queue lets later records overtake those that wait for the repair.
    let delivered = setup.tidelog("consume work --group readers --count 10").run();
    assert_eq!(delivered.lines().collect::<BTreeSet<_>>(), all.lines().collect());

    // A bit that flips in the page cache is found when a client, whose own check has failed, fetches the batch again.
    let consume = || setup.tidelog("consume cached --from-beginning --no-follow").finish();
    let first = consume();
    assert!(first.stdout == all || first.stderr.contains("cannot be read at offset"), "{first:?}");
    assert_eq!(consume().stdout, all);
    let first = setup.tidelog("consume cached-shared --share workers --count 10").finish().stdout;
    let rest = format!("consume cached-shared --share workers --count {}", 10 - first.lines().count());
    assert_eq!(first + &setup.tidelog(&rest).run(), all);
    setup.wait_until_healthy();
}

#[test]
fn lost_partition_directories_and_short_segments_are_repaired_after_a_restart_without_a_reader() {
    let mut setup = Setup::start(Broker::launch().set("log.scrub.interval.ms", -1));
    setup.fill(&["idle", "busy", "short"]);
    setup.cluster.broker(1).stop().unwrap(); // its checkpoint names the files
    let (segment, at) = setup.place(1, "short", BATCHES);
    fs::File::options().write(true).open(segment).unwrap().set_len(at).unwrap();
    setup.cluster.broker(1).restart().unwrap();
    setup.place(1, "short", 2 * BATCHES - 1);
    setup.wait_until_healthy();
    for topic in ["idle", "busy"] {
        fs::remove_dir_all(setup.cluster.broker(1).data_dir().join("topics").join(topic)).unwrap();
    }
    setup.produce("busy", 2 * BATCHES..4 * BATCHES);
    setup.cluster.broker(1).kill().unwrap();
    setup.cluster.broker(1).restart().unwrap();
    for (topic, end) in [("idle", 2 * BATCHES), ("busy", 4 * BATCHES)] {
        (0..end).for_each(|offset| drop(setup.place(1, topic, offset)));
    }
    setup.wait_until_healthy();
}

#[test]
fn a_loss_is_not_advised_or_accepted_while_an_offline_replica_may_be_intact() {
    let mut setup = Setup::start(Broker::launch());
    setup.fill(&["kept"]);
    setup.cluster.broker(3).stop().unwrap();
    [1, 2].into_iter().for_each(|id| evict(&setup.corrupt(id, "kept", 4)));
    let consumer = setup.tidelog("consume kept --from-beginning").spawn();
    let status = setup.status_with(&["the records 4 to 5 of kept-0 are corrupt", "start any offline brokers"]);
    assert!(!status.contains("accept-loss"), "{status}");
    let rejected = setup.tidelog("topic accept-loss kept --partition 0").finish();
    assert!(rejected.status.code() == Some(1) && rejected.stderr.contains("broker 3"), "{rejected:?}");

    // The repair needs no further read.
    drop(consumer);
    setup.cluster.broker(3).restart().unwrap();
    setup.wait_until_healthy();
    setup.assert_reads("kept", 0..2 * BATCHES);
}

#[test]
fn an_empty_directory_is_advised_only_once_all_replicas_are_known_to_be_compacted_differently() {
    let launch = Broker::launch().set("log.cleaner.backoff.ms", 100).set("log.scrub.interval.ms", 0);
    let mut setup = Setup::start_as([launch.clone().set("log.cleaner.enable", false), launch.clone(), launch]);
    setup.tidelog("topic create kept --replication-factor 3 --set cleanup.policy=compact").run();
    let producer = producer(&setup.cluster.addresses(), &[]);
    for offset in 0..5 {
        if offset == 4 {
            setup.tidelog("topic alter kept --set segment.ms=1 --set file.delete.delay.ms=0").run();
        }
        producer.send(BaseRecord::to("kept").partition(0).key("key").payload(&value(offset))).unwrap();
        acknowledged(&producer);
    }
    for id in [2, 3] {
        let is_compacted = || position_of(&setup.place(id, "kept", 3).0, value(1).as_bytes()).is_none();
        setup.until(|| is_compacted().then_some(()).ok_or(format!("broker {id} has not compacted")));
    }
    setup.cluster.broker(2).stop().unwrap();
    evict(&setup.corrupt(1, "kept", 1));
    setup.status_with(&["kept-0 are corrupt", "start any offline brokers"]);
    setup.cluster.broker(2).restart().unwrap();
    setup.status_with(&["the other replicas have them", "start this one with an empty data directory"]);
}

#[test]
fn an_empty_broker_catches_up_around_a_lost_batch_and_one_command_gives_up_only_that_batch() {
    let small_journal = Broker::launch().set("journal.file.bytes", 1 << 20).set("journal.checkpoint.bytes", 2 << 20);
    let mut setup = Setup::start(small_journal);
    setup.fill(&["kept"]);
    // The batch with the offsets 4 and 5 is lost everywhere. Broker 1 has also lost the header of the next one.
    let (segment, at) = setup.place(1, "kept", 6);
    overwrite(&segment, at - VALUE_AT, &[0; 30]);
    (1..=3).for_each(|id| evict(&setup.corrupt(id, "kept", 4)));
    setup.find_loss("kept", 4);

    // The journals keep less than is written here, so the empty broker must copy the segments.
    create_replicated_topic(&setup.cluster.addresses(), "bulk", 3, 3);
    setup.tidelog("produce bulk").input(("x".repeat(100_000) + "\n").repeat(240)).run();
    setup.cluster.broker(3).kill().unwrap();
    fs::remove_dir_all(setup.cluster.broker(3).data_dir()).unwrap();
    setup.cluster.broker(3).restart().unwrap();
    setup.produce("kept", 10..12);
    let (copy, _) = setup.place(3, "kept", 11);
    assert_eq!(position_of(&copy, value(5).as_bytes()), None, "it has copied the segment, and not the journal");

    let accept = |more: &str| setup.tidelog(&format!("topic accept-loss kept --partition 0 {more}")).finish();
    setup.until(|| accept("--dry-run").success().map_err(|error| error.to_string()));
    assert_eq!(accept("--yes").success().unwrap().stdout, "0\t4\t5\n");
    let others = |end| (0..4).chain(6..end);
    setup.assert_reads("kept", others(12));
    setup.wait_until_healthy();
    assert!(accept("--yes").stderr.contains("knows no corrupt records"));
    setup.tidelog("config set group workers share.auto.offset.reset=earliest").run();
    assert_eq!(setup.tidelog("consume kept --share workers --count 10").run(), lines(others(12)));

    setup.produce("kept", 12..14);
    restart_together(setup.cluster.brokers_mut());
    setup.assert_reads("kept", others(14));
    setup.wait_until_healthy();
    let segments = [1, 2, 3].map(|id| fs::read(setup.place(id, "kept", 13).0).unwrap());
    assert!(segments.iter().all(|segment| *segment == segments[0]));
}

#[test]
fn the_cluster_is_healthy_after_the_deletion_of_a_lost_batch_also_after_restarts() {
    // The scrub finds the corruption as soon as the segment is closed.
    let mut setup = Setup::start(Broker::launch().set("log.scrub.interval.ms", 0));
    setup.fill(&["kept"]);
    (1..=3).for_each(|id| evict(&setup.corrupt(id, "kept", 4)));
    setup.tidelog("topic alter kept --set segment.ms=1").run();
    setup.produce("kept", 10..12);
    setup.status_with(&["the records 4 to 5 of kept-0 are corrupt"]);

    setup.tidelog("topic delete-records kept --before 6").run();
    setup.wait_until_healthy();
    restart_together(setup.cluster.brokers_mut());
    setup.assert_reads("kept", 6..12);
    setup.wait_until_healthy();
}
