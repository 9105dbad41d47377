//! Path validation for X.509 version 1 certificates, which webpki can't parse. `openssl x509 -req` creates them.
//!
//! This module does not evaluate name constraints, so it never uses a CA that has any.

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::asn1_rs::{Any, FromDer, Sequence};
use x509_parser::oid_registry::{
    OID_X509_EXT_BASIC_CONSTRAINTS, OID_X509_EXT_EXTENDED_KEY_USAGE, OID_X509_EXT_KEY_USAGE,
    OID_X509_EXT_NAME_CONSTRAINTS, OID_X509_EXT_SUBJECT_ALT_NAME,
};
use x509_parser::prelude::X509Certificate;

use super::usage::is_intermediate_for;
use super::x509::{check_dates, parse, split_key};
use super::{Purpose, SIGNATURES};

/// The maximum number of signatures verified for one chain. A client can send certificates that form a cycle.
const MAX_SIGNATURES: usize = 64;

/// The maximum number of intermediate certificates.
const MAX_INTERMEDIATES: usize = 8;

/// The inputs of one certificate path search.
pub(super) struct Search<'a> {
    /// The certificates that the peer sent after its own.
    pub(super) intermediates: &'a [CertificateDer<'a>],
    /// The trusted certificates that may sign others.
    pub(super) roots: &'a [CertificateDer<'static>],
    pub(super) purpose: Purpose,
    pub(super) now: UnixTime,
}

impl Search<'_> {
    /// Returns true if the certificate chains to a root, directly or through intermediates.
    pub(super) fn has_path(&self, certificate: &X509Certificate<'_>) -> bool {
        self.has_path_from(certificate, 0, &mut { MAX_SIGNATURES })
    }

    fn has_path_from(&self, certificate: &X509Certificate<'_>, depth: usize, remaining: &mut usize) -> bool {
        let mut is_issuer = |issuer: &X509Certificate<'_>| {
            let has_name = issuer.subject().as_raw() == certificate.issuer().as_raw();
            if !has_name || has_name_constraints(issuer) || *remaining == 0 {
                return false;
            }
            *remaining -= 1;
            verify_signature(certificate, issuer.public_key().raw).is_some()
        };
        if self.roots.iter().filter_map(|root| parse(root).ok()).any(|root| is_issuer(&root)) {
            return true;
        }
        if depth == MAX_INTERMEDIATES {
            return false;
        }
        let issuers = self.intermediates.iter().filter_map(|issuer| parse(issuer).ok()).filter(|issuer| {
            is_intermediate_for(issuer, self.purpose)
                && allows_depth(issuer, depth)
                && has_only_known_critical_extensions(issuer)
                && check_dates(issuer, self.now).is_ok()
                && is_issuer(issuer)
        });
        let issuers: Vec<_> = issuers.collect();
        issuers.iter().any(|issuer| self.has_path_from(issuer, depth + 1, remaining))
    }
}

/// Returns `None` if the certificate was not signed with this key.
fn verify_signature(certificate: &X509Certificate<'_>, public_key: &[u8]) -> Option<()> {
    let (outer, inner) = (&certificate.signature_algorithm, &certificate.tbs_certificate.signature);
    if outer != inner || certificate.signature_value.unused_bits != 0 {
        return None;
    }
    let (_, parts) = Sequence::from_der(certificate.as_raw()).ok()?;
    let (after_signed, _) = Any::from_der(&parts.content).ok()?;
    let (_, algorithm) = Any::from_der(after_signed).ok()?;
    let (key_algorithm, key) = split_key(public_key)?;
    let usable = SIGNATURES
        .all
        .iter()
        .find(|usable| *usable.signature_alg_id() == *algorithm.data && *usable.public_key_alg_id() == *key_algorithm);
    let signed = certificate.tbs_certificate.as_ref();
    usable?.verify_signature(&key, signed, &certificate.signature_value.data).ok()
}

/// Returns true if a CA allows this many CAs below it in a path.
fn allows_depth(ca: &X509Certificate<'_>, depth: usize) -> bool {
    let Ok(Some(constraints)) = ca.basic_constraints() else { return false };
    constraints.value.path_len_constraint.is_none_or(|max| depth <= max as usize)
}

fn has_name_constraints(ca: &X509Certificate<'_>) -> bool {
    ca.extensions().iter().any(|extension| extension.oid == OID_X509_EXT_NAME_CONSTRAINTS)
}

fn has_only_known_critical_extensions(ca: &X509Certificate<'_>) -> bool {
    let known = [
        OID_X509_EXT_BASIC_CONSTRAINTS,
        OID_X509_EXT_KEY_USAGE,
        OID_X509_EXT_EXTENDED_KEY_USAGE,
        OID_X509_EXT_SUBJECT_ALT_NAME,
    ];
    let mut critical = ca.extensions().iter().filter(|extension| extension.critical);
    critical.all(|extension| known.contains(&extension.oid) && extension.parsed_extension().error().is_none())
}
