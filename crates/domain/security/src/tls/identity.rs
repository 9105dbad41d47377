//! The certificate with which a broker or a client identifies itself.

use std::sync::Arc;

use pkcs8::PrivateKeyInfoRef;
use pkcs8::der::Encode;
use pkcs8::der::asn1::OctetStringRef;
use rustls::crypto::KeyProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{Error, InconsistentKeys};
use sec1::EcPrivateKey;

use super::p521::Keys;
use super::x509::parse;

/// Pairs a certificate chain (leaf first) with its private key. Accepts version 1 certificates, which rustls itself
/// rejects.
///
/// # Errors
/// The key is of an unknown type or belongs to another certificate, or the certificate is malformed.
pub fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<Arc<SingleCertAndKey>, Error> {
    let own = parse(chain.first().ok_or(Error::NoCertificatesPresented)?)?;
    let key = Keys.load_private_key(with_public_key(&key, &own.public_key().subject_public_key.data).unwrap_or(key))?;
    if key.public_key().is_some_and(|key| key.as_ref() != own.public_key().raw) {
        return Err(InconsistentKeys::KeyMismatch.into());
    }
    Ok(Arc::new(CertifiedKey::new(chain, key).into()))
}

/// Adds the public key to an elliptic-curve private key. `ring` requires it, but Java's keytool omits it. Returns
/// `None` for other keys.
fn with_public_key(key: &PrivateKeyDer<'_>, public_key: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let PrivateKeyDer::Pkcs8(key) = key else { return None };
    let PrivateKeyInfoRef { algorithm, private_key, .. } = PrivateKeyInfoRef::try_from(key.secret_pkcs8_der()).ok()?;
    let private_key = EcPrivateKey::try_from(private_key.as_bytes()).ok().filter(|key| key.public_key.is_none())?;
    let both = EcPrivateKey { public_key: Some(public_key), ..private_key }.to_der().ok()?;
    let both = PrivateKeyInfoRef::new(algorithm, OctetStringRef::new(&both).ok()?).to_der().ok()?;
    Some(PrivateKeyDer::Pkcs8(both.into()))
}
