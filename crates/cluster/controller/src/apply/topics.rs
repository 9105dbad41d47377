//! Applies the commands about topics. Each topic of a command succeeds or fails independently. Every replica must get
//! the same result, using only the image and the command.

use std::sync::Arc;

use model::{ErrorCode, PartitionId, TopicId, TopicName};

use super::{Outcome, Rejection};
use crate::command::{CreatePartitions, CreateTopics, DeleteTopics, NewPartitions, NewTopic};
use crate::image::{ClusterImage, Draft, PartitionImage, TopicImage};

/// The maximum number of partitions of one topic. A topic's image is copied with each change, so its size must be
/// bounded. All replicas must agree on the number, so it can't change between versions.
pub(super) const MAX_PARTITIONS_PER_TOPIC: usize = 100_000;

pub(super) fn create(draft: &mut Draft, command: CreateTopics) -> Outcome {
    let reserved_at = draft.image().mirrors().filter_map(|mirror| mirror.reserved_at).max();
    if command.planned_at.is_some() && command.planned_at < reserved_at {
        return Outcome::TopicsCreated(vec![Err(Rejection::stale("A mirror has changed.")); command.topics.len()]);
    }
    Outcome::TopicsCreated(command.topics.into_iter().map(|topic| create_one(draft, topic)).collect())
}

pub(super) fn create_one(draft: &mut Draft, topic: NewTopic) -> Result<Arc<TopicImage>, Rejection> {
    let image = draft.image();
    check_name(image, &topic.name)?;
    if topic.id == TopicId::NIL || image.topic_by_id(topic.id).is_some() {
        return Err(Rejection::stale(format!("The topic id {} is taken.", topic.id)));
    }
    if topic.partitions.is_empty() {
        let message = "Number of partitions was set to an invalid non-positive value.";
        return Err(Rejection::new(ErrorCode::InvalidPartitions, message));
    }
    check_places(image, &topic.partitions)?;
    let NewTopic { id, name, partitions, configs } = topic;
    Ok(draft.put_topic(TopicImage { id, name, partitions, configs, mirror: None }))
}

/// Checks that a topic with this name could be created. Returns TOPIC_ALREADY_EXISTS 36 if the topic exists, and
/// INVALID_TOPIC_EXCEPTION 17 if the name collides with another topic's in metrics, where `.` and `_` are the same.
pub fn check_name(image: &ClusterImage, name: &TopicName) -> Result<(), Rejection> {
    if image.topic(name.as_str()).is_some() {
        return Err(Rejection::new(ErrorCode::TopicAlreadyExists, format!("Topic '{name}' already exists.")));
    }
    if let Some(other) = image.colliding_topic(name) {
        let message = format!("Topic '{name}' collides with existing topic: {other}");
        return Err(Rejection::new(ErrorCode::InvalidTopicException, message));
    }
    Ok(())
}

/// Checks the number of partitions, and that their shards exist. The proposer may have chosen the shards from an older
/// image.
fn check_places(image: &ClusterImage, partitions: &[PartitionImage]) -> Result<(), Rejection> {
    if partitions.len() > MAX_PARTITIONS_PER_TOPIC {
        let message = format!("A topic has at most {MAX_PARTITIONS_PER_TOPIC} partitions.");
        return Err(Rejection::new(ErrorCode::InvalidPartitions, message));
    }
    match partitions.iter().find(|partition| image.shard_of(partition).is_none()) {
        Some(partition) => Err(Rejection::stale(format!("There is no {}.", partition.shard))),
        None => Ok(()),
    }
}

pub(super) fn delete(draft: &mut Draft, command: &DeleteTopics) -> Outcome {
    Outcome::TopicsDeleted(command.topics.iter().map(|id| delete_one(draft, *id)).collect())
}

pub(super) fn delete_one(draft: &mut Draft, id: TopicId) -> Result<Arc<TopicImage>, Rejection> {
    let deleted = remove(draft, id).ok_or_else(unknown_id)?;
    super::topology::forget_topic(draft, &deleted);
    super::mirrors::note_deletion(draft, &deleted);
    Ok(deleted)
}

/// Removes a topic with the moves of its partitions.
pub(super) fn remove(draft: &mut Draft, id: TopicId) -> Option<Arc<TopicImage>> {
    let deleted = draft.remove_topic(id)?;
    for (index, _) in deleted.numbered() {
        let partition = PartitionId { topic: id, index };
        if draft.image().move_of(partition).is_some() {
            draft.remove_move(partition);
        }
    }
    Some(deleted)
}

pub(super) fn grow(draft: &mut Draft, command: CreatePartitions) -> Outcome {
    Outcome::PartitionsCreated(command.topics.into_iter().map(|topic| grow_one(draft, topic)).collect())
}

fn grow_one(draft: &mut Draft, growth: NewPartitions) -> Result<Arc<TopicImage>, Rejection> {
    let topic = draft.image().topic_by_id(growth.topic).ok_or_else(unknown_id)?;
    if topic.partitions.len() != growth.current as usize {
        return Err(Rejection::stale(format!(
            "The topic {} has {} partitions now.",
            topic.name,
            topic.partitions.len()
        )));
    }
    if let Some(queue) = draft.image().topology().queue_of_topic(topic.id) {
        let message =
            format!("The topic {} stores the AMQP queue {}, which needs one partition.", topic.name, queue.name);
        return Err(Rejection::new(ErrorCode::InvalidPartitions, message));
    }
    let mut topic = TopicImage::clone(topic);
    topic.partitions.extend(growth.shards.into_iter().map(PartitionImage::new));
    check_places(draft.image(), &topic.partitions)?;
    Ok(draft.put_topic(topic))
}

fn unknown_id() -> Rejection {
    Rejection::new(ErrorCode::UnknownTopicId, "This server does not host this topic ID.")
}
