//! Clients of Confluent's schema registry, with the registry at the HTTP port.

use support::{LIMIT, Program, TestBroker, go, node, python_program};
use testkit::process::{Broker, binary};

/// Starts a broker, and runs a program that knows its addresses as BOOTSTRAP and REGISTRY.
#[track_caller]
fn walk(program: impl FnOnce() -> Program) -> Broker {
    let mut broker = Broker::launch().http(Some("127.0.0.1:0")).start().unwrap_or_else(|err| panic!("{err}"));
    let registry = |line: &str| line.split_whitespace().find(|word| word.starts_with("http")).map(str::to_owned);
    let registry =
        broker.process().wait_for_line("name the HTTP port", LIMIT, registry).unwrap_or_else(|err| panic!("{err}"));
    let printed = program().env("BOOTSTRAP", &broker.address()).env("REGISTRY", &registry).run();
    assert!(printed.ends_with("done\n"), "{printed}");
    // The command line sees the same schemas by the Kafka port.
    let listed =
        Program::new(binary()).args(["schema", "list", "--deleted"]).env("TIDELOG_BOOTSTRAP", &broker.address()).run();
    assert!(listed.contains("json"), "{listed}");
    broker
}

#[test]
fn confluent_kafka_python_serializes_avro_json_and_protobuf() {
    let broker = walk(|| python_program("walk_schemas.py"));
    let consume = Program::new(binary()).args(["consume", "mixed", "--from-beginning", "--count", "3"]);
    assert_eq!(consume.env("TIDELOG_BOOTSTRAP", &broker.address()).run(), "plain\n{\"id\":8}\n{\"id\":9}\n");
}

#[test]
fn kafkajs_decodes_by_the_id_in_a_value() {
    walk(|| node("schemas", "kafkajs.js", &TestBroker::Elsewhere(String::new())));
}

#[test]
fn confluents_javascript_serializes_and_manages_subjects() {
    walk(|| node("schemas", "confluent.js", &TestBroker::Elsewhere(String::new())));
}

#[test]
fn franz_go_registers_compares_and_deletes() {
    walk(|| go("franz", "schemas", &TestBroker::Elsewhere(String::new())));
}
