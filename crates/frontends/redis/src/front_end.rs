//! Accepts connections.

use std::net::SocketAddr;
use std::sync::Arc;

use access::{Accepted, Listener, ProtocolPort};
use broker_core::Broker;
use model::Stream;

use crate::connection;

/// The Redis front end of a broker.
pub struct Redis {
    broker: Arc<Broker>,
    /// `None` if the setting `redis` is off.
    listener: Option<Arc<Listener>>,
}

impl Redis {
    /// Creates the front end. It opens no port.
    pub fn new(broker: Arc<Broker>) -> Arc<Self> {
        let listener = broker.access.listener_for("REDIS", broker.config().redis());
        Arc::new(Redis { broker, listener })
    }

    /// Accepts connections until the broker stops.
    pub fn listen(self: &Arc<Self>, port: ProtocolPort) {
        let Some(listener) = self.listener.clone() else { return };
        let redis = self.clone();
        let serve = move |accepted, stream| redis.spawn_connection(accepted, Box::new(stream));
        self.broker.queues.spawn_for_queues(port.accept(self.broker.access.clone(), listener, serve));
    }

    /// Serves a client that is connected by a stream other than a socket. Does nothing if the setting `redis` is off.
    pub fn attach(&self, stream: Box<dyn Stream>, address: SocketAddr) {
        if let Some(accepted) = self.listener.as_ref().and_then(|listener| self.broker.access.admit(listener, address))
        {
            self.spawn_connection(accepted, stream);
        }
    }

    fn spawn_connection(&self, accepted: Accepted, stream: Box<dyn Stream>) {
        let broker = self.broker.clone();
        model::spawn(async move { connection::serve(&broker, accepted, stream).await });
    }
}
