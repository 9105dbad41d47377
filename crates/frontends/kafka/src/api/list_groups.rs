//! ListGroups (key 16), versions 0 to 5.
//!
//! | version | change |
//! |---|---|
//! | 4 | the response has the groups' states, and the request can filter by them (KIP-518) |
//! | 5 | the response has the groups' types, and the request can filter by them (KIP-848) |

use coordinator::ListFilter;
use security::Operation::Describe;
use wire::messages::list_groups_response::ListedGroup;
use wire::messages::{GroupId, ListGroupsRequest, ListGroupsResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::{string, text};

pub(crate) fn guard(_: &mut ListGroupsRequest, access: &Access) -> Guard<ListGroupsResponse> {
    if access.cluster(Describe).is_ok() {
        return Guard::Pass;
    }
    access.mask(Guard::Pass, |response, access| {
        response.groups.retain(|group| access.group(Describe, &group.group_id).is_ok());
    })
}

/// Lists the groups whose coordinator is on this broker.
pub(crate) async fn handle(context: Context, request: ListGroupsRequest) -> ListGroupsResponse {
    let filter = ListFilter {
        states: request.states_filter.iter().map(string).collect(),
        types: request.types_filter.iter().map(string).collect(),
    };
    let groups = match context.broker.groups.list_groups(&filter).await {
        Ok(groups) => groups,
        Err(error) => return ListGroupsResponse::default().with_error_code(error.code()),
    };
    let groups = groups.into_iter().map(|group| {
        ListedGroup::default()
            .with_group_id(GroupId(text(group.group)))
            .with_protocol_type(text(group.protocol_type))
            .with_group_state(text(group.state))
            .with_group_type(text(group.kind.name()))
    });
    ListGroupsResponse::default().with_groups(groups.collect())
}
