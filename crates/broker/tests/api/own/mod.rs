//! Starts brokers in this process, for the scenarios and for the tests in this folder, which don't run on Kafka.

#[path = "../../in_process/mod.rs"]
pub(crate) mod in_process;

use std::future::Future;
use std::net::SocketAddr;
use std::rc::Rc;

use broker::Running;
use disk::SimDisk;

use crate::support::{Stream, Target};

/// The settings of every broker in these tests. `tests/like_kafka` starts Kafka with them, too, so each must be one
/// that Kafka knows.
pub(crate) const SETTINGS: &[&str] = &[
    "group.initial.rebalance.delay.ms=0",
    "group.streams.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=2",
    // A scenario creates this topic by hand. Kafka's share groups wait forever if the number of its partitions is another.
    "share.coordinator.state.topic.num.partitions=1",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "sasl.enabled.mechanisms=SCRAM-SHA-512",
    "delegation.token.secret.key=of these tests",
];

/// The name of the listener where clients log in.
const WITH_LOGIN: &str = "SASL_PLAINTEXT";

/// The maximum number of bytes that are in flight on a connection, in each direction.
const PIPE_BYTES: usize = 1 << 20;

/// Runs a scenario on a new broker.
#[allow(dead_code, reason = "only its own tests play one by one")]
pub(crate) async fn play<F: Future<Output = ()>>(name: &str, scenario: impl FnOnce(Target) -> F) {
    scenario(new_target(name).await).await;
}

/// Starts a new broker for a scenario.
pub(crate) async fn new_target(scenario: &str) -> Target {
    target(scenario, &Rc::new(start(&SimDisk::new(0), &[]).await))
}

/// Starts a broker on `disk`, with more settings.
pub(crate) async fn start(disk: &SimDisk, settings: &[&str]) -> Running {
    let listeners = ["listeners=PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9093"];
    in_process::start(disk, &[SETTINGS, &listeners, settings].concat()).await
}

/// Returns a running broker as the target of a scenario. Topics and groups get the scenario's name.
pub(crate) fn target(name: &str, running: &Rc<Running>) -> Target {
    let name = name.replace("api::", "").replace("::tests::", "::");
    let dial = |listener: &'static str| {
        let running = running.clone();
        move || {
            let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
            running.attach_to(listener, theirs, SocketAddr::from(([127, 0, 0, 1], 1)));
            Box::pin(async { Box::new(ours) as Box<dyn Stream> }) as std::pin::Pin<Box<dyn Future<Output = _>>>
        }
    };
    Target::new(&name, 0, Rc::new(dial("PLAINTEXT")), Rc::new(dial(WITH_LOGIN)))
}
