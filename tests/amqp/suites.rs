//! The integration tests that ship in the packages of two clients.

use std::time::Duration;

use support::Program;
use support::network::in_own_network;
use testkit::process::{Broker, require};

use crate::launch;

const SUITE_LIMIT: Duration = Duration::from_secs(500);

#[test]
fn the_tests_of_amqp091_go_pass() {
    // They expect RabbitMQ's ports.
    in_own_network("suites::the_tests_of_amqp091_go_pass", || {
        let _broker = Broker::launch().set("amqp", "localhost:5672").http(Some("localhost:15672")).start().unwrap();
        let suite = Program::new(require::tool("go").join("amqp091")).arg("-test.v").spawn();
        let printed = suite.finish(SUITE_LIMIT).unwrap().stdout;
        let failed: Vec<&str> = printed.lines().filter(|line| line.contains("--- FAIL")).collect();
        assert!(printed.ends_with("\nPASS\n") && printed.matches("--- PASS").count() > 200, "{failed:#?}\n{printed}");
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
