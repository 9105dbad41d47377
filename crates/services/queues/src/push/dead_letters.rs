//! Forwards the discarded messages of a queue to other queues.
//!
//! A message stays unfinished until all its copies are stored. So a full or unavailable queue delays dead letters and
//! loses none, and a crash in between causes duplicates. Later letters overtake those that have failed.

use std::sync::Arc;
use std::time::Duration;

use amqp_routing::{Change, ChangeError, Definition, Destination, Name, QueueDefinition, route_dead_letter};
use controller::{ClusterImage, QUEUE_VERSION, SubmitError};
use node::source_of;
use push_queue::{DeadLetter, DeadReason, Inbox, Message, Notice, Options, QueueError, QueueId};
use tokio::time::sleep;

use crate::push::drops::DropReason;
use crate::push::{is_relay, relay_id};
use crate::service::Queues;
use crate::topics::{own_topic_of, share_queue_topic};

/// The first and the longest pause between attempts.
const FIRST_BACKOFF_MS: i64 = 50;
const MAX_BACKOFF_MS: i64 = 5000;

/// No new letter is forwarded while the failed ones have this number or size.
const MAX_FAILED: usize = 10_000;
const MAX_FAILED_BYTES: usize = 32 << 20;

/// A letter, with its copies that are not stored yet.
type Unstored = (DeadLetter, Vec<(QueueId, Message)>);

/// The letters of a queue that wait for another attempt.
#[derive(Default)]
pub(super) struct Failed {
    letters: Vec<Unstored>,
    /// The letters that are routed again: their route is [closed](ClosedRoute), or ends at a share group's queue, which may be
    /// replaced meanwhile.
    unrouted: Vec<DeadLetter>,
    bytes: usize,
    pause_ms: i64,
    /// The time of the next attempt.
    pub(super) retry_ms: Option<i64>,
    /// The letters that the queue must take back, because it [no longer has a limit](options_of).
    pub(super) returned: Vec<DeadLetter>,
}

/// The reason why the queue that a route names takes no dead letters.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum ClosedRoute {
    /// The declarer of the route had Write on the queue's name, which must not open an existing topic.
    #[error("with ACLs, the dead-letter queue needs its own topic; create it again without --topic")]
    NotPermitted,
    /// The AMQP queue on that topic would get the letter past the check for cycles.
    #[error(
        "an AMQP queue reads the topic of the dead-letter queue, so letters could circle; delete that AMQP queue, or \
         name another dead-letter queue"
    )]
    MayCircle,
    #[error("the topic of the dead-letter queue was deleted; delete that queue, and create it again")]
    NoTopic,
    /// Only for a queue that [needs](Options::needs_dead_letter_queue) or [awaits](QueueDefinition::awaited_queue) it. Others
    /// drop such letters, as in RabbitMQ.
    #[error("the dead-letter queue does not exist; create it, or name another")]
    NoQueue,
}

impl Failed {
    pub(super) fn is_full(&self) -> bool {
        self.letters.len() + self.unrouted.len() >= MAX_FAILED || self.bytes >= MAX_FAILED_BYTES
    }

    pub(super) fn is_due(&self, now_ms: i64) -> bool {
        self.retry_ms.is_some_and(|retry_ms| !(now_ms + 1..=now_ms + MAX_BACKOFF_MS).contains(&retry_ms))
    }
}

/// Makes one attempt with new letters, and with the failed ones if they are due. Returns those that are stored.
pub(super) async fn forward(
    service: Arc<Queues>,
    queue: Arc<QueueDefinition>,
    mut letters: Vec<DeadLetter>,
    mut failed: Failed,
) -> (Vec<DeadLetter>, Failed) {
    // A message that no binding matches is dropped, so the bindings must not be outdated.
    while service.refresh_topology().await.is_err() {
        pause().await;
    }
    let image = service.image();
    let now_ms = service.shares.now().wall_ms;
    let share_queue = share_queue_for(&service, &image, &queue);
    let mut attempt = Vec::new();
    if failed.is_due(now_ms) {
        (attempt, failed.bytes, failed.retry_ms) = (std::mem::take(&mut failed.letters), 0, None);
        letters.splice(..0, failed.unrouted.drain(..));
    }
    let has_no_limit =
        queue.options.needs_dead_letter_queue && options_of(&service, &image, &queue).max_releases.is_none();
    let must_return = |letter: &DeadLetter| has_no_limit && letter.reason == DeadReason::ReleasedTooOften;
    let mut returned: Vec<DeadLetter> = letters.extract_if(.., |letter| must_return(letter)).collect();
    returned.extend(attempt.extract_if(.., |(letter, _)| must_return(letter)).map(|(letter, _)| letter));
    let closed = share_queue.err().filter(|_| !letters.is_empty()).map(|reason| reason.to_string());
    for letter in letters {
        let Ok(share_queue) = share_queue else {
            failed.bytes += letter.message.size_bytes();
            failed.unrouted.push(letter);
            continue;
        };
        let copies = route_dead_letter(image.topology(), &queue, share_queue, &letter, now_ms);
        if copies.is_empty() {
            service.push.drops.count(&queue.name, DropReason::Discarded(letter.reason), 1);
        }
        attempt.push((letter, copies));
    }
    let error = publish(&service, &queue.name, &mut attempt).await.map(|error| error.to_string()).or(closed);
    let stored = attempt.extract_if(.., |(_, copies)| copies.is_empty()).map(|(letter, _)| letter).collect();
    failed.bytes += attempt.iter().map(|(letter, _)| letter.message.size_bytes()).sum::<usize>();
    let is_for_share_queue = |(_, copies): &mut Unstored| copies.iter().any(|(queue, _)| is_relay(*queue));
    failed.unrouted.extend(attempt.extract_if(.., is_for_share_queue).map(|(letter, _)| letter));
    failed.letters.extend(attempt);
    match (error, failed.retry_ms) {
        (Some(reason), None) => {
            let pause_ms = (2 * failed.pause_ms).clamp(FIRST_BACKOFF_MS, MAX_BACKOFF_MS);
            if pause_ms == MAX_BACKOFF_MS && failed.pause_ms < MAX_BACKOFF_MS {
                tracing::warn!(queue = %queue.name, %reason, "dead letters can't be stored; the broker retries");
            }
            (failed.pause_ms, failed.retry_ms) = (pause_ms, Some(service.shares.now().wall_ms + pause_ms));
        }
        (None, None) => failed = Failed::default(),
        (_, Some(_)) => {}
    }
    (stored, Failed { returned, ..failed })
}

/// Returns the options that apply to a queue now. Its limit of attempts [may wait](Options::needs_dead_letter_queue) for a
/// dead-letter queue.
pub(super) fn options_of(service: &Queues, image: &ClusterImage, queue: &QueueDefinition) -> Options {
    let keeps_messages = queue.options.needs_dead_letter_queue && share_queue_for(service, image, queue).is_err();
    let is_bound = image.topology().sources_of(Destination::Queue(queue.id)).next().is_some();
    Options {
        max_releases: queue.options.max_releases.filter(|_| !keeps_messages),
        empty_timeout_ms: queue.options.empty_timeout_ms.filter(|_| !is_bound), // no push would bring its bindings back
        stores_replay: image.features().level(QUEUE_VERSION) >= 5,
        ..queue.options.clone()
    }
}

/// Returns the push queues whose routes name a share group's queue, which need not exist.
pub(crate) fn sources_of<'a>(
    image: &'a ClusterImage,
    share_queue: &str,
) -> impl Iterator<Item = &'a Arc<QueueDefinition>> {
    let (topology, name) = (image.topology(), Name { vhost: "/".into(), name: share_queue.into() });
    let is_hidden = topology.queue(&name).is_some();
    topology
        .queues()
        .filter(move |it| !is_hidden && topology.with_policy(it).dead_letter_queue().as_ref() == Some(&name))
}

/// Lets the dead letters for a share group's queue wait for its successor. Call this before the queue is deleted.
pub(crate) async fn await_successor(service: &Queues, share_queue: &str) -> Result<(), SubmitError> {
    let mut is_pending = service.has_queue_level(5);
    while std::mem::take(&mut is_pending) {
        let image = service.image();
        for old in sources_of(&image, share_queue).filter(|it| it.awaited_queue.as_deref() != Some(share_queue)) {
            let new = QueueDefinition { awaited_queue: Some(share_queue.into()), ..QueueDefinition::clone(old) };
            let change = Change::Replace(Box::new([old.clone(), Arc::new(new)].map(Definition::Queue)));
            is_pending |= matches!(service.apply_change(change, None).await?, Err(ChangeError::Conflict));
        }
    }
    Ok(())
}

/// Returns the share group's queue that a queue's route names, if there is one.
pub(crate) fn share_queue_for(
    service: &Queues,
    image: &ClusterImage,
    queue: &QueueDefinition,
) -> Result<Option<QueueId>, ClosedRoute> {
    let Some(name) = queue.dead_letter_queue() else { return Ok(None) };
    let Some(topic) = share_queue_topic(image, &name).filter(|_| image.features().level(QUEUE_VERSION) >= 1) else {
        let stored = image.topology().queue_by_id(queue.id).map_or(queue, Arc::as_ref); // `queue` may be older
        let is_needed = queue.options.needs_dead_letter_queue || stored.awaited_queue.as_ref() == Some(&name.name);
        let must_wait = is_needed && image.topology().queue(&name).is_none();
        return if must_wait { Err(ClosedRoute::NoQueue) } else { Ok(None) };
    };
    let source = source_of(topic).and_then(|name| image.topic(name)).ok_or(ClosedRoute::NoTopic)?;
    if service.access.has_acls() && own_topic_of(image, topic).is_none() {
        return Err(ClosedRoute::NotPermitted);
    }
    if image.topology().queue_of_topic(source.id).is_some() {
        return Err(ClosedRoute::MayCircle);
    }
    Ok(Some(relay_id(topic.id)))
}

/// Forwards letters until all are stored.
pub(super) async fn forward_all(
    service: Arc<Queues>,
    queue: Arc<QueueDefinition>,
    letters: Vec<DeadLetter>,
    failed: Failed,
) {
    let (_, mut failed) = forward(service.clone(), queue.clone(), letters, failed).await;
    while failed.retry_ms.is_some() {
        pause().await;
        (_, failed) = forward(service.clone(), queue.clone(), Vec::new(), failed).await;
    }
}

async fn pause() {
    sleep(Duration::from_millis(FIRST_BACKOFF_MS.unsigned_abs())).await;
}

/// Publishes copies, and keeps those that have failed. Returns the error of one of them. A copy for a deleted push queue
/// counts as dropped.
async fn publish(service: &Queues, from: &Name, letters: &mut [Unstored]) -> Option<QueueError> {
    let (inbox, mut notices) = Inbox::open(None);
    let mut errors = Vec::new();
    for (queue, message) in letters.iter().flat_map(|(_, copies)| copies) {
        service.push.gateway.publish(*queue, message.clone().into(), &inbox, errors.len() as u64);
        errors.push(Some(QueueError::Unavailable));
    }
    drop(inbox); // the channel closes with the last result
    while let Some(notice) = notices.recv().await {
        if let Notice::Published(ticket, result) = notice {
            errors[ticket as usize] = result.err();
        }
    }
    let mut results = errors.iter_mut();
    for (_, copies) in letters {
        copies.retain(|(queue, _)| {
            let error = results.next().expect("each copy has a result");
            if error.take_if(|error| *error == QueueError::Deleted && !is_relay(*queue)).is_some() {
                service.push.drops.count(from, DropReason::Deleted, 1);
            }
            error.is_some()
        });
    }
    errors.into_iter().flatten().next()
}
