//! DeleteAcls (key 31), versions 1 to 3.
//!
//! | version | change |
//! |---|---|
//! | 3 | the rules may be about users: who may create and see tokens for them (KIP-373) |

use model::ErrorCode;
use security::Acl;
use security::Operation::Alter;
use wire::messages::delete_acls_request::DeleteAclsFilter;
use wire::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use wire::messages::{DeleteAclsRequest, DeleteAclsResponse};

use crate::guards::acl_filters::{NO_AUTHORIZER, RawFilter};
use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(request: &mut DeleteAclsRequest, access: &Access) -> Guard<DeleteAclsResponse> {
    Guard::require(access.cluster(Alter), |error| {
        let results = vec![rejected(error, denial_message(error)); request.filters.len()];
        DeleteAclsResponse::default().with_filter_results(results)
    })
}

/// Removes the rules that each filter chooses, and returns them.
pub(crate) async fn handle(context: Context, request: DeleteAclsRequest) -> DeleteAclsResponse {
    let broker = &context.broker;
    // This broker may not have heard of a new rule yet, which would then stay.
    let ready = if broker.access.has_acls() {
        broker.controller.refresh().await.map_err(|err| (err.code(), err.to_string()))
    } else {
        Err((ErrorCode::SecurityDisabled, NO_AUTHORIZER.to_owned()))
    };
    let image = broker.image();
    let chosen = request.filters.into_iter().map(|filter| {
        ready.clone()?;
        let filter = raw(filter).read().map_err(|err| (ErrorCode::InvalidRequest, err))?;
        Ok(image.acls().iter().filter(|acl| filter.matches(acl)).collect::<Vec<Acl>>())
    });
    let chosen: Vec<Result<Vec<Acl>, (ErrorCode, String)>> = chosen.collect();
    let all: Vec<Acl> = chosen.iter().flatten().flatten().cloned().collect();
    let removed = if all.is_empty() {
        Ok(())
    } else {
        let removed = broker.controller.change_acls(Vec::new(), all.clone()).await;
        removed.map_err(|err| (err.code(), err.to_string()))
    };
    if removed.is_ok() {
        all.iter().for_each(|acl| context.client().log_change(|| format!("removed the ACL: {acl}")));
    }
    broker.spread_image().await; // what was revoked must be revoked everywhere
    let results = chosen.into_iter().map(|acls| match acls.and_then(|acls| removed.clone().map(|()| acls)) {
        Ok(acls) => {
            let result = DeleteAclsFilterResult::default().with_error_message(None);
            result.with_matching_acls(acls.into_iter().map(matching).collect())
        }
        Err((error, err)) => rejected(error, err),
    });
    DeleteAclsResponse::default().with_filter_results(results.collect())
}

fn rejected(error: ErrorCode, reason: impl Into<String>) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult::default().with_error_code(error.code()).with_error_message(Some(text(reason)))
}

fn raw(filter: DeleteAclsFilter) -> RawFilter {
    RawFilter {
        resource: filter.resource_type_filter,
        name: filter.resource_name_filter,
        pattern: filter.pattern_type_filter,
        principal: filter.principal_filter,
        host: filter.host_filter,
        operation: filter.operation,
        permission: filter.permission_type,
    }
}

fn matching(acl: Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource.code())
        .with_resource_name(text(acl.name))
        .with_pattern_type(acl.pattern.code())
        .with_principal(text(acl.principal))
        .with_host(text(acl.host))
        .with_operation(acl.operation.code())
        .with_permission_type(acl.permission.code())
}
