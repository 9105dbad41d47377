//! The driver for Kafka's protocol, with librdkafka.

use std::any::Any;
use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rdkafka::Offset;
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseRecord, Producer, PurgeConfig, ThreadedProducer};
use support::LIMIT;
use support::librdkafka::{Deliveries, flush, producer, reader, text};
use testkit::process::binary;

use super::{FrontEnd, Target, Writer};

const TOPIC: &str = "kafka";

pub(super) const KAFKA: Kafka = Kafka { topic: TOPIC };

/// It writes to its own topic, but can read any.
pub(super) struct Kafka {
    pub(super) topic: &'static str,
}

impl FrontEnd for Kafka {
    fn name(&self) -> &'static str {
        TOPIC
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String> {
        Ok(Box::new(producer(&to.kafka, &settings(to, &[("linger.ms", "0"), ("enable.idempotence", "false")]))))
    }

    fn read(&self, at: &Target, from: i64, values: &mut Vec<String>) -> Result<(), String> {
        let settings = settings(at, &[("enable.partition.eof", "true"), ("check.crcs", "true")]);
        let consumer = reader(&at.kafka, self.topic, 0, Offset::Offset(from), &settings);
        loop {
            // librdkafka retries after a storage error, without reporting it.
            match consumer.poll(LIMIT / 8).ok_or("no response")? {
                Ok(message) => values.push(text(&message.detach()).to_owned()),
                Err(KafkaError::PartitionEOF(_)) => return Ok(()),
                Err(error) => return Err(error.to_string()),
            }
        }
    }

    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send> {
        let mut command = Command::new(binary());
        command.args(["consume", self.topic, "--from-beginning", "--bootstrap", &at.kafka]).stdout(Stdio::piped());
        let mut consumer = Consumer(command.spawn().unwrap());
        consumer.0.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        Box::new(consumer)
    }
}

/// A process that stops when its output is not read. librdkafka would keep reading its socket.
struct Consumer(Child);

impl Drop for Consumer {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

impl Writer for ThreadedProducer<Deliveries> {
    fn write(&mut self, value: &str, limit: Duration) -> Result<(), String> {
        self.send(BaseRecord::<(), str>::to(TOPIC).partition(0).payload(value))
            .map_err(|(error, _)| error.to_string())?;
        if self.flush(limit).is_err() {
            self.purge(PurgeConfig::default().queue().inflight());
        }
        flush(self).remove(0).map(drop).map_err(|(error, _)| error.to_string())
    }
}

fn settings(target: &Target, more: &[(&'static str, &'static str)]) -> Vec<(&'static str, &'static str)> {
    let login = target.login.map(|(user, password)| {
        let protocol = ("security.protocol", "SASL_PLAINTEXT");
        [protocol, ("sasl.mechanism", "PLAIN"), ("sasl.username", user), ("sasl.password", password)]
    });
    login.iter().flatten().chain(more).copied().collect()
}
