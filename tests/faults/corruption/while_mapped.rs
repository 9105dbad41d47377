//! Pages of a segment that can't be read while the broker has the file mapped. The tests truncate the file, which fails
//! in the same way as a bad sector or a lost volume: whoever touches such a page in user space gets SIGBUS.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rdkafka::Offset;
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaErrorCode;
use support::librdkafka::{create_replicated_topic, read_messages, reader, text};
use support::{LIMIT, Program};
use tempfile::TempDir;
use testkit::process::{Broker, Cluster};

use super::{names, partition_dir, tidelog};
use crate::kit::files::cut;

const PASSWORD: &str = "only for this test";

/// The size of a record that is sent with `sendfile`.
const LARGE: usize = 300_000;

/// The length to which the segment is cut. Each test has a batch that begins before this position and ends after it,
/// so the broker finds the batch's header.
const CUT_AT: u64 = 64 * 1024;

/// A standalone broker with the topics `kept` and `other`, and the command line as its client.
struct Setup {
    broker: Broker,
    config_home: TempDir,
    is_secure: bool,
}

impl Setup {
    fn start(is_secure: bool) -> Self {
        let config_home = tempfile::tempdir().unwrap();
        let launch = Broker::launch().env("XDG_CONFIG_HOME", config_home.path().to_str().unwrap());
        let launch = launch.env("TIDELOG_ADMIN_PASSWORD", PASSWORD).set("group.initial.rebalance.delay.ms", 0);
        let mut broker = if is_secure { launch.argument("--secure") } else { launch }.start().unwrap();
        if is_secure {
            broker.process().wait_for_lines("The administrator is", 1, LIMIT).unwrap();
        }
        let setup = Setup { broker, config_home, is_secure };
        setup.tidelog("topic create kept --partitions 1").run();
        setup.tidelog("topic create other --partitions 1").run();
        setup
    }

    fn tidelog(&self, arguments: &str) -> Program {
        let program = tidelog(&self.broker.address(), arguments);
        let program = program.env("XDG_CONFIG_HOME", self.config_home.path().to_str().unwrap());
        if self.is_secure { program.env("TIDELOG_USER", "admin").env("TIDELOG_PASSWORD", PASSWORD) } else { program }
    }

    /// Writes a batch of each size, and reads them, so that the broker maps the segment. Returns the segment.
    fn write_and_read(&self, sizes: &[usize]) -> PathBuf {
        for size in sizes {
            self.tidelog("produce kept").input("x".repeat(*size)).run();
        }
        let segment = segment_with(&self.broker, sizes.iter().sum());
        let read = self.tidelog("consume kept --from-beginning --no-follow").run();
        assert_eq!(read.lines().map(str::len).collect::<Vec<_>>(), sizes);
        segment
    }

    /// Cuts the segment, and starts a reader. The broker must report the segment, and serve the other topic.
    #[track_caller]
    fn survives(&mut self, segment: &std::path::Path, reader: &str) {
        cut(segment, CUT_AT);
        let _reader = self.tidelog(reader).spawn();
        let words = ["a read failed", segment.to_str().unwrap()];
        self.broker.process().wait_for_line("report the read", LIMIT, |line| names(line, &words)).unwrap();
        self.broker.process().wait_for_lines("corrupt batches could not be repaired", 1, LIMIT).unwrap();
        self.tidelog("produce other").input("still works").run();
        assert_eq!(self.tidelog("consume other --from-beginning --no-follow").run(), "still works\n");
    }
}

/// Returns the segment of `kept`, once the broker has written more than `bytes` to it.
fn segment_with(broker: &Broker, bytes: usize) -> PathBuf {
    let deadline = Instant::now() + LIMIT;
    loop {
        let dir = broker.data_dir().join("topics/kept").exists().then(|| partition_dir(broker, 0));
        let segment = dir.map(|dir| dir.join("00000000000000000000.log"));
        if let Some(segment) = segment.filter(|it| fs::metadata(it).is_ok_and(|it| it.len() > bytes as u64)) {
            return segment;
        }
        assert!(Instant::now() < deadline, "no segment has {bytes} bytes");
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn a_plain_consumer_gets_the_records_before_the_lost_pages_and_then_an_error() {
    let mut setup = Setup::start(false);
    let segment = setup.write_and_read(&[100, LARGE]);
    setup.survives(&segment, "consume kept --from-beginning");
    let consumer = reader(&setup.broker.address(), "kept", 0, Offset::Beginning, &[]);
    assert_eq!(text(&read_messages(&consumer, 1)[0]).len(), 100);
    let error = consumer.poll(LIMIT).unwrap().unwrap_err();
    assert_eq!(error, KafkaError::MessageConsumption(RDKafkaErrorCode::InvalidMessage));
}

#[test]
fn a_consumer_with_tls_does_not_end_the_broker() {
    let mut setup = Setup::start(true);
    let segment = setup.write_and_read(&[LARGE]);
    setup.survives(&segment, "consume kept --from-beginning");
}

#[test]
fn a_short_response_does_not_end_the_broker() {
    let mut setup = Setup::start(false);
    let segment = setup.write_and_read(&[CUT_AT as usize - 500, 1000]);
    setup.survives(&segment, "consume kept --offset 1");
}

#[test]
fn a_share_group_does_not_end_the_broker() {
    let mut setup = Setup::start(false);
    let segment = setup.write_and_read(&[LARGE, LARGE]);
    setup.tidelog("config set group workers share.auto.offset.reset=earliest").run();
    setup.survives(&segment, "consume kept --share workers");
}

#[test]
fn a_queue_does_not_end_the_broker() {
    let mut setup = Setup::start(false);
    setup.tidelog("queue create work --topic kept --workers 1").run();
    let segment = setup.write_and_read(&[LARGE]);
    setup.survives(&segment, "consume work --group workers");
}

#[test]
fn a_failed_sendfile_leads_to_a_repair_from_another_replica() {
    let mut cluster = Cluster::start(3).unwrap();
    let address = cluster.addresses();
    create_replicated_topic(&address, "kept", 1, 3);
    tidelog(&address, "produce kept").input("x".repeat(LARGE)).run();
    let read = || reader(&address, "kept", 0, Offset::Beginning, &[]);
    let segments: Vec<PathBuf> = cluster.brokers().iter().map(|broker| segment_with(broker, LARGE)).collect();
    let consumer = read();
    read_messages(&consumer, 1);
    let metadata = rdkafka::consumer::Consumer::fetch_metadata(&consumer, Some("kept"), LIMIT).unwrap();
    let leader = metadata.topics()[0].partitions()[0].leader() as usize;

    cut(&segments[leader - 1], CUT_AT);
    let consumer = read();
    let repaired = "corrupt batches were replaced by another replica's";
    cluster.broker(leader).process().wait_for_lines(repaired, 1, LIMIT).unwrap();
    drop(consumer);
    assert_eq!(text(&read_messages(&read(), 1)[0]), "x".repeat(LARGE));
}
