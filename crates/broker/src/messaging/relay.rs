//! Lets this broker's AMQP clients consume a queue for Kafka clients (the module `queues`).
//!
//! Each broker is a member of the queue's share group, as a lane is. It takes only as many records as its consumers have
//! credit for, and passes them through a queue in memory. Nothing else is stored, and the share group's rules apply.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use controller::{ClusterImage, TopicImage};
use model::{BrokerId, TopicId};
use queue::{Command, Delivery, Envelope, Event, Options, Queue, QueueError, QueueId, Reply, Request, Verdict};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep};

use super::owner::Input;
use super::presence::RETRY_PAUSE;
use crate::broker::Broker;
use crate::queues::{Reference, source_of};
use crate::shares::Worker;

/// The bit that distinguishes the id of a relay from the index of a controller's command.
const RELAY_BIT: u64 = 1 << 63;

/// The maximum number of records to take, and of inputs to process, at a time.
const MAX_BATCH: usize = 500;

/// The time for which a verdict is sent again. A record without one is delivered again when its lock expires.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The longest wait for records, after which the leaders are asked again.
const MAX_WAIT: Duration = Duration::from_secs(2);

/// Returns the id under which clients use the queue with this topic.
pub(crate) fn relay_id(topic: TopicId) -> QueueId {
    QueueId(topic.0.as_u64_pair().1 | RELAY_BIT)
}

/// Returns the queue that an id stands for, if it is that of a relay.
pub(super) fn relayed(image: &ClusterImage, id: QueueId) -> Option<&Arc<TopicImage>> {
    (id.0 & RELAY_BIT != 0).then_some(())?;
    image.topics().find(|topic| relay_id(topic.id) == id && source_of(topic).is_some())
}

struct Relay {
    broker: Arc<Broker>,
    id: QueueId,
    group: Arc<str>,
    member: Arc<str>,
    source: String,
    queue: Queue,
    /// The locked records, by their offsets in `queue`.
    records: BTreeMap<i64, Locked>,
}

struct Locked {
    reference: Reference,
    is_redelivered: bool,
    is_sent: bool,
}

/// Runs until the queue is deleted, or the broker stops.
pub(super) async fn run(broker: Arc<Broker>, topic: Arc<TopicImage>, inputs: &mut UnboundedReceiver<Input>) {
    let mut relay = Relay {
        id: relay_id(topic.id),
        group: topic.name.as_str().into(),
        member: format!("amqp-{}", broker.id()).into(),
        source: source_of(&topic).unwrap_or_default().to_owned(),
        queue: Queue::in_memory(Options::default(), 0),
        records: BTreeMap::new(),
        broker,
    };
    let mut received = Vec::new();
    loop {
        for input in received.drain(..) {
            match input {
                Input::Command(gateway, session, command) => relay.handle(gateway, session, command).await,
                Input::Check if relayed(&relay.broker.image(), relay.id).is_none() => return relay.end(true),
                Input::Stop => return relay.end(false),
                Input::Check | Input::Lose(_) => {}
            }
        }
        relay.step(0);
        relay.return_unsent().await;
        let has_taken = relay.demand() > 0 && relay.take(relay.demand()).await == Ok(true);
        relay.step(0);
        let wait = async {
            if !has_taken {
                relay.broker.wait_for_source(&relay.group, &relay.source, Instant::now() + MAX_WAIT).await;
            }
        };
        tokio::select! {
            biased;
            _ = inputs.recv_many(&mut received, MAX_BATCH) => {}
            () = wait, if relay.demand() > 0 => {}
        }
    }
}

impl Relay {
    /// Applies a command. A settlement is durable when this returns, so a later flush needs no wait.
    async fn handle(&mut self, gateway: BrokerId, session: u64, mut command: Command) {
        let mut ready = Ok(0);
        match &mut command {
            Command::Settle { offsets, verdict, .. } => {
                self.settle(offsets, std::mem::replace(verdict, Verdict::Accept)).await;
            }
            Command::Request { request: Request::Count { is_use: true }, .. } => ready = self.count().await,
            Command::Request { request: Request::Take, .. } => {
                let taken = if self.queue.stats().ready == 0 { self.take(1).await } else { Ok(true) };
                ready = taken.and(self.count().await);
            }
            _ => {}
        }
        match (ready, command) {
            (Err(error), Command::Request { id, .. }) => {
                self.send(gateway, session, Event::Reply { id, result: Err(error) })
            }
            (ready, command) => {
                self.queue.handle(gateway, session, command, 0);
                self.step(ready.unwrap_or_default());
            }
        }
    }

    /// Delivers messages and answers requests. `ready` is the number of records that the share group has available.
    fn step(&mut self, ready: u64) {
        self.queue.step(0);
        for (gateway, session, mut event) in self.queue.take_events() {
            match &mut event {
                Event::Deliver { delivery, .. } => self.note_sent(delivery),
                Event::Reply { result: Ok(Reply { ready: counted, delivery, .. }), .. } => {
                    *counted += ready;
                    delivery.iter_mut().for_each(|delivery| self.note_sent(delivery));
                }
                _ => {}
            }
            self.send(gateway, session, event);
        }
    }

    fn note_sent(&mut self, delivery: &mut Delivery) {
        if let Some(record) = self.records.get_mut(&delivery.offset) {
            record.is_sent = true;
            delivery.is_redelivered |= record.is_redelivered;
        }
    }

    fn send(&self, gateway: BrokerId, session: u64, event: Event) {
        self.broker.send_envelope(gateway, Envelope::Event(self.id, session, event));
    }

    /// Returns the number of records that could be delivered immediately.
    fn demand(&self) -> usize {
        if self.queue.stats().ready > 0 { 0 } else { MAX_BATCH.min(self.queue.spare_credit() as usize) }
    }

    /// Locks records, and makes them ready. Returns false if there were none.
    async fn take(&mut self, most: usize) -> Result<bool, QueueError> {
        let worker = Worker { client_id: "AMQP".to_owned(), host: format!("broker {}", self.broker.id()) };
        let Ok(taken) = self.broker.take_records(&self.group, &self.member, &self.source, 0, most, &worker).await
        else {
            sleep(RETRY_PAUSE).await;
            return Err(QueueError::Unavailable);
        };
        let (first, mut messages) = (self.queue.log_end(), Vec::new());
        for (offset, record) in (first..).zip(&taken) {
            let locked =
                Locked { reference: record.reference(), is_redelivered: record.deliveries > 1, is_sent: false };
            self.records.insert(offset, locked);
            messages.push((offset, record.to_queue_message()));
        }
        self.queue.load(first..first + taken.len() as i64, messages, 0);
        Ok(!taken.is_empty())
    }

    async fn count(&self) -> Result<u64, QueueError> {
        let partitions: Vec<_> = self.broker.image().topic(&self.source).into_iter().flat_map(|it| it.ids()).collect();
        let described = self.broker.describe_shares(&self.group, partitions.iter().copied()).await;
        let ready = described.values().map(|partition| partition.counts().ready.unsigned_abs()).sum();
        if described.len() == partitions.len() { Ok(ready) } else { Err(QueueError::Unavailable) }
    }

    async fn settle(&mut self, offsets: &[i64], verdict: Verdict) {
        let records: Vec<Reference> =
            offsets.iter().filter_map(|it| Some(self.records.remove(it)?.reference)).collect();
        let verdict = match verdict {
            Verdict::Accept => share::Verdict::Accept,
            Verdict::Reject => share::Verdict::Reject,
            Verdict::Release => share::Verdict::Release,
            Verdict::Undelivered => share::Verdict::Undelivered,
        };
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        while self.broker.settle(&self.group, &self.member, &records, verdict).await.is_err()
            && Instant::now() < deadline
        {
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Unlocks the ready records if their consumers have left.
    async fn return_unsent(&mut self) {
        let stats = self.queue.stats();
        if stats.consumers == 0 && stats.ready > 0 {
            let unsent = self.records.iter().filter(|(_, record)| !record.is_sent);
            let offsets: Vec<i64> = unsent.map(|(offset, _)| *offset).collect();
            self.queue.purge();
            self.settle(&offsets, Verdict::Undelivered).await;
        }
    }

    fn end(mut self, is_deleted: bool) {
        self.queue.close(is_deleted);
        self.step(0);
    }
}
