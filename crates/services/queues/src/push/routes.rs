//! Decides if the queue that a dead-letter route names takes the letters. Routes through an exchange have no such rules.

use std::sync::Arc;

use amqp_routing::{Destination, Name, QueueDefinition};
use controller::{ClusterImage, QUEUE_VERSION};
use push_queue::{Options, QueueId};

use crate::push::relay_id;
use crate::service::Queues;
use crate::topics::{own_topic_of, share_queue_topic};

/// The reason why the queue that a route names takes no dead letters.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RouteProblem {
    /// The declarer of the route had Write on the queue's name, which must not open an existing topic.
    #[error("with ACLs, the dead-letter queue needs its own topic; create it again without --topic")]
    NotPermitted,
    /// The AMQP queue on that topic would get the letter past the check for cycles.
    #[error(
        "an AMQP queue reads the topic of the dead-letter queue, so letters could circle; delete that AMQP queue, or \
         name another dead-letter queue"
    )]
    MayCircle,
    /// The queue has no topic to store them in.
    #[error("the topic of the dead-letter queue was deleted; delete that queue, and create it again")]
    NoTopic,
    /// The letter has waited since an earlier route, and the present one would drop it.
    #[error("its dead-letter route has changed, and leads to no queue; name a dead-letter queue that exists")]
    Changed,
    /// No queue has the name.
    #[error("its dead-letter queue {name} does not exist; create it, or name another")]
    NoQueue {
        /// The name.
        name: Arc<str>,
        /// True if the queue is [needed](Options::needs_dead_letter_queue) or [awaited](amqp_routing::Topology::is_awaited).
        is_expected: bool,
    },
}

impl RouteProblem {
    /// Returns true if the letters are dropped, as in RabbitMQ. Otherwise they wait.
    pub fn drops_letters(&self) -> bool {
        matches!(self, RouteProblem::NoQueue { is_expected: false, .. })
    }
}

/// Checks a queue's dead-letter route. Returns the share group's queue that it names, if there is one.
pub(crate) fn check_route(
    service: &Queues,
    image: &ClusterImage,
    queue: &QueueDefinition,
) -> Result<Option<QueueId>, RouteProblem> {
    let topology = image.topology();
    let Some(name) = queue.dead_letter_queue().filter(|name| topology.queue(name).is_none()) else { return Ok(None) };
    let Some(topic) = share_queue_topic(image, &name).filter(|_| image.features().level(QUEUE_VERSION) >= 1) else {
        let is_expected = queue.options.needs_dead_letter_queue || topology.is_awaited(&name);
        return Err(RouteProblem::NoQueue { name: name.name, is_expected });
    };
    let source = topic.queue_source().and_then(|name| image.topic(name)).ok_or(RouteProblem::NoTopic)?;
    if service.access.has_acls() && own_topic_of(image, topic).is_none() {
        return Err(RouteProblem::NotPermitted);
    }
    if topology.queue_of_topic(source.id).is_some() {
        return Err(RouteProblem::MayCircle);
    }
    Ok(Some(relay_id(topic.id)))
}

/// Returns true if a push queue's route names a share group's queue, which need not exist.
pub(crate) fn has_route_to(image: &ClusterImage, share_queue: &str) -> bool {
    let topology = image.topology();
    let name = Name::in_default_vhost(share_queue);
    topology.queue(&name).is_none()
        && topology.queues().any(|queue| topology.with_policy(queue).dead_letter_queue().as_ref() == Some(&name))
}

/// Returns the options that apply to a queue now. Its limit of attempts [may wait](Options::needs_dead_letter_queue) for a
/// dead-letter queue.
pub(super) fn options_of(service: &Queues, image: &ClusterImage, queue: &QueueDefinition) -> Options {
    let keeps_messages = queue.options.needs_dead_letter_queue && check_route(service, image, queue).is_err();
    let is_bound = image.topology().sources_of(Destination::Queue(queue.id)).next().is_some();
    let may_expire = !is_bound || queue.options.empty_timeout_ms == Options::DELETING;
    Options {
        max_releases: queue.options.max_releases.filter(|_| !keeps_messages),
        empty_timeout_ms: queue.options.empty_timeout_ms.filter(|_| may_expire), // no push would bring its bindings back
        stores_replay: image.features().level(QUEUE_VERSION) >= 5,
        ..queue.options.clone()
    }
}
