//! Reports this broker's queues and AMQP connections to the management API of any broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use amqp::{ClientInfo, ConsumerInfo};
use model::Mutex;
use node::kinds;
use peer::BoxFuture;
use push_queue::ConsumerId;
use rabbitmq_api::{ConnectionReport, QueueReport, Report, Wanted};

use crate::broker::Broker;
use crate::clients::client_peer::Peer;
use crate::cluster::calls::PeerRequest;

/// The AMQP connections that have completed their handshake, by number.
#[derive(Default)]
pub(crate) struct AmqpConnections(Mutex<BTreeMap<u64, Open>>);

struct Open {
    peer: Arc<Peer>,
    opened_ms: i64,
    client: ClientInfo,
    consumers: BTreeMap<ConsumerId, ConsumerInfo>,
}

impl AmqpConnections {
    pub(super) fn add(&self, number: u64, peer: Arc<Peer>, client: ClientInfo, opened_ms: i64) {
        self.0.lock().insert(number, Open { peer, opened_ms, client, consumers: BTreeMap::new() });
    }

    pub(super) fn remove(&self, number: u64) {
        self.0.lock().remove(&number);
    }

    pub(super) fn set_consumer(&self, number: u64, id: ConsumerId, consumer: Option<ConsumerInfo>) {
        match (self.0.lock().get_mut(&number), consumer) {
            (Some(open), Some(consumer)) => drop(open.consumers.insert(id, consumer)),
            (Some(open), None) => drop(open.consumers.remove(&id)),
            (None, _) => {}
        }
    }
}

impl Broker {
    fn report(&self, wanted: Wanted) -> Report {
        let broker = self.id();
        let now_ms = self.shares.now().wall_ms;
        let mut report = Report::default();
        let closed = match wanted {
            Wanted::Queues(only) => {
                for (id, meter) in self.messaging.meters(only) {
                    report.queues.push(QueueReport { id, broker, stats: meter.stats, rates: meter.rates(now_ms) });
                }
                return report;
            }
            Wanted::Connections => None,
            Wanted::Closed(name) => Some(name),
        };
        for Open { peer, opened_ms, client, consumers } in self.amqp_connections.0.lock().values() {
            let name = format!("{} -> broker-{broker}", peer.address);
            match &closed {
                Some(closed) if *closed == name => peer.disconnected.stop(),
                Some(_) => continue,
                None => {}
            }
            let peer = (peer.address.ip().to_canonical().to_string(), peer.address.port());
            let opened_ms = *opened_ms;
            let client = client.clone();
            let consumers = consumers.values().cloned().collect();
            report.connections.push(ConnectionReport { name, broker, peer, opened_ms, client, consumers });
        }
        report
    }
}

impl PeerRequest for Wanted {
    const KIND: u8 = kinds::AMQP_REPORT;
    type Answer = Report;
    fn answer(self, broker: Arc<Broker>) -> BoxFuture<Report> {
        Box::pin(std::future::ready(broker.report(self)))
    }
}
