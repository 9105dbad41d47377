//! Listeners: the addresses for clients.
//!
//! All addresses are bound before anything else starts, so that a port in use is reported at once. Connections are
//! [accepted](crate::clients::accept) when the broker is ready.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use config::HostPort;
use controller::Endpoint;
use node::{Env, StartError, bind_sockets};
use tokio::net::TcpListener;

use crate::clients::accept_rate::AcceptRate;
use crate::clients::tls::ClientTls;
use crate::login::token_keys::TokenChecker;

/// A listener, as clients know it.
pub struct Listener {
    /// The listener's name: `PLAINTEXT`, or as configured.
    pub name: String,
    /// The address that clients are told to connect to.
    pub advertised: Endpoint,
    /// The local addresses that the listener is bound to.
    pub bound: Vec<SocketAddr>,
    /// True if clients must log in.
    pub(crate) has_login: bool,
    /// The certificate, if connections are encrypted.
    pub(crate) tls: Option<ClientTls>,
    /// Validates OAUTHBEARER tokens, if clients may log in with them.
    pub(crate) tokens: Option<TokenChecker>,
    /// The number of connected clients.
    pub(crate) connected: AtomicUsize,
    /// The connection rate limiter of this listener. The broker-wide limiter applies as well.
    pub(crate) accept_rate: AcceptRate,
}

impl Listener {
    async fn new(
        configured: &config::Listener,
        advertised: Endpoint,
        bound: Vec<SocketAddr>,
        env: &Env,
    ) -> Result<Self, StartError> {
        let tls = ClientTls::new(env, configured).await?;
        let tokens = match &configured.security.tokens {
            Some(tokens) => Some(TokenChecker::new(env, tokens.clone()).await),
            None => None,
        };
        let has_login = configured.security.protocol.has_login();
        let connected = AtomicUsize::new(0);
        let accept_rate = AcceptRate::default();
        Ok(Listener {
            name: configured.name.clone(),
            advertised,
            bound,
            has_login,
            tls,
            tokens,
            connected,
            accept_rate,
        })
    }

    /// Returns true if connections are encrypted.
    pub(crate) fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Returns the advertised address as `host:port`.
    pub fn address(&self) -> String {
        HostPort { host: self.advertised.host.clone(), port: self.advertised.port }.to_string()
    }
}

/// A listener with its bound sockets, before connections are accepted.
pub(crate) struct Bound {
    pub(crate) listener: Arc<Listener>,
    pub(crate) sockets: Vec<TcpListener>,
}

/// Binds a listener to every address of its host name.
pub(crate) async fn bind(configured: &config::Listener, backlog: u32, env: &Env) -> Result<Bound, StartError> {
    let sockets = bind_sockets(&configured.bind, "--listen", backlog).await?;
    let bound: Vec<SocketAddr> = sockets.iter().filter_map(|socket| socket.local_addr().ok()).collect();
    let HostPort { host, port } = configured.advertised.clone();
    let port = if port == 0 { bound.first().map_or(0, SocketAddr::port) } else { port };
    let listener = Listener::new(configured, Endpoint { host, port }, bound, env).await?;
    Ok(Bound { listener: Arc::new(listener), sockets })
}

/// Creates a listener that is advertised to clients, but not bound to any address.
pub(crate) async fn unbound(configured: &config::Listener, env: &Env) -> Result<Arc<Listener>, StartError> {
    let HostPort { host, port } = configured.advertised.clone();
    Ok(Arc::new(Listener::new(configured, Endpoint { host, port }, Vec::new(), env).await?))
}
