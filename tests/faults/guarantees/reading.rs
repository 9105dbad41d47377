//! A read is complete or fails. Neither a bad record nor a bad client stops anything else.

use std::fs;
use std::net::{SocketAddr, TcpStream};

use support::Program;
use testkit::process::binary;

use super::*;
use crate::bucket::{Nas, wait_for_problem, wait_until, wait_until_released};
use crate::kit::files::{flip, named, position_of};

/// Returns the clients of the front ends with records, which have written these values.
fn write_records(broker: &mut Broker, values: &[String]) -> Vec<Client> {
    let mut clients = connect_all(&Target::of(broker));
    clients.retain(|client| client.front_end.has_records());
    each(&mut clients, |client| values.iter().for_each(|value| client.write(value)));
    clients
}

/// Checks that a read of everything fails, and that the last value can be read all the same.
fn read_around_failure(clients: &mut [Client], at: &Target) {
    each(clients, |client| {
        let mut values = Vec::new();
        assert!(client.front_end.read(at, 0, &mut values).is_err(), "{} values were read", values.len());
        let last = client.confirmed.len() - 1;
        client.front_end.read(at, last as i64, &mut values).ok();
        assert!(values.iter().all(|value| client.confirmed.contains(value)), "{values:?}");
        assert!(values.contains(&client.confirmed[last]), "{values:?}");
    });
}

/// Returns a broker and its clients. The second of the three values of each client is corrupt.
fn with_corrupt_batches() -> (Broker, Vec<Client>) {
    let mut broker = with_all_ports(Broker::launch()).start().unwrap();
    prepare(&broker, "");
    let clients = write_records(&mut broker, &["first", "to be corrupted", "last"].map(str::to_owned));
    broker.stop().unwrap();
    for client in &clients {
        let segment = named(&broker.data_dir().join("topics").join(client.front_end.name()), ".log").remove(0);
        flip(&segment, position_of(&segment, b"to be corrupted").unwrap());
    }
    broker.restart().unwrap();
    (broker, clients)
}

#[test]
fn a_corrupt_batch_is_reported_and_the_other_values_are_served() {
    let (mut broker, mut clients) = with_corrupt_batches();
    let target = Target::of(&mut broker);
    read_around_failure(&mut clients, &target);
    wait_for_problem(&broker, "are corrupt on this broker");

    let consume = |topic| command(&broker, &format!("consume {topic} --from-beginning --timeout 1s")).finish().stderr;
    for error in ["kafka", "amqp"].map(consume) {
        assert!(error.contains("the batch at offset 1 is corrupt; see `tidelog cluster status`"), "{error}");
    }

    let error = amqp::Amqp.read(&target, 0, &mut Vec::new()).unwrap_err();
    assert!(error.contains("can't be read") && error.contains(".log"), "{error}");
    assert!(command(&broker, "queue describe amqp").run().contains("1 of the ready messages can't be read"));
    for line in ["queue replay amqp --from start --yes", "queue purge amqp --yes", "queue delete amqp --yes"] {
        command(&broker, line).run();
    }
}

#[test]
fn all_front_ends_read_past_a_corrupt_batch_once_its_loss_is_accepted() {
    let (mut broker, mut clients) = with_corrupt_batches();
    let target = Target::of(&mut broker);
    for client in &clients {
        let name = client.front_end.name();
        let _reader = command(&broker, &format!("consume {name} --from-beginning")).spawn();
        let accept = || command(&broker, &format!("topic accept-loss {name} --partition 0")).finish();
        wait_until("the accepted loss", || accept().stdout == "0\t1\t1\n");
    }
    each(&mut clients, |client| {
        let mut values = Vec::new();
        client.front_end.read(&target, 0, &mut values).unwrap();
        assert_eq!(values, ["first", "last"]);
    });
    command(&broker, "cluster status").run();
}

#[test]
fn a_queue_for_kafka_clients_delivers_past_a_corrupt_batch_and_keeps_it() {
    let mut broker = Broker::launch().start().unwrap();
    command(&broker, "queue create jobs").run();
    for value in ["first", "to-be-corrupted", "last"] {
        command(&broker, &format!("queue send jobs {value}")).run();
    }
    broker.stop().unwrap();
    let segment = named(&broker.data_dir().join("topics").join("jobs-messages"), ".log").remove(0);
    flip(&segment, position_of(&segment, b"to-be-corrupted").unwrap());
    broker.restart().unwrap();
    assert_eq!(command(&broker, "queue receive jobs --count 2 --wait 1m").run(), "first\nlast\n");
    wait_for_problem(&broker, "jobs-messages-0");
    let described = command(&broker, "queue describe jobs").run();
    assert!(described.contains("offset 1 can't be read"), "{described}");
    assert!(described.contains("ready\t1") || described.contains("delayed\t1"), "{described}");
    // Now the log knows of the corruption, and fails the read.
    broker.process().wait_for_lines("these offsets are not served", 1, LIMIT).unwrap();
    command(&broker, "queue replay jobs --from start").run();
    assert_eq!(command(&broker, "queue receive jobs --count 3").run(), "first\nlast\n");
    assert!(command(&broker, "queue describe jobs").run().contains("offset 1 can't be read"));

    assert_eq!(command(&broker, "topic accept-loss jobs-messages --partition 0").run(), "0\t1\t1\n");
    command(&broker, "queue replay jobs --from start").run();
    assert_eq!(command(&broker, "queue receive jobs --count 3").run(), "first\nlast\n");
    let described = command(&broker, "queue describe jobs").run();
    assert!(described.contains("ready\t0") && !described.contains("can't be read"), "{described}");
}

#[test]
fn a_record_that_was_overtaken_while_it_was_corrupt_keeps_its_delay_and_its_priority() {
    let mut broker = Broker::launch().start().unwrap();
    command(&broker, "queue create jobs --order priority").run();
    for message in ["delayed --delay 1h", "ordinary", "urgent --header queue.priority=9", "intact"] {
        command(&broker, &format!("queue send jobs {message}")).run();
    }
    broker.stop().unwrap();
    let segment = named(&broker.data_dir().join("topics").join("jobs-messages"), ".log").remove(0);
    let positions =
        ["queue.delay.ms", "ordinary", "queue.priority"].map(|it| position_of(&segment, it.as_bytes()).unwrap());
    positions.iter().for_each(|position| flip(&segment, *position));
    broker.restart().unwrap();
    assert_eq!(command(&broker, "queue receive jobs --wait 1m").run(), "intact\n");

    broker.stop().unwrap();
    positions.iter().for_each(|position| flip(&segment, *position));
    broker.restart().unwrap();
    wait_until("the end of the backoff", || command(&broker, "queue describe jobs").run().contains("ready\t3"));
    assert_eq!(command(&broker, "queue receive jobs --count 3").run(), "urgent\nordinary\n");
    assert!(command(&broker, "queue describe jobs").run().contains("delayed\t1"));
}

#[test]
fn a_redrive_moves_the_dead_letters_before_a_corrupt_one_and_says_how_to_continue() {
    let mut broker = Broker::launch().start().unwrap();
    command(&broker, "queue create jobs --attempts 2 --backoff 0s").run();
    let mut worker =
        Program::new(binary()).args(["queue", "work", "jobs", "--bootstrap", &broker.address(), "--", "false"]).spawn();
    for (count, value) in (1..).zip(["first", "to-be-corrupted", "last"]) {
        command(&broker, &format!("queue send jobs {value}")).run();
        wait_until("a dead letter", || {
            command(&broker, "queue describe jobs").run().contains(&format!("dead\t{count}"))
        });
    }
    worker.kill().unwrap();
    broker.stop().unwrap();
    let segment = named(&broker.data_dir().join("topics").join("jobs-dead"), ".log").remove(0);
    flip(&segment, position_of(&segment, b"to-be-corrupted").unwrap());
    broker.restart().unwrap();
    let error = command(&broker, "queue redrive jobs --timeout 3s").spawn().finish(LIMIT).unwrap().stderr;
    assert_eq!(command(&broker, "queue receive jobs --count 9").run(), "first\n");
    let advice = error.rsplit_once("`tidelog ").unwrap().1.trim_end().trim_end_matches('`');
    command(&broker, advice).run();
    command(&broker, "queue redrive jobs").run();
    assert_eq!(command(&broker, "queue receive jobs --count 9").run(), "last\n");
}

#[test]
fn an_unreachable_bucket_is_reported_and_its_values_come_back_with_it() {
    let nas = Nas::new();
    let mut broker = with_all_ports(nas.launch()).start().unwrap();
    prepare(&broker, "--set remote.storage.enable=true --set local.retention.ms=1 --set internal.segment.bytes=1024");
    let values: Vec<String> = (0..4).map(|number| number.to_string().repeat(700)).collect();
    let mut clients = write_records(&mut broker, &values);
    clients.iter().for_each(|client| wait_until_released(&broker, client.front_end.name()));
    broker.stop().unwrap();
    let [segments, hidden] = ["topics", "hidden"].map(|name| nas.path().join(name));
    fs::rename(&segments, &hidden).unwrap();
    broker.restart().unwrap(); // without its caches

    let target = Target::of(&mut broker);
    read_around_failure(&mut clients, &target);
    wait_for_problem(&broker, "can't be read");
    fs::rename(&hidden, &segments).unwrap();
    each(&mut clients, |client| wait_until("all values", || client.read(&target).is_ok_and(|read| read == values)));
}

#[test]
fn a_client_that_stops_reading_blocks_nobody_and_loses_nothing() {
    let mut broker = with_all_ports(Broker::launch()).start().unwrap();
    prepare(&broker, "");
    let target = Target::of(&mut broker);
    let large: Vec<String> = (0..40).map(|number| format!("{number}{}", "x".repeat(500_000))).collect();
    each(&mut write_records(&mut broker, &large), |client| {
        let stalled = client.front_end.begin_reading(&target);
        // A stalled consumer of a queue still takes messages until its socket is full.
        wait_until("a new value", || {
            client.write("more");
            client.read(&target).unwrap().last().is_some_and(|last| last == "more")
        });
        drop(stalled);
        wait_until("all values", || client.read(&target).unwrap() == client.confirmed);
    });
}

/// A machine that vanishes closes no socket, so only TCP keepalive ends its connections.
#[test]
fn every_port_probes_its_silent_clients() {
    let mut broker = with_all_ports(Broker::launch()).start().unwrap();
    let Target { kafka, http, amqp, sqs, redis, .. } = Target::of(&mut broker);
    for address in [kafka, http, amqp, sqs, redis] {
        let client = TcpStream::connect(&address).unwrap();
        let port = |address: SocketAddr| format!(":{:04X}", address.port());
        let ends = [client.peer_addr().unwrap(), client.local_addr().unwrap()].map(port);
        let has_timer = |line: &str| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            fields[1].ends_with(&ends[0]) && fields[2].ends_with(&ends[1]) && fields[5].starts_with("02:")
        };
        wait_until(&address, || fs::read_to_string("/proc/net/tcp").unwrap().lines().any(has_timer));
    }
}
