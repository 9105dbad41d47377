//! The command line, and records as librdkafka writes and reads them.

use std::time::{Duration, Instant};

use rdkafka::consumer::Consumer;
use rdkafka::error::KafkaError;
use rdkafka::message::Headers;
use rdkafka::producer::{BaseRecord, Producer, ThreadedProducer};
use rdkafka::{Message, Offset};
use serde_json::Value;
use support::librdkafka::{Deliveries, acknowledged, producer, reader};
use support::{LIMIT, Program};
use tempfile::TempDir;
use testkit::process::{Broker, Launch, binary};

pub(crate) fn launch() -> Launch {
    let launch = Broker::launch().set("group.initial.rebalance.delay.ms", 0);
    launch.set("offsets.topic.num.partitions", 2).set("transaction.state.log.num.partitions", 1)
}

/// A broker with `--secure`.
pub(crate) struct Secure {
    pub(crate) broker: Broker,
    home: TempDir,
    password: String,
}

impl Secure {
    pub(crate) fn start() -> Self {
        Secure::start_as(launch())
    }

    pub(crate) fn start_as(launch: Launch) -> Self {
        let home = tempfile::tempdir().unwrap();
        let mut broker =
            launch.argument("--secure").env("XDG_CONFIG_HOME", home.path().to_str().unwrap()).start().unwrap();
        let password =
            |line: &str| Some(line.trim().to_owned()).filter(|it| it.split('-').count() == 5 && !it.contains(' '));
        let password = broker.process().wait_for_line("show the password", LIMIT, password).unwrap();
        Secure { broker, home, password }
    }

    pub(crate) fn admin(&self, arguments: &str) -> Program {
        let program =
            command(&self.broker.address(), arguments).env("XDG_CONFIG_HOME", self.home.path().to_str().unwrap());
        program.env("TIDELOG_USER", "admin").env("TIDELOG_PASSWORD", &self.password)
    }

    pub(crate) fn file(&self, name: &str, text: &str) -> String {
        let path = self.home.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    }
}

/// Returns a command for a cluster. `arguments` are split at spaces.
pub(crate) fn command(address: &str, arguments: &str) -> Program {
    Program::new(binary()).args(arguments.split(' ')).args(["--bootstrap", address])
}

/// Runs a command that must succeed, and returns its output.
#[track_caller]
pub(crate) fn tidelog(address: &str, arguments: &str) -> String {
    command(address, arguments).run()
}

/// Runs a command that must fail, and checks its error.
#[track_caller]
pub(crate) fn assert_fails(command: Program, expected: &str) -> String {
    let finished = command.finish();
    assert!(!finished.status.success() && finished.stderr.contains(expected), "{expected:?} is not in {finished:?}");
    finished.stderr
}

/// Creates the mirror `old`, and waits for its first copy.
#[track_caller]
pub(crate) fn mirror(target: &str, source: &str, topics: &str) {
    tidelog(target, &format!("mirror create old --source {source} --topics {topics}"));
    wait_for_copy(target, "old");
}

/// Waits until a mirror has what its source has now, and no problems.
#[track_caller]
pub(crate) fn wait_for_copy(target: &str, name: &str) {
    eventually(|| {
        command(target, &format!("mirror status {name} --wait"))
            .finish()
            .success()
            .map(drop)
            .map_err(|err| err.to_string())
    });
}

/// Promotes topics of the mirror `old` without a quiet period, and returns its warnings.
#[track_caller]
pub(crate) fn promote(target: &str, topics: &str) -> String {
    command(target, &format!("mirror promote old --topic {topics} --quiet-period 0s"))
        .finish()
        .success()
        .unwrap()
        .stderr
}

/// Copies a broker's data directory. Returns a function that takes the broker back to that copy.
pub(crate) fn back_up(broker: &mut Broker) -> impl FnOnce(&mut Broker) + use<> {
    let backup = tempfile::tempdir().unwrap();
    broker.stop().unwrap();
    Program::new("cp").arg("-aT").arg(broker.data_dir()).arg(backup.path()).run();
    broker.restart().unwrap();
    move |broker| {
        broker.stop().unwrap();
        std::fs::remove_dir_all(broker.data_dir()).unwrap();
        Program::new("cp").arg("-aT").arg(backup.path()).arg(broker.data_dir()).run();
        broker.restart().unwrap();
    }
}

/// Returns the status of the mirror `old`, whatever the exit code is.
pub(crate) fn status(target: &str) -> Value {
    serde_json::from_str(&command(target, "mirror status old --output json").finish().stdout).unwrap()
}

/// Waits until the status of the mirror `old` has a problem with this text.
#[track_caller]
pub(crate) fn wait_for_problem(target: &str, text: &str) {
    eventually(|| {
        let problems = status(target)["problems"].to_string();
        if problems.contains(text) { Ok(()) } else { Err(problems) }
    });
}

/// Retries a check until it passes.
#[track_caller]
pub(crate) fn eventually(mut check: impl FnMut() -> Result<(), String>) {
    let deadline = Instant::now() + LIMIT;
    while let Err(err) = check() {
        assert!(Instant::now() < deadline, "{err}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Waits until a command prints a text.
#[track_caller]
pub(crate) fn wait_for_output(address: &str, arguments: &str, text: &str) {
    eventually(|| {
        let printed = command(address, arguments).finish().stdout;
        if printed.contains(text) { Ok(()) } else { Err(format!("{text:?} is not in {printed}")) }
    });
}

/// Writes each value to partition 0 in a batch of its own. The value is also the key.
#[track_caller]
pub(crate) fn write(address: &str, topic: &str, values: &[&str]) {
    let producer = producer(address, &[("enable.idempotence", "true")]);
    for value in values {
        send(&producer, topic, value, value);
    }
}

/// Writes one record to partition 0, and waits for its acknowledgement.
#[track_caller]
pub(crate) fn send(producer: &ThreadedProducer<Deliveries>, topic: &str, key: &str, value: &str) {
    producer.send(BaseRecord::to(topic).partition(0).key(key).payload(value)).unwrap();
    acknowledged(producer);
}

/// Returns a producer that is ready for its first transaction.
#[track_caller]
pub(crate) fn transactional(address: &str, id: &str) -> ThreadedProducer<Deliveries> {
    let producer =
        producer(address, &[("transactional.id", id), ("transaction.timeout.ms", "600000"), ("linger.ms", "0")]);
    producer.init_transactions(LIMIT).unwrap();
    producer
}

/// A record as a consumer gets it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Record {
    pub(crate) offset: i64,
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) timestamp: Option<i64>,
    pub(crate) headers: Vec<(String, Option<Vec<u8>>)>,
}

/// Reads a partition up to its end. For `read_committed`, that is the last stable offset.
#[track_caller]
pub(crate) fn read(address: &str, topic: &str, partition: i32, isolation: &str) -> Vec<Record> {
    let settings = [
        ("enable.partition.eof", "true"),
        ("isolation.level", isolation),
        ("check.crcs", "true"),
        ("fetch.wait.max.ms", "10"),
    ];
    let (consumer, deadline) =
        (reader(address, topic, partition, Offset::Beginning, &settings), Instant::now() + LIMIT);
    let (mut records, text) =
        (Vec::new(), |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or(b"null")).into_owned());
    loop {
        assert!(Instant::now() < deadline, "{topic}-{partition} does not end after {} records", records.len());
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(message)) => records.push(Record {
                offset: message.offset(),
                key: text(message.key()),
                value: text(message.payload()),
                timestamp: message.timestamp().to_millis(),
                headers: message
                    .headers()
                    .into_iter()
                    .flat_map(Headers::iter)
                    .map(|it| (it.key.to_owned(), it.value.map(Vec::from)))
                    .collect(),
            }),
            Some(Err(KafkaError::PartitionEOF(_))) => break,
            Some(Err(_)) | None => {} // a broker of the list may be down
        }
    }
    consumer.unassign().unwrap();
    records
}

/// Returns the committed values of partition 0.
#[track_caller]
pub(crate) fn values(address: &str, topic: &str) -> Vec<String> {
    read(address, topic, 0, "read_committed").into_iter().map(|record| record.value).collect()
}

/// Checks that consumers get the same records from both clusters, under both isolation levels. Returns their numbers.
#[track_caller]
pub(crate) fn assert_equal(source: &str, target: &str, topic: &str, partition: i32) -> [usize; 2] {
    ["read_committed", "read_uncommitted"].map(|isolation| {
        let (theirs, ours) = (read(source, topic, partition, isolation), read(target, topic, partition, isolation));
        let different = theirs.iter().zip(&ours).find(|(theirs, ours)| theirs != ours);
        assert_eq!((ours.len(), different), (theirs.len(), None), "{topic}-{partition} with {isolation}");
        ours.len()
    })
}
