//! Serves the connections that the broker accepts on the AMQP port.

use std::net::SocketAddr;
use std::sync::Arc;

use access::{Accepted, ProtocolPort};
use model::Stream;

use crate::connection;
use crate::exception::Code;
use crate::front_end::Amqp;

impl Amqp {
    /// Accepts connections until the broker stops.
    pub fn listen(self: &Arc<Self>, port: ProtocolPort) {
        let Some(listener) = self.listener.clone() else { return };
        let amqp = self.clone();
        let serve = move |accepted, stream| amqp.spawn_connection(accepted, Box::new(stream));
        self.broker.queues.spawn_for_queues(port.accept(self.broker.access.clone(), listener, serve));
    }

    /// Serves a client that is connected by a stream other than a socket. Does nothing if the setting `amqp` is off.
    pub fn attach(self: &Arc<Self>, stream: Box<dyn Stream>, address: SocketAddr) {
        if let Some(accepted) = self.listener.as_ref().and_then(|listener| self.broker.access.admit(listener, address))
        {
            self.spawn_connection(accepted, stream);
        }
    }

    fn spawn_connection(self: &Arc<Self>, accepted: Accepted, stream: Box<dyn Stream>) {
        let amqp = self.clone();
        model::spawn(async move {
            tokio::select! {
                biased;
                () = amqp.serve(accepted, stream) => {}
                () = amqp.stop.requested() => {}
            }
        });
    }

    async fn serve(self: &Arc<Self>, mut accepted: Accepted, stream: Box<dyn Stream>) {
        let Some(stream) = accepted.encrypt_if_required(stream, "amqps").await else { return };
        let address = accepted.peer().address;
        match connection::serve(self, accepted.peer().clone(), stream).await {
            Some(err) if err.code == Code::AccessRefused => accepted.log_rejection(&err.reason),
            Some(err) if self.stop.is_requested() => {
                tracing::info!(client = %address, err = ?err.to_string(), "AMQP connection closed")
            }
            Some(err) => self.broker.access.warn_of_close(address, &format!("AMQP: {err}")),
            None => {}
        }
    }
}
