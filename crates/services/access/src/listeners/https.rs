//! TLS for the HTTP port, with the certificate of a listener. Client certificates are not used on this port.

use std::io;

use config::{BrokerConfig, ListenerSecurity};
use node::{Env, StartError};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use crate::listeners::tls::ClientTls;

/// The TLS of the HTTP port. Renewed certificates take effect without a restart.
pub struct Https {
    tls: ClientTls,
    security: ListenerSecurity,
}

impl Https {
    /// Reads the certificate of the first listener that has one. Returns `None` if the HTTP port has no TLS
    /// (`http.tls.enable`).
    ///
    /// # Errors
    /// No listener has a certificate, or it can't be used.
    pub async fn open(config: &BrokerConfig, env: &Env) -> Result<Option<Self>, StartError> {
        if !config.http_tls_enable() {
            return Ok(None);
        }
        for listener in config.listeners() {
            let security = ListenerSecurity { clients: None, ..listener.security.clone() };
            let own = config::Listener { security: security.clone(), ..listener.clone() };
            if let Some(tls) = ClientTls::new(env, &own).await? {
                return Ok(Some(Https { tls, security }));
            }
        }
        let address = config.http().map(ToString::to_string).unwrap_or_default();
        let reason =
            "http.tls.enable is true, and no listener has a certificate; set ssl.keystore.location, or use --secure";
        Err(StartError::Listen { address, reason: reason.to_owned() })
    }

    /// Does the handshake with a browser.
    ///
    /// # Errors
    /// The client doesn't speak TLS, or is too slow.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        Ok(self.tls.accept(&self.security, stream).await?.0)
    }
}
