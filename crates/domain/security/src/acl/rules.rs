//! All ACLs of a cluster, and authorization decisions, which must match those of Kafka's StandardAuthorizer.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use super::names::{Grant, Grants, Names};
use super::{ANY, Acl, Operation, Pattern, Permission, ResourceType, host};

/// The wildcard principal, which matches all users.
const EVERYBODY: &str = "User:*";

/// The client whose request is being authorized.
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    /// The principal, such as `User:shop`.
    pub principal: &'a str,
    /// The address that the client connects from.
    pub host: IpAddr,
}

/// An authorization decision.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// An ACL allows the operation, and none denies it.
    Allowed,
    /// An ACL denies the operation, or the resource has ACLs and none allows it.
    Denied,
    /// The resource has no ACLs.
    NoRules,
}

/// The ACLs of a cluster. Clones are copy-on-write.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Rules {
    names: Arc<[Names; ResourceType::ALL.len()]>,
    count: usize,
    /// The deny ACLs once more, so that they can be listed without visiting all others.
    denials: Arc<BTreeSet<(ResourceType, Pattern, String, Grant)>>,
}

impl Rules {
    /// Returns the number of ACLs.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Returns true if there are no ACLs.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns true if any ACL denies something.
    pub fn has_denials(&self) -> bool {
        !self.denials.is_empty()
    }

    /// Adds an ACL. Returns false if it already exists.
    pub fn insert(&mut self, acl: &Acl) -> bool {
        let names = &mut Arc::make_mut(&mut self.names)[index_of(acl.resource)];
        let grants = names.by_pattern_mut(acl.pattern).entry(acl.name.as_str().into()).or_default();
        let is_new = Arc::make_mut(grants).insert(grant(acl));
        self.count += usize::from(is_new);
        if acl.permission == Permission::Deny {
            Arc::make_mut(&mut self.denials).insert((acl.resource, acl.pattern, acl.name.clone(), grant(acl)));
        }
        is_new
    }

    /// Removes an ACL. Returns false if it doesn't exist.
    pub fn remove(&mut self, acl: &Acl) -> bool {
        let names = Arc::make_mut(&mut self.names)[index_of(acl.resource)].by_pattern_mut(acl.pattern);
        let Some(grants) = names.get_mut(acl.name.as_str()) else { return false };
        let was_there = Arc::make_mut(grants).remove(&grant(acl));
        if grants.is_empty() {
            names.remove(acl.name.as_str());
        }
        self.count -= usize::from(was_there);
        if acl.permission == Permission::Deny {
            Arc::make_mut(&mut self.denials).remove(&(acl.resource, acl.pattern, acl.name.clone(), grant(acl)));
        }
        was_there
    }

    /// Returns all ACLs, sorted by resource.
    pub fn iter(&self) -> impl Iterator<Item = Acl> {
        let resources =
            ResourceType::ALL.iter().flat_map(|resource| Pattern::ALL.iter().map(move |by| (*resource, *by)));
        resources.flat_map(move |(resource, pattern)| {
            let names = self.names[index_of(resource)].by_pattern(pattern).keys();
            names.flat_map(move |name| self.of(resource, pattern, name))
        })
    }

    /// Returns the ACLs with exactly this resource pattern.
    pub fn of(&self, resource: ResourceType, pattern: Pattern, name: &str) -> impl Iterator<Item = Acl> {
        let found = self.names[index_of(resource)].by_pattern(pattern).get_key_value(name);
        found.into_iter().flat_map(move |(name, grants)| {
            grants.iter().map(move |grant| Acl {
                resource,
                name: name.to_string(),
                pattern,
                principal: grant.principal.clone(),
                host: grant.host.clone(),
                operation: grant.operation,
                permission: grant.permission,
            })
        })
    }

    /// Decides whether a client may perform an operation on a resource. Does not allocate.
    pub fn decide(&self, who: &Requester<'_>, operation: Operation, resource: ResourceType, name: &str) -> Verdict {
        let mut verdict = Verdict::NoRules;
        for grants in self.names[index_of(resource)].for_resource(name) {
            if verdict == Verdict::NoRules {
                verdict = Verdict::Denied;
            }
            for grant in grants.iter().filter(|grant| grant.is_about(who, operation)) {
                match grant.permission {
                    Permission::Deny => return Verdict::Denied,
                    Permission::Allow => verdict = Verdict::Allowed,
                }
            }
        }
        verdict
    }

    /// Returns true if an ACL explicitly denies a client an operation on a resource.
    pub fn denies(&self, who: &Requester<'_>, operation: Operation, resource: ResourceType, name: &str) -> bool {
        let mut grants = self.names[index_of(resource)].for_resource(name).flat_map(|grants| grants.iter());
        grants.any(|grant| grant.denies(who, operation))
    }

    /// Returns the names and prefixes for which ACLs deny a client an operation. Visits all deny ACLs.
    pub fn denied_names(
        &self,
        who: &Requester<'_>,
        operation: Operation,
        resource: ResourceType,
    ) -> impl Iterator<Item = (Pattern, &str)> {
        let matching =
            self.denials.iter().filter(move |(of, .., grant)| *of == resource && grant.denies(who, operation));
        matching.map(|(_, pattern, name, _)| (*pattern, name.as_str()))
    }

    /// Returns true if the ACLs allow a client the operation on at least one resource of a type, whether or not that
    /// resource exists. Implied operations are ignored, as in Kafka's `authorizeByResourceType`.
    pub fn allows_any(&self, who: &Requester<'_>, operation: Operation, resource: ResourceType) -> bool {
        let names = &self.names[index_of(resource)];
        let says = |grants: &Grants, permission| {
            let mut about = grants.iter().filter(|grant| grant.is_exactly_about(who, operation));
            about.any(|grant| grant.permission == permission)
        };
        let denies = |grants: &Grants| says(grants, Permission::Deny);
        let everything_denied = names.by_pattern(Pattern::Literal).get(ANY).is_some_and(denies);
        // A name or prefix that some ACL allows and none denies, either directly or through a prefix.
        let is_allowed = |(pattern, name): (Pattern, &str)| {
            names.by_pattern(pattern).get(name).is_some_and(|grants| says(grants, Permission::Allow))
                && !(pattern == Pattern::Literal && names.by_pattern(pattern).get(name).is_some_and(denies))
                && !names.for_prefixes_of(name).any(denies)
        };
        let mut all = Pattern::ALL.iter().flat_map(|by| names.by_pattern(*by).keys().map(|name| (*by, &**name)));
        // The path of a queue is no topic's name.
        !everything_denied
            && all.any(|it| !(resource == ResourceType::Topic && it.1.starts_with('/')) && is_allowed(it))
    }
}

impl Grant {
    fn denies(&self, who: &Requester<'_>, operation: Operation) -> bool {
        self.permission == Permission::Deny && self.is_about(who, operation)
    }

    /// Returns true if the ACL applies to the client and the operation, including implied operations: for example,
    /// allowing Read also allows Describe.
    fn is_about(&self, who: &Requester<'_>, operation: Operation) -> bool {
        let implied = || self.permission == Permission::Allow && self.operation.implies(operation);
        (self.operation == operation || self.operation == Operation::All || implied()) && self.is_for(who)
    }

    /// Returns true if the ACL applies to the client and the operation, ignoring implied operations.
    fn is_exactly_about(&self, who: &Requester<'_>, operation: Operation) -> bool {
        (self.operation == operation || self.operation == Operation::All) && self.is_for(who)
    }

    fn is_for(&self, who: &Requester<'_>) -> bool {
        (self.principal == who.principal || self.principal == EVERYBODY) && host::contains(&self.host, who.host)
    }
}

fn grant(acl: &Acl) -> Grant {
    Grant {
        permission: acl.permission,
        operation: acl.operation,
        principal: acl.principal.clone(),
        host: acl.host.clone(),
    }
}

/// Returns the index of a type in [`Rules::names`].
fn index_of(resource: ResourceType) -> usize {
    resource as usize
}
