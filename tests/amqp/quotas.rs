//! Quotas pause a connection. The test has only lower bounds on times, so a slow machine can't fail it.

use std::time::{Duration, Instant};

use support::amqp::{connect, publish_confirmed};
use support::{Program, jvm_of_tools};
use testkit::process::Broker;

use crate::{launch, with_timeout};

/// At 10,000 bytes per second, this message takes 4 s. A window of at most 2 s allows a burst of half of it.
const BODY: &[u8] = &[b'x'; 40_000];
const MIN_BACKOFF: Duration = Duration::from_secs(2);

fn start_with_quotas(quotas: &str) -> Broker {
    let broker = launch().set("quota.window.num", 2).start().unwrap();
    Program::from(jvm_of_tools())
        .args(["org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", &broker.address(), "--alter"])
        .args(["--entity-type", "users", "--entity-default"])
        .args(["--add-config", quotas])
        .run();
    broker
}

#[test]
fn byte_rates_delay_publishers_and_consumers() {
    let mut broker = start_with_quotas("producer_byte_rate=10000,consumer_byte_rate=10000");
    with_timeout(async {
        let (mut publisher, mut consumer) = (connect(&mut broker).await, connect(&mut broker).await);
        publisher.declare("jobs", &[]).await.unwrap();
        let start = Instant::now();
        for body in [BODY, b"next"] {
            assert!(publish_confirmed(&mut publisher, "", "jobs", body).await);
        }
        assert!(start.elapsed() >= MIN_BACKOFF, "the publisher was not throttled");

        let start = Instant::now();
        consumer.consume("jobs", 1, false).await.unwrap();
        for body in [BODY, b"next"] {
            let delivery = consumer.delivery().await.unwrap();
            assert_eq!(delivery.body, body);
            consumer.ack(delivery.tag).await.unwrap();
        }
        assert!(start.elapsed() >= MIN_BACKOFF, "the consumer was not throttled");
    });
}

#[test]
fn a_byte_rate_delays_basic_get_also_on_a_new_connection() {
    let mut broker = start_with_quotas("consumer_byte_rate=10000");
    with_timeout(async {
        let mut client = connect(&mut broker).await;
        client.declare("jobs", &[]).await.unwrap();
        for body in [BODY, b"next"] {
            assert!(publish_confirmed(&mut client, "", "jobs", body).await);
        }
        let start = Instant::now();
        for _ in 0..2 {
            assert!(connect(&mut broker).await.discard_next("jobs").await.unwrap());
        }
        assert!(start.elapsed() >= MIN_BACKOFF, "the client was not throttled");
    });
}

#[test]
fn a_byte_rate_counts_messages_that_reach_no_queue() {
    let mut broker = start_with_quotas("producer_byte_rate=10000");
    with_timeout(async {
        let mut client = connect(&mut broker).await;
        let start = Instant::now();
        for body in [BODY, b"next"] {
            assert!(publish_confirmed(&mut client, "", "amq.rabbitmq.reply-to.nobody", body).await);
        }
        assert!(start.elapsed() >= MIN_BACKOFF, "the publisher was not throttled");
    });
}

#[test]
fn a_quota_for_cpu_time_delays_a_publisher() {
    // This allows 10 µs per second, which is less than one message takes. Each pause is then a whole second.
    let mut broker = start_with_quotas("request_percentage=0.001");
    with_timeout(async {
        let mut client = connect(&mut broker).await;
        let start = Instant::now();
        for _ in 0..4 {
            assert!(publish_confirmed(&mut client, "amq.fanout", "", BODY).await);
        }
        assert!(start.elapsed() >= MIN_BACKOFF, "the publisher was not throttled");
    });
}
