//! The guarantees that only AMQP needs. `tests/faults/guarantees` has those of all protocols.

use std::time::Duration;

use rustix::process::Signal;
use support::amqp::{connect, publish_confirmed};
use support::{LIMIT, Program};
use testkit::amqp::{Argument, Event};
use testkit::process::{Broker, Cluster, binary};
use tokio::time::timeout;

use crate::{launch, with_timeout};

#[test]
fn a_broker_that_was_frozen_confirms_no_message_by_old_bindings() {
    with_timeout(async {
        let mut cluster = Cluster::start_as(&vec![launch(); 3]).unwrap();
        let mut stale = connect(cluster.broker(3)).await;
        let mut other = connect(cluster.broker(1)).await;
        other.declare_exclusive("jobs").await.unwrap();

        cluster.broker(3).process().signal(Signal::STOP).unwrap();
        other.bind_to_fanout("jobs").await.unwrap(); // returns when the others have given up on broker 3
        stale.publish("amq.fanout", "", 0, b"after the binding").await.unwrap();
        cluster.broker(3).process().signal(Signal::CONT).unwrap();

        match stale.next().await {
            Ok(Event::Confirm { is_stored: true, .. }) => assert_eq!(other.count("jobs").await.unwrap(), 1),
            Ok(_) => panic!("neither a confirm nor an error"),
            Err(error) => assert!(error.to_string().contains("CONNECTION_FORCED"), "{error}"),
        }
    });
}

fn wait_for_drop(broker: &mut Broker, subject: &str, reason: &str) {
    let details = format!(r#"{subject} vhost="/" count=1 reason="{reason}""#);
    let is_report = |line: &str| (line.contains("messages were dropped") && line.contains(&details)).then_some(());
    broker.process().wait_for_line(&format!("log {details}"), LIMIT, is_report).unwrap();
}

#[test]
fn a_nack_uses_up_no_delivery_and_each_dropped_message_is_logged() {
    with_timeout(async {
        let mut broker = launch().env("TIDELOG_LOG", "warn,queues=info").start().unwrap();
        let mut client = connect(&mut broker).await;
        client.declare("jobs", &[("x-queue-type", Argument::Text("quorum"))]).await.unwrap();
        assert!(publish_confirmed(&mut client, "", "jobs", b"job").await);
        for delivery in 0..71 {
            let job = client.get("jobs").await.unwrap().unwrap();
            assert_eq!(job.is_redelivered, delivery > 0);
            if delivery < 50 { client.nack(job.tag).await } else { client.reject(job.tag, true).await }.unwrap();
        }
        assert_eq!(client.count("jobs").await.unwrap(), 0);
        wait_for_drop(&mut broker, r#"queue="jobs""#, "delivery_limit");

        let unbound = [("x-message-ttl", Argument::Int(0)), ("x-dead-letter-exchange", Argument::Text("amq.direct"))];
        client.declare("short", &unbound).await.unwrap();
        assert!(publish_confirmed(&mut client, "", "short", b"job").await);
        wait_for_drop(&mut broker, r#"queue="short""#, "expired");
        assert!(publish_confirmed(&mut client, "amq.topic", "nobody", b"news").await);
        wait_for_drop(&mut broker, r#"exchange="amq.topic""#, "unroutable");
    });
}

#[test]
fn an_exclusive_queue_beyond_its_memory_uses_the_disk_and_then_blocks_its_publisher() {
    with_timeout(async {
        // One queue gets 2 MiB of memory, and 32 MiB of disk.
        let mut broker = launch().set("memory.limit.bytes", 128 << 20).start().unwrap();
        let (mut owner, mut publisher) = (connect(&mut broker).await, connect(&mut broker).await);
        owner.declare_exclusive("private").await.unwrap();
        let body = |number: u8| vec![number; 1_000_000];
        let mut last = 0;
        while publish_confirmed(&mut publisher, "", "private", &body(last)).await {
            last += 1;
        }
        assert!((30..40).contains(&last), "{last} messages were stored");

        owner.consume("private", 1, false).await.unwrap();
        for number in 0..=last {
            let delivery = owner.delivery().await.unwrap();
            assert!(delivery.body == body(number), "message {number} differs");
            owner.ack(delivery.tag).await.unwrap();
        }
        assert!(matches!(publisher.next().await.unwrap(), Event::Confirm { is_stored: true, .. }));
        while std::fs::read_dir(broker.data_dir().join("spill")).unwrap().next().is_some() {
            owner.count("private").await.unwrap();
        }
    });
}

#[test]
fn publishers_that_exceed_the_memory_for_buffers_take_turns_and_lose_nothing() {
    with_timeout(async {
        // The buffers get 4 MiB, which is less than one message.
        let mut broker = launch().set("memory.limit.bytes", 128 << 20).start().unwrap();
        let mut publishers = Vec::new();
        for _ in 0..8 {
            publishers.push(connect(&mut broker).await);
        }
        publishers[0].declare("jobs", &[]).await.unwrap();
        let body = vec![0; 5 << 20];
        let publish = publishers.iter_mut().map(async |publisher| {
            publisher.publish("", "jobs", 0, &body).await.unwrap();
            loop {
                match publisher.next().await.unwrap() {
                    Event::Blocked(_) => {} // it has waited for its turn for 2 s
                    event => break matches!(event, Event::Confirm { is_stored: true, .. }),
                }
            }
        });
        assert_eq!(futures::future::join_all(publish).await, [true; 8]);

        // These messages have more copies than the buffers hold, and their publisher leaves without waiting.
        let mut owner = connect(&mut broker).await;
        for queue in (0..100).map(|number| number.to_string()) {
            owner.declare_exclusive(&queue).await.unwrap();
            owner.bind_to_fanout(&queue).await.unwrap();
        }
        let stream = tokio::net::TcpStream::connect(broker.amqp_address().unwrap()).await.unwrap();
        let mut hasty = support::amqp::Client::open(stream).await.unwrap();
        for _ in 0..500 {
            hasty.publish("amq.fanout", "", 0, b"news").await.unwrap();
        }
        drop(hasty);
        while owner.count("99").await.unwrap() < 500 {}
    });
}

#[test]
fn unfinished_messages_keep_no_other_publisher_waiting_for_long() {
    with_timeout(async {
        // The buffers get 4 MiB.
        let mut broker = launch().set("memory.limit.bytes", 128 << 20).start().unwrap();
        let mut publisher = connect(&mut broker).await;
        let stream = tokio::net::TcpStream::connect(broker.amqp_address().unwrap()).await.unwrap();
        let mut idle = support::amqp::Client::open(stream).await.unwrap();
        publisher.declare("jobs", &[]).await.unwrap();
        idle.enable_transactions().await.unwrap();
        idle.publish("", "jobs", 0, &vec![0; 9 << 20]).await.unwrap();
        idle.count("jobs").await.unwrap();

        publisher.publish("", "jobs", 0, &vec![0; 1 << 20]).await.unwrap();
        while !matches!(publisher.next().await.unwrap(), Event::Confirm { is_stored: true, .. }) {}
        let error = idle.commit().await.unwrap_err().to_string();
        assert!(error.contains("RESOURCE_ERROR") && error.contains("other clients wait"), "{error}");
        assert_eq!(publisher.count("jobs").await.unwrap(), 1);
    });
}

#[test]
fn a_held_record_of_a_queue_for_kafka_clients_is_marked_as_redelivered_after_a_kill() {
    with_timeout(async {
        let mut broker = launch().start().unwrap();
        for command in [&["queue", "create", "jobs"][..], &["queue", "send", "jobs", "held", "new"]] {
            Program::new(binary()).args(command).args(["--bootstrap", &broker.address()]).run();
        }
        let mut client = connect(&mut broker).await;
        assert!(!client.get("jobs").await.unwrap().unwrap().is_redelivered);
        broker.kill().unwrap();
        broker.restart().unwrap();
        let mut client = connect(&mut broker).await;
        for (body, is_redelivered) in [("held", true), ("new", false)] {
            let delivery = client.get("jobs").await.unwrap().unwrap();
            assert_eq!((&delivery.body[..], delivery.is_redelivered), (body.as_bytes(), is_redelivered));
        }
    });
}

#[test]
fn a_blocked_publisher_without_heartbeats_loses_its_exclusive_queue_when_it_dies() {
    with_timeout(async {
        // One queue gets 2 MiB of memory, and 32 MiB of disk.
        let mut broker = launch().set("memory.limit.bytes", 128 << 20).start().unwrap();
        let mut blocked = connect(&mut broker).await;
        blocked.declare_exclusive("private").await.unwrap();
        while publish_confirmed(&mut blocked, "", "private", &vec![0; 1 << 20]).await {}
        // A write stalls once the broker has stopped reading, so the broker can't see the end of the stream.
        let body = vec![0; 1 << 20];
        while timeout(Duration::from_secs(1), blocked.publish("", "private", 0, &body)).await.is_ok() {}
        drop(blocked);
        while connect(&mut broker).await.declare_exclusive("private").await.is_err() {}
    });
}
