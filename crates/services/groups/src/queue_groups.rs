//! Protects the groups in which queues store their progress. The admin APIs can reach them like any other group.

use config::{AMQP_GROUP_PREFIX, queue_of_redrive_group};
use controller::Rejection;
use coordinator::Request;
use model::ErrorCode;
use node::is_queue;

use crate::service::Groups;

impl Groups {
    /// Rejects the deletion of a group, or of its offsets, if a queue stores its progress there. The queue would deliver
    /// finished records again.
    pub fn check_not_part_of_queue(&self, group: &str) -> Result<(), Rejection> {
        let image = self.image();
        let topic = group.strip_prefix(AMQP_GROUP_PREFIX).and_then(|topic| image.topic(topic));
        let is_named_queue = |name: &&str| image.topic(name).is_some_and(|topic| is_queue(topic));
        let queue = match topic.and_then(|topic| image.topology().queue_of_topic(topic.id)) {
            Some(amqp) => format!("the AMQP queue {}", amqp.name),
            None => match [Some(group), queue_of_redrive_group(group)].into_iter().flatten().find(is_named_queue) {
                Some(name) => format!("the queue {name}"),
                None => return Ok(()),
            },
        };
        let reason = format!("{group} stores the progress of {queue}; delete the queue with `tidelog queue delete`");
        // Clients that clean up groups expect this code for a group that is in use.
        Err(Rejection::new(ErrorCode::NonEmptyGroup, reason))
    }

    /// Rejects a request to a coordinator that would change the progress of a queue.
    pub(crate) fn check_request(&self, request: &Request) -> Result<(), ErrorCode> {
        let check = || self.check_not_part_of_queue(request.group());
        match request {
            Request::DeleteGroup { .. } | Request::DeleteOffsets(_) => check().map_err(|rejection| rejection.code),
            // A consumer in a queue's own group would mark dead letters as redriven, and an AMQP queue reads no offsets.
            Request::Commit(commit) if commit.generation >= 0 || commit.group.starts_with(AMQP_GROUP_PREFIX) => {
                check().map_err(|_| ErrorCode::InvalidGroupId)
            }
            // The coordinator rejects this, but its response has no room for the reason.
            Request::Join(_) if self.image().topic(request.group()).is_some_and(|topic| is_queue(topic)) => {
                self.warn_of_queue_name(request.group());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn warn_of_queue_name(&self, group: &str) {
        if self.warnings.allows_once(group.to_owned()) {
            tracing::warn!(group, "a consumer's group has the name of a queue; give it another group.id");
        }
    }
}
