//! The bytes of requests and responses.

use std::error::Error;
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use record::{BatchBuilder, BatchView};
use wire::StrBytes;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{FetchRequest, MetadataRequest, ProduceRequest, Request, TopicName};

use crate::Failure;

/// The newest versions that name topics by name and not by id.
const PRODUCE: i16 = 12;
const FETCH: i16 = 12;
const METADATA: i16 = 12;

/// The size of a record's value.
pub(crate) const VALUE_BYTES: usize = 1024;

/// Consumers' default limits for a response, and for one partition in it.
pub(crate) const FETCH_BYTES: i32 = 50 << 20;
const PARTITION_BYTES: i32 = 1 << 20;

/// The timeout for a response, in milliseconds.
const TIMEOUT_MS: i32 = 30_000;

/// Encodes a request as a frame. The correlation id is always 0, because responses come in the order of the requests.
pub(crate) fn encode<R: Request>(version: i16, request: &R) -> Result<Bytes, Failure> {
    Ok(wire::encode_request(version, 0, Some("load"), request)?.to_bytes())
}

/// Builds a request for the brokers and all topics, which clients send first.
pub(crate) fn metadata() -> Result<Bytes, Failure> {
    encode(METADATA, &MetadataRequest::default().with_topics(None))
}

/// Builds a request that appends a batch of `records` records of [`VALUE_BYTES`], with `acks=all`.
pub(crate) fn produce(topic: &str, partition: i32, records: usize) -> Result<Bytes, Failure> {
    produce_to(topic, &[partition], records, VALUE_BYTES)
}

/// Builds a request that appends a batch of `records` records to each of these partitions.
pub(crate) fn produce_to(
    topic: &str,
    partitions: &[i32],
    records: usize,
    value_bytes: usize,
) -> Result<Bytes, Failure> {
    let values: Vec<Vec<u8>> = (0..records).map(|record| value(record, value_bytes)).collect();
    produce_values(topic, partitions, &values)
}

/// Builds a request that appends one record with this value.
pub(crate) fn produce_value(topic: &str, partition: i32, value: &[u8]) -> Result<Bytes, Failure> {
    produce_values(topic, &[partition], &[value])
}

fn produce_values(topic: &str, partitions: &[i32], values: &[impl AsRef<[u8]>]) -> Result<Bytes, Failure> {
    let now_ms = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?;
    let mut batch = BatchBuilder::new();
    for value in values {
        batch.push(now_ms, None, Some(value.as_ref()), &[]);
    }
    let batch = batch.build()?;
    let data = |index: &i32| PartitionProduceData::default().with_index(*index).with_records(Some(batch.clone()));
    let partitions = partitions.iter().map(data).collect();
    let topic = TopicProduceData::default().with_name(name(topic)).with_partition_data(partitions);
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(TIMEOUT_MS).with_topic_data(vec![topic]);
    encode(PRODUCE, &request)
}

/// Returns bytes without a pattern, which are the same in each run.
pub(crate) fn value(seed: usize, bytes: usize) -> Vec<u8> {
    let mut state = seed as u64 ^ 0x9e37_79b9_7f4a_7c15;
    let mut next = || {
        state = state.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        (state >> 33) as u8
    };
    (0..bytes).map(|_| next()).collect()
}

/// The error code of a batch that was not appended.
#[derive(Debug)]
pub(crate) struct Rejected(i16);

impl Rejected {
    /// Returns true if the partition has another leader now.
    pub(crate) fn is_led_elsewhere(error: &Failure) -> bool {
        const NOT_LEADER_OR_FOLLOWER: i16 = 6;
        matches!(error.downcast_ref(), Some(Rejected(NOT_LEADER_OR_FOLLOWER)))
    }
}

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "produce was refused with error code {}", self.0)
    }
}

impl Error for Rejected {}

/// Fails if a batch of the request was not appended.
pub(crate) fn check_produced(answer: Bytes) -> Result<(), Failure> {
    let response = wire::decode_response::<ProduceRequest>(PRODUCE, answer)?;
    let partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    match partitions.map(|partition| partition.error_code).find(|error| *error != 0) {
        None => Ok(()),
        Some(error) => Err(Rejected(error).into()),
    }
}

/// Builds a request that fetches these partitions from the given offsets on, and at most `max_bytes` in total.
pub(crate) fn fetch(topic: &str, from: &[(i32, i64)], max_bytes: i32) -> Result<Bytes, Failure> {
    let partition = |(partition, offset): &(i32, i64)| {
        FetchPartition::default()
            .with_partition(*partition)
            .with_fetch_offset(*offset)
            .with_partition_max_bytes(PARTITION_BYTES)
    };
    let topic = FetchTopic::default().with_topic(name(topic)).with_partitions(from.iter().map(partition).collect());
    let request = FetchRequest::default()
        .with_max_wait_ms(500)
        .with_min_bytes(1)
        .with_max_bytes(max_bytes)
        .with_session_epoch(-1) // without a fetch session
        .with_topics(vec![topic]);
    encode(FETCH, &request)
}

/// The records fetched from one partition.
pub(crate) struct Fetched {
    pub(crate) partition: i32,
    /// The next offset, or `None` at the end of the partition or without records.
    pub(crate) next: Option<i64>,
    pub(crate) records: u64,
    pub(crate) bytes: u64,
}

/// Reads the headers of the fetched batches.
pub(crate) fn fetched(answer: Bytes) -> Result<Vec<Fetched>, Failure> {
    let response = wire::decode_response::<FetchRequest>(FETCH, answer)?;
    let mut all = Vec::new();
    for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
        if data.error_code != 0 {
            return Err(format!("fetch was refused with error code {}", data.error_code).into());
        }
        let mut fetched = Fetched { partition: data.partition_index, next: None, records: 0, bytes: 0 };
        let mut rest: &[u8] = data.records.as_deref().unwrap_or_default();
        // The last batch may be cut off. The next fetch returns it completely.
        while let Ok((batch, behind)) = BatchView::split_first(rest) {
            fetched.next = Some(batch.head().last_offset() + 1).filter(|next| *next < data.high_watermark);
            fetched.records += u64::try_from(batch.count())?;
            fetched.bytes += (rest.len() - behind.len()) as u64;
            rest = behind;
        }
        all.push(fetched);
    }
    Ok(all)
}

fn name(topic: &str) -> TopicName {
    TopicName(StrBytes::from_string(topic.to_owned()))
}
