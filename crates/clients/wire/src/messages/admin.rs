//! Tidelog's own administrative request. It travels in a DescribeQuorum request, so that it passes proxies for Kafka
//! (docs/architecture/decisions/0012-operators-steer-over-the-kafka-port.md).
//!
//! A pseudo-topic names the variant, and tagged fields have its content. A broker that does not know a variant treats the
//! topic as unknown, and omits the response's fields.

use std::ops::Range;

use bytes::{Buf, Bytes};

use super::describe_quorum_request::{PartitionData, TopicData};
use super::{DescribeQuorumRequest, DescribeQuorumResponse, TopicName};
use crate::StrBytes;

/// The tags of the fields. Kafka numbers its own tags from 0.
const METHOD: i32 = 10_001;
const TARGET: i32 = 10_002;
const STATUS: i32 = 10_003;
const BODY: i32 = 10_004;
const PAYLOAD: i32 = 10_005;

/// A request of an administrator's tool.
pub enum AdminRequest {
    /// Describes the controller's Raft group. This is the only variant that Kafka has.
    Controller,
    /// Describes the Raft groups of the shards with these ids, or of all shards if there are none.
    Shards(Vec<i32>),
    /// Lists the problems of all brokers.
    Problems,
    /// Returns the receiving broker's [`Connections`](super::broker_status::Connections).
    Connections,
    /// Returns the receiving broker's [`StorageStatus`](super::broker_status::StorageStatus).
    Storage,
    /// A request of RabbitMQ's management API.
    Management(ManagementRequest),
    /// A request about mirrors, in the format of the crate `mirror-api`.
    Mirror(Bytes),
    /// A request that sends or receives messages, in the format of the crate `queue-api`.
    Queue(Bytes),
    /// Asks a partition's leader for the offsets that are corrupt on all replicas, or accepts their loss.
    LostRecords(LostRecordsRequest),
}

impl AdminRequest {
    /// Returns the Kafka request that carries this one.
    pub fn encode(self) -> DescribeQuorumRequest {
        let (topic, partitions, fields) = match self {
            Self::Controller => ("__cluster_metadata", vec![0], Vec::new()),
            Self::Shards(ids) => ("__shard", ids, Vec::new()),
            Self::Problems => ("__broker", Vec::new(), Vec::new()),
            Self::Connections => ("__connections", Vec::new(), Vec::new()),
            Self::Storage => ("__storage", Vec::new(), Vec::new()),
            Self::Management(ManagementRequest { method, target, body }) => {
                ("__amqp", Vec::new(), vec![(METHOD, method.into()), (TARGET, target.into()), (BODY, body)])
            }
            Self::Mirror(body) => ("__mirror", Vec::new(), vec![(PAYLOAD, body)]),
            Self::Queue(body) => ("__queue", Vec::new(), vec![(PAYLOAD, body)]),
            Self::LostRecords(LostRecordsRequest { topic, partition, accepted }) => {
                ("__lost_records", vec![partition], vec![(TARGET, topic.into()), (PAYLOAD, encode_ranges(&accepted))])
            }
        };
        let partitions = partitions.into_iter().map(|index| PartitionData::default().with_partition_index(index));
        let topic = TopicData::default()
            .with_topic_name(TopicName(StrBytes::from_static_str(topic)))
            .with_partitions(partitions.collect());
        DescribeQuorumRequest::default()
            .with_topics(vec![topic])
            .with_unknown_tagged_fields(fields.into_iter().collect())
    }

    /// Returns the request that a Kafka request carries, or `None` if it names another log.
    pub fn decode(request: &DescribeQuorumRequest) -> Option<Self> {
        let [topic] = &request.topics[..] else { return None };
        let partitions: Vec<i32> = topic.partitions.iter().map(|partition| partition.partition_index).collect();
        let field = |tag| request.unknown_tagged_fields.get(&tag).cloned();
        let text = |tag| String::from_utf8(field(tag)?.into()).ok();
        Some(match topic.topic_name.as_str() {
            "__cluster_metadata" if partitions == [0] => Self::Controller,
            "__shard" => Self::Shards(partitions),
            "__broker" => Self::Problems,
            "__connections" => Self::Connections,
            "__storage" => Self::Storage,
            "__amqp" => {
                Self::Management(ManagementRequest { method: text(METHOD)?, target: text(TARGET)?, body: field(BODY)? })
            }
            "__mirror" => Self::Mirror(field(PAYLOAD)?),
            "__queue" => Self::Queue(field(PAYLOAD)?),
            "__lost_records" => Self::LostRecords(LostRecordsRequest {
                topic: text(TARGET)?,
                partition: *partitions.first()?,
                accepted: decode_ranges(&field(PAYLOAD)?)?,
            }),
            _ => return None,
        })
    }
}

/// A request about the lost records of a partition. The response's payload has [their offsets](encode_ranges).
pub struct LostRecordsRequest {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The offsets of an earlier response, to accept their loss. Without any, nothing is changed.
    pub accepted: Vec<Range<i64>>,
}

/// Encodes ranges of offsets: the start and the end of each, in 8 bytes, big-endian.
pub fn encode_ranges(ranges: &[Range<i64>]) -> Bytes {
    ranges.iter().flat_map(|range| [range.start, range.end]).flat_map(i64::to_be_bytes).collect()
}

/// Decodes the result of [`encode_ranges`].
pub fn decode_ranges(bytes: &[u8]) -> Option<Vec<Range<i64>>> {
    bytes.chunks(16).map(|mut range| Some(range.try_get_i64().ok()?..range.try_get_i64().ok()?)).collect()
}

/// A request, in HTTP's terms.
pub struct ManagementRequest {
    /// The method, such as `GET`.
    pub method: String,
    /// The URL after `/api/`, with its query string.
    pub target: String,
    /// JSON, or nothing.
    pub body: Bytes,
}

/// The method of a [`ManagementRequest`] in the JSON protocol of SQS, whose target is the action. It is no valid method in
/// HTTP, so the console can't pass it on.
pub const SQS_METHOD: &str = "(sqs)";

/// A response, in HTTP's terms.
pub struct ManagementResponse {
    /// The status code.
    pub status: u16,
    /// JSON, or nothing.
    pub body: Bytes,
}

impl ManagementResponse {
    /// Returns the Kafka response that carries this one.
    pub fn wrap(self) -> DescribeQuorumResponse {
        DescribeQuorumResponse::default()
            .with_unknown_tagged_field(STATUS, Bytes::copy_from_slice(&self.status.to_be_bytes()))
            .with_unknown_tagged_field(BODY, self.body)
    }

    /// Returns the response that a Kafka response carries, if any.
    pub fn of(response: &DescribeQuorumResponse) -> Option<Self> {
        let field = |tag| response.unknown_tagged_fields.get(&tag);
        Some(ManagementResponse {
            status: u16::from_be_bytes(*field(STATUS)?.first_chunk()?),
            body: field(BODY)?.clone(),
        })
    }
}

/// Returns the Kafka response that carries a response about mirrors, queues or lost records.
pub fn wrap_payload(body: Bytes) -> DescribeQuorumResponse {
    DescribeQuorumResponse::default().with_unknown_tagged_field(PAYLOAD, body)
}

/// Returns the response about mirrors, queues or lost records that a Kafka response carries, if any.
pub fn payload_of(response: &DescribeQuorumResponse) -> Option<&Bytes> {
    response.unknown_tagged_fields.get(&PAYLOAD)
}
