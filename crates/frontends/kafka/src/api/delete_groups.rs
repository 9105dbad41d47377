//! DeleteGroups (key 42), versions 0 to 3.
//!
//! Version 3 has a field for error messages, which is only used for the groups of queues.

use std::collections::BTreeSet;

use coordinator::{GroupType, Reply, Request};
use model::ErrorCode;
use security::Operation::Delete;
use wire::messages::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse, GroupId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::{string, text};

pub(crate) fn guard(request: &mut DeleteGroupsRequest, access: &Access) -> Guard<DeleteGroupsResponse> {
    let right = |group: &GroupId| access.group(Delete, group);
    access.remove(&mut request.groups_names, right, result, |response| &mut response.results)
}

/// Deletes groups that have no members, with their offsets. Each group succeeds or fails by itself, and has one result
/// even if it is named twice.
pub(crate) async fn handle(context: Context, request: DeleteGroupsRequest) -> DeleteGroupsResponse {
    let mut seen = BTreeSet::new();
    let mut results = Vec::with_capacity(request.groups_names.len());
    for group_id in request.groups_names {
        if !seen.insert(group_id.clone()) {
            continue;
        }
        if let Err(rejection) = context.broker.queues.check_not_part_of_queue(&group_id) {
            let error_message = Some(text(rejection.message));
            results.push(DeletableGroupResult { error_message, ..result(group_id, rejection.code) });
            continue;
        }
        let error = delete(&context, string(&group_id)).await;
        if error == ErrorCode::None {
            context.client().log_change(|| format!("deleted group {}", group_id.as_str()));
        }
        results.push(result(group_id, error));
    }
    DeleteGroupsResponse { throttle_time_ms: 0, results }
}

fn result(group_id: GroupId, error: ErrorCode) -> DeletableGroupResult {
    DeletableGroupResult { group_id, error_code: error.code(), error_message: None }
}

/// Deletes the stored offsets of a share group before the group itself. Otherwise a later group with the same name
/// would continue there.
async fn delete_share_offsets(context: &Context, group: &str) -> Result<(), ErrorCode> {
    let known = context.broker.groups.describe_consumer_group(group).await?;
    if known.is_none_or(|known| known.group_type != GroupType::Share || !known.members.is_empty()) {
        return Ok(());
    }
    let states = context.broker.queues.share_states(group).await?;
    context.broker.queues.remove_share_states(group, &states.into_iter().map(|(id, _)| id).collect::<Vec<_>>()).await
}

async fn delete(context: &Context, group: String) -> ErrorCode {
    if group.is_empty() {
        return ErrorCode::GroupIdNotFound; // no group has this name
    }
    if let Err(error) = delete_share_offsets(context, &group).await {
        return error;
    }
    match context.broker.groups.ask_group_to_write(Request::DeleteGroup { group }).await {
        Ok(Reply::DeleteGroup(error)) | Err(error) => error,
        Ok(other) => {
            tracing::error!(?other, "a coordinator returned the response to another request");
            ErrorCode::UnknownServerError
        }
    }
}
