//! Lists, adds and removes ACLs.

use security::{Acl, AclFilter, Operation, Pattern, PatternFilter, Permission, ResourceType};
use wire::StrBytes;
use wire::messages::create_acls_request::AclCreation;
use wire::messages::delete_acls_request::DeleteAclsFilter;
use wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use crate::{Client, ClientError};

/// The longest name of a queue: that of a Redis key with 4,096 bytes in percent-encoding.
const MAX_NAME_BYTES: usize = 1 + 3 * 4096;

/// Kafka's wire code for ANY in a filter.
const ANY: i8 = 1;

/// Kafka's wire code for MATCH: all patterns that apply to a resource name.
const MATCH: i8 = 2;

/// Fills in an ACL filter. DescribeAcls and DeleteAcls have the same filter fields, but in different types.
macro_rules! filtered {
    ($request:ty, $filter:expr) => {
        <$request>::default()
            .with_resource_type_filter($filter.resource.map_or(ANY, ResourceType::code))
            .with_resource_name_filter(text(&$filter.name))
            .with_pattern_type_filter(pattern($filter))
            .with_principal_filter(text(&$filter.principal))
            .with_host_filter(text(&$filter.host))
            .with_operation($filter.operation.map_or(ANY, Operation::code))
            .with_permission_type($filter.permission.map_or(ANY, Permission::code))
    };
}

impl Client {
    /// Returns the ACLs that match a filter.
    pub async fn acls(&self, filter: &AclFilter) -> Result<Vec<Acl>, ClientError> {
        let answer = self.call_any(&filtered!(DescribeAclsRequest, filter)).await?;
        let what = || "listing ACLs".to_owned();
        ClientError::check(answer.error_code, what, answer.error_message.as_ref())?;
        let acls = answer.resources.iter().flat_map(|resource| {
            resource.acls.iter().filter_map(|acl| {
                Some(Acl {
                    resource: ResourceType::from_code(resource.resource_type)?,
                    name: resource.resource_name.to_string(),
                    pattern: Pattern::from_code(resource.pattern_type)?,
                    principal: acl.principal.to_string(),
                    host: acl.host.to_string(),
                    operation: Operation::from_code(acl.operation)?,
                    permission: Permission::from_code(acl.permission_type)?,
                })
            })
        });
        Ok(acls.collect())
    }

    /// Adds ACLs. An ACL that already exists is unchanged.
    pub async fn add_acls(&self, acls: &[Acl]) -> Result<(), ClientError> {
        acls.iter().try_for_each(check_name)?;
        let creations = acls.iter().map(|acl| {
            AclCreation::default()
                .with_resource_type(acl.resource.code())
                .with_resource_name(StrBytes::from_string(acl.name.clone()))
                .with_resource_pattern_type(acl.pattern.code())
                .with_principal(StrBytes::from_string(acl.principal.clone()))
                .with_host(StrBytes::from_string(acl.host.clone()))
                .with_operation(acl.operation.code())
                .with_permission_type(acl.permission.code())
        });
        let answer = self.call_controller(&CreateAclsRequest::default().with_creations(creations.collect())).await?;
        answer.results.iter().try_for_each(|result| {
            let what = || "adding ACLs".to_owned();
            ClientError::check(result.error_code, what, result.error_message.as_ref())
        })
    }

    /// Removes the ACLs that match a filter, and returns how many were removed.
    pub async fn remove_acls(&self, filter: &AclFilter) -> Result<usize, ClientError> {
        let filters = vec![filtered!(DeleteAclsFilter, filter)];
        let answer = self.call_controller(&DeleteAclsRequest::default().with_filters(filters)).await?;
        let what = || "removing ACLs".to_owned();
        for result in &answer.filter_results {
            ClientError::check(result.error_code, what, result.error_message.as_ref())?;
        }
        Ok(answer.filter_results.iter().map(|result| result.matching_acls.len()).sum())
    }
}

fn text(value: &Option<String>) -> Option<StrBytes> {
    value.clone().map(StrBytes::from_string)
}

fn pattern(filter: &AclFilter) -> i8 {
    match filter.pattern {
        PatternFilter::Any => ANY,
        PatternFilter::Match => MATCH,
        PatternFilter::Only(pattern) => pattern.code(),
    }
}

/// Rejects an ACL that would have no effect, although a broker accepts it.
fn check_name(Acl { resource, name, pattern, .. }: &Acl) -> Result<(), ClientError> {
    if *resource != ResourceType::Topic || name.starts_with('/') || (name == "*" && *pattern == Pattern::Literal) {
        return Ok(()); // a path is how to name a queue that has such characters
    }
    let problem = if name.contains('*') {
        "only a * at its end is a wildcard"
    } else if name.contains(char::is_control) || name.trim() != name {
        "it has a control character, or begins or ends with a space"
    } else if name.len() > MAX_NAME_BYTES {
        "it is too long"
    } else {
        return Ok(());
    };
    Err(ClientError::Invalid(format!("{name:?} is no name of a topic or a queue: {problem}")))
}
