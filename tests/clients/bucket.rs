//! Topics whose old segments are in a bucket, with an S3 server of AWS's own test suite (moto).

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use rdkafka::Offset;
use rdkafka::producer::{BaseRecord, Producer};
use support::librdkafka::{acknowledged, create_topic, producer, read_messages, reader, text};
use support::{LIMIT, Program, TestBroker, Tools, java_client, kcat, python_program, unique};
use testkit::process::{Broker, Child, Cluster, Launch, binary};

/// An S3 server on a free port, with an empty bucket `logs`.
struct S3 {
    server: Child,
    address: String,
}

impl S3 {
    fn start() -> Self {
        let mut server = python_program("s3_server.py").arg("0").spawn();
        let port =
            server.wait_for_line("its port", LIMIT, |line| line.strip_prefix("port ").map(str::to_owned)).unwrap();
        S3 { server, address: format!("http://127.0.0.1:{port}") }
    }

    /// Returns a broker that moves closed segments to the bucket within a second.
    fn broker(&self) -> Launch {
        let broker = Broker::launch().set("remote.storage.url", "s3://logs/a/prefix");
        let broker = broker.set("remote.log.manager.task.interval.ms", 200).set("log.segment.delete.delay.ms", 0);
        let broker = broker.set("remote.sync.ms", 200).set("remote.history.ms", 0);
        self.variables().into_iter().fold(broker, |broker, (name, value)| broker.env(name, value))
    }

    fn variables(&self) -> [(&'static str, &str); 4] {
        [
            ("AWS_ENDPOINT_URL", &self.address),
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_REGION", "us-east-1"),
        ]
    }

    /// Lets a program find this server.
    fn known_to(&self, program: Program) -> Program {
        self.variables().into_iter().fold(program, |program, (name, value)| program.env(name, value))
    }

    /// Returns the example that reads the bucket without a broker.
    fn reader(&self, topic: &str) -> Program {
        self.known_to(python_program("read_bucket.py").args(["logs", "a/prefix", topic]))
    }

    fn read(&self, topic: &str) -> String {
        self.reader(topic).run()
    }

    /// Returns a command of `tidelog remote` about this bucket.
    fn remote(&self, command: &str) -> Program {
        self.known_to(Program::new(binary()).args(["remote", command, "s3://logs/a/prefix"]))
    }
}

fn create(topic: &str, tools: &mut Tools) {
    let settings = "--config remote.storage.enable=true --config local.retention.ms=1 --config segment.bytes=1048576";
    tools.run(&format!("TopicCommand @ --create --topic {topic} {settings}"));
}

/// Writes about 5 MB in lines, and returns them.
fn fill(topic: &str, broker: &TestBroker) -> String {
    let lines: String = (0..5000).map(|number| format!("{number:01000}\n")).collect();
    kcat(broker).args(["-P", "-t", topic, "-X", "batch.size=100000"]).input(lines.clone()).run();
    lines
}

fn offset(time: &str, topic: &str, tools: &mut Tools) -> i64 {
    let answer = tools.run(&format!("GetOffsetShell @ --topic {topic} --time {time}"));
    answer.trim().rsplit(':').next().unwrap().parse().unwrap_or(-1)
}

/// Waits until old records are only in the bucket.
fn wait_until_moved(topic: &str, tools: &mut Tools) {
    let begun = Instant::now();
    while offset("earliest-local", topic, tools) == 0 {
        assert!(begun.elapsed() < LIMIT, "the segments stay on the disk");
    }
}

fn consume(topic: &str, broker: &TestBroker) -> String {
    kcat(broker).args(["-C", "-q", "-e", "-t", topic, "-o", "beginning"]).run()
}

#[test]
fn consumers_read_from_the_bucket_what_has_left_the_disk() {
    let s3 = S3::start();
    let broker = TestBroker::start(s3.broker());
    let mut tools = Tools::new(&broker);
    let topic = unique("tiered");
    create(&topic, &mut tools);
    let lines = fill(&topic, &broker);
    wait_until_moved(&topic, &mut tools);
    assert_eq!(offset("earliest", &topic, &mut tools), 0);
    assert!(offset("latest-tiered", &topic, &mut tools) > 1000);
    assert!(consume(&topic, &broker) == lines, "other records");
    let consumed =
        tools.run(&format!("consumer.ConsoleConsumer @ --topic {topic} --from-beginning --max-messages 5000"));
    assert!(consumed.contains(&lines), "other records in Java: {}", &consumed[..consumed.len().min(3000)]);
    // Without a broker, the bucket alone tells what is there.
    let read = s3.read(&topic);
    assert!(read.len() > 1_000_000 && lines.starts_with(&read), "other records in the bucket");
    tools.run(&format!("TopicCommand @ --delete --topic {topic}"));
    let begun = Instant::now();
    while !s3.read(&topic).is_empty() {
        assert!(begun.elapsed() < LIMIT, "the objects stay in the bucket");
    }
}

#[test]
fn a_killed_broker_and_a_bucket_that_was_offline_lose_nothing() {
    let s3 = S3::start();
    let mut broker = s3.broker().start().unwrap();
    let at = |broker: &Broker| TestBroker::Elsewhere(broker.address());
    let mut tools = Tools::new(&at(&broker));
    let topic = unique("tiered");
    create(&topic, &mut tools);
    let first = fill(&topic, &at(&broker));
    broker.kill().unwrap(); // in the middle of the uploads
    broker.restart().unwrap();
    let mut tools = Tools::new(&at(&broker));
    wait_until_moved(&topic, &mut tools);
    let S3 { mut server, address } = s3;
    server.signal(rustix::process::Signal::STOP).unwrap();
    let second = fill(&topic, &at(&broker));
    let local = offset("earliest-local", &topic, &mut tools).to_string();
    let newest = kcat(&at(&broker)).args(["-C", "-q", "-e", "-t", &topic, "-o", &local]).run();
    assert!(newest.ends_with(&second), "what is on the disk can't be read without the bucket");
    server.signal(rustix::process::Signal::CONT).unwrap();
    assert!(consume(&topic, &at(&broker)) == first + &second, "other records");
    drop(address);
}

/// Runs a command of `tidelog` against the broker.
fn tidelog(broker: &Broker, arguments: &[&str], input: &str) -> String {
    Program::new(binary()).args(arguments).args(["--bootstrap", &broker.address()]).input(input).run()
}

/// Waits until the bucket has what the broker has now.
fn wait_for_backup(broker: &mut Broker) {
    let address = |line: &str| Some(line.split_once("http://")?.1.split_whitespace().next()?.to_owned());
    let console = broker.process().wait_for_line("say where it answers HTTP", LIMIT, address).unwrap();
    let begun = Instant::now();
    let age = || {
        let (mut stream, mut metrics) = (TcpStream::connect(&console).unwrap(), String::new());
        write!(stream, "GET /metrics HTTP/1.1\r\nhost: {console}\r\nconnection: close\r\n\r\n").unwrap();
        stream.read_to_string(&mut metrics).unwrap();
        let line = metrics.lines().find_map(|line| line.strip_prefix("tidelog_backup_age_seconds "));
        line.unwrap().parse::<f64>().unwrap()
    };
    // A broker answers with the same figures for a second.
    while !(0.001..begun.elapsed().as_secs_f64() - 1.1).contains(&age()) {
        assert!(begun.elapsed() < LIMIT, "the bucket lacks the newest records");
    }
}

#[test]
fn one_broker_and_a_bucket_survive_the_loss_of_the_machine() {
    let s3 = S3::start();
    let launch = s3.broker().http(Some("127.0.0.1:0"));
    let mut broker = launch.clone().start().unwrap();
    let topic = unique("kept");
    let mut tools = Tools::new(&TestBroker::Elsewhere(broker.address()));
    create(&topic, &mut tools);
    let lines = fill(&topic, &TestBroker::Elsewhere(broker.address()));
    wait_until_moved(&topic, &mut tools);
    tidelog(&broker, &["consume", &topic, "--group", "readers", "--from-beginning", "--count", "1234"], "");
    tidelog(&broker, &["user", "add", "ada"], "");
    tidelog(&broker, &["produce", &topic], "the last one\n");
    wait_for_backup(&mut broker);
    broker.kill().unwrap();
    assert!(s3.remote("status").run().contains(&topic));
    assert!(s3.remote("verify").run().starts_with("all is well: "));

    let rejected = launch.clone().start().unwrap_err().to_string();
    assert!(rejected.contains("start with --restore s3://logs/a/prefix"), "{rejected}");
    let restoring = launch.argument("--restore").argument("s3://logs/a/prefix");
    let mut restored = restoring.start().unwrap();
    assert!(restored.printed().contains("restored from s3://logs/a/prefix"), "{}", restored.printed());
    let consumed = consume(&topic, &TestBroker::Elsewhere(restored.address()));
    let (count, last) = (consumed.lines().count(), consumed.lines().last().map(|line| line.trim_start_matches('0')));
    assert!(consumed == lines + "the last one\n", "{count} records, up to {last:?}: {}", restored.printed());
    assert!(tidelog(&restored, &["group", "describe", "readers"], "").contains("1234"));
    assert!(tidelog(&restored, &["user", "list"], "").contains("ada"));
    tidelog(&restored, &["produce", &topic], "and on it goes\n");
    restored.kill().unwrap();
    restored.restart().unwrap();
    let consumed = consume(&topic, &TestBroker::Elsewhere(restored.address()));
    assert!(consumed.ends_with("the last one\nand on it goes\n"));
}

#[test]
fn a_bucket_that_gets_a_key_is_read_and_restored_only_with_it() {
    let (s3, folder) = (S3::start(), tempfile::tempdir().unwrap());
    let key_file = folder.path().join("bucket.key").display().to_string();
    std::fs::write(&key_file, "mJ0tQ1rXk4bW8y2vZ7cN5eH3uL6aS9dF0gP1oI2uY3w=\r\n").unwrap();
    let without_key = s3.broker().http(Some("127.0.0.1:0"));
    let with_key = without_key.clone().set("remote.storage.key.file", &key_file);
    let at = |broker: &Broker| TestBroker::Elsewhere(broker.address());
    let mut broker = without_key.clone().start().unwrap();
    let fill_bucket = |broker: &Broker, topic: &str| {
        let mut tools = Tools::new(&at(broker));
        create(topic, &mut tools);
        let lines = fill(topic, &at(broker));
        wait_until_moved(topic, &mut tools);
        lines
    };
    let lines = fill_bucket(&broker, "plain");
    broker.stop().unwrap();
    broker.restart_as(&with_key).unwrap();
    fill_bucket(&broker, "secret");
    wait_for_backup(&mut broker);
    broker.kill().unwrap();

    let read = s3.reader("secret").arg(&key_file).run();
    assert!(read.len() > 900_000 && lines.starts_with(&read), "other records in the bucket");
    assert!(!s3.reader("secret").finish().status.success(), "the records can be read without the key");
    assert!(s3.remote("verify").args(["--key-file", &key_file]).run().starts_with("all is well: "));
    let rejected = s3.remote("verify").finish().stderr;
    assert!(rejected.contains("--key-file") && !rejected.contains("corrupt"), "{rejected}");

    let restoring = |launch: Launch| launch.argument("--restore").argument("s3://logs/a/prefix").start();
    let rejected = restoring(without_key).unwrap_err().to_string();
    assert!(rejected.contains("remote.storage.key.file"), "{rejected}");
    // The new machine has a disk for the journal, too.
    let restored = restoring(with_key.set("journal.dir", folder.path().display())).unwrap();
    for topic in ["plain", "secret"] {
        assert!(consume(topic, &at(&restored)) == lines, "other records in {topic}");
    }
}

/// Runs Kafka Streams without local state until it has written this many counts, and returns them.
fn count_words(broker: &Broker, counts: usize) -> Vec<String> {
    let state = tempfile::tempdir().unwrap();
    let arguments = ["application", "words", "counts", state.path().to_str().unwrap(), "classic"];
    let mut application = java_client("CountWords", &TestBroker::Elsewhere(broker.address())).args(arguments).spawn();
    let read = read_messages(&reader(&broker.address(), "counts", 0, Offset::Beginning, &[]), counts);
    application.terminate(LIMIT).unwrap();
    read.iter().map(|count| text(count).to_owned()).collect()
}

#[test]
fn kafka_streams_and_an_open_transaction_continue_over_a_restored_broker() {
    let s3 = S3::start();
    let launch = s3.broker().http(Some("127.0.0.1:0")).set("default.remote.storage.enable", true);
    let mut broker = launch.clone().start().unwrap();
    ["words", "counts"].into_iter().for_each(|topic| create_topic(&broker.address(), topic, 1, &[]));
    tidelog(&broker, &["produce", "words"], "tea\ntea\n");
    assert_eq!(count_words(&broker, 2), ["1", "2"]);
    let till = |broker: &Broker| {
        let till = producer(&broker.address(), &[("transactional.id", "till"), ("transaction.timeout.ms", "600000")]);
        till.init_transactions(LIMIT).unwrap();
        till
    };
    let open = till(&broker);
    open.begin_transaction().unwrap();
    open.send(BaseRecord::<(), _>::to("words").payload("coffee")).unwrap();
    acknowledged(&open);
    wait_for_backup(&mut broker);
    broker.kill().unwrap();

    let restored = launch.argument("--restore").argument("s3://logs/a/prefix").start().unwrap();
    tidelog(&restored, &["produce", "words"], "tea\n");
    assert_eq!(consume("words", &TestBroker::Elsewhere(restored.address())), "tea\ntea\n", "it is still open");
    drop(till(&restored)); // aborts it
    assert_eq!(count_words(&restored, 3), ["1", "2", "3"]);
}

#[test]
fn with_remote_sync_of_0_no_acknowledged_record_is_lost_with_the_machine() {
    let mut s3 = S3::start();
    let launch = s3.broker().set("remote.sync.ms", 0);
    let mut broker = launch.clone().start().unwrap();
    let at = TestBroker::Elsewhere(broker.address());
    let lines = fill("kept", &at);
    s3.server.signal(rustix::process::Signal::STOP).unwrap();
    let late = kcat(&at).args(["-P", "-t", "kept", "-X", "message.timeout.ms=2000"]).input("late\n").finish();
    assert!(late.stderr.contains("timed out"), "acknowledged without the bucket: {late:?}");
    broker.kill().unwrap();
    s3.server.signal(rustix::process::Signal::CONT).unwrap();
    let restored = launch.argument("--restore").argument("s3://logs/a/prefix").start().unwrap();
    assert!(consume("kept", &TestBroker::Elsewhere(restored.address())).starts_with(&lines), "other records");
}

/// Writes a value of 1,000 bytes for each key, in the order of the keys, and returns the lines.
fn write_round(round: usize, keys: std::ops::Range<usize>, brokers: &TestBroker) -> String {
    let lines: String = keys.map(|key| format!("{key}:{round:01000}\n")).collect();
    let producer = kcat(brokers).args(["-P", "-t", "state", "-K:", "-X", "batch.size=100000"]);
    producer.args(["-X", "enable.idempotence=true"]).input(lines.clone()).run();
    lines
}

/// Waits until a consumer gets these lines first.
fn wait_for_state(expected: &str, brokers: &TestBroker) {
    let begun = Instant::now();
    while !kcat(brokers).args(["-C", "-q", "-e", "-t", "state", "-K:", "-o", "beginning"]).run().starts_with(expected) {
        assert!(begun.elapsed() < LIMIT, "the topic has other records than the last of each key");
    }
}

/// Waits until the first replica leads, and returns its id.
fn wait_for_preferred_leader(brokers: &TestBroker) -> usize {
    let begun = Instant::now();
    loop {
        let described = kcat(brokers).args(["-L", "-t", "state"]).run();
        if let Some(id) = (1..=3).find(|id| described.contains(&format!("leader {id}, replicas: {id},"))) {
            return id;
        }
        assert!(begun.elapsed() < LIMIT, "{described}");
    }
}

#[test]
fn a_compacted_topic_moves_to_the_bucket_and_is_compacted_there_by_whoever_leads() {
    let s3 = S3::start();
    let launch = s3.broker().set("remote.sync.ms", -1).set("log.cleaner.backoff.ms", 100);
    let mut cluster = Cluster::start_as(&[launch.clone(), launch.clone(), launch]).unwrap();
    let brokers = TestBroker::Elsewhere(cluster.addresses());
    let settings = ["cleanup.policy=compact", "segment.bytes=1048576", "min.cleanable.dirty.ratio=0.01"];
    let settings = settings.into_iter().flat_map(|setting| ["--set", setting]);
    tidelog(cluster.broker(1), &["topic", "create", "state"].into_iter().chain(settings).collect::<Vec<_>>(), "");
    // The keys from 2,000 on close the segments of the others.
    write_round(0, 0..2000, &brokers);
    let first = write_round(1, 0..2000, &brokers);
    write_round(1, 2000..3500, &brokers);
    wait_for_state(&first, &brokers);

    let moves = ["topic", "alter", "state", "--set", "remote.storage.enable=true", "--set", "local.retention.ms=1"];
    tidelog(cluster.broker(1), &moves, "");
    let mut tools = Tools::new(&brokers);
    wait_until_moved("state", &mut tools);
    let old_records = || s3.read("state").lines().filter(|value| value.ends_with('1')).count();
    let begun = Instant::now();
    while old_records() < 2000 {
        assert!(begun.elapsed() < LIMIT, "closed segments stay on the disk");
    }
    let leader = wait_for_preferred_leader(&brokers);
    cluster.broker(leader).kill().unwrap();
    // What the leader was uploading at its death stays in the bucket for a day, so not all old records go.
    let before = old_records();
    let second = write_round(2, 0..3500, &brokers);
    write_round(2, 3500..5000, &brokers);
    wait_for_state(&second, &brokers);
    let begun = Instant::now();
    while old_records() + 2000 > before {
        assert!(begun.elapsed() < LIMIT, "replaced records stay in the bucket");
    }

    // The first leader comes back, and leads again, with objects that were all replaced meanwhile.
    cluster.broker(leader).restart().unwrap();
    assert_eq!(wait_for_preferred_leader(&brokers), leader);
    wait_for_state(&second, &brokers);
}

#[test]
fn new_topics_use_the_bucket_if_the_broker_says_so() {
    let s3 = S3::start();
    let broker = s3.broker().set("default.remote.storage.enable", true).set("log.segment.bytes", 1 << 20);
    let broker = TestBroker::start(broker.set("log.local.retention.ms", 1));
    let mut tools = Tools::new(&broker);
    tools.run("TopicCommand @ --create --topic local --config remote.storage.enable=false");
    tools.run("TopicCommand @ --create --topic created");
    for topic in ["local", "created", "used"] {
        fill(topic, &broker);
    }
    wait_until_moved("created", &mut tools);
    wait_until_moved("used", &mut tools);
    assert_eq!(s3.read("local"), "");
}
