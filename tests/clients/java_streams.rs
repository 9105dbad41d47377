//! `kafka-streams-groups` with an application of Kafka Streams whose tasks the broker assigns.

use rdkafka::Offset;
use rdkafka::producer::BaseRecord;
use support::librdkafka::{acknowledged, create_topic, producer, read_messages, reader};
use support::{LIMIT, TestBroker, Tools, java_client, unique};

use crate::java_groups::{rows, words};

#[test]
fn kafka_streams_groups_describes_an_application_and_moves_it_once_it_has_stopped() {
    let broker = TestBroker::new();
    let (from, to, state) = (unique("words"), unique("counts"), tempfile::tempdir().unwrap());
    for topic in [&from, &to] {
        create_topic(&broker.address(), topic, 1, &[]);
    }
    // The application has the id of the topic that it reads.
    let group = &from;
    let arguments = ["application", &from, &to, state.path().to_str().unwrap(), "streams"];
    let mut application = java_client("CountWords", &broker).args(arguments).spawn();
    let mut tools = Tools::new(&broker);
    let producer = producer(&broker.address(), &[]);
    for word in ["one", "two", "three"] {
        producer.send(BaseRecord::<(), _>::to(&from).payload(word)).unwrap();
    }
    acknowledged(&producer);
    read_messages(&reader(&broker.address(), &to, 0, Offset::Beginning, &[]), 3);

    let mut groups = |arguments: &str| tools.run(&format!("streams.StreamsGroupCommand @ {arguments}"));
    let listed = groups("--list --state");
    assert_eq!(rows(&listed, group), words(&format!("{group} Stable")), "{listed}");
    let described = groups(&format!("--describe --group {group} --state"));
    assert_eq!(
        rows(&described, group),
        words(&format!("{group} {} (1) sticky Stable 1", broker.address())),
        "{described}"
    );
    let described = groups(&format!("--describe --group {group}"));
    assert!(rows(&described, group).contains(&words(&format!("{group} {from} 0 0"))[0]), "{described}");
    let members = groups(&format!("--describe --group {group} --members"));
    assert_eq!(rows(&members, group)[0][4..], words("ACTIVE: 0:[0]; 1:[0];")[0], "{members}");

    let reset = format!("--reset-offsets --group {group} --input-topic {from} --to-offset 1 --execute");
    let rejected = groups(&reset);
    assert!(rejected.contains("can only be reset if the group") && rejected.contains("Stable"), "{rejected}");
    application.terminate(LIMIT).unwrap();
    let moved = groups(&reset);
    assert_eq!(rows(&moved, group), words(&format!("{group} {from} 0 1")), "{moved}");
    let deleted = groups(&format!("--delete --group {group}"));
    assert!(deleted.contains("was successful"), "{deleted}");
    let listed = groups("--list");
    assert!(rows(&listed, group).is_empty(), "{listed}");
}
