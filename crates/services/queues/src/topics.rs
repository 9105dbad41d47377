//! Finds the topics of queues, and the queues that use a topic.

use amqp_routing::{Name, Storage};
use config::{DEAD_LETTERS_SETTING, own_topic_name};
use controller::{ClusterImage, Resource, TopicImage};
use node::is_queue;

/// Returns the names of the queues that deliver the records of a topic.
pub fn readers_of<'a>(image: &'a ClusterImage, topic: &'a TopicImage) -> impl Iterator<Item = &'a str> {
    let shared = image.topics().filter(|queue| queue.queue_source() == Some(topic.name.as_str()));
    let pushed = image.topology().queue_of_topic(topic.id);
    shared.map(|queue| queue.name.as_str()).chain(pushed.map(|queue| &*queue.name.name))
}

/// Returns the names of the queues that deliver the records of a topic, and of the groups that write dead letters to it.
pub(crate) fn users_of<'a>(image: &'a ClusterImage, topic: &'a TopicImage) -> impl Iterator<Item = &'a str> {
    readers_of(image, topic).chain(dead_letter_writers(image, topic))
}

/// Returns the names of the groups that write dead letters to a topic.
pub(crate) fn dead_letter_writers<'a>(image: &'a ClusterImage, topic: &'a TopicImage) -> impl Iterator<Item = &'a str> {
    image.all_settings().filter_map(|(resource, settings)| match resource {
        Resource::Group(group) if *settings.get(DEAD_LETTERS_SETTING)? == topic.name.as_str() => Some(group.as_str()),
        _ => None,
    })
}

/// Returns the topic that Kafka's workers read, if a name stands for the queue of a share group. A push queue hides it.
pub(crate) fn share_queue_topic<'a>(image: &'a ClusterImage, name: &Name) -> Option<&'a TopicImage> {
    let topic: &TopicImage = image.topic(&name.name)?;
    (&*name.vhost == "/" && is_queue(topic) && image.topology().queue(name).is_none()).then_some(topic)
}

/// Returns the topic that `tidelog queue create` has created for a queue.
pub(crate) fn own_topic_of<'a>(image: &'a ClusterImage, queue: &TopicImage) -> Option<&'a TopicImage> {
    let source: &TopicImage = image.topic(queue.queue_source()?)?;
    (owner_of(image, source)? == queue.name.as_str()).then_some(source)
}

/// Returns the name of the queue for which `tidelog queue create` has created a topic. If only the topic for its workers was
/// deleted, its group still has settings, and the same command resumes the queue.
pub(crate) fn owner_of<'a>(image: &ClusterImage, topic: &'a TopicImage) -> Option<&'a str> {
    let name = topic.queue_owner()?;
    let is_owner = match image.topic(name).and_then(|queue| queue.queue_source()) {
        Some(source) => source == topic.name.as_str(),
        None => has_settings(image, name),
    };
    is_owner.then_some(name)
}

/// Returns true if a name belongs to a queue with its own topic, also to one that waits to be resumed.
pub(crate) fn has_own_topic(image: &ClusterImage, name: &str) -> bool {
    image.topic(&own_topic_name(name)).and_then(|topic| owner_of(image, topic)) == Some(name)
}

/// Returns true if a group has settings, as that of a queue does until the queue is deleted.
pub(crate) fn has_settings(image: &ClusterImage, group: &str) -> bool {
    image.settings(&Resource::Group(group.to_owned())).is_some_and(|settings| !settings.is_empty())
}

/// Returns the topic that was created for a queue of any kind.
pub(crate) fn topic_created_for<'a>(image: &'a ClusterImage, queue: &Name) -> Option<&'a TopicImage> {
    match image.topology().queue(queue).map(|pushed| pushed.storage) {
        Some(Storage::Topic { id, is_owned: true }) => Some(image.topic_by_id(id)?),
        Some(_) => None,
        None => own_topic_of(image, share_queue_topic(image, queue)?),
    }
}
