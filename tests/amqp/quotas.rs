//! Quotas pause a connection. The test has only lower bounds on times, so a slow machine can't fail it.

use std::time::{Duration, Instant};

use support::amqp::{connect, publish_confirmed};
use support::{Program, jvm_of_tools};

use crate::{launch, with_timeout};

#[test]
fn byte_rates_delay_publishers_and_consumers() {
    // At 10,000 bytes per second, this message takes 4 s. A window of at most 2 s allows a burst of half of it.
    const BODY: &[u8] = &[b'x'; 40_000];
    const MIN_BACKOFF: Duration = Duration::from_secs(2);
    let mut broker = launch().set("quota.window.num", 2).start().unwrap();
    Program::from(jvm_of_tools())
        .args(["kafka.admin.ConfigCommand", "--bootstrap-server", &broker.address(), "--alter"])
        .args(["--entity-type", "users", "--entity-default"])
        .args(["--add-config", "producer_byte_rate=10000,consumer_byte_rate=10000"])
        .run();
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
