//! Decides what each client may do, by the ACLs in the cluster image.

use std::net::IpAddr;
use std::sync::Arc;

use amqp_routing::Name;
use config::own_topic_name;
use controller::ClusterImage;
use model::ErrorCode;
use node::is_queue;
use security::{ANONYMOUS, CLUSTER, Operation, Pattern, Requester, ResourceType, Verdict};

use crate::peer::Peer;
use crate::service::AccessControl;

/// A client, as ACLs see it. Unlike a [`Client`], it can move to another thread.
#[derive(Clone)]
pub struct Caller {
    principal: Option<Arc<str>>,
    host: IpAddr,
    /// True if the client must log in, and has not.
    awaits_login: bool,
    access_key: Option<Arc<str>>,
}

impl Caller {
    /// Returns the client's permissions in a cluster image.
    pub fn permissions<'a>(&'a self, access: &'a AccessControl, image: &'a ClusterImage) -> Permissions<'a> {
        let requester = Requester { principal: self.principal.as_deref().unwrap_or(ANONYMOUS), host: self.host };
        let is_locked_out = self.awaits_login || is_revoked(self.access_key.as_deref(), image);
        Permissions { access, image, requester, is_locked_out }
    }
}

impl Peer {
    /// Returns a copy of the client's identity.
    pub fn caller(&self) -> Caller {
        Caller {
            principal: self.principal.clone(),
            host: self.requester().host,
            awaits_login: self.awaits_login(),
            access_key: self.access_key.clone(),
        }
    }

    /// Returns true if the key that has signed the current request has been revoked since.
    pub fn has_revoked_key(&self, image: &ClusterImage) -> bool {
        is_revoked(self.access_key.as_deref(), image)
    }

    fn awaits_login(&self) -> bool {
        self.listener.has_login && self.principal.is_none()
    }

    fn requester(&self) -> Requester<'_> {
        Requester { principal: self.principal(), host: self.address.ip().to_canonical() }
    }
}

fn is_revoked(access_key: Option<&str>, image: &ClusterImage) -> bool {
    access_key.is_some_and(|id| image.token(id).is_none())
}

/// What a client may do, according to one cluster image. On a listener with logins, a client may
/// do nothing until it has authenticated, or after its access key is revoked, even without ACLs.
#[derive(Clone, Copy)]
pub struct Permissions<'a> {
    access: &'a AccessControl,
    image: &'a ClusterImage,
    requester: Requester<'a>,
    is_locked_out: bool,
}

impl Permissions<'_> {
    /// Returns true if the client may do something with a resource. Logs nothing if it may not.
    pub fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        if self.is_locked_out {
            return false;
        }
        let Some(authorizer) = &self.access.authorizer else { return true };
        if self.access.is_super_user(self.requester.principal) {
            return true;
        }
        let decide = |name| self.image.acls().decide(&self.requester, operation, resource, name);
        let queue = if resource == ResourceType::Topic { self.queue_of(name) } else { None };
        let is_allowed = match (decide(name), queue.and_then(Name::bare).map_or(Verdict::NoRules, decide)) {
            (Verdict::Allowed, _) => true,
            (_, Verdict::Allowed) => !self.image.acls().denies(&self.requester, operation, resource, name),
            (Verdict::NoRules, Verdict::NoRules) => authorizer.allows_without_rules,
            _ => false,
        };
        is_allowed && !self.denies_by_queue(operation, resource, name, queue)
    }

    /// Returns true if a deny ACL for a queue covers a resource. `queue` is the one that has its messages there.
    fn denies_by_queue(&self, operation: Operation, resource: ResourceType, name: &str, queue: Option<&Name>) -> bool {
        let denies_messages = || match queue {
            Some(queue) => self.denies_queue(operation, queue),
            None => resource == ResourceType::Topic && self.denies_missing_queue(operation, name),
        };
        self.image.acls().has_denials() && (self.denies_part_of_queue(operation, resource, name) || denies_messages())
    }

    /// Returns the queue that has its messages in a topic, if the ACLs for its other names could matter.
    fn queue_of(&self, topic: &str) -> Option<&Name> {
        if !self.image.acls().has_denials() && !Name::has_suffix(topic) {
            return None;
        }
        Some(&self.image.topology().queue_of_topic(self.image.topic(topic)?.id)?.name)
    }

    /// Returns true if a deny ACL covers a list that would take over this topic. An idle list is missing most of the time.
    fn denies_missing_queue(&self, operation: Operation, topic: &str) -> bool {
        let may_be_taken = self.image.topic(topic).is_none_or(|it| it.partitions.len() == 1)
            && (!topic.starts_with('_') || Name::has_suffix(topic));
        let covers = |(pattern, name): (Pattern, &str)| {
            Name::with_alias(name).iter().any(|queue| match pattern {
                Pattern::Literal => queue.topic_name().as_str() == topic,
                Pattern::Prefixed => queue.may_be_prefix_for(topic),
            })
        };
        // Other denials of a topic without a suffix have that topic's own name.
        let may_matter = |(_, name): &(Pattern, &str)| name.starts_with('/') || Name::has_suffix(topic);
        let denied = self.image.acls().denied_names(&self.requester, operation, ResourceType::Topic);
        may_be_taken && denied.filter(may_matter).any(covers)
    }

    /// Returns true if a deny ACL for a queue from `tidelog queue create` covers one of its parts: the topic for its workers,
    /// its group, or a change of its own topic. A viewer may read that topic, but not the queue.
    fn denies_part_of_queue(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        let owner_of = |topic: &str| self.image.topic(topic)?.queue_owner();
        let only_looks = matches!(operation, Operation::Read | Operation::Describe | Operation::DescribeConfigs);
        let queue = match resource {
            ResourceType::Topic | ResourceType::Group if self.image.topic(name).is_some_and(|it| is_queue(it)) => {
                Some(name)
            }
            ResourceType::Topic if !only_looks => owner_of(name),
            ResourceType::Group => owner_of(&own_topic_name(name)), // the topic for its workers may be missing
            _ => None,
        };
        queue.is_some_and(|queue| self.denies_queue(operation, &Name::in_default_vhost(queue)))
    }

    /// Returns true if a deny ACL matches an operation on a queue or an exchange, by any of its names but its topic's.
    pub fn denies_queue(&self, operation: Operation, name: &Name) -> bool {
        let is_denied =
            |alias: String| self.image.acls().denies(&self.requester, operation, ResourceType::Topic, &alias);
        self.image.acls().has_denials()
            && self.access.has_acls()
            && !self.access.is_super_user(self.requester.principal)
            && name.aliases().any(is_denied)
    }

    /// Returns true if the ACLs for a topic name that an earlier version used still keep the client out: by a deny, or because
    /// the current name has no ACLs yet and would be open to everybody. Those ACLs grant nothing.
    pub fn is_kept_out(&self, operation: Operation, former: &str, current: &str) -> bool {
        let acls = self.image.acls();
        let is_open = acls.decide(&self.requester, operation, ResourceType::Topic, current) == Verdict::NoRules;
        !self.may(operation, ResourceType::Topic, former) && (is_open || self.is_denied(operation, former))
    }

    /// Returns true if an ACL allows an operation under another name for a topic, and none denies it under either name.
    pub fn may_by_alias(&self, operation: Operation, alias: &str, topic: &str) -> bool {
        let acls = self.image.acls();
        !self.is_locked_out
            && acls.decide(&self.requester, operation, ResourceType::Topic, alias) == Verdict::Allowed
            && !self.is_denied(operation, topic)
    }

    /// Returns true if a deny ACL matches an operation on a topic.
    pub fn is_denied(&self, operation: Operation, topic: &str) -> bool {
        let acls = self.image.acls();
        acls.has_denials()
            && (acls.denies(&self.requester, operation, ResourceType::Topic, topic)
                || self.denies_by_queue(operation, ResourceType::Topic, topic, self.queue_of(topic)))
    }

    /// Returns true if any deny ACL for topics applies to the client and an operation.
    pub fn has_denial(&self, operation: Operation) -> bool {
        self.access.has_acls()
            && !self.access.is_super_user(self.requester.principal)
            && self.image.acls().denied_names(&self.requester, operation, ResourceType::Topic).next().is_some()
    }

    /// Returns true if there is at least one topic name with which the client may do this. It may visit all ACLs.
    pub fn may_any_topic(&self, operation: Operation) -> bool {
        // The topic name in the first check is arbitrary. That check is for clients that need no ACL, such as super
        // users.
        self.may(operation, ResourceType::Topic, "hardcode")
            || (!self.is_locked_out && self.image.acls().allows_any(&self.requester, operation, ResourceType::Topic))
    }

    /// Returns true if the client has the permission Create on the cluster, or on this topic.
    pub fn may_create_topic(&self, name: &str) -> bool {
        self.may(Operation::Create, ResourceType::Cluster, CLUSTER)
            || self.may(Operation::Create, ResourceType::Topic, name)
    }

    /// Like [`may`](Self::may), but logs a denial. Use it where a missing permission rejects the client.
    pub fn authorize(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        let is_allowed = self.may(operation, resource, name);
        if !is_allowed {
            self.log_denial(operation, resource, name);
        }
        is_allowed
    }

    /// Like [`may_create_topic`](Self::may_create_topic), but logs a denial.
    pub fn require_create_topic(&self, name: &str) -> Result<(), ErrorCode> {
        let is_allowed = self.may(Operation::Create, ResourceType::Cluster, CLUSTER)
            || self.authorize(Operation::Create, ResourceType::Topic, name);
        if is_allowed { Ok(()) } else { Err(ErrorCode::TopicAuthorizationFailed) }
    }

    /// Writes a denial to the audit log.
    pub fn log_denial(&self, operation: Operation, resource: ResourceType, name: &str) {
        self.access.audit.rejected(&self.requester, operation, resource, name);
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

impl<'a> Client<'a> {
    /// Returns true if no check can fail, because the broker has no ACLs.
    pub fn may_do_everything(&self) -> bool {
        !self.access.has_acls() && !self.peer.awaits_login() && self.peer.access_key.is_none()
    }

    /// Returns the client's permissions in a cluster image.
    pub fn permissions(&self, image: &'a ClusterImage) -> Permissions<'a> {
        let Client { access, peer, .. } = *self;
        let is_locked_out = peer.awaits_login() || peer.has_revoked_key(image);
        Permissions { access, image, requester: peer.requester(), is_locked_out }
    }

    /// Like [`Permissions::authorize`] with the current cluster image. Returns the error for the type of resource.
    pub fn require(&self, operation: Operation, resource: ResourceType, name: &str) -> Result<(), ErrorCode> {
        let is_allowed =
            self.may_do_everything() || self.permissions(&self.access.image()).authorize(operation, resource, name);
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
