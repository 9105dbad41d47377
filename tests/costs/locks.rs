//! Broker-wide locks: those that two clients take for their requests, although they share no shard, group or quota.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use broker::{Env, Running};
use bytes::Bytes;
use disk::RealDisk;
use model::{SystemClock, record_locks};
use record::BatchBuilder;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::runtime::Builder;
use uuid::Uuid;
use wire::StrBytes;
use wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use wire::messages::create_topics_request::CreatableTopic;
use wire::messages::{
    AlterClientQuotasRequest, CreateTopicsRequest, FetchRequest, ProduceRequest, Request, ShareFetchRequest,
    fetch_request, produce_request, share_fetch_request,
};

use crate::in_process;

/// The number of times that each client sends its requests while the locks are recorded.
const ROUNDS: usize = 50;

/// The files that may take a broker-wide lock for each request. All shards share the journal's writes and syncs.
const SHARED_ON_PURPOSE: [&str; 1] = ["crates/storage/journal/"];

/// A client with its own client id, topic and share group, which all have its name.
struct Client {
    name: StrBytes,
    stream: DuplexStream,
    topic: Uuid,
    fetch_session: i32,
    round: i32,
}

impl Client {
    async fn connect(broker: &Running, name: &'static str) -> Self {
        let (stream, theirs) = tokio::io::duplex(256 << 10);
        broker.attach(theirs, SocketAddr::from(([127, 0, 0, 1], 1)));
        let name = StrBytes::from_static_str(name);
        let mut client = Client { name: name.clone(), stream, topic: Uuid::nil(), fetch_session: 0, round: 0 };
        let topic = CreatableTopic::default().with_name(name.clone().into()).with_num_partitions(1);
        let create = CreateTopicsRequest::default().with_topics(vec![topic.with_replication_factor(1)]);
        client.topic = client.call(7, &create.with_timeout_ms(30_000)).await.topics[0].topic_id;
        let quota = |kind| OpData::default().with_key(StrBytes::from_static_str(kind)).with_value(1e12);
        let entity = EntityData::default().with_entity_type("client-id".into()).with_entity_name(Some(name));
        let quotas = ["producer_byte_rate", "consumer_byte_rate"].map(quota).into();
        let entries = vec![EntryData::default().with_entity(vec![entity]).with_ops(quotas)];
        assert_eq!(
            client.call(1, &AlterClientQuotasRequest::default().with_entries(entries)).await.entries[0].error_code,
            0
        );
        client
    }

    async fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        let frame = wire::encode_request(version, 1, Some(&self.name), request).unwrap().to_bytes();
        self.stream.write_all(&frame).await.unwrap();
        let mut response = vec![0; self.stream.read_u32().await.unwrap() as usize];
        self.stream.read_exact(&mut response).await.unwrap();
        wire::decode_response::<R>(version, Bytes::from(response)).unwrap()
    }

    /// Produces a record, and reads it in a fetch session and in a share session. Returns true if the share group got it.
    async fn round(&mut self) -> bool {
        let batch =
            BatchBuilder::new().record(model::Clock::now_ms(&SystemClock), None, Some(b"value")).build().unwrap();
        let partitions = vec![produce_request::PartitionProduceData::default().with_records(Some(batch))];
        let topic =
            produce_request::TopicProduceData::default().with_topic_id(self.topic).with_partition_data(partitions);
        let produce = ProduceRequest::default().with_acks(-1).with_timeout_ms(30_000).with_topic_data(vec![topic]);
        assert_eq!(self.call(13, &produce).await.responses[0].partition_responses[0].error_code, 0);

        let partition = fetch_request::FetchPartition::default().with_fetch_offset(self.round.into());
        let partitions = vec![partition.with_partition_max_bytes(1 << 20)];
        let topic = fetch_request::FetchTopic::default().with_topic_id(self.topic).with_partitions(partitions);
        let fetch = FetchRequest::default().with_session_id(self.fetch_session).with_session_epoch(self.round);
        self.fetch_session = self.call(13, &fetch.with_topics(vec![topic])).await.session_id;
        assert_ne!(self.fetch_session, 0);

        let partitions = vec![share_fetch_request::FetchPartition::default()];
        let fetch = ShareFetchRequest {
            group_id: Some(self.name.clone()),
            member_id: Some(self.name.clone()),
            share_session_epoch: self.round,
            max_bytes: 1 << 20,
            max_records: 10,
            batch_size: 10,
            topics: vec![
                share_fetch_request::FetchTopic::default().with_topic_id(self.topic).with_partitions(partitions),
            ],
            ..ShareFetchRequest::default()
        };
        self.round += 1;
        let response = self.call(2, &fetch).await;
        response.responses.iter().flat_map(|topic| &topic.partitions).any(|it| !it.data.acquired_records.is_empty())
    }
}

#[test]
fn no_request_takes_a_broker_wide_lock() {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let data_dir = format!("data-dir={}", directory.path().display());
    let env = in_process::env(Arc::new(RealDisk::UNSYNCED), Arc::new(SystemClock));
    let env = Env { stable_clock: Env::real().stable_clock, ..env };
    let broker = runtime.block_on(in_process::start_in(env, &[&data_dir, "shards.per.broker=4"]));
    let clients = ["one", "other"].map(|name| runtime.block_on(Client::connect(&broker, name)));
    // The callers of each lock that a client takes at least once in each round.
    let [one, other] = clients.map(|mut client| {
        runtime.block_on(async { while !client.round().await {} });
        let uses = record_locks(|| (0..ROUNDS).for_each(|_| assert!(runtime.block_on(client.round()))));
        let mut callers: BTreeMap<usize, Vec<String>> = BTreeMap::new();
        uses.iter().for_each(|it| callers.entry(it.lock).or_default().push(it.caller.to_string()));
        callers.retain(|_, callers| callers.len() >= ROUNDS);
        (client, callers) // so that no lock's address is reused
    });
    let shared = one.1.into_iter().filter(|(lock, _)| other.1.contains_key(lock)).flat_map(|(_, callers)| callers);
    let (expected, unexpected): (BTreeSet<String>, BTreeSet<String>) =
        shared.partition(|caller| SHARED_ON_PURPOSE.iter().any(|file| caller.starts_with(file)));
    assert!(unexpected.is_empty(), "{unexpected:#?}");
    assert!(!expected.is_empty(), "no lock was recorded");
}
