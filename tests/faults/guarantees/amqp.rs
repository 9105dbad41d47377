//! The drivers for AMQP.

use std::any::Any;
use std::io;
use std::time::Duration;

use support::LIMIT;
use support::amqp::Client;
use testkit::amqp::Event;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};

use super::kafka::Kafka;
use super::{FrontEnd, Target, Writer};

const QUEUE: &str = "amqp";

pub(super) const CREATE_RELAYED_QUEUE: &str = "queue create relayed-queue --topic relayed";
const SOURCE: Kafka = Kafka { topic: "relayed" };

pub(super) struct Amqp;

/// Publishes to a queue from `tidelog queue create`. It reads that queue's topic, because a delivery would use up an attempt.
pub(super) struct Relayed;

struct Connection {
    client: Client,
    runtime: Runtime,
    queue: &'static str,
    published: u64,
}

impl Connection {
    fn open(to: &Target) -> Result<Self, String> {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let (user, password) = to.login.unwrap_or_default();
        let open = async { Client::open_as(TcpStream::connect(&to.amqp).await?, user, password, "/").await };
        Ok(Connection { client: run(&runtime, LIMIT, open)?, runtime, queue: QUEUE, published: 0 })
    }
}

impl FrontEnd for Amqp {
    fn name(&self) -> &'static str {
        QUEUE
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String> {
        let mut it = Connection::open(to)?;
        run(&it.runtime, LIMIT, it.client.declare(QUEUE, &[]))?;
        run(&it.runtime, LIMIT, it.client.enable_confirms())?;
        Ok(Box::new(it))
    }

    fn read(&self, at: &Target, _: i64, values: &mut Vec<String>) -> Result<(), String> {
        let Connection { mut client, runtime, .. } = Connection::open(at)?;
        while let Some(delivery) = run(&runtime, LIMIT, client.get(QUEUE))? {
            values.push(String::from_utf8(delivery.body.into()).unwrap());
        }
        run(&runtime, LIMIT, client.close())
    }

    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send> {
        let mut it = Connection::open(at).unwrap();
        run(&it.runtime, LIMIT, it.client.consume(QUEUE, 0, false)).unwrap();
        run(&it.runtime, LIMIT, it.client.delivery()).unwrap();
        Box::new(it)
    }
}

impl FrontEnd for Relayed {
    fn name(&self) -> &'static str {
        SOURCE.topic
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String> {
        let mut it = Connection { queue: "relayed-queue", ..Connection::open(to)? };
        run(&it.runtime, LIMIT, it.client.enable_confirms())?;
        Ok(Box::new(it))
    }

    fn read(&self, at: &Target, from: i64, values: &mut Vec<String>) -> Result<(), String> {
        SOURCE.read(at, from, values)
    }

    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send> {
        SOURCE.begin_reading(at)
    }
}

impl Writer for Connection {
    fn write(&mut self, value: &str, limit: Duration) -> Result<(), String> {
        self.published += 1;
        run(&self.runtime, limit, async {
            self.client.publish("", self.queue, 0, value.as_bytes()).await?;
            loop {
                match self.client.next().await? {
                    Event::Confirm { tag, is_stored: true, .. } if tag == self.published => return Ok(()),
                    Event::Confirm { tag, .. } if tag == self.published => return Err(io::Error::other("a nack")),
                    _ => {}
                }
            }
        })
    }
}

fn run<T>(runtime: &Runtime, limit: Duration, work: impl Future<Output = io::Result<T>>) -> Result<T, String> {
    runtime.block_on(async { tokio::time::timeout(limit, work).await? }).map_err(|error| error.to_string())
}
