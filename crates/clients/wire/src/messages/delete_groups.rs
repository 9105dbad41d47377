//! The response of DeleteGroups 3, which `kafka-protocol` lacks. It adds a message for each group (KIP-1331).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult as OldResult;
use kafka_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse as OldResponse, GroupId};
use kafka_protocol::protocol::StrBytes;

use super::by_crate::{decode, write};
use super::{Request, Response};
use crate::pieces::Pieces;
use crate::primitive::{
    get_compact_array, get_compact_string, get_tags, put_compact_count, put_compact_string, put_tags,
};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The highest version that the crate supports. It has no error message for a group.
const WITHOUT_MESSAGE: i16 = 2;

/// The results of a DeleteGroups request.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DeleteGroupsResponse {
    /// The time for which the client should send no requests, in milliseconds.
    pub throttle_time_ms: i32,
    /// The result for each group.
    pub results: Vec<DeletableGroupResult>,
}

/// The result for one group.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DeletableGroupResult {
    /// The group.
    pub group_id: GroupId,
    /// The error code, or 0 if the group is deleted.
    pub error_code: i16,
    /// The error message; from version 3.
    pub error_message: Option<StrBytes>,
}

impl Request for DeleteGroupsRequest {
    const API: ApiKey = ApiKey::DeleteGroups;
    type Response = DeleteGroupsResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        decode(Self::API, body, version)
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        write(Self::API, self, out, version)
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<DeleteGroupsResponse, Malformed> {
        if version <= WITHOUT_MESSAGE {
            return decode(Self::API, body, version).map(from_old);
        }
        read_response(body).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
}

impl Response for DeleteGroupsResponse {
    const API: ApiKey = ApiKey::DeleteGroups;

    fn convert_to(&mut self, version: i16) {
        if version <= WITHOUT_MESSAGE {
            self.results.iter_mut().for_each(|result| result.error_message = None);
        }
    }

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
        if version <= WITHOUT_MESSAGE {
            return write(Self::API, &to_old(self), out.fields(), version);
        }
        write_response(out.fields(), self);
        Ok(())
    }
}

fn from_old(old: OldResponse) -> DeleteGroupsResponse {
    let result = |old: OldResult| DeletableGroupResult {
        group_id: old.group_id,
        error_code: old.error_code,
        error_message: None,
    };
    DeleteGroupsResponse {
        throttle_time_ms: old.throttle_time_ms,
        results: old.results.into_iter().map(result).collect(),
    }
}

fn to_old(new: &DeleteGroupsResponse) -> OldResponse {
    let result = |new: &DeletableGroupResult| {
        OldResult::default().with_group_id(new.group_id.clone()).with_error_code(new.error_code)
    };
    let results = new.results.iter().map(result).collect();
    OldResponse::default().with_throttle_time_ms(new.throttle_time_ms).with_results(results)
}

fn read_response(body: &mut Bytes) -> Result<DeleteGroupsResponse, String> {
    let throttle_time_ms = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    let results = get_compact_array(body, read_result)?.ok_or(Fault::Null)?;
    get_tags(body)?;
    Ok(DeleteGroupsResponse { throttle_time_ms, results })
}

fn read_result(body: &mut Bytes) -> Result<DeletableGroupResult, String> {
    let group_id = get_compact_string(body)?.ok_or(Fault::Null)?.into();
    let error_code = body.try_get_i16().map_err(|_| Fault::Truncated)?;
    let error_message = get_compact_string(body)?;
    get_tags(body)?;
    Ok(DeletableGroupResult { group_id, error_code, error_message })
}

fn write_response(out: &mut BytesMut, response: &DeleteGroupsResponse) {
    out.put_i32(response.throttle_time_ms);
    put_compact_count(out, Some(response.results.len()));
    for result in &response.results {
        put_compact_string(out, Some(&result.group_id));
        out.put_i16(result.error_code);
        put_compact_string(out, result.error_message.as_deref());
        put_tags(out, &Default::default());
    }
    put_tags(out, &Default::default());
}
