//! Rejects the changes of settings that would make a queue lose its identity or its messages.

use config::{QUEUE_OWNER, QUEUE_SOURCE};
use controller::{Rejection, Settings};
use model::{ErrorCode, TopicName};

/// Rejects changes of a topic's settings that would break a queue. The log of a queue has references to the records of
/// its source, and means nothing to another topic.
pub(crate) fn check_queue_settings(topic: &TopicName, before: &Settings, after: &Settings) -> Result<(), Rejection> {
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
        (None, _) if after.contains_key(QUEUE_OWNER) && is_compacted(after) && !is_compacted(before) => {
            format!("{topic} stores the messages of the queue {}, so it can't be compacted", after[QUEUE_OWNER])
        }
        _ => return Ok(()),
    };
    Err(Rejection::new(ErrorCode::InvalidConfig, reason))
}
