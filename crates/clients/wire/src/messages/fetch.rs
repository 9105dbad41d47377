//! The Fetch response as the broker writes it. Records are not copied, and may be in several slices if a read crosses
//! segments.
//!
//! The type of `kafka-protocol` copies the records (19-29 us for each MiB) and takes one slice for each partition. To
//! avoid the copy, it would need a buffer type of our own, which `bytes` allows only with `unsafe`. The message is
//! short, so it has its own encoder here. Tests compare its bytes with those of the crate and of Kafka.

use bytes::{BufMut, BytesMut};
use disk::Chunk;
use kafka_protocol::messages::fetch_response::AbortedTransaction;
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::Response;
use crate::pieces::Pieces;
use crate::primitive::{put_compact_count, put_compact_string, put_count, put_string, put_varint};
use crate::{ApiKey, Unencodable};

/// A Fetch response. Fields that the requested version does not have are omitted.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FetchReply {
    /// The time for which the client was throttled (KIP-219), in milliseconds.
    pub throttle_time_ms: i32,
    /// The error of the whole request; from version 7.
    pub error_code: i16,
    /// The fetch session (KIP-227), or 0 for none; from version 7.
    pub session_id: i32,
    /// The topics, in the order of the request.
    pub topics: Vec<FetchReplyTopic>,
    /// The addresses of the brokers in the partitions' `current_leader` (KIP-951); from version 16.
    pub node_endpoints: Vec<FetchReplyEndpoint>,
}

/// A topic in a [`FetchReply`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FetchReplyTopic {
    /// The topic's name; up to version 12.
    pub name: StrBytes,
    /// The topic's id; from version 13.
    pub topic_id: Uuid,
    /// The partitions, in the order of the request.
    pub partitions: Vec<FetchReplyPartition>,
}

/// A partition in a [`FetchReply`].
#[derive(Debug, Clone, PartialEq)]
pub struct FetchReplyPartition {
    /// The partition's number.
    pub partition_index: i32,
    /// The error code, or 0 for none.
    pub error_code: i16,
    /// The high watermark, -1 if unknown.
    pub high_watermark: i64,
    /// The last stable offset, -1 if unknown.
    pub last_stable_offset: i64,
    /// The log start offset, -1 if unknown; from version 5.
    pub log_start_offset: i64,
    /// The largest epoch and its end offset, if the fetch offset is beyond it (KIP-595); from version 12.
    pub diverging_epoch: Option<(i32, i64)>,
    /// The id and the epoch of the leader, if the client asked the wrong broker (KIP-951); from version 12.
    pub current_leader: Option<(i32, i32)>,
    /// The aborted transactions among the records. `None` for consumers that also read uncommitted records.
    pub aborted_transactions: Option<Vec<AbortedTransaction>>,
    /// The broker whose replica the consumer should read from now on (KIP-392), or -1 for this one; from version 11.
    pub preferred_read_replica: i32,
    /// The record batches, as consecutive slices.
    pub records: Vec<Chunk>,
}

impl Default for FetchReplyPartition {
    fn default() -> Self {
        FetchReplyPartition {
            partition_index: 0,
            error_code: 0,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            diverging_epoch: None,
            current_leader: None,
            aborted_transactions: None,
            preferred_read_replica: -1,
            records: Vec::new(),
        }
    }
}

/// The address of a leader in a [`FetchReply`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FetchReplyEndpoint {
    /// The broker.
    pub node_id: i32,
    /// The advertised host.
    pub host: StrBytes,
    /// The advertised port.
    pub port: i32,
    /// The broker's rack.
    pub rack: Option<StrBytes>,
}

impl Response for FetchReply {
    const API: ApiKey = ApiKey::Fetch;

    /// Does nothing, because `write` omits the fields that the version does not have.
    fn convert_to(&mut self, _version: i16) {}

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }

    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
        let flexible = Self::API.is_flexible(version);
        let fields = out.fields();
        fields.put_i32(self.throttle_time_ms);
        if version >= 7 {
            fields.put_i16(self.error_code);
            fields.put_i32(self.session_id);
        }
        put_count(fields, flexible, Some(self.topics.len()));
        for topic in &self.topics {
            write_topic(out, version, topic);
        }
        if flexible {
            write_endpoints(out, version, &self.node_endpoints);
        }
        Ok(())
    }
}

fn write_topic(out: &mut Pieces, version: i16, topic: &FetchReplyTopic) {
    let flexible = FetchReply::API.is_flexible(version);
    let fields = out.fields();
    if version >= 13 {
        fields.put_slice(topic.topic_id.as_bytes());
    } else {
        put_string(fields, flexible, &topic.name);
    }
    put_count(fields, flexible, Some(topic.partitions.len()));
    for partition in &topic.partitions {
        write_partition(out, version, partition);
    }
    if flexible {
        out.fields().put_u8(0); // no tagged fields
    }
}

fn write_partition(out: &mut Pieces, version: i16, partition: &FetchReplyPartition) {
    let flexible = FetchReply::API.is_flexible(version);
    let fields = out.fields();
    fields.put_i32(partition.partition_index);
    fields.put_i16(partition.error_code);
    fields.put_i64(partition.high_watermark);
    fields.put_i64(partition.last_stable_offset);
    if version >= 5 {
        fields.put_i64(partition.log_start_offset);
    }
    put_count(fields, flexible, partition.aborted_transactions.as_ref().map(Vec::len));
    for aborted in partition.aborted_transactions.iter().flatten() {
        fields.put_i64(aborted.producer_id.0);
        fields.put_i64(aborted.first_offset);
        if flexible {
            fields.put_u8(0); // no tagged fields
        }
    }
    if version >= 11 {
        fields.put_i32(partition.preferred_read_replica);
    }
    put_count(fields, flexible, Some(partition.records.iter().map(|chunk| chunk.len()).sum()));
    for chunk in &partition.records {
        out.put_records(chunk);
    }
    if flexible {
        write_partition_tags(out, partition);
    }
}

/// Writes the tagged fields DivergingEpoch (0) and CurrentLeader (1). Each ends with an empty tagged section of its
/// own.
fn write_partition_tags(out: &mut Pieces, partition: &FetchReplyPartition) {
    let fields = out.fields();
    let count = usize::from(partition.diverging_epoch.is_some()) + usize::from(partition.current_leader.is_some());
    put_varint(fields, count as u32);
    if let Some((epoch, end_offset)) = partition.diverging_epoch {
        fields.put_slice(&[0, 4 + 8 + 1]); // tag and size
        fields.put_i32(epoch);
        fields.put_i64(end_offset);
        fields.put_u8(0);
    }
    if let Some((leader_id, leader_epoch)) = partition.current_leader {
        fields.put_slice(&[1, 4 + 4 + 1]);
        fields.put_i32(leader_id);
        fields.put_i32(leader_epoch);
        fields.put_u8(0);
    }
}

/// Writes the response's trailing tagged fields: NodeEndpoints (tag 0), prefixed with its size.
fn write_endpoints(out: &mut Pieces, version: i16, endpoints: &[FetchReplyEndpoint]) {
    let fields = out.fields();
    if version < 16 || endpoints.is_empty() {
        fields.put_u8(0);
        return;
    }
    let mut field = BytesMut::new();
    put_compact_count(&mut field, Some(endpoints.len()));
    for endpoint in endpoints {
        field.put_i32(endpoint.node_id);
        put_compact_string(&mut field, Some(&endpoint.host));
        field.put_i32(endpoint.port);
        put_compact_string(&mut field, endpoint.rack.as_deref());
        field.put_u8(0);
    }
    fields.put_slice(&[1, 0]); // one field, with tag 0
    put_varint(fields, field.len() as u32);
    fields.put_slice(&field);
}
