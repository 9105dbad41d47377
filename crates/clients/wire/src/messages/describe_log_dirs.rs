//! The response of DescribeLogDirs 5, which `kafka-protocol` lacks. It adds a field that says if a directory accepts
//! new replicas (KIP-1066).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::describe_log_dirs_response::{DescribeLogDirsResult as OldResult, DescribeLogDirsTopic};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse as OldResponse};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

use super::by_crate::{decode, write};
use super::{Request, Response};
use crate::error::unencodable;
use crate::pieces::Pieces;
use crate::primitive::{
    get_compact_array, get_compact_string, get_tags, put_compact_count, put_compact_string, put_tags,
};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The highest version that the crate supports. It does not have `is_cordoned`.
const WITHOUT_CORDON: i16 = 4;

/// The first version with the sizes of directories.
const SIZED_SINCE: i16 = 4;

/// The data directories of a broker.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DescribeLogDirsResponse {
    /// The time for which the client should send no requests, in milliseconds.
    pub throttle_time_ms: i32,
    /// The error of the whole request; from version 3.
    pub error_code: i16,
    /// The data directories.
    pub results: Vec<DescribeLogDirsResult>,
}

/// One data directory.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeLogDirsResult {
    /// The error code: KAFKA_STORAGE_ERROR for a directory that has failed.
    pub error_code: i16,
    /// The path of the directory.
    pub log_dir: StrBytes,
    /// The requested partitions in the directory, by topic.
    pub topics: Vec<DescribeLogDirsTopic>,
    /// The size of the file system, or -1 if unknown; from version 4.
    pub total_bytes: i64,
    /// The free space for the broker, or -1 if unknown; from version 4.
    pub usable_bytes: i64,
    /// True if the directory gets no new replicas; from version 5.
    pub is_cordoned: bool,
}

impl Request for DescribeLogDirsRequest {
    const API: ApiKey = ApiKey::DescribeLogDirs;
    type Response = DescribeLogDirsResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        decode(Self::API, body, version)
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        write(Self::API, self, out, version)
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<DescribeLogDirsResponse, Malformed> {
        if version <= WITHOUT_CORDON {
            return decode(Self::API, body, version).map(from_old);
        }
        read_response(body).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
}

impl Response for DescribeLogDirsResponse {
    const API: ApiKey = ApiKey::DescribeLogDirs;

    fn convert_to(&mut self, version: i16) {
        if version < 3 {
            self.error_code = 0;
        }
        for result in &mut self.results {
            if version < SIZED_SINCE {
                (result.total_bytes, result.usable_bytes) = (-1, -1);
            }
            if version <= WITHOUT_CORDON {
                result.is_cordoned = false;
            }
        }
    }

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
        if version <= WITHOUT_CORDON {
            return write(Self::API, &to_old(self), out.fields(), version);
        }
        write_response(out.fields(), self).map_err(|reason| unencodable(Self::API, version, reason))
    }
}

fn from_old(old: OldResponse) -> DescribeLogDirsResponse {
    let result = |old: OldResult| DescribeLogDirsResult {
        error_code: old.error_code,
        log_dir: old.log_dir,
        topics: old.topics,
        total_bytes: old.total_bytes,
        usable_bytes: old.usable_bytes,
        is_cordoned: false,
    };
    DescribeLogDirsResponse {
        throttle_time_ms: old.throttle_time_ms,
        error_code: old.error_code,
        results: old.results.into_iter().map(result).collect(),
    }
}

fn to_old(new: &DescribeLogDirsResponse) -> OldResponse {
    let result = |new: &DescribeLogDirsResult| {
        OldResult::default()
            .with_error_code(new.error_code)
            .with_log_dir(new.log_dir.clone())
            .with_topics(new.topics.clone())
            .with_total_bytes(new.total_bytes)
            .with_usable_bytes(new.usable_bytes)
    };
    OldResponse::default()
        .with_throttle_time_ms(new.throttle_time_ms)
        .with_error_code(new.error_code)
        .with_results(new.results.iter().map(result).collect())
}

fn read_response(body: &mut Bytes) -> Result<DescribeLogDirsResponse, String> {
    let throttle_time_ms = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    let error_code = body.try_get_i16().map_err(|_| Fault::Truncated)?;
    let results = get_compact_array(body, read_result)?.ok_or(Fault::Null)?;
    get_tags(body)?;
    Ok(DescribeLogDirsResponse { throttle_time_ms, error_code, results })
}

fn read_result(body: &mut Bytes) -> Result<DescribeLogDirsResult, String> {
    let error_code = body.try_get_i16().map_err(|_| Fault::Truncated)?;
    let log_dir = get_compact_string(body)?.ok_or(Fault::Null)?;
    let topic = |body: &mut Bytes| DescribeLogDirsTopic::decode(body, WITHOUT_CORDON).map_err(|err| err.to_string());
    let topics = get_compact_array(body, topic)?.ok_or(Fault::Null)?;
    let total_bytes = body.try_get_i64().map_err(|_| Fault::Truncated)?;
    let usable_bytes = body.try_get_i64().map_err(|_| Fault::Truncated)?;
    let is_cordoned = body.try_get_u8().map_err(|_| Fault::Truncated)? != 0;
    get_tags(body)?;
    Ok(DescribeLogDirsResult { error_code, log_dir, topics, total_bytes, usable_bytes, is_cordoned })
}

fn write_response(out: &mut BytesMut, response: &DescribeLogDirsResponse) -> Result<(), String> {
    out.put_i32(response.throttle_time_ms);
    out.put_i16(response.error_code);
    put_compact_count(out, Some(response.results.len()));
    for result in &response.results {
        out.put_i16(result.error_code);
        put_compact_string(out, Some(&result.log_dir));
        put_compact_count(out, Some(result.topics.len()));
        for topic in &result.topics {
            topic.encode(out, WITHOUT_CORDON).map_err(|err| err.to_string())?;
        }
        out.put_i64(result.total_bytes);
        out.put_i64(result.usable_bytes);
        out.put_u8(u8::from(result.is_cordoned));
        put_tags(out, &Default::default());
    }
    put_tags(out, &Default::default());
    Ok(())
}
