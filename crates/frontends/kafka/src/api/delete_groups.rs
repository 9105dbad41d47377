//! DeleteGroups (key 42), versions 0 to 3.
//!
//! Version 3 has a field for error messages, which is only used for the groups of queues.

use std::collections::BTreeSet;

use model::ErrorCode;
use security::Operation::Delete;
use wire::messages::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse, GroupId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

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
        let deleted = context.broker.queues.delete_group(context.client(), &group_id).await;
        let (error, message) = deleted.err().unwrap_or((ErrorCode::None, None));
        results.push(DeletableGroupResult { error_message: message.map(text), ..result(group_id, error) });
    }
    DeleteGroupsResponse { throttle_time_ms: 0, results }
}

fn result(group_id: GroupId, error: ErrorCode) -> DeletableGroupResult {
    DeletableGroupResult { group_id, error_code: error.code(), error_message: None }
}
