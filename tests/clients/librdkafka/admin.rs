//! The admin client: the effect and the errors of each of its calls.

use std::future::Future;

use futures::executor::block_on;
use rdkafka::admin::{
    AdminClient, AdminOptions, AlterConfig, ConfigResource, ConfigSource, NewPartitions, NewTopic, ResourceSpecifier,
    TopicReplication,
};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::producer::BaseRecord;
use rdkafka::types::RDKafkaErrorCode;
use rdkafka::{Offset, TopicPartitionList};
use support::librdkafka::{acknowledged, config, create_topic, producer, read_messages, reader};
use support::{LIMIT, TestBroker, unique};

fn admin(broker: &TestBroker) -> AdminClient<DefaultClientContext> {
    config(&broker.address()).create().unwrap()
}

fn options() -> AdminOptions {
    AdminOptions::new().request_timeout(Some(LIMIT)).operation_timeout(Some(LIMIT))
}

/// Returns the result of a call about one resource.
#[track_caller]
fn only<T, E>(call: impl Future<Output = Result<Vec<Result<T, E>>, KafkaError>>) -> Result<T, E> {
    let mut answers = block_on(call).unwrap();
    assert_eq!(answers.len(), 1);
    answers.pop().unwrap()
}

/// Creates a client for reading the broker's metadata.
fn observer(broker: &TestBroker) -> BaseConsumer {
    config(&broker.address()).set("group.id", unique("observers")).create().unwrap()
}

/// Returns the number of partitions of a topic, or 0 if it does not exist.
fn partitions(broker: &TestBroker, topic: &str) -> usize {
    let all = observer(broker).fetch_metadata(None, LIMIT).unwrap();
    all.topics().iter().find(|one| one.name() == topic).map_or(0, |one| one.partitions().len())
}

#[test]
fn librdkafka_makes_widens_and_deletes_topics() {
    let broker = TestBroker::new();
    let (admin, topic) = (admin(&broker), unique("made"));
    let wanted = NewTopic::new(&topic, 2, TopicReplication::Fixed(1)).set("retention.ms", "5000");
    only(admin.create_topics([&wanted], &options().validate_only(true))).unwrap();
    assert_eq!(partitions(&broker, &topic), 0);
    assert_eq!(only(admin.create_topics([&wanted], &options())).unwrap(), topic);
    let again = only(admin.create_topics([&wanted], &options())).unwrap_err();
    assert_eq!(again, (topic.clone(), RDKafkaErrorCode::TopicAlreadyExists));
    let placed = unique("placed");
    let placement: [&[i32]; 2] = [&[1], &[1]];
    let wanted = NewTopic::new(&placed, 2, TopicReplication::Variable(&placement));
    only(admin.create_topics([&wanted], &options())).unwrap();
    let wanted = NewTopic::new("three-copies", 1, TopicReplication::Fixed(3));
    let (_, rejected) = only(admin.create_topics([&wanted], &options())).unwrap_err();
    assert_eq!(rejected, RDKafkaErrorCode::InvalidReplicationFactor);

    only(admin.create_partitions([&NewPartitions::new(&topic, 3)], &options())).unwrap();
    let placement: [&[i32]; 1] = [&[1]];
    only(admin.create_partitions([&NewPartitions::new(&topic, 4).assign(&placement)], &options())).unwrap();
    let (_, rejected) = only(admin.create_partitions([&NewPartitions::new(&topic, 4)], &options())).unwrap_err();
    assert_eq!(rejected, RDKafkaErrorCode::InvalidPartitions);
    assert_eq!(partitions(&broker, &topic), 4);

    let answers = block_on(admin.delete_topics(&[&topic, "nobody", &placed], &options())).unwrap();
    let unknown = Err(("nobody".to_owned(), RDKafkaErrorCode::UnknownTopicOrPartition));
    assert_eq!(answers, [Ok(topic.clone()), unknown, Ok(placed)]);
    assert_eq!(partitions(&broker, &topic), 0);
}

#[test]
fn librdkafka_describes_and_replaces_settings() {
    let broker = TestBroker::new();
    let (admin, topic) = (admin(&broker), unique("set"));
    create_topic(&broker.address(), &topic, 1, &[("retention.ms", "5000"), ("cleanup.policy", "compact")]);
    let described = |resource| -> ConfigResource { only(admin.describe_configs([&resource], &options())).unwrap() };
    let of_topic = |name: &str| {
        let entries = described(ResourceSpecifier::Topic(&topic)).entries;
        let entry = entries.into_iter().find(|entry| entry.name == name).unwrap();
        (entry.value.unwrap(), entry.source, entry.is_default)
    };
    assert_eq!(of_topic("retention.ms"), ("5000".to_owned(), ConfigSource::DynamicTopic, false));
    assert_eq!(of_topic("compression.type"), ("producer".to_owned(), ConfigSource::Default, true));
    let of_broker = described(ResourceSpecifier::Broker(1));
    let entry = of_broker.get("log.segment.bytes").unwrap();
    assert_eq!((entry.value.as_deref(), entry.is_read_only), (Some("1073741824"), false));

    // This call replaces all settings of the topic.
    let change = AlterConfig::new(ResourceSpecifier::Topic(&topic)).set("retention.ms", "7000");
    only(admin.alter_configs([&change], &options())).unwrap();
    assert_eq!(of_topic("retention.ms"), ("7000".to_owned(), ConfigSource::DynamicTopic, false));
    assert_eq!(of_topic("cleanup.policy"), ("delete".to_owned(), ConfigSource::Default, true));
    let wrong = AlterConfig::new(ResourceSpecifier::Topic(&topic)).set("retention.ms", "soon");
    // The crate rdkafka 0.39 does not return the reason for a rejection, here and below.
    only(admin.alter_configs([&wrong], &options())).unwrap();
    assert_eq!(of_topic("retention.ms").0, "7000");
    assert!(described(ResourceSpecifier::Topic("nobody")).entries.is_empty());
}

#[test]
fn librdkafka_deletes_records_up_to_an_offset() {
    let broker = TestBroker::new();
    let (admin, topic) = (admin(&broker), unique("trimmed"));
    create_topic(&broker.address(), &topic, 2, &[]);
    let producer = producer(&broker.address(), &[]);
    for n in 0..10 {
        producer.send(BaseRecord::<(), _>::to(&topic).partition(n % 2).payload("x")).unwrap();
    }
    acknowledged(&producer);
    let mut before = TopicPartitionList::new();
    before.add_partition_offset(&topic, 0, Offset::Offset(3)).unwrap();
    before.add_partition_offset(&topic, 1, Offset::End).unwrap();
    let deleted = block_on(admin.delete_records(&before, &options())).unwrap();
    let offset = |partition| deleted.find_partition(&topic, partition).unwrap().offset();
    assert_eq!((offset(0), offset(1)), (Offset::Offset(3), Offset::Offset(5)));
    let observer = observer(&broker);
    let watermarks = [0, 1].map(|partition| observer.fetch_watermarks(&topic, partition, LIMIT).unwrap());
    assert_eq!(watermarks, [(3, 5), (5, 5)]);

    let mut beyond = TopicPartitionList::new();
    beyond.add_partition_offset(&topic, 0, Offset::Offset(6)).unwrap();
    let rejected = block_on(admin.delete_records(&beyond, &options())).unwrap();
    let error = rejected.find_partition(&topic, 0).unwrap().error().unwrap_err();
    assert_eq!(error.rdkafka_error_code(), Some(RDKafkaErrorCode::OffsetOutOfRange));
}

#[test]
fn librdkafka_deletes_groups_that_have_no_members() {
    let broker = TestBroker::new();
    let (admin, topic) = (admin(&broker), unique("read"));
    let (empty, alive) = (unique("empty"), unique("alive"));
    create_topic(&broker.address(), &topic, 1, &[]);
    let producer = producer(&broker.address(), &[]);
    producer.send(BaseRecord::<(), _>::to(&topic).payload("x")).unwrap();
    acknowledged(&producer);

    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(&topic, 0, Offset::Offset(1)).unwrap();
    let committer = reader(&broker.address(), &topic, 0, Offset::Beginning, &[("group.id", &empty)]);
    committer.commit(&offsets, CommitMode::Sync).unwrap();
    let member: BaseConsumer =
        config(&broker.address()).set("group.id", &alive).set("auto.offset.reset", "earliest").create().unwrap();
    member.subscribe(&[&topic]).unwrap();
    read_messages(&member, 1);

    let delete = |group: &str| only(admin.delete_groups(&[group], &options()));
    assert_eq!(delete(&empty), Ok(empty.clone()));
    assert_eq!(delete(&alive), Err((alive.clone(), RDKafkaErrorCode::NonEmptyGroup)));
    assert_eq!(delete("nobody"), Err(("nobody".to_owned(), RDKafkaErrorCode::GroupIdNotFound)));
    let groups = member.fetch_group_list(None, LIMIT).unwrap();
    let names: Vec<&str> = groups.groups().iter().map(|group| group.name()).collect();
    assert!(names.contains(&&*alive) && !names.contains(&&*empty), "{names:?}");
}
