//! The state that all AMQP connections of a broker share.

use std::ops::Deref;
use std::sync::Arc;

use access::Listener;
use broker_core::Broker;
use node::Node;

use crate::server::reports::AmqpConnections;

/// The AMQP front end of a broker.
pub struct Amqp {
    pub(super) broker: Arc<Broker>,
    /// `None` if the setting `amqp` is off.
    pub(super) listener: Option<Arc<Listener>>,
    pub(super) connections: AmqpConnections,
}

impl Amqp {
    /// Creates the front end. It has the security settings of one of the broker's listeners.
    pub fn new(broker: Arc<Broker>) -> Arc<Self> {
        let config = broker.config();
        let like = config.amqp().and_then(|amqp| broker.listeners().iter().find(|listener| listener.name == amqp.like));
        let listener = like.map(|listener| listener.for_protocol("AMQP"));
        Arc::new(Amqp { broker, listener, connections: AmqpConnections::default() })
    }
}

impl Deref for Amqp {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.broker
    }
}
