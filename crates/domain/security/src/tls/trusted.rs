//! A trust store, and certificate verification against it.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, TrustAnchor, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error};
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter, anchor_from_trusted_cert};
use x509_parser::prelude::{X509Certificate, X509Version};

use super::rejection::{OUTSIDE_NAME_CONSTRAINTS, because, from_webpki};
use super::usage::{Role, is_intermediate_for, is_leaf_for};
use super::version1::Search;
use super::x509::{check_dates, parse, split_key};
use super::{SIGNATURES, common_name};
use crate::subject;

/// The certificates that one end of a connection trusts.
#[derive(Debug)]
pub struct Trusted {
    certificates: Vec<CertificateDer<'static>>,
    /// The certificates that may sign others.
    roots: Vec<CertificateDer<'static>>,
    /// The roots in webpki's form, in the same order.
    anchors: Vec<TrustAnchor<'static>>,
}

/// The end of a connection whose certificate is checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// A client.
    Client,
    /// A server.
    Server,
}

/// The reason why a trust store can't be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TrustStoreError {
    /// It is empty.
    #[error("there is no certificate")]
    Empty,
    /// A certificate is malformed.
    #[error("certificate {0} is malformed")]
    Malformed(usize),
}

impl Trusted {
    /// Trusts these certificates.
    pub fn new(certificates: Vec<CertificateDer<'static>>) -> Result<Trusted, TrustStoreError> {
        if certificates.is_empty() {
            return Err(TrustStoreError::Empty);
        }
        let mut roots = Vec::new();
        let mut anchors = Vec::new();
        for (at, certificate) in certificates.iter().enumerate() {
            let parsed = parse(certificate).map_err(|_| TrustStoreError::Malformed(at + 1))?;
            if Role::of(&parsed) != Role::Leaf
                && let Ok(anchor) = anchor_from_trusted_cert(certificate)
            {
                anchors.push(anchor.to_owned());
                roots.push(certificate.clone());
            }
        }
        Ok(Trusted { certificates, roots, anchors })
    }

    /// Returns the subjects of the certificates that may sign others, although they may be clients' own certificates.
    pub fn ambiguous_subjects(&self) -> Vec<String> {
        let is_ambiguous = |root: &&CertificateDer<'_>| parse(root).is_ok_and(|it| Role::of(&it) == Role::Ambiguous);
        self.roots.iter().filter(is_ambiguous).filter_map(|root| subject(root)).collect()
    }

    /// Verifies the peer's certificate, without hostname verification.
    ///
    /// # Errors
    /// The reason why the certificate is rejected.
    pub fn check(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<(), Error> {
        let leaf = parse(certificate)?;
        check_dates(&leaf, now)?;
        // As in Java, a certificate in the trust store is trusted regardless of its issuer and its extensions.
        if self.certificates.contains(certificate) {
            return Ok(());
        }
        if !is_leaf_for(&leaf, purpose) {
            return Err(CertificateError::InvalidPurpose.into());
        }
        if leaf.version() != X509Version::V1 {
            return Ok(self.check_path(certificate, &leaf, intermediates, purpose, now)?);
        }
        let search = Search { intermediates, roots: &self.roots, purpose, now };
        if search.has_path(&leaf) { Ok(()) } else { Err(CertificateError::UnknownIssuer.into()) }
    }

    /// Lets webpki find and validate the path to a root, and adds the checks that webpki omits.
    fn check_path(
        &self,
        certificate: &CertificateDer<'_>,
        leaf: &X509Certificate<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let end_entity = EndEntityCert::try_from(certificate).map_err(from_webpki)?;
        let path = end_entity.verify_for_usage(SIGNATURES.all, &self.anchors, intermediates, now, AnyUsage, None, None);
        let path = path.map_err(from_webpki)?;
        let check_names = |ca: &X509Certificate<'_>| {
            if common_name::is_permitted(leaf, purpose, ca) { Ok(()) } else { Err(because(OUTSIDE_NAME_CONSTRAINTS)) }
        };
        for intermediate in path.intermediate_certificates() {
            let der = intermediate.der();
            let intermediate = parse(&der)?;
            if !is_intermediate_for(&intermediate, purpose) {
                return Err(because("the key usage of an intermediate CA does not allow it to sign this certificate"));
            }
            check_names(&intermediate)?;
        }
        let root = self.anchors.iter().position(|anchor| anchor == path.anchor());
        check_names(&parse(&self.roots[root.ok_or(CertificateError::UnknownIssuer)?])?)
    }

    /// Returns the subjects of the trusted certificates. Servers send them, so that clients with several certificates
    /// know which one to present.
    pub(super) fn names(&self) -> Vec<DistinguishedName> {
        let names = self.certificates.iter().filter_map(|certificate| {
            Some(DistinguishedName::from(parse(certificate).ok()?.subject().as_raw().to_vec()))
        });
        names.collect()
    }
}

/// Leaves the extended key usage to [`usage`](super::usage). webpki's own check rejects `anyExtendedKeyUsage`.
struct AnyUsage;

impl ExtendedKeyUsageValidator for AnyUsage {
    fn validate(&self, _: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        Ok(())
    }
}

/// Checks the signature of a handshake in TLS 1.2. rustls can't do it for certificates of version 1.
pub(super) fn verify_tls12(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let parsed = parse(certificate)?;
    let (key_algorithm, key) = split_key(parsed.public_key().raw).ok_or(CertificateError::BadEncoding)?;
    let usable = SIGNATURES.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme).map_or(&[][..], |(_, it)| it);
    let usable = usable.iter().find(|usable| *usable.public_key_alg_id() == *key_algorithm);
    let is_valid = usable.is_some_and(|usable| usable.verify_signature(&key, message, signed.signature()).is_ok());
    is_valid.then(HandshakeSignatureValid::assertion).ok_or_else(|| CertificateError::BadSignature.into())
}

/// Checks the signature of a handshake in TLS 1.3.
pub(super) fn verify_tls13(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let parsed = parse(certificate)?;
    let key = SubjectPublicKeyInfoDer::from(parsed.public_key().raw);
    verify_tls13_signature_with_raw_key(message, &key, signed, &SIGNATURES)
}
