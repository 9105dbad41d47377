//! StreamsGroupTopologyDescriptionUpdate (key 93), version 0 (KIP-1331): a member of a streams group describes its
//! topology, so that StreamsGroupDescribe can show it.

use model::ErrorCode;
use security::Operation::Read;
use wire::messages::{
    StreamsGroupTopologyDescriptionUpdateRequest as Request, StreamsGroupTopologyDescriptionUpdateResponse as Response,
};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(request: &mut Request, access: &Access) -> Guard<Response> {
    Guard::require(access.group(Read, &request.group_id), |error| Response {
        error_code: error.code(),
        ..Response::default()
    })
}

/// Passes the description to the group's coordinator.
pub(crate) async fn handle(context: Context, request: Request) -> Response {
    let described = context.broker.groups.check_streams_version().and_then(|()| {
        for (name, text) in [("MemberId", &request.member_id), ("GroupId", &request.group_id)] {
            if text.is_empty() {
                return Err((ErrorCode::InvalidRequest, format!("{name} can't be empty.")));
            }
        }
        let description = request.topology_description.to_bytes();
        context.broker.groups.describe_topology(
            (&request.group_id, &request.member_id),
            request.topology_epoch,
            description,
        )
    });
    let (error, reason) = described.err().unzip();
    Response {
        error_code: error.unwrap_or(ErrorCode::None).code(),
        error_message: reason.map(text),
        ..Response::default()
    }
}
