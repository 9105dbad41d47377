//! The start and the stop of the binary, and its rejections to start. Some of these tests measure times, so they run
//! one at a time.

mod tls;

use std::process::{Command, Stdio};
use std::time::Instant;

use rdkafka::producer::BaseRecord;
use rustix::process::Signal;
use support::librdkafka::{acknowledged, create_topic, producer};
use support::{LIMIT, alone};
use testkit::process::{Broker, Child, Finished, binary};

/// Runs `tidelog serve` with arguments that it must reject. The exit code must be 1, and the error one line. Returns
/// the error.
#[track_caller]
fn rejection(arguments: &[&str]) -> String {
    let mut command = Command::new(binary());
    let Finished { status, stdout, stderr } =
        Child::spawn(command.args(["serve", "--http", "off"]).args(arguments).stdin(Stdio::null()))
            .unwrap()
            .finish(LIMIT)
            .unwrap();
    assert_eq!((status.code(), stdout.as_str(), stderr.lines().count()), (Some(1), "", 1), "{stderr}");
    stderr
}

#[test]
fn a_start_takes_at_most_twelve_lines_of_the_terminal() {
    let _alone = alone();
    let broker = Broker::start().unwrap();
    let printed = broker.printed();
    assert!((1..=12).contains(&printed.lines().count()), "{printed}");
    assert!(printed.contains(&broker.data_dir().display().to_string()), "{printed}");
    assert!(printed.contains("fsync"), "{printed}");
}

#[test]
fn it_serves_immediately_again_after_a_kill() {
    let _alone = alone();
    let mut broker = Broker::start().unwrap();
    create_topic(&broker.address(), "kept", 10, &[]);
    let producer = producer(&broker.address(), &[]);
    producer.send(BaseRecord::<(), _>::to("kept").payload("there")).unwrap();
    acknowledged(&producer);
    let first = broker.started_in();
    broker.kill().unwrap();
    broker.restart().unwrap();
    // The test sets no timeout, because other programs may use this machine. A benchmark measures the start.
    println!("served after {first:?} on an empty directory, after {:?} when killed", broker.started_in());
}

#[test]
fn sigterm_and_ctrl_c_stop_it_with_exit_code_0_whoever_is_connected() {
    let _alone = alone();
    for signal in [Signal::TERM, Signal::INT] {
        let mut broker = Broker::start().unwrap();
        create_topic(&broker.address(), "some", 3, &[]);
        // A client that stays connected must not delay the stop.
        let producer = producer(&broker.address(), &[]);
        producer.send(BaseRecord::<(), _>::to("some").payload("there")).unwrap();
        acknowledged(&producer);
        let begun = Instant::now();
        broker.process().signal(signal).unwrap();
        assert!(broker.process().wait(LIMIT).unwrap().success());
        println!("stopped {:?} after {signal:?}", begun.elapsed());
    }
}

#[test]
fn a_second_broker_on_the_same_directory_is_rejected() {
    let _alone = alone();
    let broker = Broker::start().unwrap();
    let data = broker.data_dir().display().to_string();
    let words = rejection(&["--data-dir", &data, "--listen", "127.0.0.1:0"]);
    assert!(words.contains(&data) && words.contains("use"), "{words}");
}

#[test]
fn a_port_in_use_is_rejected() {
    let _alone = alone();
    let broker = Broker::start().unwrap();
    let elsewhere = tempfile::tempdir().unwrap();
    let data = elsewhere.path().join("data").display().to_string();
    let words = rejection(&["--data-dir", &data, "--listen", &broker.address()]);
    assert!(words.contains(&broker.address()) && words.contains("in use"), "{words}");
}

#[test]
fn an_unknown_setting_is_rejected_with_the_nearest_good_one() {
    let _alone = alone();
    let elsewhere = tempfile::tempdir().unwrap();
    let data = elsewhere.path().join("data").display().to_string();
    let words = rejection(&["--data-dir", &data, "--listen", "127.0.0.1:0", "--set", "log.retenton.ms=1"]);
    assert!(words.contains("log.retenton.ms") && words.contains("log.retention.ms"), "{words}");
    let words = rejection(&["--data-dir", &data, "--listen", "127.0.0.1:0", "--set", "num.partitions=many"]);
    assert!(words.contains("num.partitions") && words.contains("many"), "{words}");
}
