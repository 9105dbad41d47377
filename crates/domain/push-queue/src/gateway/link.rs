//! A gateway's state for one queue. It holds everything that a new owner must be told.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::Ordering;

use model::{BrokerId, Verdict};
use tokio::sync::oneshot;

use super::{Gateway, Held, Inbox, Notice};
use crate::lease::LeaseRequest;
use crate::message::Group;
use crate::protocol::{
    Command, Consumer, ConsumerId, Credit, Delivery, Envelope, Event, Position, QueueError, QueueId, Reply, Request,
};

/// The time after which an operation fails. An election takes about a second, and a new owner waits a few seconds for
/// an unreachable gateway.
const TIMEOUT_MS: i64 = 30_000;

/// The maximum size of the publishes that wait for free disk space: for one queue, and for all. They outlive their
/// connections, so the limits of connections don't bound them.
const MAX_BLOCKED_BYTES: usize = 64 << 20;
const MAX_BLOCKED_BYTES_OF_ALL: usize = 1 << 30;

/// The memory of a publish besides its message.
const OPERATION_BYTES: usize = 256;

/// The interval at which the deadlines of operations are checked, which visits all of them.
const CHECK_INTERVAL_MS: i64 = 2_000;

type Replier = oneshot::Sender<Result<Reply, QueueError>>;

/// A gateway's state for one queue.
pub(super) struct Link {
    queue: QueueId,
    session: Option<Session>,
    /// The highest epoch of an owner that has announced itself.
    epoch: i32,
    consumers: BTreeMap<ConsumerId, (Consumer, Inbox)>,
    held: BTreeMap<i64, Inbox>,
    /// The publishes and requests without a response, by id.
    operations: BTreeMap<u64, Operation>,
    publish_bytes: usize,
    /// The accepted and rejected offsets that the owner has not stored yet.
    unsaved: VecDeque<Settlement>,
    last_id: u64,
    is_blocked: bool,
    is_watched: bool,
    next_check_ms: i64,
    is_deleted: bool,
}

#[derive(Clone, Copy)]
struct Session {
    owner: BrokerId,
    number: u64,
    /// True once the owner has answered [`Command::Attach`].
    is_confirmed: bool,
}

#[derive(Clone)]
struct Settlement {
    id: u64,
    offsets: Vec<i64>,
    verdict: Verdict,
    client: Option<u64>,
}

impl Settlement {
    fn into_command(self) -> Command {
        let Settlement { id, offsets, verdict, client } = self;
        let is_return = verdict == Verdict::Return;
        Command::Settle { id, offsets, verdict: if is_return { Verdict::Release } else { verdict }, is_return, client }
    }
}

struct Operation {
    kind: OperationKind,
    inbox: Inbox,
    deadline_ms: i64,
}

enum OperationKind {
    /// Messages, with the caller's ticket.
    Publish(Group, u64),
    Request(Request, Replier),
}

impl Operation {
    /// Returns the token of a poll. Leases under an attempt that the client has named stay, since it can ask for them again.
    fn unanswered_poll(&self) -> Option<u64> {
        match self.kind {
            OperationKind::Request(Request::Lease(LeaseRequest { token, .. }) | Request::Withdraw(token), _) => {
                Some(token)
            }
            _ => None,
        }
    }

    fn command(&self, id: u64, now_ms: i64) -> Command {
        match &self.kind {
            OperationKind::Publish(Group { first, rest, is_retried }, _) => {
                Command::Publish { id, message: first.clone(), rest: rest.clone(), is_retried: *is_retried }
            }
            OperationKind::Request(Request::Lease(request), _) => {
                // A new owner waits only for the rest of the time.
                let request = LeaseRequest { wait_ms: (self.deadline_ms - TIMEOUT_MS - now_ms).max(0), ..*request };
                Command::Request { id, request: Request::Lease(request), client: self.inbox.client }
            }
            OperationKind::Request(request, _) => {
                Command::Request { id, request: request.clone(), client: self.inbox.client }
            }
        }
    }
}

impl Link {
    pub(super) fn new(queue: QueueId) -> Self {
        let (consumers, held, operations, unsaved) = Default::default();
        Link {
            queue,
            session: None,
            epoch: 0,
            consumers,
            held,
            operations,
            publish_bytes: 0,
            unsaved,
            last_id: 0,
            is_blocked: false,
            is_watched: false,
            next_check_ms: 0,
            is_deleted: false,
        }
    }

    pub(super) fn publish(&mut self, gateway: &Gateway, group: Group, inbox: &Inbox, ticket: u64) {
        if self.is_blocked {
            if self.publish_bytes > MAX_BLOCKED_BYTES || gateway.publish_bytes() > MAX_BLOCKED_BYTES_OF_ALL {
                return self.confirm(gateway, inbox, ticket, Err(no_space()));
            }
            inbox.send(Notice::Blocked).ok();
        }
        self.publish_bytes += group.size_bytes();
        gateway.publish_bytes.fetch_add(group.size_bytes() + OPERATION_BYTES, Ordering::Relaxed);
        self.begin(gateway, OperationKind::Publish(group, ticket), inbox);
    }

    pub(super) fn withdraw_blocked(&mut self, gateway: &Gateway, inbox: &Inbox) {
        let is_own = |it: &Operation| matches!(it.kind, OperationKind::Publish(..)) && it.inbox.same_channel(inbox);
        let own: Vec<u64> = self.operations.iter().filter(|(_, it)| is_own(it)).map(|(id, _)| *id).collect();
        if self.is_blocked && !own.is_empty() {
            own.into_iter().for_each(|id| self.complete(gateway, id, Err(no_space())));
            self.session = None;
            self.look_for_owner(gateway); // a new session withdraws them at the owner
        }
    }

    fn free(&mut self, gateway: &Gateway, published: &Group) {
        self.publish_bytes -= published.size_bytes();
        gateway.publish_bytes.fetch_sub(published.size_bytes() + OPERATION_BYTES, Ordering::Relaxed);
    }

    fn confirm(&self, gateway: &Gateway, inbox: &Inbox, ticket: u64, result: Result<Position, QueueError>) {
        // The broker retries its own messages, and a queue counts those that exceed its limit.
        if inbox.client.is_some() && matches!(result, Err(QueueError::NotStored(_) | QueueError::Unavailable)) {
            gateway.transport.count_unstored(self.queue);
        }
        inbox.send(Notice::Published(ticket, result)).ok();
    }

    pub(super) fn request(&mut self, gateway: &Gateway, request: Request, inbox: &Inbox, reply: Replier) {
        self.begin(gateway, OperationKind::Request(request, reply), inbox);
    }

    fn begin(&mut self, gateway: &Gateway, kind: OperationKind, inbox: &Inbox) {
        self.last_id += 1;
        let now_ms = gateway.transport.steady_ms();
        let wait_ms = if let OperationKind::Request(Request::Lease(request), _) = &kind { request.wait_ms } else { 0 };
        let operation = Operation { kind, inbox: inbox.clone(), deadline_ms: now_ms + wait_ms + TIMEOUT_MS };
        let command = operation.command(self.last_id, now_ms);
        self.operations.insert(self.last_id, operation);
        match self.session {
            Some(_) => self.send(gateway, command),
            // A link that is watched has tried recently. Each attempt sends all operations.
            None if self.is_watched && self.operations.len() > 1 => {}
            None => self.look_for_owner(gateway),
        }
    }

    pub(super) fn grant(&mut self, gateway: &Gateway, id: ConsumerId, limit: Credit) {
        if let Some((consumer, _)) = self.consumers.get_mut(&id) {
            consumer.limit = limit;
            self.send(gateway, Command::Grant { consumer: id, limit });
        }
    }

    pub(super) fn settle(&mut self, gateway: &Gateway, mut offsets: Vec<i64>, verdict: Verdict, inbox: &Inbox) {
        offsets.retain(|offset| {
            self.held.get(offset).is_some_and(|holder| holder.same_channel(inbox)) && self.held.remove(offset).is_some()
        });
        if !offsets.is_empty() {
            self.send_verdict(gateway, offsets, verdict, inbox.client);
        }
    }

    pub(super) fn leave(&mut self, gateway: &Gateway, inbox: &Inbox) {
        let consumers = self.consumers.extract_if(.., |_, (_, owner)| owner.same_channel(inbox));
        for id in consumers.map(|(id, _)| id).collect::<Vec<ConsumerId>>() {
            self.request(gateway, Request::Unsubscribe(id), inbox, oneshot::channel().0);
        }
        let held = self.held.iter().filter(|(_, holder)| holder.same_channel(inbox));
        self.settle(gateway, held.map(|(offset, _)| *offset).collect(), Verdict::Release, inbox);
    }

    fn send_verdict(&mut self, gateway: &Gateway, offsets: Vec<i64>, verdict: Verdict, client: Option<u64>) {
        self.last_id += 1;
        let settlement = Settlement { id: self.last_id, offsets, verdict, client };
        // A new session releases all offsets that it does not list, so other verdicts need not be kept.
        if !matches!(verdict, Verdict::Release | Verdict::Return | Verdict::Undelivered) {
            self.unsaved.push_back(settlement.clone());
        }
        self.send(gateway, settlement.into_command());
    }

    fn send(&mut self, gateway: &Gateway, command: Command) {
        if let Some(Session { owner, number, .. }) = self.session
            && !gateway.transport.send(owner, Envelope::Command(self.queue, number, command))
        {
            self.session = None;
        }
    }

    fn look_for_owner(&mut self, gateway: &Gateway) {
        match gateway.transport.owner_of(self.queue) {
            Ok(owner) => self.attach(gateway, owner),
            Err(error) => self.is_deleted = error == QueueError::Deleted,
        }
    }

    /// Begins a new session, and sends everything again that has no response.
    fn attach(&mut self, gateway: &Gateway, owner: BrokerId) {
        self.session = Some(Session { owner, number: gateway.unique_number(), is_confirmed: false });
        self.is_blocked = false;
        let consumers = self.consumers.values().map(|(consumer, _)| consumer.clone()).collect();
        let unsaved = self.unsaved.iter().flat_map(|settlement| &settlement.offsets);
        let held = self.held.keys().chain(unsaved).copied().collect();
        let polls = self.operations.values().filter_map(Operation::unanswered_poll).collect();
        let mut commands = vec![Command::Attach { consumers, held, polls }];
        commands.extend(self.unsaved.iter().cloned().map(Settlement::into_command));
        let now_ms = gateway.transport.steady_ms();
        commands.extend(self.operations.iter().map(|(id, operation)| operation.command(*id, now_ms)));
        commands.into_iter().for_each(|command| self.send(gateway, command));
    }

    pub(super) fn receive(&mut self, gateway: &Gateway, owner: BrokerId, number: u64, event: Event) {
        let session = self.session.as_mut().filter(|session| session.owner == owner);
        if let Event::Recover { epoch } = event {
            // If an attach is on its way to this owner, a second one would only duplicate publishes.
            if epoch >= self.epoch && session.is_none_or(|session| session.is_confirmed) {
                self.attach(gateway, owner);
            }
            self.epoch = self.epoch.max(epoch);
            return;
        }
        let Some(session) = session.filter(|session| session.number == number) else { return };
        match event {
            Event::Attached { lost } => {
                session.is_confirmed = true;
                for inbox in lost.iter().filter_map(|offset| self.held.remove(offset)) {
                    inbox.send(Notice::Lost).ok();
                }
                let lost: BTreeSet<i64> = lost.into_iter().collect();
                self.unsaved.iter_mut().for_each(|it| it.offsets.retain(|offset| !lost.contains(offset)));
            }
            Event::Detached => self.lose_owner(owner),
            Event::Deleted => self.is_deleted = true,
            Event::Deliver { consumer, delivery } => self.deliver(gateway, consumer, delivery),
            Event::Published { id, result, position } => {
                if let Some(Operation { kind: OperationKind::Publish(group, ticket), inbox, .. }) =
                    self.operations.remove(&id)
                {
                    self.free(gateway, &group);
                    self.confirm(gateway, &inbox, ticket, result.map(|()| position));
                }
            }
            Event::Reply { id, result } => self.complete(gateway, id, result),
            Event::Saved { through } => while self.unsaved.pop_front_if(|it| it.id <= through).is_some() {},
            Event::Blocked(is_blocked) => {
                self.is_blocked = is_blocked;
                let publishes = self.operations.values().filter(|it| matches!(it.kind, OperationKind::Publish(..)));
                publishes.filter(|_| is_blocked).for_each(|publish| drop(publish.inbox.send(Notice::Blocked)));
            }
            Event::Recover { .. } => {}
        }
    }

    fn deliver(&mut self, gateway: &Gateway, id: ConsumerId, delivery: Delivery) {
        let offset = delivery.offset;
        if let Some((consumer, inbox)) = self.consumers.get_mut(&id) {
            consumer.delivered.add(&delivery.message);
            if inbox.send(Notice::Delivery(id, Held { queue: self.queue, delivery })).is_ok() {
                return drop(self.held.insert(offset, inbox.clone()));
            }
        }
        self.send_verdict(gateway, vec![offset], Verdict::Undelivered, None);
    }

    fn complete(&mut self, gateway: &Gateway, id: u64, result: Result<Reply, QueueError>) {
        let taken = result.as_ref().map(Reply::held).unwrap_or_default();
        let holder = self.operations.remove(&id).and_then(|operation| self.answer(gateway, operation, result));
        match holder {
            Some(inbox) => self.held.extend(taken.into_iter().map(|offset| (offset, inbox.clone()))),
            None if taken.is_empty() => {}
            None => self.send_verdict(gateway, taken, Verdict::Undelivered, None),
        }
    }

    /// Passes a result to the caller. Returns its inbox if it was still waiting for the reply to a request.
    fn answer(&mut self, gateway: &Gateway, operation: Operation, result: Result<Reply, QueueError>) -> Option<Inbox> {
        let Operation { kind, inbox, .. } = operation;
        match kind {
            OperationKind::Publish(group, ticket) => {
                self.free(gateway, &group);
                self.confirm(gateway, &inbox, ticket, result.map(|_| Position::default()));
                None
            }
            OperationKind::Request(request, replier) => {
                match (request, &result) {
                    (Request::Subscribe(consumer), Ok(Reply { seniority, .. })) => {
                        self.consumers
                            .insert(consumer.id, (Consumer { seniority: *seniority, ..consumer }, inbox.clone()));
                    }
                    (Request::Unsubscribe(consumer), _) => drop(self.consumers.remove(&consumer)),
                    _ => {}
                }
                replier.send(result).ok().map(|()| inbox)
            }
        }
    }

    pub(super) fn lose_owner(&mut self, owner: BrokerId) {
        if self.session.take_if(|session| session.owner == owner).is_some() {
            self.is_blocked = false;
        }
    }

    pub(super) fn tick(&mut self, gateway: &Gateway) {
        self.is_watched = false;
        let now_ms = gateway.transport.steady_ms();
        if now_ms >= self.next_check_ms {
            self.next_check_ms = now_ms + CHECK_INTERVAL_MS;
            self.expire(gateway, now_ms);
        }
        if self.session.is_none() {
            self.look_for_owner(gateway);
        }
    }

    fn expire(&mut self, gateway: &Gateway, now_ms: i64) {
        let mut expired = Vec::new();
        for (id, operation) in &mut self.operations {
            match operation.kind {
                OperationKind::Publish(..) if self.is_blocked => operation.deadline_ms = now_ms + TIMEOUT_MS,
                _ if operation.deadline_ms <= now_ms => expired.push(*id),
                _ => {}
            }
        }
        if !expired.is_empty() {
            expired.into_iter().for_each(|id| self.complete(gateway, id, Err(QueueError::Unavailable)));
            self.session = None; // a new session withdraws them at the owner
        }
    }

    /// Returns true if the link now needs [`Link::tick`], and did not before.
    pub(super) fn starts_waiting(&mut self) -> bool {
        let needs_tick = !self.operations.is_empty() || self.session.is_none();
        needs_tick && !std::mem::replace(&mut self.is_watched, true)
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.is_deleted
    }

    /// Returns true if the owner still has to answer a request to delete the queue, which it does after the deletion.
    pub(super) fn awaits_deletion(&self) -> bool {
        let deletes = |it: &Operation| matches!(it.kind, OperationKind::Request(Request::Delete { .. }, _));
        self.session.is_some() && self.operations.values().any(deletes)
    }

    /// Fails all operations and cancels all consumers, because the queue was deleted.
    pub(super) fn delete(&mut self, gateway: &Gateway) {
        (self.is_deleted, self.session) = (true, None);
        for (_, operation) in std::mem::take(&mut self.operations) {
            self.answer(gateway, operation, Err(QueueError::Deleted));
        }
        for (id, (_, inbox)) in std::mem::take(&mut self.consumers) {
            inbox.send(Notice::Cancelled(id)).ok();
        }
    }
}

fn no_space() -> QueueError {
    QueueError::NotStored("the queue's broker has no disk space left for it".to_owned())
}
