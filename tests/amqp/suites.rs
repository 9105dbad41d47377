//! The integration tests that ship in the packages of two clients.

use std::fs;
use std::path::Path;
use std::time::Duration;

use support::Program;
use support::network::in_own_network;
use testkit::process::{Broker, require};

use crate::launch;

const SUITE_LIMIT: Duration = Duration::from_secs(500);

/// Returns the names of amqp091-go's integration tests. Its unit tests never connect to a broker, and some of them give their
/// own mock server only a millisecond.
fn integration_tests_in(source: &Path) -> Vec<String> {
    let files = fs::read_dir(source).unwrap().filter_map(|entry| fs::read_to_string(entry.unwrap().path()).ok());
    let tagged: String = files.filter(|text| text.lines().any(|line| line == "//go:build integration")).collect();
    let functions = tagged.lines().filter_map(|line| Some(line.strip_prefix("func ")?.split_once('(')?.0));
    functions.filter(|name| name.starts_with("Test") && *name != "TestMain").map(str::to_owned).collect()
}

#[test]
fn the_tests_of_amqp091_go_pass() {
    // They expect RabbitMQ's ports.
    in_own_network("suites::the_tests_of_amqp091_go_pass", || {
        let _broker = Broker::launch().set("amqp", "localhost:5672").http(Some("localhost:15672")).start().unwrap();
        let go = require::tool("go");
        let tests = integration_tests_in(&go.join("amqp091-source"));
        let suite =
            Program::new(go.join("amqp091")).args(["-test.v", "-test.run", &format!("^({})$", tests.join("|"))]);
        let printed = suite.spawn().finish(SUITE_LIMIT).unwrap().stdout;
        let others: Vec<_> = tests.iter().filter(|name| !printed.contains(&format!("--- PASS: {name} "))).collect();
        // Two skip themselves: one without rabbitmqctl, and one if it loses a race against its own client.
        assert!(printed.ends_with("\nPASS\n") && tests.len() - others.len() >= 94, "{others:#?}\n{printed}");
    });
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
