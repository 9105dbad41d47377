//! Optional mutual TLS for the connections between brokers. It complements the cluster's secret on networks where
//! others can eavesdrop or tamper with data.
//!
//! The certificates are read from files, or each broker derives its own from the secret (`from_secret`).
//!
//! Both ends present a certificate from a CA that both trust, so an untrusted client never reaches the handshake that
//! checks the secret. Only TLS 1.3 is supported, since brokers talk only to each other. Sessions are never resumed:
//! each new connection is verified in full, so a removed CA is distrusted immediately.

mod check;
mod credentials;
mod explain;
mod from_secret;
mod renewed;

use std::fmt;
use std::io;
use std::sync::Arc;

use model::{Clock, HostPort};
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::{BoxFuture, Dialer, Stream};
use check::Ends;
pub use credentials::{Credentials, PemFile, ReadCredentials, TlsError};
use explain::explain;
pub(crate) use explain::explain_rejection;
pub use renewed::Renewed;

/// Adds TLS to the connections of another dialer. See the module.
#[derive(Clone)]
pub struct TlsDialer(Arc<Inner>);

struct Inner {
    below: Arc<dyn Dialer>,
    source: Arc<dyn ReadCredentials>,
    clock: Arc<dyn Clock>,
    /// True if a broker's certificate must name the host at which it was dialled.
    checks_names: bool,
    certificates: Renewed<Credentials, Ends>,
}

impl TlsDialer {
    /// Reads certificates from `source`, now and again for later connections. `own` is the address at which others
    /// reach this broker. With `checks_names`, each broker's certificate must name its host.
    ///
    /// # Errors
    /// If the certificates can't be used: no broker that trusts the same CAs would let this one in.
    pub async fn new(
        below: Arc<dyn Dialer>,
        source: Arc<dyn ReadCredentials>,
        clock: Arc<dyn Clock>,
        own: &HostPort,
        checks_names: bool,
    ) -> Result<Self, TlsError> {
        let credentials = source.read().await?;
        let ends = Ends::of(&credentials, &clock, checks_names)?;
        if checks_names {
            ends.check_name(&credentials, own)?;
        }
        let certificates = Renewed::new("of the cluster port".to_owned(), credentials, ends);
        Ok(TlsDialer(Arc::new(Inner { below, source, clock, checks_names, certificates })))
    }
}

impl Inner {
    /// Returns the TLS configurations for the current certificates.
    async fn ends(&self) -> Ends {
        let make = |credentials: &Credentials| Ends::of(credentials, &self.clock, self.checks_names);
        self.certificates.get(self.source.read(), make).await
    }
}

impl Dialer for TlsDialer {
    fn dial(&self, to: &HostPort) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let (inner, to) = (self.0.clone(), to.clone());
        Box::pin(async move {
            let no_name = |_: InvalidDnsNameError| io::Error::new(io::ErrorKind::InvalidInput, "not a host name");
            let name = ServerName::try_from(to.host.clone()).map_err(no_name)?;
            let stream = inner.below.dial(&to).await?;
            let connector = TlsConnector::from(inner.ends().await.client);
            let shaken = connector.connect(name, stream).await.map_err(explain)?;
            Ok(Box::new(shaken) as Box<dyn Stream>)
        })
    }

    fn accept(&self, stream: Box<dyn Stream>) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let inner = self.0.clone();
        Box::pin(async move {
            let acceptor = TlsAcceptor::from(inner.ends().await.server);
            let shaken = acceptor.accept(stream).await.map_err(explain)?;
            Ok(Box::new(shaken) as Box<dyn Stream>)
        })
    }
}

impl fmt::Debug for TlsDialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TLS over {:?}", self.0.below)
    }
}
