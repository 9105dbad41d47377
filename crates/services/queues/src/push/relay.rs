//! Lets this broker's AMQP clients use a queue for Kafka clients (the module `lanes`).
//!
//! Each consumer is a member of the queue's share group, as a lane is, and so is each client of `basic.get`. A member locks
//! only as many records as it has credit for, and gets them immediately. Nothing else is stored, and the group's rules apply.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use controller::TopicImage;
use futures::future::{FutureExt, OptionFuture, join_all};
use model::{ErrorCode, PartitionId, TopicId, Verdict};
use push_queue::{Command, Consumer, ConsumerId, Delivery, Envelope, Event, QueueError, QueueId, Reply, Request};
use tokio::sync::{mpsc::UnboundedReceiver, oneshot};
use tokio::time::{Instant, sleep};

use crate::lanes::reference::Reference;
use crate::lanes::source::{MAX_WAIT, Taker};
use crate::push::publisher::Publisher;
use crate::push::{Input, RETRY_BACKOFF, relay_id, relayed};
use crate::service::Queues;
use crate::shares::open::Generation;
use crate::shares::workers::Worker;

/// The maximum number of records to take, and of inputs to process, at a time.
const MAX_BATCH: usize = 500;

/// A flush fails once a verdict of its client has been waiting for this long.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which a single receive waits for the bucket, and the pause between its attempts.
const LOAD_TIMEOUT: Duration = Duration::from_secs(10);
const LOAD_BACKOFF: Duration = Duration::from_millis(5);

/// The time for which a single receive or a count waits for the leader of a partition, which may be new or may be moving.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);

/// No records are delivered while this many verdicts can't be stored.
const MAX_UNSTORED_VERDICTS: usize = 10_000;

/// The owner of a queue for its only gateway, which is this broker.
struct Relay {
    service: Arc<Queues>,
    id: QueueId,
    topic: TopicId,
    group: Arc<str>,
    source: String,
    session: u64,
    publisher: Publisher,
    members: BTreeMap<ConsumerId, Member>,
    /// The delivered records and their members, by the offsets that the gateway knows. These count deliveries.
    held: BTreeMap<i64, (Holder, Reference)>,
    next_offset: i64,
    /// The verdicts that are not stored yet, and the id of their last command.
    verdicts: BTreeMap<VerdictKey, Unstored>,
    last_settlement: Option<u64>,
    /// The clients that wait for their verdicts, by the id of their request.
    flushes: BTreeMap<u64, Option<u64>>,
}

/// The member that has got a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Holder {
    member: ConsumerId,
    generation: Option<Generation>,
}

/// Identifies the verdicts that are stored with one call. A partition without a leader holds no other's verdicts back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct VerdictKey {
    client: Option<u64>,
    holder: Holder,
    partition: PartitionId,
    verdict: Verdict,
}

struct Unstored {
    records: Vec<Reference>,
    since: Instant,
    next_attempt: Instant,
}

struct Member {
    consumer: Consumer,
    /// The offset after its last delivery. The member with the lowest one is next.
    turn: i64,
    /// The times at which its locks expire, by offset.
    locks: BTreeMap<i64, Instant>,
}

/// Runs until the queue is deleted, or the broker stops.
pub(super) async fn run(service: Arc<Queues>, topic: Arc<TopicImage>, inputs: &mut UnboundedReceiver<Input>) {
    let mut relay = Relay {
        service,
        id: relay_id(topic.id),
        topic: topic.id,
        group: topic.name.as_str().into(),
        source: topic.queue_source().unwrap_or_default().to_owned(),
        session: 0,
        publisher: Publisher::default(),
        members: BTreeMap::new(),
        held: BTreeMap::new(),
        next_offset: 0,
        verdicts: BTreeMap::new(),
        last_settlement: None,
        flushes: BTreeMap::new(),
    };
    let mut received = Vec::new();
    // The next consumer, and its wait for records. It outlasts other inputs, so that the consumer jumps no line.
    let mut wait: Option<(ConsumerId, oneshot::Receiver<()>)> = None;
    loop {
        for input in received.drain(..) {
            match input {
                Input::Command(_, session, command) => relay.handle(session, command).await,
                Input::Check if relayed(&relay.service.image(), relay.id).is_none() => {
                    return relay.send(Event::Deleted);
                }
                Input::Stop => return relay.stop().await,
                Input::Check | Input::Lose(_) | Input::Unseen(_) | Input::ListLeases(..) => {}
            }
        }
        relay.store_verdicts().await;
        relay.answer_flushes();
        let next = relay.next_consumer().map(|consumer| consumer.id);
        if wait.as_mut().is_none_or(|(id, wait)| Some(*id) != next || wait.now_or_never().is_some()) {
            wait = relay.deliver_round().await;
        }
        tokio::select! {
            biased;
            events = relay.publisher.store_next(&relay.service, &relay.source), if !relay.publisher.is_empty() => {
                events.into_iter().for_each(|event| relay.send(event));
            }
            _ = inputs.recv_many(&mut received, MAX_BATCH) => {}
            Some(_) = OptionFuture::from(wait.as_mut().map(|(_, wait)| wait)) => wait = None,
            () = sleep(RETRY_BACKOFF), if !relay.verdicts.is_empty() => {}
        }
    }
}

impl Queues {
    /// Returns the member id with which a consumer of this broker locks records.
    pub fn relay_member(&self, consumer: ConsumerId) -> String {
        format!("amqp-{}-{}", self.id(), consumer.0)
    }
}

impl Relay {
    async fn handle(&mut self, session: u64, command: Command) {
        match command {
            Command::Attach { consumers, held, .. } => self.attach(session, consumers, held.into_iter().collect()),
            _ if session != self.session => {}
            Command::Settle { id, offsets, verdict, client, .. } => {
                offsets.into_iter().for_each(|offset| self.settle(offset, verdict, client));
                self.last_settlement = Some(id);
            }
            Command::Grant { consumer, limit } => {
                self.members.entry(consumer).and_modify(|member| member.consumer.limit = limit);
            }
            Command::Request { id, request, client } => {
                self.store_verdicts().await;
                if let Some(result) = self.answer(id, request, client).await.transpose() {
                    self.send(Event::Reply { id, result });
                }
            }
            Command::Publish { id, message, .. } => self.publisher.push(id, message),
            Command::Absent => {}
        }
    }

    /// Begins a session. A gateway attaches again after a request has timed out.
    fn attach(&mut self, session: u64, consumers: Vec<Consumer>, held: BTreeSet<i64>) {
        let released: Vec<i64> = self.held.keys().copied().filter(|offset| !held.contains(offset)).collect();
        released.into_iter().for_each(|offset| self.settle(offset, Verdict::Release, None));
        let mut before = std::mem::take(&mut self.members);
        for consumer in consumers {
            let locks = before.remove(&consumer.id).map(|member| member.locks).unwrap_or_default();
            self.members.insert(consumer.id, Member { consumer, turn: 0, locks });
        }
        self.session = session;
        self.flushes.clear();
        self.publisher.clear();
        self.send(Event::Attached { lost: Vec::new() });
    }

    /// Returns `None` if the reply comes later.
    async fn answer(&mut self, id: u64, request: Request, client: Option<u64>) -> Result<Option<Reply>, QueueError> {
        let mut reply = Reply { consumers: self.members.len() as u64, ..Reply::default() };
        match request {
            Request::Subscribe(consumer) => {
                self.members.insert(consumer.id, Member { consumer, turn: 0, locks: BTreeMap::new() });
            }
            Request::Unsubscribe(consumer) => drop(self.members.remove(&consumer)),
            Request::Take => {
                let member = ConsumerId(client.unwrap_or_else(|| self.service.push.gateway.unique_number()));
                (reply.delivery, reply.ready) = self.take_and_count(Some(member)).await?;
            }
            Request::Extend(offset) => self.extend(offset).await?,
            Request::Count { is_use: true } => reply.ready = self.take_and_count(None).await?.1,
            Request::Count { is_use: false } => {}
            Request::Flush => {
                self.flushes.insert(id, client);
                return Ok(None);
            }
            Request::Lease(_) | Request::Withdraw(_) | Request::ChangeLeases(_) | Request::Select(_) => {
                return Err(QueueError::NotStored("a share group has no leases, and is no list".to_owned()));
            }
            Request::Purge | Request::Clear | Request::Seek(_) | Request::Delete { .. } => {
                return Err(QueueError::NotStored("only its coordinator can change a share group".to_owned()));
            }
        }
        Ok(Some(reply))
    }

    /// Locks the next record for a member, if there are both, and counts those that are ready.
    async fn take_and_count(&mut self, member: Option<ConsumerId>) -> Result<(Option<Delivery>, u64), QueueError> {
        let deadline = Instant::now() + LEADER_TIMEOUT;
        while Instant::now() < deadline {
            let taken = match member {
                Some(member) => self.take(member, 1, &Worker::default(), LOAD_TIMEOUT).await,
                None => Ok(Vec::new()),
            };
            if !matches!(taken, Err(QueueError::Unavailable)) {
                let delivery = taken?.pop();
                // A partition without a leader does not keep the others' records back, but the queue must not look empty.
                let (ready, is_complete) = self.service.count_ready(&self.group, &self.source).await;
                if is_complete || delivery.is_some() {
                    return Ok((delivery, ready));
                }
            }
            sleep(RETRY_BACKOFF).await;
        }
        Err(QueueError::Unavailable)
    }

    fn send(&self, event: Event) {
        self.service.send_envelope(self.service.id(), Envelope::Event(self.id, self.session, event));
    }

    /// Returns the consumer for the next records. One that holds a record beyond its lock gets none: it may hang, and
    /// would then use up the attempts of every record.
    fn next_consumer(&self) -> Option<&Consumer> {
        let now = Instant::now();
        let is_ready = |member: &&Member| {
            member.consumer.spare_messages() > 0 && member.locks.values().next().is_none_or(|until| *until > now)
        };
        let next = self.members.values().filter(is_ready).min_by_key(|it| (Reverse(it.consumer.priority), it.turn));
        next.map(|member| &member.consumer)
    }

    /// Serves each consumer at most once. Returns the next consumer, and a channel that closes when it may get records.
    async fn deliver_round(&mut self) -> Option<(ConsumerId, oneshot::Receiver<()>)> {
        let mut has_delivered = true;
        for _ in 0..self.members.len() {
            has_delivered = has_delivered && self.deliver().await;
        }
        let (id, (mut waiting, ended)) = (self.next_consumer()?.id, oneshot::channel());
        if !has_delivered {
            let (service, group, source) = (self.service.clone(), self.group.clone(), self.source.clone());
            // The wait needs its own task: it may hold a lock that this one needs for an input.
            model::spawn(async move {
                let wait = service.wait_for_source(&group, &source, Taker::Relay(id), Instant::now() + MAX_WAIT);
                tokio::select! { biased; () = waiting.closed() => {}, () = wait => {} }
            });
        }
        Some((id, ended))
    }

    /// Sends records to the next consumer. Returns false if there were none, or if no consumer can take any.
    async fn deliver(&mut self) -> bool {
        let Some((id, spare)) = self.next_consumer().map(|it| (it.id, it.spare_messages())) else { return false };
        let worker = self.worker_of(id);
        let until = self.end_of_new_lock();
        let deliveries =
            self.take(id, MAX_BATCH.min(spare as usize), &worker, Duration::ZERO).await.unwrap_or_default();
        let has_any = !deliveries.is_empty();
        for delivery in deliveries {
            self.members.entry(id).and_modify(|member| {
                member.consumer.delivered.add(&delivery.message);
                member.locks.insert(delivery.offset, until);
                member.turn = delivery.offset + 1;
            });
            self.send(Event::Deliver { consumer: id, delivery });
        }
        has_any
    }

    /// Locks records for a member. Waits up to `max_load_time` for those in the bucket.
    async fn take(
        &mut self,
        member: ConsumerId,
        max_count: usize,
        worker: &Worker,
        max_load_time: Duration,
    ) -> Result<Vec<Delivery>, QueueError> {
        let name = self.service.relay_member(member).into();
        if self.verdicts.values().map(|it| it.records.len()).sum::<usize>() >= MAX_UNSTORED_VERDICTS {
            return back_off().await;
        }
        let take =
            || self.service.take_records(&self.group, &name, &self.source, Taker::Relay(member), max_count, worker);
        let deadline = Instant::now() + max_load_time;
        let mut taken = take().await;
        while matches!(taken, Err(ErrorCode::OffsetNotAvailable)) && Instant::now() < deadline {
            sleep(LOAD_BACKOFF).await;
            taken = take().await;
        }
        let records = match taken {
            Ok(records) => records,
            Err(ErrorCode::CorruptMessage | ErrorCode::KafkaStorageError) => {
                let reason = "its next message can't be read; see `tidelog cluster status`";
                return back_off().await.map_err(|_| QueueError::NotStored(reason.to_owned()));
            }
            Err(_) => return back_off().await,
        };
        let mut deliveries = Vec::with_capacity(records.len());
        for record in records {
            let offset = self.next_offset;
            let releases = u32::try_from(record.deliveries - 1).unwrap_or(0);
            self.next_offset += 1;
            let generation = record.state_epoch.map(|state_epoch| Generation { queue: self.topic, state_epoch });
            self.held.insert(offset, (Holder { member, generation }, record.reference()));
            deliveries.push(Delivery {
                offset,
                is_redelivered: releases > 0,
                releases,
                returns: 0,
                message: record.to_queue_message(),
            });
        }
        Ok(deliveries)
    }

    fn end_of_new_lock(&self) -> Instant {
        let lock_ms = self.service.shares.settings_of(&self.service, &self.group).limits.lock_ms;
        Instant::now() + Duration::from_millis(lock_ms.unsigned_abs())
    }

    async fn extend(&mut self, offset: i64) -> Result<(), QueueError> {
        let lost = |reason: &str| QueueError::NotStored(format!("the lock can't be extended: {reason}"));
        let (Holder { member, .. }, record) = *self.held.get(&offset).ok_or_else(|| lost("the message is not held"))?;
        let until = self.end_of_new_lock();
        match self.service.renew(&self.group, self.service.relay_member(member), record).await {
            Ok(()) => {}
            Err(ErrorCode::InvalidRecordState | ErrorCode::InvalidRequest) => return Err(lost("it has ended")),
            Err(error) => return Err(lost(error.name())),
        }
        if let Some(member) = self.members.get_mut(&member) {
            member.locks.insert(offset, until);
        }
        Ok(())
    }

    fn worker_of(&self, consumer: ConsumerId) -> Worker {
        match self.service.session_consumers.lock().get(&consumer) {
            Some(session) => Worker::new(Some("tidelog queue"), session.address.ip().to_canonical()),
            None => Worker { client_id: "AMQP".to_owned(), host: format!("broker {}", self.service.id()) },
        }
    }

    fn settle(&mut self, offset: i64, verdict: Verdict, client: Option<u64>) {
        let Some((holder, record)) = self.held.remove(&offset) else { return };
        if let Some(member) = self.members.get_mut(&holder.member) {
            member.locks.remove(&offset);
        }
        let new = || Unstored { records: Vec::new(), since: Instant::now(), next_attempt: Instant::now() };
        let key = VerdictKey { client, holder, partition: record.partition, verdict };
        self.verdicts.entry(key).or_insert_with(new).records.push(record);
    }

    /// Returns the outcome of a flush of the selected verdicts, or `None` while it must wait for them.
    fn flushed(&self, selects: impl Fn(&VerdictKey) -> bool) -> Option<Result<Reply, QueueError>> {
        match self.verdicts.iter().filter(|(key, _)| selects(key)).map(|(_, it)| it.since).min() {
            None => Some(Ok(Reply::default())),
            Some(since) => (since.elapsed() >= FLUSH_TIMEOUT).then_some(Err(QueueError::Unavailable)),
        }
    }

    fn answer_flushes(&mut self) {
        for (id, client) in std::mem::take(&mut self.flushes) {
            match self.flushed(|key| key.client == client) {
                Some(result) => self.send(Event::Reply { id, result }),
                None => drop(self.flushes.insert(id, client)),
            }
        }
    }

    /// Returns when all verdicts are durable, or have waited too long.
    async fn stop(&mut self) {
        self.store_verdicts().await;
        while self.flushed(|_| true).is_none() {
            sleep(RETRY_BACKOFF).await;
            self.store_verdicts().await;
        }
        self.answer_flushes();
    }

    /// Sends the verdicts to the leaders of their records, and keeps those that have failed for a later call.
    async fn store_verdicts(&mut self) {
        let now = Instant::now();
        let due: Vec<_> = self.verdicts.extract_if(.., |_, it| it.next_attempt <= now).collect();
        let attempts = due.into_iter().map(|(key @ VerdictKey { holder, verdict, .. }, unstored)| {
            let (service, group, name) = (&self.service, &self.group, self.service.relay_member(holder.member));
            async move {
                let stored = service.settle(group, &name, &unstored.records, verdict, holder.generation).await;
                stored.is_err().then(|| (key, Unstored { next_attempt: Instant::now() + RETRY_BACKOFF, ..unstored }))
            }
        });
        let failed = join_all(attempts).await;
        self.verdicts.extend(failed.into_iter().flatten());
        if let Some(through) = self.last_settlement.take() {
            self.send(Event::Saved { through });
        }
    }
}

/// Fails after a pause, so that the caller's next attempt does not come at once.
async fn back_off<T>() -> Result<T, QueueError> {
    sleep(RETRY_BACKOFF).await;
    Err(QueueError::Unavailable)
}
