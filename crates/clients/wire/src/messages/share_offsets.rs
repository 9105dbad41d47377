//! The response of DescribeShareGroupOffsets, with Tidelog's own figures and locks. Version 1 has the lag of a share
//! group (KIP-1226).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::DescribeShareGroupOffsetsRequest;
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::by_crate::{decode, write};
use super::{Request, Response};
use crate::pieces::Pieces;
use crate::primitive::{
    get_compact_array, get_compact_string, get_tags, get_varint, put_compact_count, put_compact_string, put_tags,
};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The first version with the lag.
const LAG_SINCE: i16 = 1;

/// The tag of [`ShareFigures`], which only Tidelog sends. Kafka's clients ignore tags that they do not know. Tidelog's
/// own client reads it, so the number can't change.
const FIGURES_TAG: i32 = 10_000;

/// The tag of the [`ShareLock`]s. Like [`FIGURES_TAG`], it is Tidelog-specific and can't change.
const LOCKS_TAG: i32 = 10_001;

/// The value of a lag that is not known.
const UNKNOWN: i64 = -1;

/// The start offsets of share groups.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DescribeShareGroupOffsetsResponse {
    /// The time for which the client should send no requests, in milliseconds.
    pub throttle_time_ms: i32,
    /// The groups.
    pub groups: Vec<ShareGroupOffsets>,
}

/// A group of a [`DescribeShareGroupOffsetsResponse`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareGroupOffsets {
    /// The group.
    pub group_id: StrBytes,
    /// The topics.
    pub topics: Vec<ShareTopicOffsets>,
    /// The error of the group.
    pub error_code: i16,
    /// The reason for the error.
    pub error_message: Option<StrBytes>,
}

/// A topic of a [`ShareGroupOffsets`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareTopicOffsets {
    /// The topic's name.
    pub topic_name: StrBytes,
    /// The topic's id.
    pub topic_id: Uuid,
    /// The partitions.
    pub partitions: Vec<SharePartitionOffset>,
}

/// A partition of a [`ShareTopicOffsets`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SharePartitionOffset {
    /// The partition's number.
    pub partition_index: i32,
    /// The first offset that the group has not finished, or -1.
    pub start_offset: i64,
    /// The partition's leader epoch.
    pub leader_epoch: i32,
    /// The number of records that the group has not finished, or -1 if unknown; from version 1.
    pub lag: i64,
    /// The error of the partition.
    pub error_code: i16,
    /// The reason for the error.
    pub error_message: Option<StrBytes>,
    /// The partition's record counts by state. Only Tidelog sends them.
    pub figures: Option<ShareFigures>,
    /// The records that members have acquired, oldest first. The list may be incomplete. Only Tidelog sends it.
    pub locks: Vec<ShareLock>,
}

/// A contiguous range of records acquired by a share group member. The fields are encoded in declaration order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareLock {
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// The delivery count, including the current delivery.
    pub attempt: i16,
    /// The time at which the lock expires, in milliseconds since the Unix epoch.
    pub until_ms: i64,
    /// The member id. For a queue, it is `lane-` followed by the queue's partition number.
    pub member: StrBytes,
    /// The `client.id` of the client that is processing the records. Empty if unknown.
    pub client_id: StrBytes,
    /// The address of this client. Empty if it is not known.
    pub host: StrBytes,
}

/// The number of a partition's records in each state, for one share group. The fields are encoded in declaration order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShareFigures {
    /// The records that are available for delivery.
    pub ready: i64,
    /// The records that members have acquired.
    pub acquired: i64,
    /// The records whose delivery is delayed.
    pub later: i64,
    /// The records that have failed permanently but are not yet written to the dead-letter topic.
    pub failed: i64,
    /// The timestamp of the oldest record that is not finished, or -1.
    pub oldest_ms: i64,
}

impl ShareFigures {
    fn decode(mut bytes: Bytes) -> Result<Self, Fault> {
        let mut next = || bytes.try_get_i64().map_err(|_| Fault::Truncated);
        Ok(ShareFigures { ready: next()?, acquired: next()?, later: next()?, failed: next()?, oldest_ms: next()? })
    }

    fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        for number in [self.ready, self.acquired, self.later, self.failed, self.oldest_ms] {
            out.put_i64(number);
        }
        out.freeze()
    }
}

impl ShareLock {
    fn decode_all(mut bytes: Bytes) -> Result<Vec<Self>, Fault> {
        let count = get_varint(&mut bytes)?.checked_sub(1).ok_or(Fault::Null)?;
        // The count is unvalidated, so don't preallocate from it. An inflated count fails at the end of the input.
        (0..count).map(|_| Self::read(&mut bytes)).collect()
    }

    fn read(bytes: &mut Bytes) -> Result<Self, Fault> {
        Ok(ShareLock {
            first: bytes.try_get_i64().map_err(|_| Fault::Truncated)?,
            last: bytes.try_get_i64().map_err(|_| Fault::Truncated)?,
            attempt: bytes.try_get_i16().map_err(|_| Fault::Truncated)?,
            until_ms: bytes.try_get_i64().map_err(|_| Fault::Truncated)?,
            member: get_compact_string(bytes)?.ok_or(Fault::Null)?,
            client_id: get_compact_string(bytes)?.ok_or(Fault::Null)?,
            host: get_compact_string(bytes)?.ok_or(Fault::Null)?,
        })
    }

    fn encode_all(locks: &[Self]) -> Bytes {
        let mut out = BytesMut::new();
        put_compact_count(&mut out, Some(locks.len()));
        for lock in locks {
            out.put_i64(lock.first);
            out.put_i64(lock.last);
            out.put_i16(lock.attempt);
            out.put_i64(lock.until_ms);
            for text in [&lock.member, &lock.client_id, &lock.host] {
                put_compact_string(&mut out, Some(text));
            }
        }
        out.freeze()
    }
}

impl Request for DescribeShareGroupOffsetsRequest {
    const API: ApiKey = ApiKey::DescribeShareGroupOffsets;
    type Response = DescribeShareGroupOffsetsResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        decode(Self::API, body, version)
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        write(Self::API, self, out, version)
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<DescribeShareGroupOffsetsResponse, Malformed> {
        read_response(body, version).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
}

impl Response for DescribeShareGroupOffsetsResponse {
    const API: ApiKey = ApiKey::DescribeShareGroupOffsets;

    /// Does nothing, because `write` omits the fields that the version does not have.
    fn convert_to(&mut self, _version: i16) {}

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
        let out = out.fields();
        out.put_i32(self.throttle_time_ms);
        put_compact_count(out, Some(self.groups.len()));
        self.groups.iter().for_each(|group| write_group(out, group, version));
        put_tags(out, &Default::default());
        Ok(())
    }
}

fn read_response(body: &mut Bytes, version: i16) -> Result<DescribeShareGroupOffsetsResponse, String> {
    let throttle_time_ms = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    let groups = get_compact_array(body, |body| read_group(body, version))?.ok_or(Fault::Null)?;
    get_tags(body)?;
    Ok(DescribeShareGroupOffsetsResponse { throttle_time_ms, groups })
}

fn read_group(body: &mut Bytes, version: i16) -> Result<ShareGroupOffsets, String> {
    let group = ShareGroupOffsets {
        group_id: get_compact_string(body)?.ok_or(Fault::Null)?,
        topics: get_compact_array(body, |body| read_topic(body, version))?.ok_or(Fault::Null)?,
        error_code: body.try_get_i16().map_err(|_| Fault::Truncated)?,
        error_message: get_compact_string(body)?,
    };
    get_tags(body)?;
    Ok(group)
}

fn read_topic(body: &mut Bytes, version: i16) -> Result<ShareTopicOffsets, String> {
    let topic = ShareTopicOffsets {
        topic_name: get_compact_string(body)?.ok_or(Fault::Null)?,
        topic_id: Uuid::from_u128(body.try_get_u128().map_err(|_| Fault::Truncated)?),
        partitions: get_compact_array(body, |body| read_partition(body, version))?.ok_or(Fault::Null)?,
    };
    get_tags(body)?;
    Ok(topic)
}

fn read_partition(body: &mut Bytes, version: i16) -> Result<SharePartitionOffset, String> {
    let mut partition = SharePartitionOffset {
        partition_index: body.try_get_i32().map_err(|_| Fault::Truncated)?,
        start_offset: body.try_get_i64().map_err(|_| Fault::Truncated)?,
        leader_epoch: body.try_get_i32().map_err(|_| Fault::Truncated)?,
        lag: match version {
            ..LAG_SINCE => UNKNOWN,
            LAG_SINCE.. => body.try_get_i64().map_err(|_| Fault::Truncated)?,
        },
        error_code: body.try_get_i16().map_err(|_| Fault::Truncated)?,
        error_message: get_compact_string(body)?,
        figures: None,
        locks: Vec::new(),
    };
    let mut tags = get_tags(body)?;
    partition.figures = tags.remove(&FIGURES_TAG).map(ShareFigures::decode).transpose()?;
    partition.locks = tags.remove(&LOCKS_TAG).map(ShareLock::decode_all).transpose()?.unwrap_or_default();
    Ok(partition)
}

fn write_group(out: &mut BytesMut, group: &ShareGroupOffsets, version: i16) {
    put_compact_string(out, Some(&group.group_id));
    put_compact_count(out, Some(group.topics.len()));
    for topic in &group.topics {
        put_compact_string(out, Some(&topic.topic_name));
        out.put_slice(topic.topic_id.as_bytes());
        put_compact_count(out, Some(topic.partitions.len()));
        for partition in &topic.partitions {
            out.put_i32(partition.partition_index);
            out.put_i64(partition.start_offset);
            out.put_i32(partition.leader_epoch);
            if version >= LAG_SINCE {
                out.put_i64(partition.lag);
            }
            out.put_i16(partition.error_code);
            put_compact_string(out, partition.error_message.as_deref());
            let figures = partition.figures.iter().map(|figures| (FIGURES_TAG, figures.encode()));
            let locks = (!partition.locks.is_empty()).then(|| (LOCKS_TAG, ShareLock::encode_all(&partition.locks)));
            put_tags(out, &figures.chain(locks).collect());
        }
        put_tags(out, &Default::default());
    }
    out.put_i16(group.error_code);
    put_compact_string(out, group.error_message.as_deref());
    put_tags(out, &Default::default());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock(first: i64) -> ShareLock {
        let text = StrBytes::from_static_str;
        let (member, client_id, host) = (text("lane-3"), text("mailer"), text("10.0.0.7"));
        ShareLock { first, last: first + 1, attempt: 2, until_ms: 9, member, client_id, host }
    }

    #[test]
    fn who_has_which_record_comes_as_it_was_sent() {
        let figures = Some(ShareFigures { acquired: 4, ..ShareFigures::default() });
        let partition = SharePartitionOffset { figures, locks: vec![lock(1), lock(7)], ..Default::default() };
        let groups = vec![ShareGroupOffsets {
            topics: vec![ShareTopicOffsets { partitions: vec![partition], ..Default::default() }],
            ..Default::default()
        }];
        let response = DescribeShareGroupOffsetsResponse { throttle_time_ms: 0, groups };
        let mut out = Pieces::with_capacity(0); // begins with the length of the frame
        response.write(&mut out, 1).unwrap();
        assert_eq!(read_response(&mut out.fields().split_off(4).freeze(), 1).unwrap(), response);
    }

    #[test]
    fn a_wrong_number_of_locks_takes_no_memory() {
        let hostile = Bytes::from_static(&[0xff, 0xff, 0xff, 0xff, 0x0f, 1, 2, 3]);
        assert!(matches!(ShareLock::decode_all(hostile), Err(Fault::Truncated)));
    }
}
