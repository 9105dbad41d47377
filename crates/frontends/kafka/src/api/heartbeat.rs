//! Heartbeat (key 12), versions 0 to 4.
//!
//! | version | change |
//! |---|---|
//! | 3 | static members send their instance id (KIP-345) |

use coordinator::HeartbeatRequest as Beat;
use model::ErrorCode;
use security::Operation::Read;
use wire::messages::{HeartbeatRequest, HeartbeatResponse};

use crate::connection::redirects::Redirect;
use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::string;

pub(crate) fn guard(request: &mut HeartbeatRequest, access: &Access) -> Guard<HeartbeatResponse> {
    Guard::require(access.group(Read, &request.group_id), |error| {
        HeartbeatResponse::default().with_error_code(error.code())
    })
}

/// Keeps a member's session alive, and tells the member of a rebalance.
pub(crate) async fn handle(context: Context, request: HeartbeatRequest) -> HeartbeatResponse {
    let error = context.broker.groups.heartbeat(&Beat {
        group: request.group_id.to_string(),
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.as_ref().map(string),
        generation: request.generation_id,
    });
    if matches!(error, ErrorCode::None | ErrorCode::RebalanceInProgress) {
        let member = request.group_instance_id.is_none().then_some(&*request.member_id);
        context.broker.groups.heard_from(&context.peer.memberships, &request.group_id, member, true);
    } else if error == ErrorCode::NotCoordinator {
        context.peer.redirects.add(Redirect::Group);
    }
    HeartbeatResponse::default().with_error_code(error.code())
}
