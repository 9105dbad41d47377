//! DescribeGroups (key 15), versions 0 to 6.
//!
//! | version | change |
//! |---|---|
//! | 3 | the response has the operations that the client is authorized for, if it asks (KIP-430) |
//! | 4 | the response has the instance ids of static members (KIP-345) |
//! | 6 | an unknown group is an error; before, its state is `Dead` (KIP-1043) |

use model::ErrorCode;
use security::Operation::Describe;
use security::ResourceType;
use wire::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use wire::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::guards::operations::Operations;
use crate::request::context::Context;
use crate::request::text::text;

const NOT_FOUND_SINCE: i16 = 6;

/// Rejects groups that the client may not describe, and names only the operations that it may do.
pub(crate) fn guard(request: &mut DescribeGroupsRequest, access: &Access) -> Guard<DescribeGroupsResponse> {
    let right = |group: &GroupId| access.group(Describe, group);
    let rejected =
        |group, error: ErrorCode| DescribedGroup::default().with_group_id(group).with_error_code(error.code());
    let guard: Guard<DescribeGroupsResponse> =
        access.remove(&mut request.groups, right, rejected, |response| &mut response.groups);
    access.mask(guard, |response, access| {
        for group in &mut response.groups {
            access.limit_operations(&mut group.authorized_operations, ResourceType::Group, &group.group_id);
        }
    })
}

/// Describes groups. Each group succeeds or fails by itself.
pub(crate) async fn handle(context: Context, request: DescribeGroupsRequest) -> DescribeGroupsResponse {
    let operations = Operations::GROUP.if_asked(request.include_authorized_operations);
    let mut groups = Vec::with_capacity(request.groups.len());
    for group in request.groups {
        let described = describe(&context, group).await;
        let has_succeeded = described.error_code == ErrorCode::None.code();
        groups.push(if has_succeeded { described.with_authorized_operations(operations) } else { described });
    }
    DescribeGroupsResponse::default().with_groups(groups)
}

async fn describe(context: &Context, group: GroupId) -> DescribedGroup {
    let response = DescribedGroup::default().with_group_id(group.clone());
    let described = match context.broker.groups.describe_group(&group).await {
        Err(error) => return response.with_error_code(error.code()),
        Ok(None) if context.version >= NOT_FOUND_SINCE => {
            let message = context.broker.groups.explain_missing_group(&group, "classic").await;
            return response
                .with_error_code(ErrorCode::GroupIdNotFound.code())
                .with_error_message(Some(text(message)))
                .with_group_state(text("Dead"));
        }
        Ok(None) => return response.with_group_state(text("Dead")),
        Ok(Some(described)) => described,
    };
    let members = described.members.into_iter().map(|member| {
        DescribedGroupMember::default()
            .with_member_id(text(member.member_id))
            .with_group_instance_id(member.instance_id.map(text))
            .with_client_id(text(member.client_id))
            .with_client_host(text(member.client_host))
            .with_member_metadata(member.metadata)
            .with_member_assignment(member.assignment)
    });
    response
        .with_group_state(text(described.state.name()))
        .with_protocol_type(text(described.protocol_type))
        .with_protocol_data(text(described.protocol))
        .with_members(members.collect())
}
