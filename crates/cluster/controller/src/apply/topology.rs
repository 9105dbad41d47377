//! Applies the command that changes exchanges, queues and bindings. A queue and its topic are created and deleted
//! together. Every replica must get the same result, using only the image and the command.

use std::sync::Arc;

use amqp_routing::{Change, ChangeError, Definition, Name, QueueDefinition, Storage};
use push_queue::QueueId;

use super::{Outcome, Rejection, topics};
use crate::command::{ChangeTopology, NewTopic};
use crate::features::QUEUE_VERSION;
use crate::image::{Draft, TopicImage};

pub(super) fn change(draft: &mut Draft, command: ChangeTopology, index: u64) -> Result<Outcome, Rejection> {
    let image = draft.image();
    if image.features().level(QUEUE_VERSION) >= 4
        && let Err(error) = image.topology().check_routes(&command.change)
    {
        return Ok(Outcome::TopologyChanged(Err(error)));
    }
    let result = match command.change {
        Change::Declare(Definition::Queue(queue)) => {
            declare_queue(draft, QueueDefinition { id: QueueId(index), ..Arc::unwrap_or_clone(queue) }, command.topic)?
        }
        change => apply(draft, change),
    };
    Ok(Outcome::TopologyChanged(result))
}

fn declare_queue(
    draft: &mut Draft,
    mut queue: QueueDefinition,
    new_topic: Option<NewTopic>,
) -> Result<Result<(), ChangeError>, Rejection> {
    let image = draft.image();
    match image.topology().is_new(&Definition::Queue(Arc::new(queue.clone()))) {
        Ok(true) => {}
        exists_or_error => return Ok(exists_or_error.map(drop)),
    }
    if let Some(topic) = new_topic {
        queue.storage = Storage::Topic { id: topics::create_one(draft, topic)?.id, is_owned: true };
    } else if let Storage::Topic { id, .. } = queue.storage {
        let fits = image.topic_by_id(id).is_some_and(|topic| topic.partitions.len() == 1 && topic.mirrored().is_none());
        if !fits || image.topology().queue_of_topic(id).is_some() {
            return Err(Rejection::stale(format!("The topic for queue {} was changed meanwhile.", queue.name)));
        }
    }
    Ok(apply(draft, Change::Declare(Definition::Queue(Arc::new(queue)))))
}

fn apply(draft: &mut Draft, change: Change) -> Result<(), ChangeError> {
    for queue in draft.change_topology(change)? {
        if let Storage::Topic { id, is_owned: true } = queue.storage {
            topics::remove(draft, id);
        }
    }
    Ok(())
}

/// Deletes the queue whose messages were in a deleted topic. If the topic was a share group's queue, its dead letters wait for a
/// successor.
pub(super) fn forget_topic(draft: &mut Draft, topic: &TopicImage) {
    if let Some(queue) = draft.image().topology().queue_of_topic(topic.id) {
        apply(draft, Change::DeleteQueues(vec![queue.id])).expect("deleting queues has no precondition");
    }
    if topic.queue_source().is_some() && draft.image().features().level(QUEUE_VERSION) >= 6 {
        let awaited = Definition::Awaited(Name::in_default_vhost(topic.name.as_str()));
        apply(draft, Change::Declare(awaited)).expect("awaiting a name has no precondition");
    }
}
