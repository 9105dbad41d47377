//! Binds the AMQP port, and accepts connections. They count towards the same limits as Kafka's.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use amqp::{Code, Stream};
use config::{BrokerConfig, HostPort};
use node::{StartError, bind_sockets};
use tokio::net::TcpListener;
use tokio::time::sleep;

use super::backend::Connection;
use crate::broker::Broker;
use crate::clients::client_peer::Peer;
use crate::clients::closed::TOO_MANY_CONNECTIONS;

/// The pause after a failed accept, for example if the process has no file descriptors left.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The bound AMQP port, before connections are accepted.
pub(crate) struct AmqpPort {
    sockets: Vec<TcpListener>,
    url: String,
}

impl AmqpPort {
    /// Binds the port. Returns `None` if AMQP is off, or if it is only on by default and its port is in use.
    pub(crate) async fn bind(config: &BrokerConfig, backlog: u32) -> Result<Option<Self>, StartError> {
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

    /// Accepts connections until the broker stops.
    pub(crate) fn open(self, broker: &Arc<Broker>) {
        broker.amqp_url.set(self.url).ok();
        self.sockets.into_iter().for_each(|socket| broker.spawn_for_queues(Box::pin(accept(broker.clone(), socket))));
    }
}

async fn accept(broker: Arc<Broker>, socket: TcpListener) {
    // The socket is registered again, so that this thread's runtime polls it and its connections.
    let Ok(socket) = socket.into_std().and_then(TcpListener::from_std) else { return };
    let accept_all = async {
        loop {
            match socket
                .accept()
                .await
                .and_then(|(stream, address)| stream.set_nodelay(true).map(|()| (stream, address)))
            {
                Ok((stream, address)) => {
                    broker.accept_rate.wait_for_turn(|| broker.config().max_connection_creation_rate()).await;
                    serve(&broker, Box::new(stream), address);
                }
                Err(err) => {
                    tracing::warn!(%err, "an AMQP connection could not be accepted");
                    sleep(ACCEPT_BACKOFF).await;
                }
            }
        }
    };
    tokio::select! {
        biased;
        () = broker.stop.requested() => {}
        () = accept_all => {}
    }
}

/// Starts a task that serves a new client, unless the limits on connections are reached.
pub(crate) fn serve(broker: &Arc<Broker>, stream: Box<dyn Stream>, address: SocketAddr) {
    let config = broker.config();
    let like = config.amqp().and_then(|amqp| broker.listeners.iter().find(|listener| listener.name == amqp.like));
    let Some(listener) = like else { return };
    if broker.quotas.reject_connection(address.ip()).is_some() {
        return broker.audit.refused_connection(address.ip(), "AMQP", "exceeds its connection_creation_rate quota");
    }
    let Some(counted) = broker.connections.admit(&config, address.ip()) else {
        return broker.warn_of_close(address, TOO_MANY_CONNECTIONS);
    };
    let broker = broker.clone();
    let peer = Peer::new(address, listener.clone());
    model::spawn(async move {
        tokio::select! {
            biased;
            () = serve_client(&broker, peer, stream) => {}
            () = broker.stop.requested() => {}
        }
        drop(counted);
    });
}

async fn serve_client(broker: &Arc<Broker>, mut peer: Peer, mut stream: Box<dyn Stream>) {
    let listener = peer.listener.clone();
    let address = peer.address;
    let config = broker.config();
    if let Some((tls, configured)) = listener.tls.as_ref().zip(config.listener(&listener.name)) {
        match Box::pin(tls.accept(&configured.security, stream)).await {
            Ok((encrypted, principal)) => {
                peer.set_principal(principal.filter(|_| !listener.has_login));
                stream = Box::new(encrypted);
            }
            Err(err) => {
                let err = format!("TLS failed with a client, which must use amqps://: {err}");
                return broker.audit.refused_connection(address.ip(), "AMQP", &err);
            }
        }
    }
    match amqp::serve(stream, Arc::new(Connection::new(broker.clone(), peer))).await {
        Some(err) if err.code == Code::AccessRefused => {
            broker.audit.refused_connection(address.ip(), "AMQP", &err.reason)
        }
        Some(err) if broker.stop.is_requested() => {
            tracing::info!(client = %address, err = ?err.to_string(), "AMQP connection closed")
        }
        Some(err) => broker.warn_of_close(address, &format!("AMQP: {err}")),
        None => {}
    }
}
