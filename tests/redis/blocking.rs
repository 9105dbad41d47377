//! Clients that wait for values.

use support::redis::{Client, encode};
use testkit::process::{Broker, Cluster};

use crate::{connect, launch, tidelog, wait_until};

/// Returns a client that has begun to execute a command. The broker writes earlier replies just before it blocks.
fn blocked(broker: &mut Broker, command: &str) -> Client {
    let mut client = connect(broker);
    assert_eq!(client.ask(&format!("PING\r\n{command}")), "+PONG");
    client
}

#[test]
fn the_oldest_client_is_served_first_whether_or_not_the_queue_exists() {
    let mut broker = launch().start().unwrap();
    let mut producer = connect(&mut broker);
    for _ in 0..2 {
        let mut workers = Vec::from_iter((0..8).map(|_| blocked(&mut broker, "BRPOP other jobs jobs 0")));
        assert_eq!(producer.ask("LPUSH jobs 0 1 2 3 4 5 6 7"), ":8");
        for (number, worker) in workers.iter_mut().enumerate() {
            assert_eq!(worker.text(), format!("jobs {number}"));
        }
    }
    assert!(!tidelog(&broker, "topic list").contains("other"), "a wait has created a queue");
}

#[test]
fn a_client_that_waits_for_several_lists_takes_one_value() {
    let mut broker = launch().start().unwrap();
    let mut producers = [connect(&mut broker), connect(&mut broker)];
    for _ in 0..50 {
        let mut worker = blocked(&mut broker, "BLPOP a b 0");
        producers[0].write(b"RPUSH a 1\r\n").unwrap();
        producers[1].write(b"RPUSH b 2\r\n").unwrap();
        producers.iter_mut().for_each(|producer| assert_eq!(producer.text(), ":1"));
        let mut both = [worker.text(), worker.ask("BLPOP a b 0")];
        both.sort();
        assert_eq!(both, ["a 1", "b 2"]);
    }
}

#[test]
fn a_client_that_has_left_takes_no_value_even_with_commands_behind_the_blocked_one() {
    let mut broker = launch().start().unwrap();
    let mut producer = connect(&mut broker);
    for command in ["BRPOP jobs 0", "BRPOP jobs 0\r\nRPOP jobs", "BRPOPLPUSH jobs taken 0"].repeat(10) {
        drop(blocked(&mut broker, command));
        assert_eq!(producer.ask("LPUSH jobs a"), ":1");
        assert_eq!(producer.ask("BRPOP jobs 30"), "jobs a", "{command}");
    }
}

#[test]
fn a_client_that_sends_too_much_behind_a_blocked_command_gets_an_error_for_it() {
    let mut broker = launch().start().unwrap();
    let mut client = blocked(&mut broker, "BRPOP jobs 0");
    client.write(&encode(&["LPUSH", "jobs", &"x".repeat(2 << 20)])).unwrap();
    assert!(client.text().contains("wait behind this blocked one"));
    assert_eq!(client.text(), ":1");
}

#[test]
fn values_that_a_client_has_not_read_return_to_their_positions() {
    let mut broker = launch().start().unwrap();
    let mut producer = connect(&mut broker);
    let values = Vec::from_iter((0..20).map(|number| format!("{number}{}", "x".repeat(1 << 20))));
    values.iter().for_each(|value| drop(producer.call(&["RPUSH", "jobs", value]).unwrap()));
    assert_eq!(producer.ask("RPUSH small a"), ":1");
    let mut stalled = connect(&mut broker);
    assert_eq!(stalled.ask("LPOP small\r\nLPOP jobs 20"), "a");
    wait_until("the pop", || producer.ask("LLEN jobs") == ":0");
    drop(stalled);
    wait_until("the return", || producer.ask("LLEN jobs") == ":20");
    assert!(producer.call(&["LPOP", "jobs", "20"]).unwrap().texts() == values);
    assert_eq!(producer.ask("LLEN small"), ":0");
}

#[test]
fn a_wait_outlasts_the_deletion_of_its_queue_and_ends_without_a_reply_when_the_broker_stops() {
    let mut broker = launch().start().unwrap();
    let mut producer = connect(&mut broker);
    assert_eq!(producer.ask("LPUSH jobs a"), ":1");
    assert_eq!(producer.ask("RPOP jobs"), "a");
    let mut worker = blocked(&mut broker, "BRPOP jobs 0\r\nBRPOP jobs 0");
    tidelog(&broker, "queue delete jobs --yes");
    assert_eq!(producer.ask("LPUSH jobs b"), ":1");
    assert_eq!(worker.text(), "jobs b");
    broker.stop().unwrap();
    worker.reply().unwrap_err();
}

#[test]
fn the_pushes_of_a_client_that_has_left_are_stored() {
    let mut broker = launch().start().unwrap();
    connect(&mut broker).write(&b"RPUSH jobs a\r\n".repeat(2000)).unwrap();
    let mut client = connect(&mut broker);
    wait_until("all values", || client.ask("LLEN jobs") == ":2000");
    client.write(b"BLPOP none 0\r\nLPOP jobs\r\nRPUSH jobs b\r\n").unwrap();
    client.end_requests().unwrap();
    (0..2).for_each(|_| assert!(client.text().contains("no value was taken")));
    assert_eq!(client.text(), ":2001");
}

#[test]
fn a_client_may_send_a_long_pipeline_before_it_reads() {
    let mut broker = launch().start().unwrap();
    let mut client = connect(&mut broker);
    let text = "x".repeat(1 << 20);
    client.write(&encode(&["ECHO", &text]).repeat(40)).unwrap();
    (0..40).for_each(|_| assert!(client.text() == text));
}

#[test]
fn a_deleted_value_does_not_return_with_a_reply_that_was_not_read() {
    let mut broker = launch().start().unwrap();
    let mut client = connect(&mut broker);
    (0..2).for_each(|_| drop(client.call(&["RPUSH", "jobs", &"x".repeat(16 << 20)]).unwrap()));
    let mut stalled = connect(&mut broker);
    stalled.write(b"LPOP jobs 2\r\n").unwrap();
    wait_until("the pop", || client.ask("LLEN jobs") == ":0");
    assert_eq!(client.ask("DEL jobs"), ":0");
    drop(stalled);
    wait_until("the end of the hold", || tidelog(&broker, "queue describe jobs").contains("unacknowledged\t0"));
    assert_eq!(client.ask("LLEN jobs"), ":0");
}

#[test]
fn after_a_timeout_at_one_broker_the_value_is_either_taken_or_in_its_place_at_all() {
    let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
    let mut clients = Vec::from_iter(cluster.brokers_mut().iter_mut().map(connect));
    for round in 0..300 {
        let [waiting, pushing] = clients.get_disjoint_mut([round % 3, (round + 1) % 3]).unwrap();
        waiting.write(format!("BLPOP jobs 0.00{}\r\n", 1 + round % 7).as_bytes()).unwrap();
        assert_eq!(pushing.ask("RPUSH jobs 1 2"), ":2");
        let rest = if waiting.text() == "jobs 1" { "2" } else { "1 2" };
        assert_eq!(pushing.ask("LPOP jobs 2"), rest, "round {round}");
    }
}
