//! Accepts connections, and the requests that Tidelog's own tools send over the Kafka port.

use std::net::SocketAddr;
use std::sync::Arc;

use access::{Accepted, Listener, Peer, ProtocolPort};
use broker_core::Broker;
use model::Stream;

use crate::context::{Context, Site};
use crate::message::settle;
use crate::protocol::{Params, json};
use crate::{access_keys, actions, http};

/// The SQS front end of a broker.
pub struct Sqs {
    broker: Arc<Broker>,
    /// `None` if the setting `sqs` is off.
    listener: Option<Arc<Listener>>,
}

impl Sqs {
    /// Creates the front end. It opens no port.
    pub fn new(broker: Arc<Broker>) -> Arc<Self> {
        let listener = broker.access.listener_for("SQS", broker.config().sqs());
        Arc::new(Sqs { broker, listener })
    }

    /// Accepts connections until the broker stops.
    pub fn listen(self: &Arc<Self>, port: ProtocolPort) {
        let Some(listener) = self.listener.clone() else { return };
        let sqs = self.clone();
        let serve = move |accepted, stream| sqs.spawn_connection(accepted, Box::new(stream));
        self.broker.queues.spawn_for_queues(port.accept(self.broker.access.clone(), listener, serve));
    }

    /// Serves a client that is connected by a stream other than a socket. Does nothing if the setting `sqs` is off.
    pub fn attach(&self, stream: Box<dyn Stream>, address: SocketAddr) {
        if let Some(accepted) = self.listener.as_ref().and_then(|listener| self.broker.access.admit(listener, address))
        {
            self.spawn_connection(accepted, stream);
        }
    }

    fn spawn_connection(&self, accepted: Accepted, stream: Box<dyn Stream>) {
        model::spawn(http::serve(self.broker.clone(), accepted, stream));
    }

    /// Answers a tool's request in the JSON protocol, with an HTTP status. It works even if the setting `sqs` is off.
    pub async fn answer_tool(&self, peer: Peer, action: &str, body: &[u8]) -> (u16, Vec<u8>) {
        let answer = async {
            let members = json::decode(body)?;
            let mut context = Context::open(self.broker.clone(), peer, Site::default()).await?;
            match action {
                "CreateAccessKey" => access_keys::create(&context, Params(&members)).await,
                "ListAccessKeys" => access_keys::list(&context).await,
                "DeleteAccessKey" => access_keys::delete(&context, Params(&members)).await,
                "UndoReceiveBatch" => settle::undo_receives(&context, Params(&members)).await,
                _ => actions::run_sqs(&mut context, action, Params(&members)).await,
            }
        };
        match answer.await {
            Ok(result) => (200, json::encode(result)),
            Err(error) => (error.kind.status(), json::encode_error(&error)),
        }
    }
}
