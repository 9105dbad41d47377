//! Mistakes that a client is not told about must be in the broker's log at its default level, with their fix.

use std::io::{Read, Write};
use std::net::TcpStream;

use testkit::process::Broker;

use crate::support::{LIMIT, produce, run, start_broker};

/// Waits for a log line with these words, and returns it.
fn logged(broker: &mut Broker, words: &str) -> String {
    broker.process().wait_for_lines(words, 1, LIMIT).unwrap_or_else(|error| panic!("{error}")).remove(0)
}

/// Sends bytes, and waits until the broker closes the connection.
fn send(broker: &Broker, bytes: &[u8]) {
    let mut stream = TcpStream::connect(broker.address()).unwrap();
    stream.write_all(bytes).unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap_or(0), 0);
}

#[test]
fn a_request_that_closes_the_connection_is_logged_once() {
    let mut broker = start_broker();
    for _ in 0..3 {
        send(&broker, &[0, 0, 0, 10, 0, 2, 0, 0, 0, 0, 0, 1, 0, 0]); // ListOffsets, version 0
    }
    send(&broker, b"GET / HTTP/1.1\r\n\r\n");
    logged(&mut broker, "check that the client speaks Kafka's protocol");
    let line = logged(&mut broker, "ListOffsets version 0 is not supported, only 1-");
    assert!(line.contains("upgrade the client"), "{line}");
    assert_eq!(broker.printed().matches("ListOffsets").count(), 1);
}

#[test]
fn a_header_that_has_no_effect_is_logged() {
    let mut broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "jobs"]);
    run(at, &["queue", "create", "work", "--topic", "jobs", "--order", "priority"]);
    let mistakes = [
        ("queue.delay.ms=ten minutes", "queue.delay.ms must be"),
        ("queue.due.ms=1800000000", "queue.due.ms must be"),
        ("queue.priority=high", "queue.priority must be"),
        ("Queue_Delay=1000", "a header is ignored"),
    ];
    for (header, _) in mistakes {
        produce(at, &["jobs", "--header", header], "one\ntwo\n").success().unwrap();
    }
    run(at, &["consume", "work", "--group", "workers", "--count", "8"]);
    for (_, words) in mistakes {
        let line = logged(&mut broker, words);
        assert!(line.contains("work") && line.contains("offset"), "{line}");
        assert_eq!(broker.printed().matches(words).count(), 1);
    }
}

#[test]
fn records_that_arrive_expired_are_logged() {
    let mut broker = start_broker();
    let at = &broker.address();
    run(at, &["topic", "create", "kept", "--config", "retention.ms=-1"]);
    for topic in ["kept", "events"] {
        let record = r#"{"value": "a timestamp in seconds", "timestamp": 1800000000}"#;
        produce(at, &[topic, "--input", "json"], record).success().unwrap();
    }
    let line = logged(&mut broker, "older than the topic's retention");
    assert!(line.contains("events") && line.contains("message.timestamp.type=LogAppendTime"), "{line}");
}
