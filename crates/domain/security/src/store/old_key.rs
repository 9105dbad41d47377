//! PEM private keys with encryption that predates PKCS5 version 2: `openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES`, which many
//! Java guides mention. Old PKCS12 files use the same encryption, so the PKCS12 library can decrypt it.

use p12_keystore::Pkcs12Archive;

/// Decrypts a private key in `EncryptedPrivateKeyInfo` format. Returns `None` if the password is wrong.
pub(super) fn decrypt(key: &[u8], password: &str) -> Option<Vec<u8>> {
    const SEQUENCE: u8 = 0x30;
    const OCTETS: u8 = 0x04;
    const EXPLICIT: u8 = 0xa0;
    const VERSION: &[u8] = &[2, 1, 3];
    const DATA: &[u8] = &[6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 1];
    const ENCRYPTED_KEY: &[u8] = &[6, 11, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 2];
    let data = |content: Vec<u8>| item(SEQUENCE, &[DATA, &item(EXPLICIT, &[&item(OCTETS, &[&content])])]);
    let entry = item(SEQUENCE, &[ENCRYPTED_KEY, &item(EXPLICIT, &[key])]);
    let entries = data(item(SEQUENCE, &[&entry]));
    let file = item(SEQUENCE, &[VERSION, &data(item(SEQUENCE, &[&entries]))]);
    let opened = Pkcs12Archive::from_pkcs12(&file, password).ok()?;
    Some(opened.keys.first()?.key.as_der().to_vec())
}

/// Writes a value in DER format.
fn item(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = content.len().to_be_bytes();
    let length = &length[length.iter().position(|byte| *byte != 0).unwrap_or(length.len() - 1)..];
    let of_length: &[u8] = if content.len() < 0x80 { &[] } else { &[0x80 | length.len() as u8] };
    [&[tag], of_length, length, &content].concat()
}
