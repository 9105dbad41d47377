//! SyncGroup (key 14), versions 0 to 5. The response is sent when the leader's assignment is durable.
//!
//! | version | change |
//! |---|---|
//! | 3 | static members send their instance id (KIP-345) |
//! | 5 | the request must name the group's protocol and its type, and the response has both (KIP-559) |

use bytes::Bytes;
use coordinator::{Reply, Request, SyncReply, SyncRequest};
use model::ErrorCode;
use security::Operation::Read;
use wire::messages::{SyncGroupRequest, SyncGroupResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::{string, text};

/// The first version in which a member must send its protocol and the protocol's type (KIP-559).
const NAMES_PROTOCOL_SINCE: i16 = 5;

pub(crate) fn guard(request: &mut SyncGroupRequest, access: &Access) -> Guard<SyncGroupResponse> {
    Guard::require(access.group(Read, &request.group_id), |error| {
        SyncGroupResponse::default().with_error_code(error.code())
    })
}

/// Returns a member's assignment.
pub(crate) async fn handle(context: Context, request: SyncGroupRequest) -> SyncGroupResponse {
    let names_both = request.protocol_type.is_some() && request.protocol_name.is_some();
    if context.version >= NAMES_PROTOCOL_SINCE && !names_both {
        return respond(SyncReply::error(ErrorCode::InconsistentGroupProtocol));
    }
    let assignments = request.assignments.into_iter();
    let sync = Request::Sync(SyncRequest {
        group: request.group_id.to_string(),
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.as_ref().map(string),
        generation: request.generation_id,
        protocol_type: request.protocol_type.as_ref().map(string),
        protocol: request.protocol_name.as_ref().map(string),
        // The assignments are copied. They live as long as the generation, and must not keep the request's frame in
        // memory.
        assignments: assignments.map(|a| (a.member_id.to_string(), Bytes::copy_from_slice(&a.assignment))).collect(),
    });
    // The leader may have died, and this member with it.
    let asked = tokio::select! {
        biased;
        answer = context.broker.groups.ask_group(sync) => answer,
        () = context.peer.disconnected.requested() => Err(ErrorCode::UnknownMemberId),
    };
    respond(match asked {
        Ok(Reply::Sync(synced)) => synced,
        Ok(_) => SyncReply::error(ErrorCode::UnknownServerError),
        Err(error) => SyncReply::error(error),
    })
}

fn respond(synced: SyncReply) -> SyncGroupResponse {
    SyncGroupResponse::default()
        .with_error_code(synced.error.code())
        .with_protocol_type(synced.protocol_type.map(text))
        .with_protocol_name(synced.protocol.map(text))
        .with_assignment(synced.assignment)
}
