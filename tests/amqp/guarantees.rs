//! The guarantees that the broker's services give every protocol. `tests/faults/bucket/amqp.rs` has those of the backup.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use support::amqp::{Client, connect};
use testkit::amqp::Event;
use testkit::process::Cluster;
use tokio::net::TcpStream;

use crate::{launch, with_timeout};

#[test]
fn a_wrong_password_is_rejected_only_after_the_login_delay() {
    with_timeout(async {
        const DELAY: Duration = Duration::from_secs(1);
        let launch = launch().set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT");
        let launch = launch.set("sasl.enabled.mechanisms", "SCRAM-SHA-256");
        let mut broker = launch.set("connection.failed.authentication.delay.ms", DELAY.as_millis()).start().unwrap();
        let stream = TcpStream::connect(broker.amqp_address().unwrap()).await.unwrap();

        let begun = Instant::now();
        let error = Client::open(stream).await.err().unwrap();
        assert!(error.to_string().contains("ACCESS_REFUSED"), "{error}");
        assert!(begun.elapsed() >= DELAY, "rejected after {:?}", begun.elapsed());
    });
}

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
