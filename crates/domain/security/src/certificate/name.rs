//! A certificate's subject as a distinguished name string (RFC 2253).

use x509_parser::asn1_rs::{Any, Tag};
use x509_parser::prelude::{FromDer, X509Certificate};

/// The attribute types that have a short name in RFC 2253.
const SHORT_NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// Returns the subject of a DER certificate, such as `CN=shop,O=Example`. The string is identical to Java's, because
/// ACLs and mapping rules written for Kafka depend on it. Returns `None` for a malformed certificate.
pub fn subject(certificate: &[u8]) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let parts = certificate.subject().iter_rdn().map(|part| {
        let attributes = part.iter().map(|attribute| {
            let kind = attribute.attr_type().to_id_string();
            match SHORT_NAMES.iter().find(|(id, _)| *id == kind) {
                Some((_, short)) => format!("{short}={}", text(attribute.attr_value())),
                None => format!("{kind}=#{}", hex(attribute.attr_value())),
            }
        });
        attributes.collect::<Vec<_>>().join("+")
    });
    let mut parts: Vec<String> = parts.collect();
    parts.reverse(); // the certificate begins with the country
    Some(parts.join(","))
}

/// Decodes a value as a string, or returns `None` if it isn't a valid string.
pub(crate) fn attribute_text(value: &Any<'_>) -> Option<String> {
    let bytes = value.as_bytes();
    match value.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::NumericString | Tag::GeneralString => {
            String::from_utf8(bytes.to_vec()).ok()
        }
        Tag::T61String => Some(bytes.iter().copied().map(char::from).collect()), // in practice it is Latin-1
        Tag::BmpString => {
            let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(u16::from_be_bytes).collect();
            String::from_utf16(&units).ok()
        }
        _ => None,
    }
}

fn text(value: &Any<'_>) -> String {
    let Some(plain) = attribute_text(value) else { return format!("#{}", hex(value)) };
    let inner = plain.trim_matches(' ');
    let start = plain.len() - plain.trim_start_matches(' ').len();
    let mut text = "\\ ".repeat(start);
    for letter in inner.chars() {
        if ",=+<>#;\"\\".contains(letter) {
            text.push('\\');
        }
        text.push(letter);
    }
    text + &"\\ ".repeat(plain.len() - start - inner.len())
}

/// Returns a value as hexadecimal digits, with its tag and length.
fn hex(value: &Any<'_>) -> String {
    let (Tag(tag), bytes) = (value.tag(), value.as_bytes());
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_be_bytes();
    let length = match bytes.len() {
        ..0x80 => vec![length[3]],
        0x80..0x100 => vec![0x81, length[3]],
        0x100..0x1_0000 => vec![0x82, length[2], length[3]],
        _ => vec![0x84, length[0], length[1], length[2], length[3]],
    };
    let tag = [u8::try_from(tag).unwrap_or(0)];
    hex::encode([&tag[..], &length, bytes].concat())
}
