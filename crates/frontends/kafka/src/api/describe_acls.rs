//! DescribeAcls (key 29), versions 1 to 3.
//!
//! | version | change |
//! |---|---|
//! | 3 | the rules may be about users: who may create and see tokens for them (KIP-373) |

use std::collections::BTreeMap;

use model::ErrorCode;
use security::Operation::Describe;
use wire::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use wire::messages::{DescribeAclsRequest, DescribeAclsResponse};

use crate::guards::Access;
use crate::guards::acl_filters::{NO_AUTHORIZER, RawFilter};
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(_: &mut DescribeAclsRequest, access: &Access) -> Guard<DescribeAclsResponse> {
    Guard::require(access.cluster(Describe), |error| DescribeAclsResponse::default().with_error_code(error.code()))
}

/// Returns the rules that a filter chooses, by resource.
pub(crate) async fn handle(context: Context, request: DescribeAclsRequest) -> DescribeAclsResponse {
    let reject = |error: ErrorCode, reason: String| {
        DescribeAclsResponse::default().with_error_code(error.code()).with_error_message(Some(text(reason)))
    };
    if !context.broker.access.has_acls() {
        return reject(ErrorCode::SecurityDisabled, NO_AUTHORIZER.to_owned());
    }
    let filter = RawFilter {
        resource: request.resource_type_filter,
        name: request.resource_name_filter,
        pattern: request.pattern_type_filter,
        principal: request.principal_filter,
        host: request.host_filter,
        operation: request.operation,
        permission: request.permission_type,
    };
    let filter = match filter.read() {
        Ok(filter) => filter,
        Err(reason) => return reject(ErrorCode::InvalidRequest, reason),
    };
    let mut resources: BTreeMap<_, Vec<AclDescription>> = BTreeMap::new();
    for acl in context.broker.image().acls().iter().filter(|acl| filter.matches(acl)) {
        let described = AclDescription::default()
            .with_principal(text(acl.principal))
            .with_host(text(acl.host))
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code());
        resources.entry((acl.resource, acl.name, acl.pattern)).or_default().push(described);
    }
    let resources = resources.into_iter().map(|((resource, name, pattern), acls)| {
        DescribeAclsResource::default()
            .with_resource_type(resource.code())
            .with_resource_name(text(name))
            .with_pattern_type(pattern.code())
            .with_acls(acls)
    });
    DescribeAclsResponse::default().with_resources(resources.collect())
}
