//! The validity period of a certificate.

use std::ops::RangeInclusive;

use x509_parser::prelude::{FromDer, X509Certificate};

/// Returns a certificate's validity period (inclusive), in milliseconds since the Unix epoch. Returns `None` if the
/// certificate (DER) is malformed.
pub fn validity_ms(certificate: &[u8]) -> Option<RangeInclusive<i64>> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let validity = certificate.validity();
    Some(validity.not_before.timestamp() * 1000..=validity.not_after.timestamp() * 1000 + 999)
}
