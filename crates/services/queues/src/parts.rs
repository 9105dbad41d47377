//! A queue consists of a topic and groups, which the admin APIs can reach one by one. These checks reject the changes that
//! would make a queue forget its progress, or lose its identity.

use config::queue_of_redrive_group;
use controller::{Rejection, Settings};
use model::{ErrorCode, TopicName};
use partitions::{QUEUE_SOURCE, is_queue};

use crate::service::Queues;

impl Queues {
    /// Rejects the deletion of a group, or of its offsets, if a queue stores its progress there. The queue would deliver
    /// finished records again.
    pub fn check_not_part_of_queue(&self, group: &str) -> Result<(), Rejection> {
        let image = self.image();
        let is_named_queue = |name: &&str| image.topic(name).is_some_and(|topic| is_queue(topic));
        let queue = match self.queue_of_group(group).and_then(|(id, _)| image.topology().queue_by_id(id)) {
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
}

/// Rejects changes of a topic's settings that would break a queue. The log of a queue has references to the records of
/// its source, and means nothing to another topic.
pub fn check_queue_settings(topic: &TopicName, before: &Settings, after: &Settings) -> Result<(), Rejection> {
    let source = |settings: &Settings| settings.get(QUEUE_SOURCE).filter(|source| !source.is_empty()).cloned();
    let is_compacted = |settings: &Settings| settings.get("cleanup.policy").is_some_and(|it| it.contains("compact"));
    let reason = match (source(before), source(after)) {
        (None, Some(_)) => {
            format!("{topic} can't become a queue, which would hide its records; use `tidelog queue create`")
        }
        (Some(old), new) if new.as_ref() != Some(&old) => format!(
            "{topic} is a queue, so it must keep {QUEUE_SOURCE}={old}; include that setting, or delete the queue with \
             `tidelog queue delete`"
        ),
        (Some(old), _) if is_compacted(after) && !is_compacted(before) => {
            format!("{topic} is a queue, which can't be compacted; its records are in {old}")
        }
        _ => return Ok(()),
    };
    Err(Rejection::new(ErrorCode::InvalidConfig, reason))
}
