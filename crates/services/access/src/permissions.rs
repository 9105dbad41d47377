//! Decides what each client may do, by the ACLs in the cluster image.

use std::net::IpAddr;
use std::sync::Arc;

use controller::ClusterImage;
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
}

impl Caller {
    /// Returns the subject of ACL checks.
    pub fn requester(&self) -> Requester<'_> {
        Requester { principal: self.principal.as_deref().unwrap_or(ANONYMOUS), host: self.host }
    }
}

impl Peer {
    /// Returns a copy of the client's identity.
    pub fn caller(&self) -> Caller {
        Caller { principal: self.principal.clone(), host: self.address.ip().to_canonical() }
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
    pub fn authorize(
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

/// A client with one of its requests: the subject of ACLs, quotas and the audit log.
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
    /// Returns true if the client may do something with a resource. Logs nothing if it may not.
    pub fn may(&self, image: &ClusterImage, operation: Operation, resource: ResourceType, name: &str) -> bool {
        !self.access.has_acls() || self.access.allows(&self.peer.requester(), image, operation, resource, name)
    }

    /// Like [`may`](Self::may), but logs a denial. Use it where a missing permission rejects the client.
    pub fn authorize(&self, image: &ClusterImage, operation: Operation, resource: ResourceType, name: &str) -> bool {
        !self.access.has_acls() || self.access.authorize(&self.peer.requester(), image, operation, resource, name)
    }

    /// Logs a change that the client has made. Does nothing, and does not call `what`, on a broker without ACLs, where
    /// the user is unknown.
    pub fn log_change(&self, what: impl FnOnce() -> String) {
        if self.access.has_acls() {
            self.access.audit.changed(self.peer, &what());
        }
    }
}
