//! Data directories that earlier versions wrote open whole. These files in `formats` never change:
//!
//! | file | written by | content |
//! |---|---|---|
//! | `1-stopped`, `1-killed` | `a5cac6e` | topics and groups; beside each is what that version's clients read |
//! | `1-queues` | `2c3a4a3` | a queue, transactions and a user, from a broker that was killed |
//! | `1-amqp` | `d0f75686` | the same, and AMQP queues and a paused mirror |
//! | `1-sqs` | `queue.version` 3 | leases, a redrive policy and a FIFO queue, from a broker that was killed |

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::json;
use support::{Program, amqp};
use testkit::amqp::AmqpClient;
use testkit::process::{Broker, binary};
use testkit::sqs::SqsClient;
use tokio::net::TcpStream;

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("faults/formats").join(name)
}

/// Runs a command of the binary against the broker, and returns what it prints.
#[track_caller]
fn run_tidelog(broker: &Broker, arguments: &[&str]) -> String {
    Program::new(binary()).args(arguments).env("TIDELOG_BOOTSTRAP", &broker.address()).run()
}

/// Returns each record of the topics, sorted: its place, timestamp, key, headers and value.
#[track_caller]
fn records(broker: &Broker) -> Vec<String> {
    let format = "%t-%p %o %T %k %h %s\\n";
    let printed = run_tidelog(broker, &["consume", "plain", "compacted", "-b", "--no-follow", "--format", format]);
    sorted(&printed)
}

fn sorted(lines: &str) -> Vec<String> {
    let mut lines: Vec<String> = lines.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

/// Starts a broker on a stored data directory.
fn open(name: &str) -> Broker {
    // The records and the commits are older than the default retention.
    let launch = Broker::launch().set("log.retention.ms", -1).set("offsets.retention.minutes", i32::MAX);
    let launch = launch.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let launch = launch.set("amqp", "127.0.0.1:0").set("sqs", "127.0.0.1:0");
    let mut broker = launch.set("super.users", "User:ANONYMOUS").start().unwrap();
    broker.kill().unwrap();
    fs::remove_dir_all(broker.data_dir()).unwrap();
    let archive = fixture(&format!("{name}.tar.gz"));
    Program::new("tar").arg("-xzf").arg(archive).arg("-C").arg(broker.data_dir().parent().unwrap()).run();
    broker.restart().unwrap();
    broker
}

#[track_caller]
fn assert_opens(name: &str) -> Broker {
    let mut broker = open(name);
    let expected = sorted(&fs::read_to_string(fixture(&format!("{name}.txt"))).unwrap());
    assert_eq!(records(&broker), expected);
    let readers = run_tidelog(&broker, &["group", "describe", "readers"]);
    assert!(readers.lines().any(|line| line.starts_with("plain\t0\t7\t15\t8")), "{readers}");
    let compacted = run_tidelog(&broker, &["topic", "describe", "compacted"]);
    assert!(compacted.contains("cleanup.policy") && compacted.contains("compact"), "{compacted}");

    Program::new(binary())
        .args(["produce", "plain", "--partition", "1"])
        .env("TIDELOG_BOOTSTRAP", &broker.address())
        .input("a new one\n")
        .run();
    broker.kill().unwrap();
    broker.restart().unwrap();
    let after = records(&broker);
    assert!(after.len() == expected.len() + 1 && expected.iter().all(|record| after.contains(record)), "{after:#?}");
    broker
}

#[test]
fn the_directory_of_a_stopped_broker_of_format_1_opens() {
    assert_opens("1-stopped");
}

#[test]
fn the_directory_of_a_killed_broker_of_format_1_opens() {
    assert_opens("1-killed");
}

#[tokio::test]
async fn amqp_waits_for_an_upgrade_of_the_cluster() {
    let mut broker = assert_opens("1-stopped");
    let stream = TcpStream::connect(broker.amqp_address().unwrap()).await.unwrap();
    let rejection = AmqpClient::open(stream).await.unwrap_err().to_string();
    assert!(rejection.contains("tidelog cluster upgrade"), "{rejection}");
    run_tidelog(&broker, &["cluster", "upgrade"]);
    let mut client = amqp::connect(&mut broker).await;
    client.declare("jobs", &[]).await.unwrap();
    assert!(amqp::publish_confirmed(&mut client, "", "jobs", b"first").await);
}

/// Runs a command whose arguments have no spaces.
#[track_caller]
fn run_line(broker: &Broker, line: &str) -> String {
    run_tidelog(broker, &line.split(' ').collect::<Vec<_>>())
}

/// Returns what a status command prints. It fails, because the mirror's source is gone.
fn status(broker: &Broker, of: &str) -> String {
    Program::new(binary()).args([of, "status"]).env("TIDELOG_BOOTSTRAP", &broker.address()).finish().stdout
}

/// The sample's queue has finished two of five jobs, and its last transaction is still open.
#[track_caller]
fn assert_has_queue_transactions_and_user(broker: &Broker) {
    assert_eq!(run_line(broker, "consume work --group workers --count 3"), "3\n4\n5\n");
    assert_eq!(run_line(broker, "consume ledger -b --no-follow"), "first\nsecond\naborted\nthird\nopen\n");
    assert_eq!(run_line(broker, "consume ledger -b --no-follow --read-committed"), "first\nsecond\nthird\n");
    let user = run_line(broker, "user show ada");
    assert!(user.contains("SCRAM-SHA-512") && user.contains("orders"), "{user}");
}

#[test]
fn the_directory_with_a_queue_transactions_and_a_user_opens() {
    assert_has_queue_transactions_and_user(&open("1-queues"));
}

#[tokio::test]
async fn the_directory_with_amqp_queues_and_a_mirror_opens() {
    let mut broker = open("1-amqp");
    assert_has_queue_transactions_and_user(&broker);
    assert_eq!(run_line(&broker, "consume copied -b --no-follow"), "x\ny\nz\n");
    assert!(status(&broker, "mirror").contains("paused\tyes"));
    // `a` was acknowledged, and `b` was rejected.
    let mut client = amqp::connect(&mut broker).await;
    assert!(amqp::publish_confirmed(&mut client, "events", "job.new", b"f").await);
    let next = client.get("jobs").await.unwrap().unwrap();
    client.reject(next.tag, false).await.unwrap();
    client.close().await.unwrap();
    assert_eq!(run_line(&broker, "queue receive jobs --count 3"), "d\ne\nf\n");
    assert_eq!(run_line(&broker, "queue receive failed --count 2 --wait 30s"), "b\nc\n");
}

#[tokio::test]
async fn the_directory_with_leases_opens() {
    let mut broker = open("1-sqs");
    let address = broker.sqs_address().unwrap();
    let connect = async |queue| SqsClient::connect(&address, queue).await.unwrap();
    let receive = async |queue| {
        let messages = connect(queue).await.receive(10, 60, 20).await.unwrap();
        Vec::from_iter(messages.into_iter().map(|it| format!("{} {}", it.body, it.count)))
    };
    // The sample's queue allows two receives. This is the handle of its message `held`.
    connect("jobs").await.call("DeleteMessage", json!({ "ReceiptHandle": "3-2-1-1324ed0d0d4a6954" })).await.unwrap();
    assert_eq!(receive("jobs").await, ["once 2", "new 1"]);
    assert_eq!(receive("failed").await, ["twice 3"]);
    let fifo = connect("steps.fifo").await.call("GetQueueAttributes", json!({ "AttributeNames": ["All"] })).await;
    assert_eq!(fifo.unwrap()["Attributes"]["ContentBasedDeduplication"], "true");
}

#[test]
fn queues_are_created_and_deleted_alike_before_and_after_an_upgrade_of_the_cluster() {
    let broker = open("1-amqp");
    assert!(status(&broker, "cluster").contains("queue.version 6"));
    let create_and_delete = |name: &str| {
        let mut printed = String::new();
        for source in ["", " --topic orders --from-beginning --order key --lock 20s"] {
            let create = format!("queue create {name} --if-not-exists{source}");
            for line in [&create, &create, &format!("config get group {name}"), &format!("config get topic {name}")] {
                printed += &run_line(&broker, line);
            }
            let described = run_line(&broker, &format!("queue describe {name}"));
            assert!(described.contains(if source.is_empty() { "ready\t0" } else { "ready\t5" }), "{described}");
            printed += &run_line(&broker, &format!("config get topic {name}-dead"));
            printed += &run_line(&broker, &format!("queue delete {name} --yes"));
            let topics = run_line(&broker, "topic list");
            assert_eq!(topics.lines().filter(|line| line.starts_with(name)).count(), 1, "{topics}");
        }
        printed.replace(name, "NAME")
    };
    let before = create_and_delete("earlier");
    run_line(&broker, "cluster upgrade");
    assert_eq!(create_and_delete("later"), before);
}
