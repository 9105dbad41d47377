//! The reasons for rejecting a certificate, as rustls errors.

use std::fmt;
use std::sync::Arc;

use rustls::{CertificateError, OtherError};

pub(super) const OUTSIDE_NAME_CONSTRAINTS: &str = "the name constraints of its CA do not permit its common name or \
    alternative names, or are of an unsupported type such as directoryName; use permitted DNS names, or another CA";

/// A reason that rustls has no variant for. rustls prints it with `Debug`.
#[derive(thiserror::Error)]
#[error("{0}")]
struct Reason(String);

impl fmt::Debug for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

pub(super) fn because(reason: &str) -> CertificateError {
    CertificateError::Other(OtherError(Arc::new(Reason(reason.to_owned()))))
}

/// Converts an error of webpki. The variant selects the TLS alert that the peer gets.
pub(super) fn from_webpki(error: webpki::Error) -> CertificateError {
    use webpki::Error;
    match error {
        Error::BadDer | Error::BadDerTime | Error::TrailingData(_) => CertificateError::BadEncoding,
        Error::CertNotValidYet { time, not_before } => CertificateError::NotValidYetContext { time, not_before },
        Error::CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after },
        Error::UnknownIssuer => CertificateError::UnknownIssuer,
        Error::InvalidSignatureForPublicKey => CertificateError::BadSignature,
        Error::UnsupportedCriticalExtension => CertificateError::UnhandledCriticalExtension,
        Error::NameConstraintViolation => because(OUTSIDE_NAME_CONSTRAINTS),
        Error::CaUsedAsEndEntity => because(
            "it is a CA certificate that is not in the truststore; issue one with basicConstraints=CA:FALSE, or add it \
             to the truststore",
        ),
        Error::UnsupportedSignatureAlgorithmContext(_) | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            because("its signature algorithm is not supported; sign it with SHA-256 or SHA-384, and RSA or ECDSA")
        }
        other => because(&other.to_string()),
    }
}
