//! TLS: the CAs that a client trusts, and the messages for failed handshakes.

use std::io;
use std::sync::Arc;

use model::HostPort;
use rustls::client::{Resumption, WantsClientCert};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{AlertDescription, CertificateError, ClientConfig, ConfigBuilder, Error};
use security::{ServerVerifier, Trusted, certified_key, tls_provider, validity_ms};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::connection::NotOpened;
use crate::{ClientError, NoConnection};

/// The CAs whose certificates a client accepts, and the client's own certificate, if it has one.
#[derive(Clone, Debug)]
pub struct Tls(Arc<ClientConfig>);

impl Tls {
    fn new(mut config: ClientConfig) -> Tls {
        // A resumed session skips the check of the broker's certificate, which may have expired.
        config.resumption = Resumption::disabled();
        Tls(Arc::new(config))
    }

    /// Reads the certificates of trusted CAs in PEM format. Returns `None` if there is none. Unless `checks_names` is
    /// true, a broker's certificate may be for another host.
    pub fn trusting(authorities: &[u8], checks_names: bool) -> Option<Tls> {
        Some(Tls::new(builder(authorities, checks_names)?.with_no_client_auth()))
    }

    /// Like [`trusting`](Tls::trusting), for a client that presents a certificate. `own` has that certificate and its
    /// private key in PEM format. Returns `None` if either can't be used.
    pub fn trusting_and_showing(authorities: &[u8], checks_names: bool, own: &[u8]) -> Option<Tls> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(own).collect();
        let own = certified_key(chain.ok()?, PrivateKeyDer::from_pem_slice(own).ok()?).ok()?;
        Some(Tls::new(builder(authorities, checks_names)?.with_client_cert_resolver(own)))
    }

    /// Like [`trusting`](Tls::trusting), without checking host names. Also trusts one broker's certificate, regardless
    /// of its issuer. `own` is that certificate in PEM format.
    pub fn trusting_broker(authorities: &[u8], own: &[u8]) -> Option<Tls> {
        let known: Vec<_> = CertificateDer::pem_slice_iter(own).filter_map(Result::ok).collect();
        let trusted = trusted([authorities, b"\n", own].concat().as_slice())?;
        let servers = ServerVerifier::new(trusted, false).and_always(known);
        Some(Tls::new(accepting(servers)?.with_no_client_auth()))
    }

    pub(crate) async fn connect(&self, to: &HostPort, stream: TcpStream) -> Result<TlsStream<TcpStream>, NotOpened> {
        let rejected = |reason: String| NotOpened::Wrong(ClientError::NoTls { address: to.clone(), reason });
        let name = ServerName::try_from(to.host.clone())
            .map_err(|reason| rejected(format!("{reason}; use another name of the host")))?;
        let connected = TlsConnector::from(self.0.clone()).connect(name, stream).await;
        connected
            .map_err(|reason| objection(&reason).map_or(NotOpened::Unreachable(NoConnection::NoHandshake), rejected))
    }
}

fn builder(authorities: &[u8], checks_names: bool) -> Option<ConfigBuilder<ClientConfig, WantsClientCert>> {
    accepting(ServerVerifier::new(trusted(authorities)?, checks_names))
}

fn accepting(servers: ServerVerifier) -> Option<ConfigBuilder<ClientConfig, WantsClientCert>> {
    let config = ClientConfig::builder_with_provider(Arc::new(tls_provider()));
    let config = config.with_safe_default_protocol_versions().ok()?;
    Some(config.dangerous().with_custom_certificate_verifier(Arc::new(servers)))
}

/// Returns `None` if there is no CA. Malformed certificates are omitted: a system's list may have some.
fn trusted(authorities: &[u8]) -> Option<Trusted> {
    let certificates = CertificateDer::pem_slice_iter(authorities).filter_map(Result::ok);
    Trusted::new(certificates.filter(|one| validity_ms(one).is_some()).collect()).ok()
}

/// Returns the reason why one end rejects the other in TLS, and the fix. Returns `None` if neither does, for example
/// for a lost connection.
pub(crate) fn objection(reason: &io::Error) -> Option<String> {
    Some(match reason.get_ref()?.downcast_ref::<Error>()? {
        Error::AlertReceived(alert) => rejection(*alert),
        // The signature is wrong if another CA has the same name, as all those of `--secure` have.
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "its certificate is from a CA that this client does not trust; specify the CA certificate with --ca \
             (`tidelog serve --secure` keeps it on the broker's machine, in ~/.config/tidelog/authority.pem)"
                .to_owned()
        }
        other => format!("{other}; check the CA certificate, and that the listener uses TLS"),
    })
}

/// Explains the alert by which a broker rejects a client. Almost always, the client's certificate is the reason.
fn rejection(alert: AlertDescription) -> String {
    use AlertDescription as Alert;
    match alert {
        Alert::CertificateRequired => "it requires a client certificate; specify one with --certificate".to_owned(),
        Alert::CertificateExpired => {
            "it reports that the client certificate has expired; use a new one, or check the clocks".to_owned()
        }
        Alert::UnknownCA | Alert::DecryptError => {
            "it does not trust the CA of the client certificate; use one that is signed by a CA in the broker's \
             ssl.truststore.location"
                .to_owned()
        }
        Alert::BadCertificate
        | Alert::UnsupportedCertificate
        | Alert::CertificateRevoked
        | Alert::CertificateUnknown
        | Alert::AccessDenied => {
            format!(
                "it rejects the client certificate, or requires one ({alert:?}); specify another with --certificate"
            )
        }
        _ => format!("it rejects this client's TLS handshake ({alert:?}); see the broker's log for the reason"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejection_says_what_is_wrong_with_the_certificate() {
        let said = |alert| objection(&io::Error::new(io::ErrorKind::InvalidData, Error::AlertReceived(alert))).unwrap();
        assert!(said(AlertDescription::CertificateExpired).contains("has expired"));
        assert!(said(AlertDescription::CertificateRequired).contains("--certificate"));
        assert!(said(AlertDescription::UnknownCA).contains("does not trust the CA"));
        assert!(said(AlertDescription::ProtocolVersion).contains("ProtocolVersion"));
    }

    #[test]
    fn a_lost_connection_is_no_rejection() {
        assert_eq!(objection(&io::ErrorKind::ConnectionReset.into()), None);
        assert_eq!(objection(&io::Error::new(io::ErrorKind::UnexpectedEof, "tls handshake eof")), None);
    }
}
