//! Recognizes the topics that clients may not write to: queues, and the copies of mirrors.

use config::QUEUE_PREFETCH;
use controller::{Rejection, TopicImage};
use mirror_api::{MirroredTopic, TopicState};
use model::ErrorCode;

/// Returns true if the partitions of a topic deliver the records of another one.
pub fn is_queue(topic: &TopicImage) -> bool {
    topic.queue_source().is_some()
}

/// Returns the number of records that a consumer of a queue may have at a time.
pub fn prefetch_of(queue: &TopicImage) -> usize {
    queue.configs.get(QUEUE_PREFETCH).and_then(|value| value.parse().ok()).unwrap_or(1)
}

/// Returns the reason why clients can't change a topic, if it is a mirror's copy.
pub fn read_only_reason(topic: &TopicImage) -> Option<String> {
    let name = &topic.name;
    let MirroredTopic { mirror, state, .. } = topic.mirrored()?;
    if *state == TopicState::RollingBack {
        return Some(format!(
            "{name} is read-only during a rollback in the mirror '{mirror}'; use the source after it"
        ));
    }
    Some(format!(
        "{name} is a read-only copy in the mirror '{mirror}'; use the source cluster, or run `tidelog mirror promote \
         {mirror} --topic {name}`"
    ))
}

/// Checks that a topic is not in a rollback. It looks like a copy then, but has records that the source lacks.
///
/// # Errors
/// POLICY_VIOLATION.
pub fn check_not_rolling_back(topic: &TopicImage) -> Result<(), Rejection> {
    let Some(MirroredTopic { mirror, state: TopicState::RollingBack, .. }) = topic.mirrored() else { return Ok(()) };
    let name = &topic.name;
    let message = format!(
        "{name} is the original, not a copy; first finish its rollback, or cancel it with `tidelog mirror promote {mirror} \
         --topic {name} --force`"
    );
    Err(Rejection::new(ErrorCode::PolicyViolation, message))
}
