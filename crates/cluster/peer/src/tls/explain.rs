//! Explains TLS errors between brokers to the operator.

use std::io;

use rustls::{AlertDescription, CertificateError, Error};

/// Adds an explanation and a fix to the error of a TLS handshake. The kind is [`io::ErrorKind::InvalidData`] if one end
/// rejects the other's certificate or protocol.
pub(super) fn explain(reason: io::Error) -> io::Error {
    match explain_rejection(&reason) {
        Some(words) => io::Error::new(io::ErrorKind::InvalidData, words),
        None if matches!(reason.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => {
            let words = "it closed the connection in the TLS handshake, as a broker without cluster.ssl settings does";
            io::Error::new(reason.kind(), words)
        }
        None => reason,
    }
}

/// Returns an explanation if TLS reports that one end rejects the other. With TLS 1.3 the dialling end learns of a
/// rejection only after its own handshake has ended.
pub(crate) fn explain_rejection(reason: &io::Error) -> Option<String> {
    let reason = reason.get_ref()?.downcast_ref::<Error>()?;
    Some(match reason {
        Error::NoCertificatesPresented => {
            "it sent no certificate; if it is a broker of this cluster, set cluster.ssl.keystore there".to_owned()
        }
        Error::InvalidCertificate(reason) => its_certificate(reason),
        Error::AlertReceived(alert) => our_certificate(*alert),
        Error::InvalidMessage(_) => {
            "it does not speak TLS; set the cluster.ssl settings on all brokers, or on none (--secure sets them, too)"
                .to_owned()
        }
        Error::PeerIncompatible(_) => {
            format!("it does not support TLS 1.3 ({reason}); check which program listens there")
        }
        other => format!("the TLS handshake failed: {other}"),
    })
}

fn its_certificate(reason: &CertificateError) -> String {
    match reason {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "its certificate is not signed by a CA that this broker trusts; give both the same cluster.secret, or \
             add its CA certificate to cluster.ssl.truststore.certificates.file"
                .to_owned()
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "its certificate has expired; renew it".to_owned()
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "its certificate is not valid yet; check the clocks of both machines".to_owned()
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => format!(
            "its certificate is for another host ({reason}); create one with the host as a subject alternative name, or \
             leave cluster.ssl.endpoint.identification.algorithm empty on all brokers"
        ),
        other => format!("its certificate can't be used: {other}; create a new one"),
    }
}

fn our_certificate(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::UnknownCA | AlertDescription::DecryptError => {
            "it does not trust the CA of this broker's certificate; give both the same cluster.secret, or add the CA \
             certificate to its cluster.ssl.truststore.certificates.file"
                .to_owned()
        }
        AlertDescription::CertificateExpired => {
            "it says that this broker's certificate has expired; renew it, or check its clock".to_owned()
        }
        AlertDescription::CertificateRequired => {
            "it requires a certificate; set cluster.ssl.keystore on this broker".to_owned()
        }
        other => format!("it has rejected this broker's TLS handshake: {other:?}; see its log for the reason"),
    }
}
