//! LeaveGroup (key 13), versions 0 to 5.
//!
//! | version | change |
//! |---|---|
//! | 3 | several members in one request, which may be named by instance id (KIP-345) |

use coordinator::{LeaveReply, LeaveRequest, LeavingMember, Reply, Request};
use model::ErrorCode;
use security::Operation::Read;
use wire::messages::leave_group_response::MemberResponse;
use wire::messages::{LeaveGroupRequest, LeaveGroupResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::{string, text};

pub(crate) fn guard(request: &mut LeaveGroupRequest, access: &Access) -> Guard<LeaveGroupResponse> {
    Guard::require(access.group(Read, &request.group_id), |error| {
        LeaveGroupResponse::default().with_error_code(error.code())
    })
}

/// Removes members from a group.
pub(crate) async fn handle(context: Context, request: LeaveGroupRequest) -> LeaveGroupResponse {
    let members = request.members.into_iter().map(leaving).collect();
    let leave = Request::Leave(LeaveRequest { group: request.group_id.to_string(), members });
    let left = match context.broker.groups.ask_group(leave).await {
        Ok(Reply::Leave(left)) => left,
        Ok(_) => LeaveReply { error: ErrorCode::UnknownServerError, members: Vec::new() },
        Err(error) => LeaveReply { error, members: Vec::new() },
    };
    let members = left.members.into_iter().map(|member| {
        MemberResponse::default()
            .with_member_id(text(member.member_id))
            .with_group_instance_id(member.instance_id.map(text))
            .with_error_code(member.error.code())
    });
    LeaveGroupResponse::default().with_error_code(left.error.code()).with_members(members.collect())
}

fn leaving(member: wire::messages::leave_group_request::MemberIdentity) -> LeavingMember {
    LeavingMember {
        member_id: member.member_id.to_string(),
        instance_id: member.group_instance_id.as_ref().map(string),
        reason: member.reason.as_ref().map(string),
    }
}
