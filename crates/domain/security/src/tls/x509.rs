//! Reads the parts of a certificate that several checks need.

use rustls::CertificateError;
use rustls::pki_types::UnixTime;
use x509_parser::asn1_rs::{Any, FromDer, Sequence};
use x509_parser::prelude::X509Certificate;

pub(super) fn parse(certificate: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    match X509Certificate::from_der(certificate) {
        Ok(([], parsed)) => Ok(parsed),
        _ => Err(CertificateError::BadEncoding),
    }
}

pub(super) fn check_dates(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    let validity = certificate.validity();
    if now < validity.not_before.timestamp() {
        return Err(CertificateError::NotValidYet);
    }
    if now > validity.not_after.timestamp() {
        return Err(CertificateError::Expired);
    }
    Ok(())
}

/// Splits a public key into its algorithm and the key itself.
pub(super) fn split_key(public_key: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let (_, parsed) = x509_parser::x509::SubjectPublicKeyInfo::from_der(public_key).ok()?;
    let (_, parts) = Sequence::from_der(public_key).ok()?;
    let (_, algorithm) = Any::from_der(&parts.content).ok()?;
    Some((algorithm.data.to_vec(), parsed.subject_public_key.data.to_vec()))
}
