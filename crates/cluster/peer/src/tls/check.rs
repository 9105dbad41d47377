//! Checks this broker's certificates as other brokers will, and builds the TLS configurations from them.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use model::{Clock, HostPort};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::ring;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::time_provider::TimeProvider;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, ServerConfig, SignatureScheme,
};

use super::{Credentials, PemFile, TlsError};

/// The TLS configurations for both ends of a connection.
#[derive(Clone)]
pub(super) struct Ends {
    pub(super) client: Arc<ClientConfig>,
    pub(super) server: Arc<ServerConfig>,
    own: CertificateChain,
    verifier: Arc<WebPkiServerVerifier>,
    time: Time,
}

/// This broker's certificate, followed by the intermediate ones up to a trusted CA.
#[derive(Clone)]
struct CertificateChain(Arc<[CertificateDer<'static>]>);

impl CertificateChain {
    fn parts(&self) -> (&CertificateDer<'static>, &[CertificateDer<'static>]) {
        self.0.split_first().expect("a file without a certificate is refused")
    }
}

impl Ends {
    /// # Errors
    /// If other brokers, which trust the same CAs, would reject this broker's certificate.
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but builds much faster than aws-lc")]
    pub(super) fn of(of: &Credentials, clock: &Arc<dyn Clock>, checks_names: bool) -> Result<Ends, TlsError> {
        let (chain, key) = (of.chain.certificates()?, of.key.private_key()?);
        let roots = Arc::new(authorities(&of.trusted)?);
        let provider = Arc::new(ring::default_provider());
        let bad_roots = |reason: &dyn fmt::Display| TlsError::BadAuthority {
            file: of.trusted.name.clone(),
            reason: reason.to_string(),
        };
        let clients = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
        let clients = clients.build().map_err(|reason| bad_roots(&reason))?;
        let servers = WebPkiServerVerifier::builder_with_provider(roots, provider.clone());
        let verifier = servers.build().map_err(|reason| bad_roots(&reason))?;
        let (time, own) = (Time(clock.clone()), CertificateChain(chain.clone().into()));
        check(of, &own, &time, &*clients, &verifier)?;

        let unusable = |reason| match reason {
            Error::InconsistentKeys(_) => TlsError::Mismatch { chain: of.chain.name.clone(), key: of.key.name.clone() },
            reason => TlsError::Unusable { chain: of.chain.name.clone(), reason },
        };
        let client = ClientConfig::builder_with_details(provider.clone(), Arc::new(time.clone()));
        let client = client.with_protocol_versions(&[&TLS13]).map_err(unusable)?.dangerous();
        let servers = Arc::new(Servers { verifier: verifier.clone(), checks_names });
        let client = client.with_custom_certificate_verifier(servers);
        let mut client = client.with_client_auth_cert(chain.clone(), key.clone_key()).map_err(unusable)?;
        client.resumption = Resumption::disabled();
        let server = ServerConfig::builder_with_details(provider, Arc::new(time.clone()));
        let server = server.with_protocol_versions(&[&TLS13]).map_err(unusable)?.with_client_cert_verifier(clients);
        let mut server = server.with_single_cert(chain, key).map_err(unusable)?;
        (server.send_tls13_tickets, server.session_storage) = (0, Arc::new(NoServerSessionStorage {}));
        Ok(Ends { client: Arc::new(client), server: Arc::new(server), own, verifier, time })
    }

    /// Checks that this broker's certificate names the host at which others reach it.
    pub(super) fn check_name(&self, of: &Credentials, at: &HostPort) -> Result<(), TlsError> {
        let other = || TlsError::OtherName { chain: of.chain.name.clone(), host: at.host.clone() };
        let name = ServerName::try_from(at.host.as_str()).map_err(|_| other())?;
        let (own, between) = self.own.parts();
        match self.verifier.verify_server_cert(own, between, &name, &[], self.time.now()) {
            Ok(_) => Ok(()),
            Err(err) if is_other_name(&err) => Err(other()),
            Err(err) => Err(rejected(of, err)),
        }
    }
}

fn authorities(of: &PemFile) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in of.certificates()? {
        let added = roots.add(certificate);
        added.map_err(|reason| TlsError::BadAuthority { file: of.name.clone(), reason: reason.to_string() })?;
    }
    Ok(roots)
}

/// Checks this broker's own certificate as other brokers will.
fn check(
    of: &Credentials,
    own: &CertificateChain,
    time: &Time,
    clients: &dyn ClientCertVerifier,
    servers: &WebPkiServerVerifier,
) -> Result<(), TlsError> {
    let (certificate, between) = own.parts();
    clients.verify_client_cert(certificate, between, time.now()).map_err(|err| rejected(of, err))?;
    // Any name will do: a wrong one is reported only if everything else is valid.
    let any = ServerName::try_from("localhost").expect("it is a name");
    match servers.verify_server_cert(certificate, between, &any, &[], time.now()) {
        Err(err) if !is_other_name(&err) => Err(rejected(of, err)),
        _ => Ok(()),
    }
}

fn rejected(of: &Credentials, reason: Error) -> TlsError {
    let chain = of.chain.name.clone();
    match reason {
        Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
            TlsError::Expired { chain }
        }
        Error::InvalidCertificate(CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. }) => {
            TlsError::NotYet { chain }
        }
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            TlsError::Untrusted { chain, trusted: of.trusted.name.clone() }
        }
        Error::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => TlsError::Purpose { chain },
        reason => TlsError::Unusable { chain, reason },
    }
}

/// Returns true if only the name is wrong. The name is checked last, so everything else about the certificate is valid.
fn is_other_name(reason: &Error) -> bool {
    use CertificateError::{NotValidForName, NotValidForNameContext};
    matches!(reason, Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }))
}

/// Verifies the certificates of brokers that this one dials.
#[derive(Debug)]
struct Servers {
    verifier: Arc<WebPkiServerVerifier>,
    checks_names: bool,
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.verifier.verify_server_cert(certificate, between, name, ocsp, now) {
            Err(err) if !self.checks_names && is_other_name(&err) => Ok(ServerCertVerified::assertion()),
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}

/// The broker's clock, for rustls.
#[derive(Clone)]
struct Time(Arc<dyn Clock>);

impl Time {
    fn now(&self) -> UnixTime {
        UnixTime::since_unix_epoch(Duration::from_millis(u64::try_from(self.0.now_ms()).unwrap_or(0)))
    }
}

impl TimeProvider for Time {
    fn current_time(&self) -> Option<UnixTime> {
        Some(self.now())
    }
}

impl fmt::Debug for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the broker's clock")
    }
}
