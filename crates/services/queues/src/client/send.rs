//! Routes and sends messages. The default exchange, whose name is empty, routes a message to the queues that its keys name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use amqp_routing::{Binding, ChangeError, Destination, Name, Properties, Topology};
use model::BrokerId;
use push_queue::{Message, Notice, Position, QueueError, QueueId};
use security::Operation;
use tokio::time::timeout;

use super::error::ClientError;
use super::queues::{Engine, Queue};
use super::quotas::Traffic;
use super::{Notices, QueueClient};
use crate::push::drops::DropReason;

/// The time after which messages fail that wait for free space.
const MAX_BLOCKED: Duration = Duration::from_secs(3);

/// The copies of a message that the client may send, one for each queue.
pub struct Routed {
    copies: Vec<(QueueId, Message)>,
    /// The queues among them that are deleted when they are empty.
    lists: Vec<QueueId>,
}

impl Routed {
    /// Returns true if a copy is for a queue that may be deleted just because it is empty. It must then not be confirmed.
    pub fn has_list(&self) -> bool {
        !self.lists.is_empty()
    }

    /// Returns the number of copies.
    pub fn copies(&self) -> usize {
        self.copies.len()
    }

    /// Returns the size of one copy, or 0 if there is none.
    pub fn size_bytes(&self) -> usize {
        self.copies.first().map_or(0, |(_, message)| message.size_bytes())
    }
}

impl QueueClient {
    /// Finds the queues for a message, and charges it. `build` makes the message, with its delay if the exchange delays it.
    pub fn route(
        &self,
        exchange: &Name,
        keys: &[Arc<str>],
        properties: &Properties<'_>,
        build: impl Fn(Option<i64>) -> Message,
    ) -> Result<Routed, ClientError> {
        let topology = self.topology();
        self.check_route(&topology, exchange, keys)?;
        let mut copies = topology.copies(exchange, keys, properties, &build);
        if exchange.name.is_empty() && copies.len() < keys.len() {
            copies.extend(self.share_queues_to_send_to(exchange, keys)?.into_iter().map(|id| (id, build(None))));
        }
        let size_bytes = copies.first().map_or_else(|| build(None).size_bytes(), |(_, message)| message.size_bytes());
        self.charge(Traffic::Sent, size_bytes);
        let is_list = |id: &QueueId| topology.queue_by_id(*id).is_some_and(|it| it.options.empty_timeout_ms.is_some());
        Ok(Routed { lists: copies.iter().map(|(queue, _)| *queue).filter(is_list).collect(), copies })
    }

    /// Routes a message to one queue, and charges it.
    pub fn route_to(&self, queue: &Name, message: &Message) -> Result<Routed, ClientError> {
        let routed =
            self.route(&queue.sibling(""), std::slice::from_ref(&queue.name), &Properties::default(), |_| {
                message.clone()
            })?;
        if routed.copies() == 0 { Err(ClientError::NoQueue(queue.clone())) } else { Ok(routed) }
    }

    /// Routes a message by a front end's own rules, and charges it. `copy_for` returns the form in which a binding gets it, if
    /// at all. The exchange must have [its own routing](amqp_routing::Exchange::has_own_routing).
    pub fn fan_out(
        &self,
        exchange: &Name,
        message: &Message,
        mut copy_for: impl FnMut(&Binding) -> Option<Message>,
    ) -> Result<Routed, ClientError> {
        self.check_exchange(Operation::Write, exchange)?;
        let topology = self.topology();
        if topology.exchange(exchange).is_none_or(|found| !found.has_own_routing()) {
            return Err(ChangeError::NoExchange(exchange.clone()).into());
        }
        let mut copies = BTreeMap::new();
        for binding in topology.bindings_of(exchange) {
            let Some(copy) = copy_for(binding) else { continue };
            match &binding.destination {
                Destination::Queue(queue) => drop(copies.insert(*queue, copy)),
                Destination::Exchange(next) => copies.extend(topology.copies_of(next, &copy)),
            }
        }
        self.charge(Traffic::Sent, message.size_bytes());
        Ok(Routed { copies: copies.into_iter().collect(), lists: Vec::new() }) // a bound list stays
    }

    /// Returns the share groups among the queues that the default exchange routes to.
    fn share_queues_to_send_to(&self, exchange: &Name, keys: &[Arc<str>]) -> Result<BTreeSet<QueueId>, ClientError> {
        keys.iter().filter_map(|key| self.share_queue_to_send_to(&exchange.sibling(key.clone())).transpose()).collect()
    }

    /// Returns a queue's id if it is a share group. Its messages go to its source topic, so the client needs Write on that.
    pub(super) fn share_queue_to_send_to(&self, name: &Name) -> Result<Option<QueueId>, ClientError> {
        let Some(Queue { id, engine: Engine::ShareGroup(source), .. }) = self.share_queue(name) else {
            return Ok(None);
        };
        self.check_topic(&self.service.image(), Operation::Write, "queue", name, &source)?;
        self.check_upgraded().map(|()| Some(id))
    }

    /// Checks that the client may send to an exchange, as [`route`](Self::route) does.
    pub fn check_route(&self, topology: &Topology, exchange: &Name, keys: &[Arc<str>]) -> Result<(), ClientError> {
        if exchange.name.is_empty() {
            // The default exchange reaches every queue, so it needs the same permission as a Kafka producer.
            return keys.iter().try_for_each(|key| self.check_default_route(&exchange.sibling(key.clone())));
        }
        self.check_exchange(Operation::Write, exchange)?;
        match topology.exchange(exchange) {
            None => Err(ChangeError::NoExchange(exchange.clone()).into()),
            Some(found) if found.is_internal => Err(ClientError::InternalExchange(exchange.clone())),
            Some(_) => Ok(()),
        }
    }

    /// Sends the copies. Each gets a [`Notice::Published`](push_queue::Notice::Published) with `ticket` when it is durable,
    /// or has failed. The caller must limit the messages that wait for their notices.
    pub fn send(&self, Routed { copies, lists }: Routed, ticket: u64) {
        lists.into_iter().for_each(|list| self.keep_list(list));
        for (queue, message) in copies {
            self.service.push.gateway.publish(queue, message.into(), &self.inbox, ticket);
        }
    }

    /// Sends messages, and returns the result of each one when all copies are durable or have failed. The client must expect
    /// no other notices.
    pub async fn store(&self, notices: &mut Notices, messages: Vec<Routed>) -> Vec<Result<Position, QueueError>> {
        let queues: Vec<QueueId> = messages.iter().flat_map(|routed| &routed.copies).map(|(queue, _)| *queue).collect();
        let tickets = messages.len();
        (0..).zip(messages).for_each(|(ticket, routed)| self.send(routed, ticket));
        self.await_results(notices, &queues, tickets).await
    }

    /// Waits for one publish to each of the `queues`, and returns the result for each ticket.
    pub(super) async fn await_results(
        &self,
        notices: &mut Notices,
        queues: &[QueueId],
        tickets: usize,
    ) -> Vec<Result<Position, QueueError>> {
        let mut results = vec![Ok(Position::default()); tickets];
        let mut remaining = queues.len();
        while remaining > 0 {
            match timeout(MAX_BLOCKED, notices.recv()).await {
                Ok(Some(Notice::Published(ticket, result))) => {
                    remaining -= 1;
                    if let Some(so_far @ Ok(_)) = results.get_mut(ticket as usize) {
                        *so_far = result;
                    }
                }
                Ok(_) => {}
                // Otherwise they would be stored later, even if the client has left.
                Err(_) => {
                    queues.iter().for_each(|queue| self.service.push.gateway.withdraw_blocked(*queue, &self.inbox))
                }
            }
        }
        results
    }

    /// Counts and logs a message without copies, which the front end does not return to the client.
    pub fn drop_unroutable(&self, exchange: &Name) {
        self.service.push.drops.count(exchange, DropReason::Unroutable, 1);
    }

    /// Returns true if the broker can keep more messages for a blocked client that has left.
    pub fn has_room_for_abandoned(&self) -> bool {
        self.service.push.gateway.publish_bytes() < self.service.memory.queue_buffer_bytes
    }

    /// Counts and logs a message for which it has [no room](Self::has_room_for_abandoned).
    pub fn drop_abandoned(&self, exchange: &Name) {
        self.service.push.drops.count(exchange, DropReason::NotStored, 1);
    }

    /// Counts and logs a direct message that the front end can't pass on.
    pub fn drop_direct(&self) {
        self.service.push.drops.count_direct();
    }

    /// Sends a message to the client that [listens](Self::listen) at an address of a broker. The address is a secret, so it
    /// needs no ACL. The message is not stored, and is lost if no client listens. Routing it has charged it.
    pub fn send_direct(&self, _routed: &Routed, broker: BrokerId, address: u64, message: Message) {
        self.service.push.gateway.send_direct(broker, address, message);
    }

    /// Returns a new address at this broker, whose direct messages the client gets as notices.
    pub fn listen(&self) -> u64 {
        let address = self.service.env.random.number();
        self.service.push.gateway.listen(address, Some(&self.inbox));
        address
    }

    /// Gives an address up.
    pub fn stop_listening(&self, address: u64) {
        self.service.push.gateway.listen(address, None);
    }
}
