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

use std::sync::atomic::Ordering;

use amqp_routing::{GENERATED_PREFIX, Name};
use controller::ClusterImage;
use model::TopicName;
use security::{Operation, ResourceType};

use super::QueueClient;
use super::error::ClientError;

impl QueueClient {
    /// Returns true if the client may see that a queue or an exchange exists. Logs nothing.
    pub fn may_see(&self, name: &Name) -> bool {
        let client = self.client();
        client.may_do_everything() || {
            let image = self.service.image();
            let may = |it: &Operation| {
                client.permissions(&image).may(*it, ResourceType::Topic, self.acl_name(&image, *it, name).as_str())
            };
            needed_to_see(name).iter().all(may)
        }
    }

    /// Like [`may_see`](Self::may_see), but logs a denial.
    pub fn authorize_to_see(&self, name: &Name) -> bool {
        let image = self.service.image();
        let require = |it| self.client().require(it, ResourceType::Topic, self.acl_name(&image, it, name).as_str());
        needed_to_see(name).iter().all(|it| require(*it).is_ok())
    }

    /// Checks an operation on a queue. A generated name is a secret, so it needs no ACL of its own.
    pub(super) fn check_queue(&self, operation: Operation, name: &Name) -> Result<(), ClientError> {
        if !name.name.starts_with(GENERATED_PREFIX) {
            return self.check(operation, "queue", name);
        }
        self.check_lease()?;
        if self.may_use_any_topic() { Ok(()) } else { Err(ClientError::NoAcl(self.user())) }
    }

    pub(super) fn check_exchange(&self, operation: Operation, name: &Name) -> Result<(), ClientError> {
        self.check(operation, "exchange", name)
    }

    /// Checks the lease, and an operation on the topic for a name.
    pub(super) fn check(&self, operation: Operation, kind: &'static str, name: &Name) -> Result<(), ClientError> {
        self.check_lease()?;
        let client = self.client();
        if client.may_do_everything() {
            return Ok(());
        }
        let image = self.service.image();
        let topic = self.acl_name(&image, operation, name);
        // A client that may create a queue declares it again at each start.
        if matches!(operation, Operation::Create | Operation::Describe)
            && client.permissions(&image).may_create_topic(topic.as_str())
        {
            return Ok(());
        }
        self.check_topic(&image, operation, kind, name, topic.as_str())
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
        if self.client().permissions(image).authorize(operation, ResourceType::Topic, topic) {
            return Ok(());
        }
        if self.peer.has_revoked_key(image) {
            return Err(ClientError::KeyRevoked);
        }
        Err(ClientError::Denied { kind, name: name.clone(), user: self.user(), operation, topic: topic.to_owned() })
    }

    /// Returns true if the client may read or write at least one topic, which a removed user may not.
    fn may_use_any_topic(&self) -> bool {
        let image = self.service.image();
        let may = self.permitted_version.load(Ordering::Relaxed) == image.version()
            || self.client().permissions(&image).may_any_topic(Operation::Read)
            || self.client().permissions(&image).may_any_topic(Operation::Write);
        if may {
            self.permitted_version.store(image.version(), Ordering::Relaxed);
        }
        may
    }

    /// Returns the user whose ACLs apply.
    fn user(&self) -> String {
        self.peer.principal().trim_start_matches("User:").to_owned()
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
