//! Checks the ACLs for queues and exchanges. Both have the ACLs of the topic that [`Name::topic_name`] returns.
//!
//! | operation | needed to |
//! |---|---|
//! | Create, Delete | create or delete it |
//! | Describe | look it up |
//! | AlterConfigs | change the settings of a queue |
//! | Read | receive from a queue or purge it; bind to an exchange |
//! | Write | send to it, or make it the destination of a binding or of dead letters |
//!
//! The queue of a share group also needs the ACLs of its group and its topics, as in Kafka.
//!
//! An ACL for a [`Name::bare`] or a [`Name::path`] does the same, except that sending by the default exchange needs that
//! exchange's path. A deny for any of the names wins.

use std::sync::atomic::Ordering;

use amqp_routing::{DEFAULT_EXCHANGE, GENERATED_PREFIX, Name};
use controller::ClusterImage;
use model::TopicName;
use security::{CLUSTER, Operation, ResourceType};

use super::QueueClient;
use super::error::ClientError;

impl QueueClient {
    /// Lets Alter on the cluster replace the ACLs for queues and exchanges. Its holder could grant them to itself anyway.
    pub fn act_as_administrator(&mut self) {
        self.acts_as_administrator = true;
    }

    /// Returns true if the client may see that a queue or an exchange exists. Logs nothing.
    pub fn may_see(&self, name: &Name) -> bool {
        let client = self.client();
        client.may_do_everything() || {
            let image = self.service.image();
            let may =
                |it: &Operation| self.may(&image, *it, name, self.acl_name(&image, *it, name).as_str(), || name.path());
            needed_to_see(name).iter().all(may)
        }
    }

    /// Like [`may_see`](Self::may_see), but logs a denial.
    pub fn authorize_to_see(&self, name: &Name) -> bool {
        let image = self.service.image();
        let require = |it| self.client().require(it, ResourceType::Topic, self.acl_name(&image, it, name).as_str());
        let may_see = self.may_see(name);
        if !may_see {
            needed_to_see(name).iter().try_for_each(|it| require(*it)).ok();
        }
        may_see
    }

    /// Checks an operation on a queue.
    pub(super) fn check_queue(&self, operation: Operation, name: &Name) -> Result<(), ClientError> {
        self.check_queue_with_path(operation, name, || name.path())
    }

    /// Checks that the client may send to a queue by the default exchange.
    pub(super) fn check_default_route(&self, queue: &Name) -> Result<(), ClientError> {
        self.check_queue_with_path(Operation::Write, queue, || queue.sibling(DEFAULT_EXCHANGE).path())
    }

    /// A generated name is a secret, so a user of topics needs no ACL for it.
    fn check_queue_with_path(
        &self,
        operation: Operation,
        name: &Name,
        path: impl FnOnce() -> String,
    ) -> Result<(), ClientError> {
        if !name.name.starts_with(GENERATED_PREFIX) {
            return self.check_with_path(operation, "queue", name, path);
        }
        self.check_lease()?;
        let (client, image) = (self.client(), self.service.image());
        let is_known = self.permitted_version.load(Ordering::Relaxed) == image.version();
        let by_path = || client.permissions(&image).may_by_alias(operation, &path(), name.topic_name().as_str());
        if is_known || (!client.may_do_everything() && by_path()) || self.may_use_any_topic(&image) {
            Ok(())
        } else {
            Err(ClientError::NoAcl(self.user()))
        }
    }

    pub(super) fn check_exchange(&self, operation: Operation, name: &Name) -> Result<(), ClientError> {
        self.check(operation, "exchange", name)
    }

    /// Checks that the client may route messages to an exchange. With the default one, each sender can choose any queue.
    pub(super) fn check_destination(&self, exchange: &Name) -> Result<(), ClientError> {
        let checked = self.check_exchange(Operation::Write, exchange);
        let has_denial = || self.client().permissions(&self.service.image()).has_denial(Operation::Write);
        if exchange.name.is_empty() && (checked.is_err() || has_denial()) {
            return self.check_lease().and(Err(ClientError::AnyQueue(self.user())));
        }
        checked
    }

    /// Checks the lease, and an operation on the topic for a name.
    pub(super) fn check(&self, operation: Operation, kind: &'static str, name: &Name) -> Result<(), ClientError> {
        self.check_with_path(operation, kind, name, || name.path())
    }

    fn check_with_path(
        &self,
        operation: Operation,
        kind: &'static str,
        name: &Name,
        path: impl FnOnce() -> String,
    ) -> Result<(), ClientError> {
        self.check_lease()?;
        let client = self.client();
        if client.may_do_everything() {
            return Ok(());
        }
        let image = self.service.image();
        let topic = self.acl_name(&image, operation, name);
        let topic = topic.as_str();
        // A client that may create a queue declares it again at each start.
        let may_create = matches!(operation, Operation::Create | Operation::Describe)
            && client.permissions(&image).may_create_topic(topic);
        if may_create || self.may(&image, operation, name, topic, path) {
            return Ok(());
        }
        Err(self.denial(&image, operation, kind, name, topic))
    }

    fn may(
        &self,
        image: &ClusterImage,
        operation: Operation,
        name: &Name,
        topic: &str,
        path: impl FnOnce() -> String,
    ) -> bool {
        let permissions = self.client().permissions(image);
        // Sending needs the path of an exchange.
        let aliases = || name.aliases().filter(|it| operation != Operation::Write || Name::from_path(it).is_none());
        let is_allowed = permissions.may(operation, ResourceType::Topic, topic)
            || aliases().chain([path()]).any(|alias| permissions.may_by_alias(operation, &alias, topic));
        (is_allowed && !permissions.denies_queue(operation, name))
            || (self.acts_as_administrator && permissions.may(Operation::Alter, ResourceType::Cluster, CLUSTER))
    }

    /// Returns the topic name whose ACLs decide on an operation.
    fn acl_name(&self, image: &ClusterImage, operation: Operation, name: &Name) -> TopicName {
        let current = name.topic_name();
        let permissions = self.client().permissions(image);
        let former = name.former_topic_name();
        former.filter(|former| permissions.is_kept_out(operation, former.as_str(), current.as_str())).unwrap_or(current)
    }

    /// Checks an operation on a topic that a queue or an exchange needs. Logs a denial.
    pub(super) fn check_topic(
        &self,
        image: &ClusterImage,
        operation: Operation,
        kind: &'static str,
        name: &Name,
        topic: &str,
    ) -> Result<(), ClientError> {
        let may = self.client().permissions(image).may(operation, ResourceType::Topic, topic);
        if may { Ok(()) } else { Err(self.denial(image, operation, kind, name, topic)) }
    }

    /// Logs a denial, and returns its error.
    fn denial(
        &self,
        image: &ClusterImage,
        operation: Operation,
        kind: &'static str,
        name: &Name,
        topic: &str,
    ) -> ClientError {
        self.client().permissions(image).log_denial(operation, ResourceType::Topic, topic);
        if self.peer.has_revoked_key(image) {
            return ClientError::KeyRevoked;
        }
        ClientError::Denied { kind, name: name.clone(), user: self.user(), operation, topic: topic.to_owned() }
    }

    /// Returns true if the client may read or write at least one topic, which a removed user may not.
    fn may_use_any_topic(&self, image: &ClusterImage) -> bool {
        let may = [Operation::Read, Operation::Write]
            .into_iter()
            .any(|it| self.client().permissions(image).may_any_topic(it));
        if may {
            self.permitted_version.store(image.version(), Ordering::Relaxed);
        }
        may
    }

    /// Returns the user whose ACLs apply.
    fn user(&self) -> String {
        security::user_of(self.peer.principal()).unwrap_or_default().to_owned()
    }
}

fn needed_to_see(name: &Name) -> &'static [Operation] {
    // Whoever knows a generated name can use its queue.
    if name.name.starts_with(GENERATED_PREFIX) {
        &[Operation::Read, Operation::Write, Operation::Delete]
    } else {
        &[Operation::Describe]
    }
}
