//! The uses that a certificate allows for its key. webpki ignores key usage, and treats every root as a CA.

use x509_parser::prelude::{ParsedExtension, X509Certificate, X509Version};

use super::Purpose;

/// Says whether a certificate may sign others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// It has the CA flag and the key usage `keyCertSign`, and is not meant for logins.
    Ca,
    /// It may be a CA or a self-signed client certificate: `openssl req -x509` and `openssl x509 -signkey` give both
    /// the same form. It may sign, because many private CAs are created like this.
    Ambiguous,
    /// It may not sign.
    Leaf,
}

impl Role {
    pub(super) fn of(certificate: &X509Certificate<'_>) -> Role {
        if certificate.version() != X509Version::V3 {
            // These versions have no CA flag. One that a CA has issued is a client's or a server's.
            let is_self_issued = certificate.subject().as_raw() == certificate.issuer().as_raw();
            return if is_self_issued { Role::Ambiguous } else { Role::Leaf };
        }
        if !certificate.is_ca() {
            return Role::Leaf;
        }
        let is_for_clients = matches!(certificate.extended_key_usage(), Ok(Some(uses)) if uses.value.client_auth);
        match certificate.key_usage() {
            Ok(Some(usage)) if usage.value.key_cert_sign() && is_for_clients => Role::Ambiguous,
            Ok(Some(usage)) if usage.value.key_cert_sign() => Role::Ca,
            Ok(None) if !is_for_clients => Role::Ambiguous,
            _ => Role::Leaf,
        }
    }
}

/// Returns true if a certificate may be an intermediate CA in a path for this purpose.
pub(super) fn is_intermediate_for(certificate: &X509Certificate<'_>, purpose: Purpose) -> bool {
    let is_ca = certificate.version() == X509Version::V3 && Role::of(certificate) != Role::Leaf;
    is_ca && has_extended_usage(certificate, purpose)
}

/// Returns true if a peer's own certificate allows this purpose, or doesn't restrict it.
pub(super) fn is_leaf_for(certificate: &X509Certificate<'_>, purpose: Purpose) -> bool {
    let signs = certificate.key_usage().is_ok_and(|usage| usage.is_none_or(|it| it.value.digital_signature()));
    let has_netscape_type = certificate.extensions().iter().all(|it| match (it.parsed_extension(), purpose) {
        (ParsedExtension::NSCertType(types), Purpose::Client) => types.ssl_client(),
        (ParsedExtension::NSCertType(types), Purpose::Server) => types.ssl_server(),
        _ => true,
    });
    signs && has_netscape_type && has_extended_usage(certificate, purpose)
}

fn has_extended_usage(certificate: &X509Certificate<'_>, purpose: Purpose) -> bool {
    match (certificate.extended_key_usage(), purpose) {
        (Ok(None), _) => true,
        (Ok(Some(uses)), Purpose::Client) => uses.value.any || uses.value.client_auth,
        (Ok(Some(uses)), Purpose::Server) => uses.value.any || uses.value.server_auth,
        (Err(_), _) => false,
    }
}
