//! JoinGroup (key 11), versions 0 to 9. The response is sent when the join phase of the rebalance ends.
//!
//! | version | change |
//! |---|---|
//! | 1 | the rebalance has its own timeout; before, it was the session's (KIP-62) |
//! | 4 | a new member gets its id first, with MEMBER_ID_REQUIRED, and then joins with it (KIP-394) |
//! | 5 | static members send their instance id (KIP-345) |
//! | 7 | the response has the protocol's type, and null instead of an empty protocol name (KIP-559) |
//! | 9 | a static leader that comes back may be told to skip the assignment (KIP-814) |

use coordinator::{JoinReply, JoinRequest, Protocol, Reply, Request};
use model::ErrorCode;
use security::Operation::Read;
use wire::messages::join_group_response::JoinGroupResponseMember;
use wire::messages::{JoinGroupRequest, JoinGroupResponse};

use crate::connection::redirects::Redirect;
use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::{string, text};

/// The first version in which a new member gets its id before it joins (KIP-394).
const MEMBER_ID_REQUIRED_SINCE: i16 = 4;
/// The first version in which a leader may be told to skip the assignment (KIP-814).
const SKIP_ASSIGNMENT_SINCE: i16 = 9;

pub(crate) fn guard(request: &mut JoinGroupRequest, access: &Access) -> Guard<JoinGroupResponse> {
    Guard::require(access.group(Read, &request.group_id), |error| {
        JoinGroupResponse::default().with_error_code(error.code())
    })
}

/// Adds a member to a group.
pub(crate) async fn handle(context: Context, request: JoinGroupRequest) -> JoinGroupResponse {
    let group = request.group_id.to_string();
    let member_id = request.member_id.to_string();
    let is_dynamic = request.group_instance_id.is_none();
    context.broker.groups.heard_from(&context.peer.memberships, &group, is_dynamic.then_some(&*member_id), false);
    let join = Request::Join(JoinRequest {
        group: group.clone(),
        member_id: member_id.clone(),
        instance_id: request.group_instance_id.as_ref().map(string),
        client_id: context.client_id.as_ref().map(string).unwrap_or_default(),
        client_host: format!("/{}", context.peer.address.ip()),
        session_timeout_ms: request.session_timeout_ms,
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        protocol_type: request.protocol_type.to_string(),
        protocols: request.protocols.into_iter().map(protocol).collect(),
        member_id_required: context.version >= MEMBER_ID_REQUIRED_SINCE,
        can_skip_assignment: context.version >= SKIP_ASSIGNMENT_SINCE,
        reason: request.reason.as_ref().map(string),
    });
    // The other members must not wait for one that has died while it waited for them.
    let asked = tokio::select! {
        biased;
        answer = context.broker.groups.ask_group(join) => answer,
        () = context.peer.disconnected.requested() => Err(ErrorCode::UnknownMemberId),
    };
    let joined = match asked {
        Ok(Reply::Join(joined)) => joined,
        Ok(_) => JoinReply::error(ErrorCode::UnknownServerError, &member_id),
        Err(error) => JoinReply::error(error, &member_id),
    };
    if joined.error == ErrorCode::None {
        context.broker.groups.heard_from(
            &context.peer.memberships,
            &group,
            is_dynamic.then_some(&*joined.member_id),
            false,
        );
    } else if joined.error == ErrorCode::NotCoordinator {
        context.peer.redirects.add(Redirect::Group);
    }
    let members = joined.members.into_iter().map(|member| {
        JoinGroupResponseMember::default()
            .with_member_id(text(member.member_id))
            .with_group_instance_id(member.instance_id.map(text))
            .with_metadata(member.metadata)
    });
    JoinGroupResponse::default()
        .with_error_code(joined.error.code())
        .with_generation_id(joined.generation)
        .with_protocol_type(joined.protocol_type.map(text))
        .with_protocol_name(joined.protocol.map(text))
        .with_leader(text(joined.leader))
        .with_skip_assignment(joined.skip_assignment)
        .with_member_id(text(joined.member_id))
        .with_members(members.collect())
}

/// Copies a protocol. The metadata lives as long as the member, and must not keep the request's frame in memory.
fn protocol(of: wire::messages::join_group_request::JoinGroupRequestProtocol) -> Protocol {
    Protocol { name: of.name.to_string(), metadata: bytes::Bytes::copy_from_slice(&of.metadata) }
}
