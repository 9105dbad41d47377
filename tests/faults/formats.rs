//! Data directories that earlier versions wrote open whole. `formats` has two for each format, written by the version
//! that released it: one of a broker that was stopped, and one of a broker that was killed under the same load. Beside
//! each is what that version's clients read. These files never change, and a new format gets two more.

use std::fs;
use std::path::{Path, PathBuf};

use support::{Program, amqp};
use testkit::amqp::AmqpClient;
use testkit::process::{Broker, binary};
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

#[track_caller]
fn assert_opens(name: &str) -> Broker {
    // The records and the commits are older than the default retention.
    let launch = Broker::launch().set("log.retention.ms", -1).set("offsets.retention.minutes", i32::MAX);
    let mut broker = launch.set("amqp", "127.0.0.1:0").start().unwrap();
    broker.kill().unwrap();
    fs::remove_dir_all(broker.data_dir()).unwrap();
    let archive = fixture(&format!("{name}.tar.gz"));
    Program::new("tar").arg("-xzf").arg(archive).arg("-C").arg(broker.data_dir().parent().unwrap()).run();
    broker.restart().unwrap();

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
