//! The integration tests that ship in the packages of two clients.

use std::fs;
use std::time::Duration;

use support::Program;
use support::network::in_own_network;
use testkit::process::{Broker, require};

use crate::launch;

const SUITE_LIMIT: Duration = Duration::from_secs(500);

/// Runs those integration tests of amqp091-go that are in some of its files. Its unit tests never connect to a broker.
fn run_go_tests(own_name: &str, files: &[&str], min_passed: usize) {
    // They expect RabbitMQ's ports.
    in_own_network(own_name, || {
        let _broker = Broker::launch().set("amqp", "localhost:5672").http(Some("localhost:15672")).start().unwrap();
        let go = require::tool("go");
        let source: String =
            files.iter().map(|it| fs::read_to_string(go.join("amqp091-source").join(it)).unwrap()).collect();
        let functions = source.lines().filter_map(|line| Some(line.strip_prefix("func ")?.split_once('(')?.0));
        let tests: Vec<&str> = functions.filter(|name| name.starts_with("Test") && *name != "TestMain").collect();
        let suite =
            Program::new(go.join("amqp091")).args(["-test.v", "-test.run", &format!("^({})$", tests.join("|"))]);
        let printed = suite.spawn().finish(SUITE_LIMIT).unwrap().stdout;
        let others: Vec<_> = tests.iter().filter(|name| !printed.contains(&format!("--- PASS: {name} "))).collect();
        assert!(printed.ends_with("\nPASS\n") && tests.len() - others.len() >= min_passed, "{others:#?}\n{printed}");
    });
}

/// One of these races against its own goroutine. On a busy machine, RabbitMQ fails it too.
#[test]
fn alone_the_integration_tests_of_amqp091_go_pass() {
    run_go_tests("suites::alone_the_integration_tests_of_amqp091_go_pass", &["integration_test.go"], 62);
}

/// Two of the 34 skip themselves: one without rabbitmqctl, and one if it loses a race against its own client.
#[test]
fn the_recovery_tests_of_amqp091_go_pass() {
    run_go_tests("suites::the_recovery_tests_of_amqp091_go_pass", &["connection_test.go", "recovery_test.go"], 32);
}

#[test]
fn the_tests_of_kombu_pass() {
    let (python, mut broker) = (require::tool("python"), launch().start().unwrap());
    let address = broker.amqp_address().unwrap();
    let (host, port) = address.split_once(':').unwrap();
    let suite = Program::new(python.join("bin/python"))
        .args(["-m", "pytest", "-q", "-p", "no:cacheprovider"])
        .arg(python.join("kombu/t/integration/test_py_amqp.py"))
        .env("RABBITMQ_HOST", host)
        .env("RABBITMQ_5672_TCP", port);
    let printed = suite.spawn().finish(SUITE_LIMIT).unwrap().success().unwrap().stdout;
    assert!(printed.contains("51 passed"), "{printed}");
}
