//! Clients whose every record and offset is known, and others that never stop.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::BaseRecord;
use rdkafka::{Offset, TopicPartitionList};
use support::amqp::{Client, connect, publish_confirmed};
use support::librdkafka::{acknowledged, config, create_topic, flush, producer};
use testkit::process::Broker;

/// The group with known offsets. Its name would break the format of the metrics if it were not escaped.
const GROUP: &str = r#"bill"ing\"#;

/// The bytes of each value.
const VALUE: [u8; 100] = [b'x'; 100];

/// Writes 60 and 40 records to the partitions of `orders`, and commits 45 and 40 for the group. Then the new topic
/// `strict` rejects a record, so that there is a failed produce request, too.
pub(crate) fn write_known_records(address: &str) {
    let producer = producer(address, &[("linger.ms", "100")]);
    for (partition, count) in [(0, 60), (1, 40)] {
        for _ in 0..count {
            producer.send(BaseRecord::<(), _>::to("orders").partition(partition).payload(&VALUE[..])).unwrap();
        }
    }
    assert_eq!(acknowledged(&producer).len(), 100);
    let consumer: BaseConsumer = config(address).set("group.id", GROUP).create().unwrap();
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset("orders", 0, Offset::Offset(45)).unwrap();
    offsets.add_partition_offset("orders", 1, Offset::Offset(40)).unwrap();
    consumer.commit(&offsets, CommitMode::Sync).unwrap();

    create_topic(address, "strict", 1, &[("cleanup.policy", "compact")]);
    producer.send(BaseRecord::<(), _>::to("strict").payload("without a key")).unwrap();
    assert!(flush(&producer).iter().all(Result::is_err));
}

/// Publishes 6 messages to the exclusive queue `replies` and to two queues that the server names. Consumes 3 of
/// `replies`, and acknowledges one. One more message is unroutable. The queues last as long as the returned connection.
pub(crate) async fn fill_amqp_queues(broker: &mut Broker) -> Client {
    let mut client = connect(broker).await;
    for queue in ["replies", "", ""] {
        client.declare_exclusive(queue).await.unwrap();
        client.bind_to_fanout(queue).await.unwrap();
    }
    for _ in 0..6 {
        assert!(publish_confirmed(&mut client, "amq.fanout", "", &VALUE).await);
    }
    assert!(publish_confirmed(&mut client, "amq.topic", "nobody", &VALUE).await);
    client.consume("replies", 2, false).await.unwrap();
    client.delivery().await.unwrap();
    client.ack(1).await.unwrap();
    client.delivery().await.unwrap();
    client.delivery().await.unwrap();
    client
}

/// A producer and a consumer of the topic `busy`, until this is dropped.
pub(crate) struct BusyTopic {
    ends: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl BusyTopic {
    pub(crate) fn start(address: &str) -> Self {
        create_topic(address, "busy", 1, &[]);
        let ends = Arc::new(AtomicBool::new(false));
        let (writes, reads) = (ends.clone(), ends.clone());
        let producer = producer(address, &[("linger.ms", "5")]);
        let writer = std::thread::spawn(move || {
            while !writes.load(Ordering::Relaxed) {
                producer.send(BaseRecord::<(), _>::to("busy").payload(&VALUE[..])).unwrap();
                std::thread::sleep(Duration::from_millis(1)); // the rate, not a wait
            }
            flush(&producer);
        });
        let mut settings = config(address);
        settings.set("group.id", "crew").set("auto.offset.reset", "earliest").set("auto.commit.interval.ms", "100");
        let consumer: BaseConsumer = settings.create().unwrap();
        consumer.subscribe(&["busy"]).unwrap();
        let reader = std::thread::spawn(move || {
            while !reads.load(Ordering::Relaxed) {
                drop(consumer.poll(Duration::from_millis(100)));
            }
        });
        BusyTopic { ends, threads: vec![writer, reader] }
    }
}

impl Drop for BusyTopic {
    fn drop(&mut self) {
        self.ends.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| drop(thread.join()));
    }
}
