//! A client of a broker in this process.

use std::net::SocketAddr;

use broker::Running;
use bytes::Bytes;
use record::BatchBuilder;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use wire::StrBytes;
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::fetch_response::PartitionData;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{BrokerId, CreateTopicsRequest, FetchRequest, ProduceRequest, Request, TopicName};

pub(crate) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

pub(crate) fn name(topic: &str) -> TopicName {
    TopicName(text(topic))
}

/// A client's connection.
pub(crate) struct Client(DuplexStream);

impl Client {
    /// Connects to a broker in this process.
    pub(crate) fn of(broker: &Running) -> Client {
        let (ours, theirs) = tokio::io::duplex(1 << 20);
        broker.attach(theirs, SocketAddr::from(([127, 0, 0, 1], 1)));
        Client(ours)
    }

    pub(crate) async fn ask<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        let mut frame = wire::encode_request(version, 1, Some("a test"), request).unwrap();
        self.0.write_all_buf(&mut frame).await.unwrap();
        let length = self.0.read_u32().await.unwrap();
        let mut answer = vec![0; length as usize];
        self.0.read_exact(&mut answer).await.unwrap();
        wire::decode_response::<R>(version, Bytes::from(answer)).unwrap()
    }

    pub(crate) async fn create(&mut self, topic: &str, settings: &[(&str, &str)]) {
        let configs = settings
            .iter()
            .map(|(key, value)| CreatableTopicConfig::default().with_name(text(key)).with_value(Some(text(value))))
            .collect();
        let wanted = CreatableTopic::default()
            .with_name(name(topic))
            .with_num_partitions(1)
            .with_replication_factor(1)
            .with_configs(configs);
        let request = CreateTopicsRequest::default().with_topics(vec![wanted]).with_timeout_ms(30_000);
        assert_eq!(self.ask(7, &request).await.topics[0].error_code, 0);
    }

    /// Produces a batch with one record, and returns the error.
    pub(crate) async fn produce(&mut self, topic: &str, key: Option<&str>, value: Option<&str>) -> i16 {
        let now_ms = model::Clock::now_ms(&crate::own::in_process::SimulatedClock);
        let batch = BatchBuilder::new().record(now_ms, key.map(str::as_bytes), value.map(str::as_bytes));
        let data = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
        let data = TopicProduceData::default().with_name(name(topic)).with_partition_data(vec![data]);
        let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(30_000).with_topic_data(vec![data]);
        self.ask(12, &request).await.responses[0].partition_responses[0].error_code
    }

    /// Fetches records of a topic's only partition from this offset on.
    pub(crate) async fn fetch(&mut self, topic: &str, offset: i64) -> PartitionData {
        let wanted = FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(1000);
        let wanted = wanted.with_current_leader_epoch(-1);
        let wanted = FetchTopic::default().with_topic(name(topic)).with_partitions(vec![wanted]);
        let request = FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_bytes(1 << 20)
            .with_session_epoch(-1)
            .with_topics(vec![wanted]);
        self.ask(12, &request).await.responses.remove(0).partitions.remove(0)
    }
}
