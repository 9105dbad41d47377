//! Binds the AMQP port, and serves the connections that the broker accepts there.

use std::net::SocketAddr;
use std::sync::Arc;

use access::Accepted;
use config::{BrokerConfig, HostPort};
use model::Stream;
use node::{StartError, bind_sockets};
use tokio::net::TcpListener;

use crate::connection;
use crate::exception::Code;
use crate::front_end::Amqp;

/// The bound AMQP port, before connections are accepted.
pub struct AmqpPort {
    sockets: Vec<TcpListener>,
    url: String,
}

impl AmqpPort {
    /// Binds the port. Returns `None` if AMQP is off, or if it is only on by default and its port is in use.
    pub async fn bind(config: &BrokerConfig, backlog: u32) -> Result<Option<Self>, StartError> {
        let Some(amqp) = config.amqp() else { return Ok(None) };
        let sockets = match bind_sockets(&amqp.bind, "--amqp", backlog).await {
            Err(err) if amqp.is_optional => {
                tracing::warn!("AMQP is not served: {err}, or disable it with --amqp off");
                return Ok(None);
            }
            sockets => sockets?,
        };
        let port = sockets.first().and_then(|socket| socket.local_addr().ok()).map_or(0, |address| address.port());
        let host = if amqp.bind.host.is_empty() { "localhost" } else { &amqp.bind.host }.to_owned();
        let has_tls = config.listener(&amqp.like).is_some_and(|listener| listener.security.protocol.has_tls());
        let url = format!("{}://{}", if has_tls { "amqps" } else { "amqp" }, HostPort { host, port });
        Ok(Some(AmqpPort { sockets, url }))
    }

    /// Returns the URL for clients.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Accepts connections until the broker stops.
    pub fn open(self, amqp: &Arc<Amqp>) {
        for socket in self.sockets {
            amqp.broker.queues.spawn_for_queues(Box::pin(amqp.clone().accept(socket)));
        }
    }
}

impl Amqp {
    async fn accept(self: Arc<Self>, socket: TcpListener) {
        // The socket is registered again, so that this thread's runtime polls it and its connections.
        let (Some(listener), Ok(socket)) = (&self.listener, socket.into_std().and_then(TcpListener::from_std)) else {
            return;
        };
        let serve = |accepted, stream| self.spawn_connection(accepted, Box::new(stream));
        self.broker.access.clone().accept(listener.clone(), socket, serve).await;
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

    async fn serve(self: &Arc<Self>, mut accepted: Accepted, mut stream: Box<dyn Stream>) {
        if accepted.peer().listener.has_tls() {
            match Box::pin(accepted.encrypt(stream)).await {
                Ok(encrypted) => stream = Box::new(encrypted),
                Err(err) => {
                    return accepted
                        .log_rejection(&format!("TLS failed with a client, which must use amqps://: {err}"));
                }
            }
        }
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
