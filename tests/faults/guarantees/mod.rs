//! The guarantees of the services. Each test is one scenario, which runs through all front ends at the same time.
//!
//! A new protocol implements [`FrontEnd`], and is added to [`FRONT_ENDS`].
//!
//! | module | subject |
//! |---|---|
//! | `durability` | killed, frozen, cut-off and fenced brokers; full disks; restores |
//! | `failures` | each row of the table of failures in `docs/guarantees.md`, in a cluster |
//! | `reading` | corrupt batches, an unreachable bucket, clients that stop reading or vanish |
//! | `access` | passwords, ACLs, the audit log, quotas |
//! | `kafka`, `http`, `amqp`, `sqs`, `redis` | the drivers |

mod access;
mod amqp;
mod durability;
mod failures;
mod http;
mod kafka;
mod reading;
mod redis;
mod sqs;

use std::any::Any;
use std::time::Duration;

use support::LIMIT;
use testkit::process::{Broker, Launch};

use crate::bucket::command;

const FRONT_ENDS: [&dyn FrontEnd; 7] =
    [&kafka::KAFKA, &http::Records, &amqp::Amqp, &amqp::Relayed, &http::Management, &sqs::Sqs, &redis::Redis];

/// The time for which a client waits for a confirmation that must not come.
const SHORT_WAIT: Duration = Duration::from_secs(3);

/// The driver of a protocol. It keeps values in the topic or the queue with its own name.
trait FrontEnd: Sync {
    fn name(&self) -> &'static str;

    /// Returns false if it keeps each value as a definition, and not as a record.
    fn has_records(&self) -> bool {
        true
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String>;

    /// Reads the values in their order, without removing any. It may omit those before the offset `from`.
    fn read(&self, at: &Target, from: i64, values: &mut Vec<String>) -> Result<(), String>;

    /// Asks for all values, and takes none from the socket until the result is dropped.
    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send>;
}

/// An open connection.
trait Writer: Send {
    /// Succeeds only if the broker confirms the value in time.
    fn write(&mut self, value: &str, limit: Duration) -> Result<(), String>;
}

/// The addresses of a broker, and the password and the access key of a user.
#[derive(Clone)]
struct Target {
    kafka: String,
    http: String,
    amqp: String,
    login: Option<(&'static str, &'static str)>,
    sqs: String,
    redis: String,
    key: Option<(String, String)>,
}

impl Target {
    fn of(broker: &mut Broker) -> Self {
        let http = broker.url("http").unwrap().replace("http://", "");
        Target {
            kafka: broker.address(),
            http,
            amqp: broker.amqp_address().unwrap(),
            login: None,
            sqs: broker.sqs_address().unwrap(),
            redis: broker.redis_address().unwrap(),
            key: None,
        }
    }
}

/// A front end with a connection, and the values that were confirmed on it.
struct Client {
    front_end: &'static dyn FrontEnd,
    writer: Box<dyn Writer>,
    confirmed: Vec<String>,
}

impl Client {
    fn try_write(&mut self, value: &str, limit: Duration) -> Result<(), String> {
        self.writer.write(value, limit).map(|()| self.confirmed.push(value.to_owned()))
    }

    fn write(&mut self, value: &str) {
        self.try_write(value, LIMIT).unwrap();
    }

    /// Checks that a write is not confirmed, and returns the reason.
    fn fail_to_write(&mut self, value: &str) -> String {
        self.try_write(value, SHORT_WAIT).expect_err(value)
    }

    fn read(&self, at: &Target) -> Result<Vec<String>, String> {
        let mut values = Vec::new();
        self.front_end.read(at, 0, &mut values).map(|()| values)
    }

    /// Checks that a broker has each confirmed value once, in order. It may also have unconfirmed ones.
    fn check(&self, at: &Target) {
        let mut values = self.read(at).unwrap();
        values.retain(|value| self.confirmed.contains(value));
        assert!(
            values == self.confirmed,
            "{} of {} confirmed values, or another order",
            values.len(),
            self.confirmed.len()
        );
    }
}

fn with_all_ports(launch: Launch) -> Launch {
    launch.set("amqp", "127.0.0.1:0").set("sqs", "127.0.0.1:0").set("redis", "127.0.0.1:0").http(Some("127.0.0.1:0"))
}

/// Creates the topics of all front ends, with more arguments for `tidelog topic create`.
fn create_topics(broker: &Broker, arguments: &str) {
    command(broker, format!("topic create {} --partitions 1 {arguments}", names().join(" ")).trim_end()).run();
}

/// Does the same, and creates the queue that no front end can declare.
fn prepare(broker: &Broker, arguments: &str) {
    create_topics(broker, arguments);
    command(broker, amqp::CREATE_RELAYED_QUEUE).run();
}

fn names() -> Vec<&'static str> {
    FRONT_ENDS.iter().map(|front_end| front_end.name()).collect()
}

fn connect_all(to: &Target) -> Vec<Client> {
    let connect = |front_end: &'static dyn FrontEnd| {
        let writer = front_end.connect(to).unwrap_or_else(|error| panic!("{}: {error}", front_end.name()));
        Client { front_end, writer, confirmed: Vec::new() }
    };
    FRONT_ENDS.map(connect).into()
}

/// Runs a step for all clients concurrently. The thread that fails has the name of its front end.
fn each(clients: &mut [Client], step: impl Fn(&mut Client) + Sync) {
    std::thread::scope(|scope| {
        for client in clients {
            let thread = std::thread::Builder::new().name(client.front_end.name().to_owned());
            thread.spawn_scoped(scope, || step(client)).unwrap();
        }
    });
}
