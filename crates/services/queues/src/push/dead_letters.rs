//! Forwards the discarded messages of a queue to other queues.
//!
//! A message stays unfinished until all its copies are stored. So a full or unavailable queue delays dead letters and
//! loses none, and a crash in between causes duplicates. Later letters overtake those that have failed.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use amqp_routing::{QueueDefinition, route_dead_letter};
use controller::ClusterImage;
use push_queue::{DeadLetter, DeadReason, Group, Inbox, Message, Notice, Overflow, QueueError, QueueId};
use tokio::time::{sleep, timeout};

use crate::push::drops::DropReason;
use crate::push::pool::Usage;
use crate::push::routes::{RouteProblem, check_route, options_of};
use crate::service::Queues;

/// The first and the longest pause between attempts.
const FIRST_BACKOFF_MS: i64 = 50;
const MAX_BACKOFF_MS: i64 = 5000;

/// No new letter is forwarded while this many have failed.
const MAX_FAILED: usize = 10_000;

/// The time for which the letters of a deleted queue are still forwarded.
const DELETED_QUEUE_TIMEOUT: Duration = Duration::from_secs(30);

/// The letters of a queue that wait for another attempt.
#[derive(Default)]
pub(super) struct Failed {
    letters: Vec<Pending>,
    /// The image with which they were routed.
    image: Option<Arc<ClusterImage>>,
    pause_ms: i64,
    /// The reason in the last warning.
    logged: Option<String>,
    /// The time of the next attempt.
    pub(super) retry_ms: Option<i64>,
    /// The letters that the queue must take back, because it [no longer has a limit](options_of).
    pub(super) returned: Vec<DeadLetter>,
}

/// A letter that is not stored yet.
struct Pending {
    letter: DeadLetter,
    /// The letter's queue, with the route that the letter takes.
    from: Arc<QueueDefinition>,
    /// The copies that are not stored yet. A letter without any must be routed.
    copies: Vec<(QueueId, Message)>,
    /// True if an exchange has made the copies. Some of them may be stored already, so the next attempt keeps the others. Any
    /// other letter is routed again, because the queue that its route names may be replaced.
    keeps_copies: bool,
    /// The full queues that have passed it on. Each does so once, or queues with a common exchange would multiply it.
    diverted_by: Vec<QueueId>,
    /// True once any queue has stored a copy. Until then, no copy is dropped as a repeat.
    is_stored: bool,
}

/// Makes one attempt with new letters, and with the failed ones if they are due. Returns those that are finished.
pub(super) async fn forward(
    service: Arc<Queues>,
    queue: Arc<QueueDefinition>,
    letters: Vec<DeadLetter>,
    mut failed: Failed,
) -> (Vec<DeadLetter>, Failed) {
    // A message that no binding matches is dropped, so the bindings must not be outdated.
    while service.refresh_topology().await.is_err() {
        pause().await;
    }
    // The letters of a deleted queue must not reach queues that are created later, for example after a reset.
    let current = service.image();
    let is_deleted = current.topology().queue_by_id(queue.id).is_none();
    let image = failed.image.take().filter(|_| is_deleted).unwrap_or(current);
    let now_ms = service.env.stable_clock.now_ms();
    let has_no_limit =
        queue.options.needs_dead_letter_queue && options_of(&service, &image, &queue).max_releases.is_none();
    let new = letters.into_iter().map(|letter| Pending::new(letter, queue.clone()));
    let route = check_route(&service, &image, &queue);
    let mut attempt = Vec::new();
    let mut problem = None;
    for mut pending in failed.take_due(now_ms).into_iter().chain(new) {
        if has_no_limit && pending.letter.reason == DeadReason::ReleasedTooOften {
            failed.returned.push(pending.letter);
        } else if let Err(reason) = pending.route(&service, &image, &queue, &route, now_ms) {
            problem = Some(reason);
            failed.add(pending);
        } else {
            attempt.push(pending);
        }
    }
    let error = store(&service, &image, &mut attempt, now_ms).await;
    let finished = attempt.extract_if(.., |pending| pending.copies.is_empty()).map(|it| it.letter).collect();
    attempt.into_iter().for_each(|pending| failed.add(pending));
    let reason = error.map(|(to, error)| describe(&image, to, &error)).or(problem.map(|problem| problem.to_string()));
    failed.schedule(&queue, reason, service.env.stable_clock.now_ms());
    failed.image = (!failed.letters.is_empty()).then_some(image);
    (finished, failed)
}

/// Forwards the last letters of a deleted queue, and counts those that are not stored in time as dropped. `failed` is the result
/// of the attempt before, which had `attempted` letters. `memory` is their size; they are not retried while its pool is exhausted.
pub(super) async fn forward_last(
    service: Arc<Queues>,
    queue: Arc<QueueDefinition>,
    mut letters: Vec<DeadLetter>,
    failed: impl Future<Output = Failed>,
    attempted: usize,
    memory: Usage,
) {
    let mut remaining = letters.len() + attempted;
    let attempts = async {
        let mut failed = failed.await;
        remaining = letters.len() + failed.count();
        while remaining > 0 {
            (_, failed) = forward(service.clone(), queue.clone(), std::mem::take(&mut letters), failed).await;
            remaining = failed.count();
            if memory.is_exhausted() {
                break;
            }
            pause().await;
        }
    };
    timeout(DELETED_QUEUE_TIMEOUT, attempts).await.ok();
    if remaining > 0 {
        service.push.drops.count(&queue.name, DropReason::Deleted, remaining as u64);
    }
}

impl Failed {
    pub(super) fn count(&self) -> usize {
        self.letters.len()
    }

    pub(super) fn is_full(&self) -> bool {
        self.letters.len() >= MAX_FAILED
    }

    pub(super) fn is_due(&self, now_ms: i64) -> bool {
        self.retry_ms.is_some_and(|retry_ms| !(now_ms + 1..=now_ms + MAX_BACKOFF_MS).contains(&retry_ms))
    }

    fn take_due(&mut self, now_ms: i64) -> Vec<Pending> {
        if !self.is_due(now_ms) {
            return Vec::new();
        }
        self.retry_ms = None;
        std::mem::take(&mut self.letters)
    }

    fn add(&mut self, mut pending: Pending) {
        if !pending.keeps_copies {
            pending = Pending::new(pending.letter, pending.from);
        }
        self.letters.push(pending);
    }

    /// Sets the time of the next attempt, if the last one has failed for a reason.
    fn schedule(&mut self, queue: &QueueDefinition, reason: Option<String>, now_ms: i64) {
        match (reason, self.retry_ms) {
            (Some(reason), None) => {
                let pause_ms = (2 * self.pause_ms).clamp(FIRST_BACKOFF_MS, MAX_BACKOFF_MS);
                if pause_ms == MAX_BACKOFF_MS && self.logged.as_ref() != Some(&reason) {
                    tracing::warn!(queue = %queue.name, %reason, "dead letters can't be stored; the broker retries");
                    self.logged = Some(reason);
                }
                self.pause_ms = pause_ms;
                self.retry_ms = Some(now_ms + pause_ms);
            }
            (None, None) => {
                self.pause_ms = 0;
                self.logged = None;
            }
            (_, Some(_)) => {}
        }
    }
}

impl Pending {
    fn new(letter: DeadLetter, from: Arc<QueueDefinition>) -> Self {
        Pending { letter, from, copies: Vec::new(), keeps_copies: false, diverted_by: Vec::new(), is_stored: false }
    }

    /// Makes the letter's copies, unless it has some. A letter that gets none counts as dropped. Fails if it must wait. `route`
    /// is the result of [`check_route`] for `current`.
    fn route(
        &mut self,
        service: &Queues,
        image: &ClusterImage,
        current: &Arc<QueueDefinition>,
        route: &Result<Option<QueueId>, RouteProblem>,
        now_ms: i64,
    ) -> Result<(), RouteProblem> {
        if !self.copies.is_empty() {
            return Ok(());
        }
        match route {
            Ok(share_queue) => {
                self.copies = route_dead_letter(image.topology(), current, *share_queue, &self.letter, now_ms);
            }
            Err(problem) if problem.drops_letters() => {}
            Err(problem) => return Err(problem.clone()),
        }
        if !self.copies.is_empty() {
            self.from = current.clone();
        } else if self.from.dead_letter_queue() == current.dead_letter_queue() {
            service.push.drops.count(&current.name, DropReason::Discarded(self.letter.reason), 1);
        } else {
            // The new name may be mistyped, so the old route still applies. But it leads to no share group's queue, whose
            // creator needs Write only while a route in the topology names it.
            self.copies = route_dead_letter(image.topology(), &self.from, None, &self.letter, now_ms);
            if self.copies.is_empty() {
                return Err(RouteProblem::Changed);
            }
        }
        self.keeps_copies = self.from.dead_letter_queue().is_none();
        Ok(())
    }

    /// Sends a copy that a full queue has rejected along that queue's own route, if the queue is among the `diverting` ones that
    /// have just rejected this letter. The full queue can't do this itself, because it would hold the message only in memory.
    /// Returns false if the copy must wait.
    fn divert(
        &mut self,
        service: &Queues,
        image: &ClusterImage,
        (id, message): &(QueueId, Message),
        diverting: &BTreeMap<QueueId, Cow<'_, QueueDefinition>>,
        now_ms: i64,
    ) -> bool {
        let Some(full) = diverting.get(id) else { return false };
        if !self.diverted_by.contains(id) {
            let Ok(share_queue) = check_route(service, image, full) else { return false };
            let letter = DeadLetter::of_overflow(message.clone());
            let mut copies = route_dead_letter(image.topology(), full, share_queue, &letter, now_ms);
            if copies.is_empty() {
                return false;
            }
            copies.retain(|(to, _)| !diverting.contains_key(to) && !self.diverted_by.contains(to));
            if !copies.is_empty() {
                self.diverted_by.push(*id);
                self.keeps_copies |= full.dead_letter_queue().is_none();
                self.copies.extend(copies);
                return true;
            }
        }
        // The copy would only go round in a cycle.
        if self.is_stored {
            service.push.drops.count(&full.name, DropReason::Discarded(DeadReason::Overflow), 1);
        }
        self.is_stored
    }
}

/// Returns a queue with its policy, if it passes on the messages that it rejects.
fn diverting_queue(image: &ClusterImage, id: QueueId) -> Option<Cow<'_, QueueDefinition>> {
    let queue = image.topology().with_policy(image.topology().queue_by_id(id)?);
    (queue.options.overflow == Overflow::RejectToDeadLetters).then_some(queue)
}

/// Returns an error with the name of the destination that has caused it.
fn describe(image: &ClusterImage, destination: QueueId, error: &QueueError) -> String {
    match image.topology().queue_by_id(destination) {
        Some(queue) => format!("queue {} does not take them: {error}", queue.name),
        None => format!("its dead-letter queue does not take them: {error}"),
    }
}

async fn pause() {
    sleep(Duration::from_millis(FIRST_BACKOFF_MS.unsigned_abs())).await;
}

/// Stores the letters' copies, and keeps those that have failed. Returns the error of one of them. A copy for a deleted queue
/// counts as dropped, unless its letter is routed again.
async fn store(
    service: &Queues,
    image: &ClusterImage,
    letters: &mut [Pending],
    now_ms: i64,
) -> Option<(QueueId, QueueError)> {
    loop {
        let mut results = publish(service, letters).await.into_iter();
        let mut first_error = None;
        let mut has_new_copies = false;
        for pending in letters.iter_mut() {
            let sent: Vec<_> = std::mem::take(&mut pending.copies).into_iter().zip(&mut results).collect();
            pending.is_stored |= sent.iter().any(|(_, result)| result.is_ok());
            let full = sent.iter().filter(|(_, result)| *result == Err(QueueError::Full)).map(|((to, _), _)| *to);
            let diverting = full.filter_map(|to| Some((to, diverting_queue(image, to)?))).collect();
            for (copy, result) in sent {
                let Err(error) = result else { continue };
                if error == QueueError::Deleted && pending.keeps_copies {
                    service.push.drops.count(&pending.from.name, DropReason::Deleted, 1);
                } else if error == QueueError::Full && pending.divert(service, image, &copy, &diverting, now_ms) {
                    has_new_copies = true;
                } else {
                    first_error.get_or_insert((copy.0, error));
                    pending.copies.push(copy);
                }
            }
        }
        if !has_new_copies {
            return first_error;
        }
    }
}

/// Publishes the letters' copies, and returns their results in order.
async fn publish(service: &Queues, letters: &[Pending]) -> Vec<Result<(), QueueError>> {
    let (inbox, mut notices) = Inbox::open(None);
    let mut results = Vec::new();
    for (queue, message) in letters.iter().flat_map(|pending| &pending.copies) {
        let group = Group { is_retried: true, ..message.clone().into() };
        service.push.gateway.publish(*queue, group, &inbox, results.len() as u64);
        results.push(Err(QueueError::Unavailable));
    }
    drop(inbox); // the channel closes with the last result
    while let Some(notice) = notices.recv().await {
        if let Notice::Published(ticket, result) = notice {
            results[ticket as usize] = result.map(drop);
        }
    }
    results
}
