//! Certificates that brokers derive from the cluster's secret, so that TLS needs no files.
//!
//! The private key of the CA is derived from the secret. So each broker signs its own certificate, and trusts those of
//! all brokers with the same secret. Other versions must derive the same key, so `PURPOSE` and the algorithms can't
//! change.

use rcgen::{BasicConstraints, CertificateParams, DnType, Error, IsCa, Issuer, KeyPair, PKCS_ED25519};
use rustls::pki_types::PrivatePkcs8KeyDer;

use super::{Credentials, PemFile, ReadCredentials, TlsError};
use crate::{BoxFuture, Secret};

const PURPOSE: &str = "certificate authority";

/// The PKCS #8 bytes that precede the 32 secret bytes of an Ed25519 key (RFC 8410).
const PKCS8_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// The names of the certificates in error messages.
const CHAIN: &str = "the certificate derived from cluster.secret";
const TRUSTED: &str = "the CA certificate derived from cluster.secret";

impl Secret {
    /// Makes a certificate for this process, which all brokers with the same secret trust.
    pub fn credentials(&self) -> Result<Credentials, TlsError> {
        self.issue().map_err(|reason| TlsError::BadAuthority { file: TRUSTED.to_owned(), reason: reason.to_string() })
    }

    fn issue(&self) -> Result<Credentials, Error> {
        let seed = self.prove(PURPOSE, &[]);
        let authority_key = PrivatePkcs8KeyDer::from([&PKCS8_PREFIX[..], &seed].concat());
        let authority_key = KeyPair::from_pkcs8_der_and_sign_algo(&authority_key, &PKCS_ED25519)?;
        let mut authority = CertificateParams::new([])?;
        authority.distinguished_name.push(DnType::CommonName, "Tidelog cluster");
        authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        let trusted = authority.self_signed(&authority_key)?.pem();
        let key = KeyPair::generate()?;
        let chain = CertificateParams::new([])?.signed_by(&key, &Issuer::new(authority, authority_key))?.pem();
        let file = |name: &str, text: String| PemFile { name: name.to_owned(), text: text.into_bytes() };
        Ok(Credentials {
            chain: file(CHAIN, chain),
            key: file(CHAIN, key.serialize_pem()),
            trusted: file(TRUSTED, trusted),
        })
    }
}

/// Credentials that never change.
impl ReadCredentials for Credentials {
    fn read(&self) -> BoxFuture<Result<Credentials, TlsError>> {
        let credentials = self.clone();
        Box::pin(async move { Ok(credentials) })
    }
}
