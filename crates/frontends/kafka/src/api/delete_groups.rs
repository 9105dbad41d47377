//! DeleteGroups (key 42), versions 0 to 3.
//!
//! Version 3 has a field for error messages, which is only used for the groups of queues.

use std::collections::BTreeSet;

use model::ErrorCode;
use security::Operation::Delete;
use wire::messages::delete_groups_response::DeletableGroupResult;
use wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse, GroupId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::text::text;

pub(crate) fn guard(request: &mut DeleteGroupsRequest, access: &Access) -> Guard<DeleteGroupsResponse> {
    let right = |group: &GroupId| access.group(Delete, group);
    access.remove(&mut request.groups_names, right, result, |response| &mut response.results)
}

/// Deletes groups that have no members, with their offsets. Each group succeeds or fails by itself, and has one result
/// even if it is named twice.
pub(crate) async fn handle(context: Context, request: DeleteGroupsRequest) -> Result<DeleteGroupsResponse, Close> {
    let mut seen = BTreeSet::new();
    let mut groups = request.groups_names;
    groups.retain(|group| seen.insert(group.clone()));
    let names: Vec<&str> = groups.iter().map(|group| group.as_str()).collect();
    let deleted = context.broker.queues.delete_groups(context.client(), &names).await?;
    let results = groups.into_iter().zip(deleted).map(|(group, deleted)| {
        let (error, message) = deleted.err().unwrap_or((ErrorCode::None, None));
        result(group, error).with_error_message(message.map(text))
    });
    Ok(DeleteGroupsResponse::default().with_results(results.collect()))
}

fn result(group_id: GroupId, error: ErrorCode) -> DeletableGroupResult {
    DeletableGroupResult::default().with_group_id(group_id).with_error_code(error.code())
}
