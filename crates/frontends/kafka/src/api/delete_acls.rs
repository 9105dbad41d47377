//! DeleteAcls (key 31), versions 1 to 3.
//!
//! | version | change |
//! |---|---|
//! | 3 | the rules may be about users: who may create and see tokens for them (KIP-373) |

use controller::Rejection;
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
use crate::request::error::Close;
use crate::request::text::text;

pub(crate) fn guard(request: &mut DeleteAclsRequest, access: &Access) -> Guard<DeleteAclsResponse> {
    Guard::require(access.cluster(Alter), |error| {
        let results = vec![rejected(error, denial_message(error)); request.filters.len()];
        DeleteAclsResponse::default().with_filter_results(results)
    })
}

/// Removes the rules that each filter chooses, and returns them.
pub(crate) async fn handle(context: Context, request: DeleteAclsRequest) -> Result<DeleteAclsResponse, Close> {
    let broker = &context.broker;
    let read = |filter| {
        if !broker.access.has_acls() {
            return Err(Rejection::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER));
        }
        raw(filter).read().map_err(Rejection::invalid_request)
    };
    let filters: Vec<_> = request.filters.into_iter().map(read).collect();
    let valid: Vec<_> = filters.iter().flatten().collect();
    let removed = broker.metadata.remove_acls(context.client(), &valid).await?;
    let results = filters.iter().map(|filter| match (filter, &removed) {
        (Ok(filter), Ok(removed)) => {
            let matched = removed.iter().filter(|acl| filter.matches(acl)).cloned().map(matching);
            DeleteAclsFilterResult::default().with_error_message(None).with_matching_acls(matched.collect())
        }
        (Err(rejection), _) | (_, Err(rejection)) => rejected(rejection.code, &rejection.message),
    });
    Ok(DeleteAclsResponse::default().with_filter_results(results.collect()))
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
