//! Redis clients against the real binary.
//!
//! | module | tests |
//! |---|---|
//! | `like_redis` | random commands, whose replies must be those of a real Redis |
//! | `blocking` | clients that wait, and that leave meanwhile |
//! | `limits` | stacks, bad requests, and lists that nobody uses |
//! | `failures` | killed brokers |
//! | `programs` | ioredis, redis-py, FastStream, redis-cli, other protocols, security; their linters |

mod blocking;
mod failures;
mod like_redis;
mod limits;
mod programs;

use std::time::{Duration, Instant};

use support::redis::Client;
use support::{LIMIT, Program};
use testkit::process::{Broker, Launch, binary};

fn launch() -> Launch {
    Broker::launch().set("redis", "127.0.0.1:0").set("amqp", "127.0.0.1:0").set("sqs", "127.0.0.1:0")
}

fn connect(broker: &mut Broker) -> Client {
    Client::connect(&broker.redis_address().unwrap()).unwrap()
}

#[track_caller]
fn tidelog(broker: &Broker, line: &str) -> String {
    Program::new(binary()).args(line.split(' ')).env("TIDELOG_BOOTSTRAP", &broker.address()).run()
}

#[track_caller]
fn wait_until(what: &str, mut is_reached: impl FnMut() -> bool) {
    let deadline = Instant::now() + LIMIT;
    while !is_reached() {
        assert!(Instant::now() < deadline, "timeout while waiting for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
