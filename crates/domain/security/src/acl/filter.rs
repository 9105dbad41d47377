//! ACL filters, for DescribeAcls and DeleteAcls.

use super::{ANY, Acl, Operation, Pattern, Permission, ResourceType};

/// The resource pattern types that a filter matches.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum PatternFilter {
    /// ACLs with exactly the filter's resource name, of any pattern type.
    #[default]
    Any,
    /// All ACLs that apply to the named resource, including wildcard and prefixed ones.
    Match,
    /// ACLs with exactly the filter's resource name and this pattern type.
    Only(Pattern),
}

/// A filter for ACLs. A field that is `None` matches any value.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs, reason = "the fields are those of `Acl`")]
pub struct AclFilter {
    pub resource: Option<ResourceType>,
    pub name: Option<String>,
    pub pattern: PatternFilter,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: Option<Operation>,
    pub permission: Option<Permission>,
}

impl Acl {
    /// Returns true if the ACL's pattern matches a resource of this name.
    pub fn covers(&self, name: &str) -> bool {
        match self.pattern {
            Pattern::Literal => self.name == name || self.name == ANY,
            Pattern::Prefixed => name.starts_with(&self.name),
        }
    }
}

impl AclFilter {
    /// Returns true if the filter matches this ACL.
    pub fn matches(&self, acl: &Acl) -> bool {
        self.resource.is_none_or(|resource| resource == acl.resource)
            && self.matches_name(acl)
            && self.principal.as_ref().is_none_or(|principal| *principal == acl.principal)
            && self.host.as_ref().is_none_or(|host| *host == acl.host)
            && self.operation.is_none_or(|operation| operation == acl.operation)
            && self.permission.is_none_or(|permission| permission == acl.permission)
    }

    fn matches_name(&self, acl: &Acl) -> bool {
        let is_same = self.name.as_ref().is_none_or(|name| *name == acl.name);
        match (self.pattern, &self.name) {
            (PatternFilter::Any, _) => is_same,
            (PatternFilter::Only(pattern), _) => pattern == acl.pattern && is_same,
            (PatternFilter::Match, None) => true,
            (PatternFilter::Match, Some(name)) => acl.covers(name),
        }
    }
}
