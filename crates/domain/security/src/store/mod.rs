//! Reads the key store and trust store formats used with Kafka (PEM, PKCS12 and JKS), and converts them to unencrypted
//! PEM.

mod ec_key;
mod jks;
mod old_key;
mod pem_lines;
#[cfg(test)]
mod tests;

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12Archive, Pkcs12ImportPolicy};
use pkcs8::EncryptedPrivateKeyInfoRef;
use x509_parser::pem::Pem;

pub use ec_key::key_to_pkcs8;
pub use pem_lines::pem_lines;

/// The passwords of a store.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct StorePasswords {
    /// The store's password.
    pub store: Option<String>,
    /// The private key's password, if it differs from the store's.
    pub key: Option<String>,
}

/// Omits the passwords.
impl fmt::Debug for StorePasswords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StorePasswords")
    }
}

impl StorePasswords {
    fn of_store(&self) -> &str {
        self.store.as_deref().unwrap_or_default()
    }

    fn of_key(&self) -> &str {
        self.key.as_deref().unwrap_or_else(|| self.of_store())
    }
}

/// The reason why a store can't be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum StoreError {
    /// The password is wrong, or the store is corrupt.
    #[error("the password is wrong, or the file is corrupt")]
    Password,
    /// A PKCS12 file has a password, and none is given. Java finds no certificate in it either.
    #[error("it is a PKCS12 file that needs a password; set ssl.truststore.password or ssl.keystore.password")]
    NoPassword,
    /// The password of the private key is wrong. It may differ from the store's.
    #[error("the password of the private key is wrong")]
    KeyPassword,
    /// The private key uses OpenSSL's legacy PEM encryption. Kafka rejects it, too.
    #[error("the private key has the old encryption of OpenSSL: convert it with openssl pkcs8 -topk8")]
    OldKey,
    /// The file is none of the known formats.
    #[error("it is neither PEM nor PKCS12 nor JKS")]
    Unknown,
}

/// The contents of a store, in DER format.
#[derive(Default)]
struct Contents {
    /// A PKCS8 private key with its certificate chain.
    own: Option<(Vec<u8>, Vec<Vec<u8>>)>,
    /// The trusted certificates and, as in Java, the leaf certificate of each private key.
    trusted: Vec<Vec<u8>>,
}

/// Returns a store's private key and certificate chain as PEM. A PEM file keeps its sections, but an encrypted private
/// key is decrypted.
pub fn read_key_store(file: &[u8], passwords: &StorePasswords) -> Result<Vec<u8>, StoreError> {
    let Some(contents) = open(file, passwords, true)? else { return decrypt_pem(&pem_lines(file), passwords) };
    let (key, chain) = contents.own.unwrap_or_default();
    let key = if key.is_empty() { String::new() } else { der_to_pem("PRIVATE KEY", &key) };
    Ok((key + &chain.iter().map(|certificate| der_to_pem("CERTIFICATE", certificate)).collect::<String>()).into())
}

/// Returns a store's trusted certificates as PEM. As in Java, these include the leaf certificate of a private key, but
/// not the rest of its chain.
pub fn read_trust_store(file: &[u8], passwords: &StorePasswords) -> Result<Vec<u8>, StoreError> {
    let Some(contents) = open(file, passwords, false)? else { return Ok(pem_lines(file)) };
    Ok(contents.trusted.iter().map(|certificate| der_to_pem("CERTIFICATE", certificate)).collect::<String>().into())
}

/// Opens a store. Returns `None` for a file in PEM format.
fn open(file: &[u8], passwords: &StorePasswords, wants_key: bool) -> Result<Option<Contents>, StoreError> {
    const DER_SEQUENCE: u8 = 0x30; // the beginning of every PKCS12 file
    match file {
        [0xfe, 0xed, 0xfe, 0xed, ..] => jks::read(file, passwords, wants_key).map(Some),
        [DER_SEQUENCE, ..] => pkcs12(file, passwords).map(Some),
        _ if text_file::to_utf8(file).windows(5).any(|start| start == b"-----") => Ok(None),
        _ => Err(StoreError::Unknown),
    }
}

fn pkcs12(file: &[u8], passwords: &StorePasswords) -> Result<Contents, StoreError> {
    let error = if passwords.store.is_some() { StoreError::Password } else { StoreError::NoPassword };
    let archive = Pkcs12Archive::from_pkcs12(file, passwords.of_store()).map_err(|_| error)?;
    if archive.keys.is_empty() {
        // Java marks certificates as trusted, but other tools don't.
        let trusted = archive.certs.iter().map(|bag| bag.cert.as_der().to_vec()).collect();
        return Ok(Contents { own: None, trusted });
    }
    let store = KeyStore::from_pkcs12(file, passwords.of_store(), Pkcs12ImportPolicy::Strict);
    let store = store.map_err(|_| StoreError::Password)?;
    let own = store.private_key_chain().map(|(_, own)| {
        let chain = own.certs().iter().map(|certificate| certificate.as_der().to_vec());
        (own.key().as_der().to_vec(), chain.collect())
    });
    let trusted = store.entries().filter_map(|(_, entry)| match entry {
        KeyStoreEntry::Certificate(certificate) => Some(certificate.as_der().to_vec()),
        KeyStoreEntry::PrivateKeyChain(own) => own.certs().first().map(|certificate| certificate.as_der().to_vec()),
        _ => None,
    });
    Ok(Contents { own, trusted: trusted.collect() })
}

/// Decrypts any encrypted private keys in a PEM file.
fn decrypt_pem(file: &[u8], passwords: &StorePasswords) -> Result<Vec<u8>, StoreError> {
    const ENCRYPTED: &str = "ENCRYPTED PRIVATE KEY";
    const OLD: &[u8] = b"Proc-Type: 4,ENCRYPTED";
    if file.windows(OLD.len()).any(|part| part == OLD) {
        return Err(StoreError::OldKey);
    }
    if !file.windows(ENCRYPTED.len()).any(|part| part == ENCRYPTED.as_bytes()) {
        return Ok(file.to_vec());
    }
    let mut decrypted = String::new();
    for part in Pem::iter_from_buffer(file) {
        let part = part.map_err(|_| StoreError::Unknown)?;
        if part.label == ENCRYPTED {
            let key = match EncryptedPrivateKeyInfoRef::try_from(&part.contents[..]) {
                Ok(key) => key.decrypt(passwords.of_key()).ok().map(|key| key.as_bytes().to_vec()),
                Err(_) => old_key::decrypt(&part.contents, passwords.of_key()),
            };
            decrypted += &der_to_pem("PRIVATE KEY", &key.ok_or(StoreError::KeyPassword)?);
        } else {
            decrypted += &der_to_pem(&part.label, &part.contents);
        }
    }
    Ok(decrypted.into())
}

pub(crate) fn der_to_pem(label: &str, der: &[u8]) -> String {
    pem(label, &STANDARD.encode(der))
}

fn pem(label: &str, base64: &str) -> String {
    let lines = base64.as_bytes().chunks(64).map(|line| String::from_utf8_lossy(line) + "\n");
    format!("-----BEGIN {label}-----\n{}-----END {label}-----\n", lines.collect::<String>())
}
