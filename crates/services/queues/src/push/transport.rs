//! Delivers commands and events between brokers, once and in order.
//!
//! Each broker has one stream to each other broker, with one numbered batch in flight. It repeats the batch until the
//! receiver confirms it, or is gone. Credits and the limits of connections bound the length of a stream.

use std::sync::{Arc, Weak};

use amqp_routing::{Name, Storage};
use model::BrokerId;
use node::{PeerRequest, encode, kinds};
use peer::BoxFuture;
use push_queue::{Command, Envelope, Event, QueueError, QueueId, Transport};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::push::drops::DropReason;
use crate::push::{Input, RETRY_BACKOFF, relayed};
use crate::service::Queues;

/// A batch of a stream.
#[derive(Serialize, Deserialize)]
pub(crate) struct Envelopes {
    from: BrokerId,
    process: u64,
    number: u64,
    envelopes: Vec<Envelope>,
}

impl Queues {
    /// Sends an envelope. Returns false if it is a command for a queue that this broker does not run.
    pub(super) fn send_envelope(self: &Arc<Self>, to: BrokerId, envelope: Envelope) -> bool {
        if to == self.id() {
            return self.take_envelope(to, envelope);
        }
        if matches!(envelope, Envelope::Direct(..)) && (self.is_gone(to) || !self.push.streams.has_room_for_direct(to))
        {
            self.push.drops.count_direct();
            return true;
        }
        // A session may hold messages without any traffic. Each end must notice in time when the other falls silent.
        if let (Envelope::Command(_, _, Command::Attach { .. }), Some(peers)) = (&envelope, self.links.peers()) {
            peers.keep_watching(to);
        }
        if self.push.streams.push(to, envelope, self.env.stable_clock.now_ms()) {
            model::spawn(self.clone().send_batches(to));
        }
        true
    }

    async fn send_batches(self: Arc<Self>, to: BrokerId) {
        let streams = &self.push.streams;
        let from = self.id();
        let process = self.push.process;
        while let Some((number, envelopes)) = streams.next_batch(to) {
            let body = encode(&Envelopes { from, process, number, envelopes });
            while streams.is_in_flight(to, number) && self.links.ask(to, Envelopes::KIND, body.clone()).await.is_err() {
                if self.stop.is_requested() || self.image().broker(to).is_none() {
                    streams.clear(to);
                }
                sleep(RETRY_BACKOFF).await;
            }
        }
    }

    fn take_envelope(self: &Arc<Self>, from: BrokerId, envelope: Envelope) -> bool {
        match envelope {
            Envelope::Command(queue, session, command) => {
                let input = Input::Command(from, session, command);
                return self.owned_queue(queue).is_some_and(|owned| owned.mailbox.send(input).is_ok());
            }
            Envelope::Event(queue, session, event) => self.push.gateway.receive(from, queue, session, event),
            Envelope::Direct(address, message) => {
                if !self.push.gateway.receive_direct(address, message) {
                    self.push.drops.count_direct();
                }
            }
        }
        true
    }

    fn take_batch(self: &Arc<Self>, Envelopes { from, process, number, envelopes }: Envelopes) {
        // The lock is held throughout, so that an abandoned batch can't overlap with the next one.
        let mut received = self.push.streams.received.lock();
        if received.get(&from).is_some_and(|last| last.0 == process && last.1 >= number) {
            return;
        }
        received.insert(from, (process, number));
        for envelope in envelopes {
            let sender =
                if let Envelope::Command(queue, session, _) = envelope { Some((queue, session)) } else { None };
            if let (false, Some((queue, session))) = (self.take_envelope(from, envelope), sender) {
                self.send_envelope(from, Envelope::Event(queue, session, Event::Detached));
            }
        }
    }
}

impl PeerRequest for Envelopes {
    const KIND: u8 = kinds::ENVELOPES;
    type Service = Queues;
    type Response = ();

    fn answer(self, service: Arc<Queues>) -> BoxFuture<()> {
        service.take_batch(self);
        Box::pin(async {})
    }
}

/// The broker, as its [`push_queue::Gateway`] sees it.
pub(crate) struct BrokerTransport {
    /// Weak, because the broker owns the gateway.
    service: Weak<Queues>,
    started: Instant,
}

impl BrokerTransport {
    pub(crate) fn new(service: Weak<Queues>) -> Self {
        BrokerTransport { service, started: Instant::now() }
    }
}

impl Transport for BrokerTransport {
    fn owner_of(&self, queue: QueueId) -> Result<BrokerId, QueueError> {
        let service = self.service.upgrade().ok_or(QueueError::Unavailable)?;
        let image = service.image();
        let Some(queue) = image.topology().queue_by_id(queue) else {
            // This broker has seen the id, so its image is not too old.
            return relayed(&image, queue).map(|_| service.id()).ok_or(QueueError::Deleted);
        };
        let owner = match (queue.storage, queue.partition()) {
            (Storage::Memory { broker, .. }, _) => Some(broker),
            // This broker's own partition may not be open yet. The queue's task waits for that.
            _ if service.should_own(queue) => Some(service.id()),
            (_, partition) => partition.and_then(|partition| service.leader_at(partition).ok()),
        };
        owner.filter(|owner| !service.has_lost(*owner) && !service.is_gone(*owner)).ok_or(QueueError::Unavailable)
    }

    fn send(&self, to: BrokerId, envelope: Envelope) -> bool {
        self.service.upgrade().is_some_and(|service| service.send_envelope(to, envelope))
    }

    fn count_unstored(&self, queue: QueueId) {
        let Some(service) = self.service.upgrade() else { return };
        let image = service.image();
        let of_relay = || Some(Name::in_default_vhost(relayed(&image, queue)?.name.as_str()));
        if let Some(name) = image.topology().queue_by_id(queue).map(|it| it.name.clone()).or_else(of_relay) {
            service.push.drops.count(&name, DropReason::NotStored, 1);
        }
    }

    fn steady_ms(&self) -> i64 {
        i64::try_from(self.started.elapsed().as_millis()).unwrap_or(i64::MAX)
    }
}
