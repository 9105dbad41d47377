//! Decides what each client may do, by the ACLs in the cluster image.

use std::net::IpAddr;
use std::sync::Arc;

use controller::ClusterImage;
use model::ErrorCode;
use security::{ANONYMOUS, Operation, Requester, ResourceType, Verdict};

use crate::peer::Peer;
use crate::service::AccessControl;

/// The name of the cluster in ACLs.
pub const CLUSTER: &str = "kafka-cluster";

/// A client, as ACLs see it. Unlike a [`Client`], it can move to another thread.
#[derive(Clone)]
pub struct Caller {
    principal: Option<Arc<str>>,
    host: IpAddr,
    /// True if the client must log in, and has not.
    awaits_login: bool,
}

impl Caller {
    /// Like [`Client::authorize`].
    pub fn authorize(
        &self,
        access: &AccessControl,
        image: &ClusterImage,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> bool {
        !self.awaits_login && access.authorize(&self.requester(), image, operation, resource, name)
    }

    /// Returns the subject of ACL checks.
    pub fn requester(&self) -> Requester<'_> {
        Requester { principal: self.principal.as_deref().unwrap_or(ANONYMOUS), host: self.host }
    }
}

impl Peer {
    /// Returns a copy of the client's identity.
    pub fn caller(&self) -> Caller {
        Caller { principal: self.principal.clone(), host: self.requester().host, awaits_login: self.awaits_login() }
    }

    fn awaits_login(&self) -> bool {
        self.listener.has_login && self.principal.is_none()
    }

    fn requester(&self) -> Requester<'_> {
        Requester { principal: self.principal(), host: self.address.ip().to_canonical() }
    }
}

impl AccessControl {
    /// Returns true if a client may do something with a resource. Allocates nothing.
    pub fn allows(
        &self,
        requester: &Requester<'_>,
        image: &ClusterImage,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> bool {
        let Some(authorizer) = &self.authorizer else { return true };
        authorizer.super_users.iter().any(|user| user == requester.principal)
            || match image.acls().decide(requester, operation, resource, name) {
                Verdict::Allowed => true,
                Verdict::Denied => false,
                Verdict::NoRules => authorizer.allows_without_rules,
            }
    }

    /// Returns true if there is at least one topic name with which a client may do this. It may visit all ACLs.
    pub fn allows_any_topic(&self, requester: &Requester<'_>, image: &ClusterImage, operation: Operation) -> bool {
        // The topic name in the first check is arbitrary. That check is for clients that need no ACL, such as super
        // users.
        self.allows(requester, image, operation, ResourceType::Topic, "hardcode")
            || image.acls().allows_any(requester, operation, ResourceType::Topic)
    }

    /// Like [`allows`](Self::allows), but logs a denial. Use it where a missing permission rejects the client.
    fn authorize(
        &self,
        requester: &Requester<'_>,
        image: &ClusterImage,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> bool {
        let is_allowed = self.allows(requester, image, operation, resource, name);
        if !is_allowed {
            self.log_denial(requester, operation, resource, name);
        }
        is_allowed
    }

    /// Writes a denial to the audit log.
    pub fn log_denial(&self, requester: &Requester<'_>, operation: Operation, resource: ResourceType, name: &str) {
        self.audit.rejected(requester, operation, resource, name);
    }
}

/// A client with one of its requests: the subject of ACLs, quotas and the audit log. On a listener with logins it may
/// do nothing until it has logged in, even without ACLs.
#[derive(Clone, Copy)]
pub struct Client<'a> {
    /// The access control of the client's broker.
    pub access: &'a AccessControl,
    /// The client's connection.
    pub peer: &'a Peer,
    /// The name that the client has given itself.
    pub id: Option<&'a str>,
}

impl Client<'_> {
    /// Returns true if no check can fail, because the broker has no ACLs.
    pub fn may_do_everything(&self) -> bool {
        !self.access.has_acls() && !self.peer.awaits_login()
    }

    /// Returns true if the client may do something with a resource. Logs nothing if it may not.
    pub fn may(&self, image: &ClusterImage, operation: Operation, resource: ResourceType, name: &str) -> bool {
        !self.peer.awaits_login() && self.access.allows(&self.peer.requester(), image, operation, resource, name)
    }

    /// Returns true if there is at least one topic name with which the client may do this.
    pub fn may_any_topic(&self, image: &ClusterImage, operation: Operation) -> bool {
        !self.peer.awaits_login() && self.access.allows_any_topic(&self.peer.requester(), image, operation)
    }

    /// Like [`may`](Self::may), but logs a denial. Use it where a missing permission rejects the client.
    pub fn authorize(&self, image: &ClusterImage, operation: Operation, resource: ResourceType, name: &str) -> bool {
        !self.peer.awaits_login() && self.access.authorize(&self.peer.requester(), image, operation, resource, name)
    }

    /// Like [`authorize`](Self::authorize) with the current cluster image. Returns the error for the type of resource.
    pub fn require(&self, operation: Operation, resource: ResourceType, name: &str) -> Result<(), ErrorCode> {
        let is_allowed = self.may_do_everything() || self.authorize(&self.access.image(), operation, resource, name);
        if is_allowed { Ok(()) } else { Err(denial_code(resource)) }
    }

    /// Like [`require`](Self::require), for an operation on the cluster.
    pub fn require_on_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.require(operation, ResourceType::Cluster, CLUSTER)
    }

    /// Logs a change that the client has made. Does nothing, and does not call `what`, on a broker without ACLs, where
    /// the user is unknown.
    pub fn log_change(&self, what: impl FnOnce() -> String) {
        if self.access.has_acls() {
            self.access.audit.changed(self.peer, &what());
        }
    }
}

/// Returns the error for a missing permission on a type of resource.
pub fn denial_code(resource: ResourceType) -> ErrorCode {
    match resource {
        ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
        ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
        ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
        _ => ErrorCode::ClusterAuthorizationFailed,
    }
}
