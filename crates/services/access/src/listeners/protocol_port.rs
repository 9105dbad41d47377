//! The port of another protocol than Kafka's.

use std::sync::Arc;

use config::{BrokerConfig, ProtocolListener};
use model::{BoxFuture, HostPort};
use node::{StartError, bind_sockets};
use tokio::net::{TcpListener, TcpStream};

use crate::listeners::accept::Accepted;
use crate::listeners::listener::Listener;
use crate::service::AccessControl;

/// A bound port, before connections are accepted.
pub struct ProtocolPort {
    sockets: Vec<TcpListener>,
    /// The URL for clients.
    pub url: String,
}

impl ProtocolPort {
    /// Binds the port of a flag such as `--amqp`. Returns `None` if it is off, or if it is only on by default and in use.
    pub async fn bind(
        config: &BrokerConfig,
        listener: Option<&ProtocolListener>,
        flag: &'static str,
        scheme: &str,
    ) -> Result<Option<Self>, StartError> {
        let Some(ProtocolListener { bind, is_optional, like }) = listener else { return Ok(None) };
        let backlog = u32::try_from(config.socket_listen_backlog_size()).unwrap_or(1);
        let sockets = match bind_sockets(bind, flag, backlog).await {
            Err(err) if *is_optional => {
                let protocol = flag.trim_start_matches('-').to_uppercase();
                tracing::warn!("{protocol} is not served: {err}, or disable it with {flag} off");
                return Ok(None);
            }
            sockets => sockets?,
        };
        let port = sockets.first().and_then(|socket| socket.local_addr().ok()).map_or(0, |address| address.port());
        let host = if bind.host.is_empty() { "localhost" } else { &bind.host }.to_owned();
        let has_tls = config.listener(like).is_some_and(|listener| listener.security.protocol.has_tls());
        let url = format!("{scheme}{}://{}", if has_tls { "s" } else { "" }, HostPort { host, port });
        Ok(Some(ProtocolPort { sockets, url }))
    }

    /// Returns the task that accepts connections until the broker stops.
    pub fn accept(
        self,
        access: Arc<AccessControl>,
        listener: Arc<Listener>,
        serve: impl Fn(Accepted, TcpStream) + Send + Sync + 'static,
    ) -> BoxFuture {
        Box::pin(async move {
            // The sockets are registered again, so that this thread's runtime polls them and their connections.
            let sockets = self.sockets.into_iter().filter_map(|it| it.into_std().and_then(TcpListener::from_std).ok());
            futures::future::join_all(sockets.map(|socket| access.clone().accept(listener.clone(), socket, &serve)))
                .await;
        })
    }
}

impl AccessControl {
    /// Returns the listener of a protocol, with its name in the audit log, or `None` if it is off.
    pub fn listener_for(&self, protocol: &str, configured: Option<&ProtocolListener>) -> Option<Arc<Listener>> {
        let like = &configured?.like;
        Some(self.listeners.iter().find(|listener| listener.name == *like)?.for_protocol(protocol))
    }
}
