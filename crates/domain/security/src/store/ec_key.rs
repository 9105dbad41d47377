//! Elliptic-curve private keys in SEC 1 format (`BEGIN EC PRIVATE KEY`), as written by Helm and `openssl ecparam`.

use pkcs8::der::Encode;
use pkcs8::der::asn1::OctetStringRef;
use pkcs8::spki::AlgorithmIdentifierRef;
use pkcs8::{ObjectIdentifier, PrivateKeyInfoRef};
use sec1::EcPrivateKey;
use x509_parser::pem::Pem;

use super::der_to_pem;

/// The algorithm OID of all elliptic-curve keys (RFC 5480).
const EC_PUBLIC_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");

/// Converts a private key in PEM format from SEC 1 to PKCS #8. Returns `None` for other formats.
pub fn key_to_pkcs8(key: &str) -> Option<String> {
    let sections = Pem::iter_from_buffer(key.as_bytes()).filter_map(Result::ok);
    let key = sections.into_iter().find(|section| section.label == "EC PRIVATE KEY")?.contents;
    let curve = EcPrivateKey::try_from(&key[..]).ok()?.parameters?.named_curve()?;
    let algorithm = AlgorithmIdentifierRef { oid: EC_PUBLIC_KEY, parameters: Some((&curve).into()) };
    let converted = PrivateKeyInfoRef::new(algorithm, OctetStringRef::new(&key).ok()?).to_der().ok()?;
    Some(der_to_pem("PRIVATE KEY", &converted))
}
