//! The server of the HTTP port: it binds the port, and accepts connections.

use std::sync::{Arc, OnceLock};

use access::{Acceptor, Https};
use axum::Router;
use broker_core::Broker;
use config::{BrokerConfig, HostPort, Origin};
use node::{Descriptors, Env, Memory, StartError, bind_sockets};

use crate::connections::Connections;
use crate::routes::Site;
use crate::scrape::Scrape;
use crate::serve::serve;

/// The listen backlog: the number of connections that may wait to be accepted.
const BACKLOG: u32 = 4096;

/// The HTTP port of a broker. It serves requests until the process exits.
pub struct HttpPort {
    site: Arc<Site>,
    address: HostPort,
    is_public: bool,
    has_tls: bool,
}

impl HttpPort {
    /// Binds the port and starts serving requests. Returns `None` if HTTP is disabled.
    ///
    /// The default port may be in use by another broker on this machine. In that case this broker logs a warning and
    /// runs without HTTP.
    ///
    /// # Errors
    /// Fails if an explicitly configured port can't be bound, or if TLS can't be set up.
    pub async fn open(config: &BrokerConfig, env: &Env) -> Result<Option<HttpPort>, StartError> {
        let Some(place) = config.http() else { return Ok(None) };
        let https = Https::open(config, env).await?.map(Arc::new);
        let sockets = match bind_sockets(place, "--http", BACKLOG).await {
            Ok(sockets) => sockets,
            Err(err) if matches!(config.origin("http"), Origin::Default | Origin::Container) => {
                tracing::warn!("metrics and health checks are not served: {err}, or disable them with --http off");
                return Ok(None);
            }
            Err(err) => return Err(err),
        };
        let site = Arc::new(Site {
            broker: OnceLock::new(),
            console: OnceLock::new(),
            scrape: Scrape::default(),
            by_partition: config.metrics_partitions_enable(),
        });
        let port = sockets.first().and_then(|socket| socket.local_addr().ok()).map_or(place.port, |it| it.port());
        let host = if place.host.is_empty() { "localhost" } else { &place.host };
        let address = HostPort { host: host.to_owned(), port };
        let bound = sockets.iter().filter_map(|socket| socket.local_addr().ok());
        let is_public = bound.into_iter().any(|address| !address.ip().is_loopback());
        let descriptors = Descriptors::within(env.descriptors, Memory::new(config, env).threads);
        let connections = Connections::new(descriptors.http_connections);
        for socket in sockets {
            model::spawn(accept(Acceptor::new(socket), https.clone(), site.clone(), connections.clone()));
        }
        Ok(Some(HttpPort { site, address, is_public, has_tls: config.http_tls_enable() }))
    }

    /// Attaches the broker and its console to the port. Until then, every request except for `/` and `/health/live`
    /// gets 503.
    pub fn show(&self, broker: &Arc<Broker>, console: Option<Router>) {
        if let Some(console) = console {
            self.site.console.set(console).ok(); // a broker starts once
        }
        self.site.broker.set(broker.clone()).ok();
    }

    /// Returns true if other machines can reach the port.
    pub fn is_public(&self) -> bool {
        self.is_public
    }

    /// Returns true if the port speaks HTTPS.
    pub fn has_tls(&self) -> bool {
        self.has_tls
    }

    /// Returns the address as `host:port`, as seen from this machine.
    pub fn address(&self) -> String {
        self.address.to_string()
    }
}

async fn accept(socket: Acceptor, https: Option<Arc<Https>>, site: Arc<Site>, connections: Arc<Connections>) {
    loop {
        let (stream, _) = socket.accept().await;
        model::spawn(serve(stream, https.clone(), site.clone(), connections.add()));
    }
}
