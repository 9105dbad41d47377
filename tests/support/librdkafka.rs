//! librdkafka through the crate `rdkafka`: producers that collect their delivery reports, and consumers that read a
//! given number of messages.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rdkafka::ClientContext;
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext};
use rdkafka::error::KafkaError;
use rdkafka::message::{DeliveryResult, OwnedMessage};
use rdkafka::producer::{Producer, ProducerContext, ThreadedProducer};
use rdkafka::types::RDKafkaErrorCode;
use rdkafka::{Message, Offset, TopicPartitionList};

use crate::LIMIT;

/// Returns the common settings of all librdkafka clients in tests.
pub fn config(address: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", address);
    // Tests restart brokers. With the default pause of up to 10 s, they would mostly wait.
    config.set("reconnect.backoff.ms", "20").set("reconnect.backoff.max.ms", "200");
    config
}

/// Creates a topic, or panics with the broker's error.
#[track_caller]
pub fn create_topic(address: &str, topic: &str, partitions: i32, settings: &[(&str, &str)]) {
    try_create_topic(address, topic, partitions, settings).unwrap_or_else(|error| panic!("{topic}: {error}"));
}

/// Creates a topic with several replicas, or panics with the broker's error.
#[track_caller]
pub fn create_replicated_topic(address: &str, topic: &str, partitions: i32, replicas: i32) {
    let created = try_create(address, &NewTopic::new(topic, partitions, TopicReplication::Fixed(replicas)));
    created.unwrap_or_else(|error| panic!("{topic}: {error}"));
}

/// Creates a topic with one partition on these brokers, or panics with the broker's error.
#[track_caller]
pub fn create_topic_on(address: &str, topic: &str, brokers: &[i32]) {
    let created = try_create(address, &NewTopic::new(topic, 1, TopicReplication::Variable(&[brokers])));
    created.unwrap_or_else(|error| panic!("{topic}: {error}"));
}

/// Creates a topic.
///
/// # Errors
/// Returns the broker's error.
pub fn try_create_topic(
    address: &str,
    topic: &str,
    partitions: i32,
    settings: &[(&str, &str)],
) -> Result<(), RDKafkaErrorCode> {
    let wanted = NewTopic::new(topic, partitions, TopicReplication::Fixed(1));
    try_create(address, &settings.iter().fold(wanted, |wanted, (key, value)| wanted.set(key, value)))
}

fn try_create(address: &str, wanted: &NewTopic<'_>) -> Result<(), RDKafkaErrorCode> {
    let admin: AdminClient<DefaultClientContext> = config(address).create().expect("the settings are librdkafka's own");
    let answers = futures::executor::block_on(admin.create_topics([wanted], &AdminOptions::new()));
    let mut answers = answers.unwrap_or_else(|error| panic!("{error}"));
    answers.pop().expect("one answer for one topic").map(drop).map_err(|(_, code)| code)
}

/// The result of a send: the message with its partition and offset, or the error.
pub type Delivery = Result<OwnedMessage, (KafkaError, OwnedMessage)>;

/// Collects the result of each send.
#[derive(Debug, Default)]
pub struct Deliveries(Mutex<Vec<Delivery>>);

impl ClientContext for Deliveries {}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        let owned = match result {
            Ok(message) => Ok(message.detach()),
            Err((error, message)) => Err((error.clone(), message.detach())),
        };
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(owned);
    }
}

/// Creates a producer that collects its delivery reports.
#[track_caller]
pub fn producer(address: &str, settings: &[(&str, &str)]) -> ThreadedProducer<Deliveries> {
    let mut config = config(address);
    for (key, value) in settings {
        config.set(*key, *value);
    }
    config.create_with_context(Deliveries::default()).unwrap_or_else(|error| panic!("{error}"))
}

/// Waits until all sends have a result. Returns the results in the order of their arrival.
#[track_caller]
pub fn flush(producer: &ThreadedProducer<Deliveries>) -> Vec<Delivery> {
    producer.flush(LIMIT).unwrap_or_else(|error| panic!("{error}"));
    std::mem::take(&mut *producer.context().0.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Does the same as [`flush`], but all messages must be acknowledged. Returns them with their offsets.
#[track_caller]
pub fn acknowledged(producer: &ThreadedProducer<Deliveries>) -> Vec<OwnedMessage> {
    flush(producer).into_iter().map(|delivery| delivery.unwrap_or_else(|(error, _)| panic!("{error}"))).collect()
}

/// Creates a consumer of one partition, which starts at `offset` and has no group.
#[track_caller]
pub fn reader(address: &str, topic: &str, partition: i32, offset: Offset, settings: &[(&str, &str)]) -> BaseConsumer {
    let mut config = config(address);
    config.set("group.id", "none").set("enable.auto.commit", "false");
    for (key, value) in settings {
        config.set(*key, *value);
    }
    let consumer: BaseConsumer = config.create().unwrap_or_else(|error| panic!("{error}"));
    let mut assignment = TopicPartitionList::new();
    assignment.add_partition_offset(topic, partition, offset).expect("a plain offset");
    consumer.assign(&assignment).unwrap_or_else(|error| panic!("{error}"));
    consumer
}

/// Returns the next `count` messages. Panics on an error, or after [`LIMIT`].
#[track_caller]
pub fn read_messages<C: ConsumerContext>(consumer: &BaseConsumer<C>, count: usize) -> Vec<OwnedMessage> {
    let mut messages = Vec::new();
    let deadline = Instant::now() + LIMIT;
    while messages.len() < count {
        assert!(Instant::now() < deadline, "{} of {count} messages after {LIMIT:?}", messages.len());
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(message)) => messages.push(message.detach()),
            Some(Err(error)) => panic!("{error}"),
            None => {}
        }
    }
    messages
}

/// Returns a message's value as text.
pub fn text(message: &OwnedMessage) -> &str {
    message.payload_view::<str>().map_or("", |text| text.expect("tests send text"))
}
