//! Server certificate verification for rustls.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

use super::trusted::{verify_tls12, verify_tls13};
use super::x509::parse;
use super::{Purpose, SIGNATURES, Trusted, common_name};

/// Verifies server certificates against a trust store.
#[derive(Debug)]
pub struct ServerVerifier {
    trusted: Trusted,
    checks_names: bool,
    /// Pinned certificates, which are accepted without validation, even if they have expired.
    known: Vec<CertificateDer<'static>>,
}

impl ServerVerifier {
    /// Creates the verifier for a client. If `checks_names` is false, hostname verification is off, as in Kafka clients
    /// with an empty `ssl.endpoint.identification.algorithm`. Users set that for brokers whose certificates contain no
    /// hostname.
    pub fn new(trusted: Trusted, checks_names: bool) -> Self {
        ServerVerifier { trusted, checks_names, known: Vec::new() }
    }

    /// Also accepts these certificates, regardless of issuer and expiry.
    pub fn and_always(self, known: Vec<CertificateDer<'static>>) -> Self {
        ServerVerifier { known, ..self }
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.known.contains(certificate) {
            return Ok(ServerCertVerified::assertion());
        }
        self.trusted.check(certificate, between, Purpose::Server, now)?;
        if self.checks_names {
            check_host(certificate, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        SIGNATURES.supported_schemes()
    }
}

/// Checks that a certificate is for this host. As in Java, an IP address must be a subject alternative name.
fn check_host(certificate: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<(), Error> {
    if let ServerName::DnsName(host) = name
        && common_name::names_host(&parse(certificate)?, host.as_ref())
    {
        return Ok(());
    }
    // webpki can't parse version 1, which has no subject alternative names.
    let parsed = ParsedCertificate::try_from(certificate).map_err(|_| CertificateError::NotValidForName)?;
    verify_server_name(&parsed, name)
}
