//! Stores the messages that this broker's clients send to the queue of a share group, in the topic that the queue reads.
//!
//! One batch is on its way at a time, so the messages keep their order. A batch whose leader has changed is sent again,
//! and may be stored twice.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use model::PartitionId;
use node::{PeerRequest, kinds};
use partitions::wait_for_disk;
use peer::{BoxFuture, CALL_TIMEOUT};
use push_queue::{Event, Message, Position, QueueError};
use record::partition_for_key;
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::push::RETRY_BACKOFF;
use crate::push::log::{AppendError, build};
use crate::service::Queues;

/// The pause between checks of a full disk.
const NO_SPACE_BACKOFF: Duration = Duration::from_millis(500);

/// The maximum wait for another broker. It is below the timeout of calls, whose error looks like a lost connection.
const LEADER_TIMEOUT: Duration = CALL_TIMEOUT.saturating_sub(Duration::from_secs(1));

/// Asks the leader of a partition to append a client's messages. The sender has checked the client's permissions.
#[derive(Serialize, Deserialize)]
pub(crate) struct Publish {
    partition: PartitionId,
    #[serde(with = "serde_bytes")]
    batch: Vec<u8>,
}

/// The result of an append that the leader has not rejected.
#[derive(Serialize, Deserialize)]
pub(crate) enum Outcome {
    Stored,
    NoSpace,
    /// The leader is slow, and may still store the batch. Sending it again would duplicate it.
    TimedOut,
}

impl PeerRequest for Publish {
    const KIND: u8 = kinds::PUBLISH;
    type Service = Queues;
    type Response = Result<Outcome, AppendError>;

    fn answer(self, service: Arc<Queues>) -> BoxFuture<Self::Response> {
        Box::pin(async move {
            let partitions = &service.partitions;
            wait_for_disk(partitions).await;
            let led = service.led_at(self.partition).map_err(|_| AppendError::NotLeader)?;
            if partitions.reserve_space(&led.here.shard, self.batch.len()).is_err() {
                return Ok(Outcome::NoSpace);
            }
            partitions.append_in_term(&led, self.batch.into()).await?.await?;
            Ok(Outcome::Stored)
        })
    }
}

/// The messages for one queue that are not stored yet.
#[derive(Default)]
pub(super) struct Publisher {
    /// The messages, with the ids of their commands.
    waiting: VecDeque<(u64, Message)>,
    /// The running append, and the number of waiting messages that it has.
    running: Option<(JoinHandle<Result<Outcome, AppendError>>, usize)>,
    is_blocked: bool,
}

impl Publisher {
    pub(super) fn push(&mut self, id: u64, message: Message) {
        self.waiting.push_back((id, message));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Forgets all messages. Later ones still wait for the running append.
    pub(super) fn clear(&mut self) {
        *self = Publisher { running: self.running.take().map(|(append, _)| (append, 0)), ..Publisher::default() };
    }

    /// Makes one attempt to store the next messages, and returns the events for the gateway. If the call is cancelled, the
    /// next one continues the attempt.
    pub(super) async fn store_next(&mut self, service: &Arc<Queues>, source: &str) -> Vec<Event> {
        let running = self.running.take().unwrap_or_else(|| {
            let (request, count) = self.next_request(service, source);
            (model::spawn(attempt(service.clone(), request)), count)
        });
        let (append, count) = self.running.insert(running);
        let (outcome, count) = (append.await, *count);
        self.running = None;
        let is_blocked = matches!(outcome, Ok(Ok(Outcome::NoSpace)));
        let has_changed = std::mem::replace(&mut self.is_blocked, is_blocked) != is_blocked;
        let mut events = Vec::from_iter(has_changed.then_some(Event::Blocked(is_blocked)));
        let result = match outcome {
            Ok(Ok(Outcome::Stored)) => Ok(()),
            Ok(Ok(Outcome::TimedOut)) => Err(QueueError::Unavailable),
            Ok(Err(AppendError::Rejected(reason))) => Err(QueueError::NotStored(reason)),
            _ => return events,
        };
        events.extend(self.waiting.drain(..count).map(|(id, _)| Event::Published {
            id,
            result: result.clone(),
            position: Position::default(),
        }));
        events
    }

    /// Returns the request for the first messages that belong to one partition and fit into a batch, and their number.
    fn next_request(&self, service: &Queues, source: &str) -> (Result<Publish, AppendError>, usize) {
        let image = service.image();
        let Some(topic) = image.topic(source) else {
            return (Err(AppendError::Rejected(format!("its topic {source} does not exist"))), self.waiting.len());
        };
        let index_of = |message: &Message| match message.key() {
            [] => 0, // they keep their order, even if the topic grows
            key => partition_for_key(key, topic.partitions.len()),
        };
        let index = self.waiting.front().map_or(0, |(_, first)| index_of(first));
        let max_bytes = service.batch_bytes(topic.id);
        let mut messages = Vec::new();
        let mut bytes = 0;
        for (_, message) in &self.waiting {
            bytes += message.size_bytes();
            if !messages.is_empty() && (bytes > max_bytes || index_of(message) != index) {
                break;
            }
            messages.push(message.clone());
        }
        let partition = PartitionId { topic: topic.id, index };
        (build(&messages).map(|batch| Publish { partition, batch: batch.into() }), messages.len())
    }
}

/// Sends a request to its leader. Pauses after a result that makes the caller try again.
async fn attempt(service: Arc<Queues>, request: Result<Publish, AppendError>) -> Result<Outcome, AppendError> {
    let request = request?;
    let answer = match service.leader_at(request.partition) {
        Ok(leader) if leader == service.id() => request.send(&service, leader).await.ok(),
        Ok(leader) => match timeout(LEADER_TIMEOUT, request.send(&service, leader)).await {
            Ok(answer) => answer.ok(),
            Err(_) => return Ok(Outcome::TimedOut),
        },
        Err(_) => None,
    };
    let result = answer.unwrap_or(Err(AppendError::NotLeader));
    match result {
        Ok(Outcome::NoSpace) => sleep(NO_SPACE_BACKOFF).await,
        Err(AppendError::NotLeader) => sleep(RETRY_BACKOFF).await,
        _ => {}
    }
    result
}
