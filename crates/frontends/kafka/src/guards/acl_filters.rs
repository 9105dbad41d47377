//! Reads the filters for ACLs in DescribeAcls and DeleteAcls requests.

use security::{AclFilter, Operation, Pattern, PatternFilter, Permission, ResourceType};
use wire::StrBytes;

use crate::request::text::string;

/// Kafka's error message for an ACL request to a broker without an authorizer.
pub(crate) const NO_AUTHORIZER: &str = "No Authorizer is configured on the broker";

/// Kafka's wire code for ANY, which matches every value.
const ANY: i8 = 1;

/// Kafka's wire code for MATCH: all ACLs that apply to a resource, whether by its name, by a prefix, or by `*`.
const MATCH: i8 = 2;

/// An ACL filter as it arrives in a request, with Kafka's wire codes.
pub(crate) struct RawFilter {
    pub(crate) resource: i8,
    pub(crate) name: Option<StrBytes>,
    pub(crate) pattern: i8,
    pub(crate) principal: Option<StrBytes>,
    pub(crate) host: Option<StrBytes>,
    pub(crate) operation: i8,
    pub(crate) permission: i8,
}

impl RawFilter {
    /// Validates and converts the filter. The error is Kafka's message.
    pub(crate) fn read(self) -> Result<AclFilter, String> {
        let unknown = || "The AclBindingFilter must not contain UNKNOWN elements.".to_owned();
        let pattern = match self.pattern {
            ANY => PatternFilter::Any,
            MATCH => PatternFilter::Match,
            code => PatternFilter::Only(Pattern::from_code(code).ok_or_else(unknown)?),
        };
        let text = |value: Option<StrBytes>| value.as_ref().map(string);
        Ok(AclFilter {
            resource: any_or(self.resource, ResourceType::from_code).ok_or_else(unknown)?,
            name: text(self.name),
            pattern,
            principal: text(self.principal),
            host: text(self.host),
            operation: any_or(self.operation, Operation::from_code).ok_or_else(unknown)?,
            permission: any_or(self.permission, Permission::from_code).ok_or_else(unknown)?,
        })
    }
}

/// Returns `Some(None)` for [`ANY`], and `None` for an unknown code.
fn any_or<T>(code: i8, read: fn(i8) -> Option<T>) -> Option<Option<T>> {
    if code == ANY { Some(None) } else { read(code).map(Some) }
}
