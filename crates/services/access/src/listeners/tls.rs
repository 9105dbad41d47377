//! TLS between clients and a listener.
//!
//! The certificate files are read at startup, where an error aborts the start, and again for later connections. So
//! renewed certificates take effect without a restart, and so does a change of
//! `listener.name.NAME.ssl.keystore.location`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use config::{Certificate, ClientCertificates, ListenerSecurity, Pem};
use node::{Env, read_certificate};
use peer::{PemFile, Renewed, TlsError};
use rustls::server::NoServerSessionStorage;
use rustls::{ServerConfig, SupportedCipherSuite, SupportedProtocolVersion};
use security::{
    ClientVerifier, StoreError, TrustStoreError, Trusted, certified_key, read_key_store, read_trust_store, tls_provider,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

/// The timeout for a client's handshake. The client is unknown until the handshake ends, so it must not hold a
/// connection for long.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The first byte of a client that speaks TLS.
const HANDSHAKE: u8 = 22;

/// The TLS of one listener.
pub(crate) struct ClientTls {
    env: Env,
    listener: String,
    renewed: Renewed<Files, TlsAcceptor>,
}

/// The contents of the files.
#[derive(PartialEq, Eq)]
pub(crate) struct Files {
    chain: PemFile,
    key: PemFile,
    /// The CAs of clients.
    trusted: Option<PemFile>,
}

impl ClientTls {
    /// Reads a listener's certificate and its private key, and the CAs of its clients. Returns `None` if it has no
    /// certificate.
    pub(crate) async fn new(env: &Env, listener: &config::Listener) -> Result<Option<Self>, TlsError> {
        let Some((files, acceptor)) = open(env, &listener.security).await? else { return Ok(None) };
        let renewed = Renewed::new(format!("of listener {}", listener.name), files, acceptor);
        Ok(Some(ClientTls { env: env.clone(), listener: listener.name.clone(), renewed }))
    }

    /// Does the handshake with a client. `security` has the listener's current settings. Also returns the principal
    /// from the client's certificate, if the client presented one.
    pub(crate) async fn accept<S>(
        &self,
        security: &ListenerSecurity,
        stream: S,
    ) -> io::Result<(TlsStream<S>, Option<Arc<str>>)>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let Some(acceptor) = self.acceptor(security).await else {
            return Err(io::Error::other("there is no certificate"));
        };
        let accepted = timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await;
        let slow = || io::Error::new(io::ErrorKind::TimedOut, "the TLS handshake timed out");
        let stream = accepted.unwrap_or_else(|_| Err(slow()))?;
        let shown = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let principal = match (&security.clients, shown) {
            (Some(clients), Some(certificate)) => Some(principal(clients, certificate).map_err(io::Error::other)?),
            _ => None,
        };
        Ok((stream, principal))
    }

    /// Returns the file name of the listener's certificate if the certificate is not valid at `now_ms`.
    pub(crate) async fn expired(&self, security: &ListenerSecurity, now_ms: i64) -> Option<String> {
        self.acceptor(security).await?; // reads renewed files
        self.renewed.with(|files| is_invalid_now(&files.chain, now_ms).then(|| files.chain.name.clone()))
    }

    async fn acceptor(&self, security: &ListenerSecurity) -> Option<TlsAcceptor> {
        let read = read_all(&self.env, security.certificate.as_ref()?, security.clients.as_ref());
        Some(self.renewed.get(read, |files| acceptor(files, security)).await)
    }
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TLS of {}", self.listener)
    }
}

/// Returns an error if a client doesn't speak TLS. Such a client gets no response, because Kafka's Java clients would
/// read a TLS alert as the length of a response, and run out of memory.
pub async fn check_client(stream: &TcpStream) -> io::Result<()> {
    let mut first = [HANDSHAKE];
    let peeked = timeout(HANDSHAKE_TIMEOUT, stream.peek(&mut first)).await;
    peeked.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "it sent nothing"))??;
    match first {
        [HANDSHAKE] => Ok(()),
        _ => Err(io::Error::new(io::ErrorKind::InvalidData, "it does not speak TLS")),
    }
}

/// Checks that the certificates that a listener's settings name can be used.
pub async fn check_certificates(env: &Env, security: &ListenerSecurity) -> Result<(), TlsError> {
    open(env, security).await.map(drop)
}

/// Opens the certificates that a listener's settings name. Returns `None` if they name none.
///
/// # Errors
/// The file that can't be used, and the reason.
pub(crate) async fn open(env: &Env, security: &ListenerSecurity) -> Result<Option<(Files, TlsAcceptor)>, TlsError> {
    let Some(certificate) = &security.certificate else { return Ok(None) };
    let files = read_all(env, certificate, security.clients.as_ref()).await?;
    let acceptor = acceptor(&files, security)?;
    Ok(Some((files, acceptor)))
}

/// Returns the principal of a client with this certificate.
fn principal(clients: &ClientCertificates, certificate: &[u8]) -> Result<Arc<str>, String> {
    let name = security::subject(certificate).ok_or("the client's certificate is malformed")?;
    let user = clients.names.apply(&name);
    let user =
        user.ok_or_else(|| format!("no rule in ssl.principal.mapping.rules matches the certificate of {name}"))?;
    Ok(security::principal_of(&user).into())
}

async fn read_all(
    env: &Env,
    certificate: &Certificate,
    clients: Option<&ClientCertificates>,
) -> Result<Files, TlsError> {
    let disk = env.disk.clone();
    let own = certificate.clone();
    let clients = clients.cloned();
    let trusted = clients.as_ref().and_then(|clients| clients.trusted.as_ref());
    let is_file = |place: &Pem| matches!(place, Pem::File(_));
    let are_files = is_file(&own.chain) || is_file(&own.key) || trusted.is_some_and(is_file);
    let read = move || {
        let read = |pem: &Pem| match pem {
            Pem::File(path) => read_certificate(&*disk, Path::new(path)),
            Pem::Text(name, text) => Ok(PemFile { name: (*name).to_owned(), text: text.clone().into_bytes() }),
        };
        let own_file = |pem| to_pem(read(pem)?, |file| read_key_store(file, &own.passwords));
        let trusted = clients.and_then(|clients| Some((clients.trusted?, clients.passwords)));
        let trusted = trusted.map(|(pem, passwords)| to_pem(read(&pem)?, |file| read_trust_store(file, &passwords)));
        Ok(Files { chain: own_file(&own.chain)?, key: own_file(&own.key)?, trusted: trusted.transpose()? })
    };
    // Opening a key store or trust store also takes milliseconds.
    if are_files { env.blocking(read).await } else { read() }
}

/// Converts a file of any known format to PEM.
fn to_pem(
    PemFile { name, text }: PemFile,
    open: impl FnOnce(&[u8]) -> Result<Vec<u8>, StoreError>,
) -> Result<PemFile, TlsError> {
    match open(&text) {
        Ok(text) => Ok(PemFile { name, text }),
        Err(reason) => Err(TlsError::Store { file: name, reason: reason.to_string() }),
    }
}

fn acceptor(files: &Files, security: &ListenerSecurity) -> Result<TlsAcceptor, TlsError> {
    let Files { chain, key, trusted } = files;
    let unusable = |reason| match reason {
        rustls::Error::InconsistentKeys(_) => TlsError::Mismatch { chain: chain.name.clone(), key: key.name.clone() },
        reason => TlsError::Unusable { chain: chain.name.clone(), reason },
    };
    let mut provider = tls_provider();
    provider.cipher_suites.retain(|suite| security.suites.0.contains(&name_of(*suite).as_str()));
    let is_allowed = |version: &&SupportedProtocolVersion| {
        provider.cipher_suites.iter().any(|suite| suite.version().version == version.version)
    };
    let versions: Vec<_> = rustls::ALL_VERSIONS.iter().copied().filter(is_allowed).collect();
    let config = ServerConfig::builder_with_provider(Arc::new(provider));
    let config = config.with_protocol_versions(&versions).map_err(unusable)?;
    let config = match trusted.as_ref().zip(security.clients.as_ref()) {
        None => config.with_no_client_auth(),
        Some((trusted, clients)) => {
            let store = Trusted::new(trusted.certificates()?);
            let bad = |reason: TrustStoreError| TlsError::BadAuthority {
                file: trusted.name.clone(),
                reason: reason.to_string(),
            };
            let store = store.map_err(bad)?;
            warn_of_ambiguous_certificates(&store, &trusted.name);
            let verifier = ClientVerifier::new(store, clients.are_required);
            config.with_client_cert_verifier(Arc::new(verifier))
        }
    };
    let own = certified_key(chain.certificates()?, key.private_key()?).map_err(unusable)?;
    let mut config = config.with_cert_resolver(own);
    if security.clients.is_some() {
        // A resumed session skips the check of the client's certificate, which may have expired.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
    }
    Ok(TlsAcceptor::from(Arc::new(config)))
}

fn warn_of_ambiguous_certificates(store: &Trusted, file: &str) {
    let subjects = store.ambiguous_subjects();
    if !subjects.is_empty() {
        tracing::warn!(
            file,
            ?subjects,
            "these certificates in the truststore can sign certificates for any user, but lack the key usage of a CA; \
             if one belongs to a client, replace it by one with basicConstraints=CA:FALSE"
        );
    }
}

/// Returns Java's name for a cipher suite, as used in the settings.
fn name_of(suite: SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

/// Returns true if the first certificate of a chain is not valid now.
pub fn is_invalid_now(chain: &PemFile, now_ms: i64) -> bool {
    let certificates = chain.certificates().unwrap_or_default();
    let validity = certificates.first().and_then(|first| security::validity_ms(first));
    validity.is_some_and(|valid| !valid.contains(&now_ms))
}

#[cfg(test)]
mod tests {
    use config::{BrokerConfig, Sources};

    use super::*;

    #[test]
    fn every_cipher_suite_of_the_library_can_be_named_in_the_settings() {
        let set = ["listeners=SSL://localhost:1", "ssl.keystore.location=/a.pem"].map(str::to_owned).to_vec();
        let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
        let mut known = config.listeners()[0].security.suites.0.clone();
        let mut of_library: Vec<String> =
            rustls::crypto::ring::ALL_CIPHER_SUITES.iter().map(|suite| name_of(*suite)).collect();
        known.sort();
        of_library.sort();
        assert_eq!(known, of_library);
    }
}
