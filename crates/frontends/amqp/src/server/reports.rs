//! Reports this broker's queues and AMQP connections to the management API of any broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::Peer;
use bytes::Bytes;
use model::Mutex;
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use push_queue::ConsumerId;

use crate::management::{ConnectionReport, QueueReport, Report, ReportRequest};
use crate::server::front_end::Amqp;
use crate::{ClientInfo, ConsumerInfo};

/// The AMQP connections that have completed their handshake, by number.
#[derive(Default)]
pub(crate) struct AmqpConnections(Mutex<BTreeMap<u64, Open>>);

struct Open {
    peer: Peer,
    opened_ms: i64,
    client: ClientInfo,
    consumers: BTreeMap<ConsumerId, ConsumerInfo>,
}

impl AmqpConnections {
    pub(super) fn add(&self, number: u64, peer: Peer, client: ClientInfo, opened_ms: i64) {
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

impl Amqp {
    /// Answers the request of another broker for a report.
    pub async fn serve_report(self: &Arc<Self>, body: Bytes) -> Result<peer::Message, String> {
        ReportRequest::serve(self, body).await
    }

    fn report(&self, request: ReportRequest) -> Report {
        let broker = self.id();
        let now_ms = self.broker.queues.shares.now().wall_ms;
        let mut report = Report::default();
        let closed = match request {
            ReportRequest::Queues(only) => {
                for (id, meter) in self.broker.queues.push.meters(only) {
                    report.queues.push(QueueReport { id, broker, stats: meter.stats, rates: meter.rates(now_ms) });
                }
                return report;
            }
            ReportRequest::Connections => None,
            ReportRequest::Closed(name) => Some(name),
        };
        for Open { peer, opened_ms, client, consumers } in self.connections.0.lock().values() {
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

impl PeerRequest for ReportRequest {
    const KIND: u8 = kinds::AMQP_REPORT;
    type Service = Amqp;
    type Response = Report;
    fn answer(self, amqp: Arc<Amqp>) -> BoxFuture<Report> {
        Box::pin(std::future::ready(amqp.report(self)))
    }
}
