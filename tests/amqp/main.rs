//! RabbitMQ's clients against the real binary.
//!
//! | module | tests |
//! |---|---|
//! | `like_rabbitmq` | the scenarios of `python/scenarios` on Tidelog and on RabbitMQ, compared line by line |
//! | `suites` | the integration tests that ship with amqp091-go and kombu |
//! | `programs` | amqplib, Celery, Spring AMQP, Kafka clients on the same queue, management and security |
//! | `failures` | killed brokers, and a consumer that stops reading |
//! | `guarantees` | new bindings on a frozen broker, dropped messages, and full memory |
//! | `quotas` | the byte rates of a user |

mod failures;
mod guarantees;
mod like_rabbitmq;
mod programs;
mod quotas;
mod suites;

use std::path::Path;

use support::{LIMIT, Program};
use testkit::process::{Broker, Launch, require};

/// Returns the options of a broker whose AMQP and HTTP ports the system chooses.
fn launch() -> Launch {
    Broker::launch().set("amqp", "127.0.0.1:0").http(Some("127.0.0.1:0"))
}

/// Returns a program of `python/`, for the server at a URL.
fn python(script: &str, url: &str) -> Program {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("amqp/python").join(script);
    Program::new(require::tool("python").join("bin/python")).arg(script).env("AMQP_URL", url)
}

/// Runs a test that would otherwise wait forever for a missing message.
fn with_timeout(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async { tokio::time::timeout(LIMIT, test).await }).unwrap();
}
