//! JKS, Java's legacy key store format. Java considers it obsolete, but many Kafka deployments still use it.
//!
//! ```text
//! feedfeed, version, number of entries
//!   1, name, time, private key, number of certificates, certificates
//!   2, name, time, certificate
//! SHA-1 of the password, 16 letters, and all bytes before
//! ```

use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use subtle::ConstantTimeEq;
use x509_parser::asn1_rs::{Any, FromDer, OctetString, Sequence};

use super::{Contents, StoreError, StorePasswords};

/// The tags of the two entry types.
const PRIVATE_KEY: u32 = 1;
const CERTIFICATE: u32 = 2;

/// The fixed string that Java hashes with the password.
const LETTERS: &[u8] = b"Mighty Aphrodite";

/// The unread remainder of a file.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn bytes(&mut self, count: usize) -> Result<&'a [u8], StoreError> {
        let (bytes, rest) = self.0.split_at_checked(count).ok_or(StoreError::Unknown)?;
        self.0 = rest;
        Ok(bytes)
    }

    fn number(&mut self) -> Result<u32, StoreError> {
        Ok(self.bytes(4)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    /// Reads length-prefixed bytes.
    fn sized(&mut self) -> Result<&'a [u8], StoreError> {
        let length = self.number()?;
        self.bytes(usize::try_from(length).map_err(|_| StoreError::Unknown)?)
    }

    fn skip_text(&mut self) -> Result<(), StoreError> {
        let length = self.bytes(2)?;
        self.bytes(usize::from(length[0]) << 8 | usize::from(length[1])).map(drop)
    }

    fn certificate(&mut self, version: u32) -> Result<Vec<u8>, StoreError> {
        if version > 1 {
            self.skip_text()?; // the type, always X.509
        }
        Ok(self.sized()?.to_vec())
    }
}

/// Reads a store. If `wants_key` is false, the private keys stay encrypted, so their password is not needed.
pub(super) fn read(file: &[u8], passwords: &StorePasswords, wants_key: bool) -> Result<Contents, StoreError> {
    let (bytes, check) =
        file.split_at_checked(file.len().saturating_sub(SHA1_OUTPUT_LEN)).ok_or(StoreError::Unknown)?;
    // The certificates are not encrypted, so Java reads a trust store without its password.
    let is_checked = wants_key || passwords.store.is_some();
    if is_checked && !bool::from(hash(passwords.of_store(), &[LETTERS, bytes]).ct_eq(check)) {
        return Err(StoreError::Password);
    }
    let mut rest = Reader(bytes);
    let (_, version, count) = (rest.number()?, rest.number()?, rest.number()?);
    let mut contents = Contents::default();
    for _ in 0..count {
        let kind = rest.number()?;
        rest.skip_text()?;
        rest.bytes(8)?; // the time
        match kind {
            PRIVATE_KEY => {
                let key = rest.sized()?;
                let chain: Vec<_> = (0..rest.number()?).map(|_| rest.certificate(version)).collect::<Result<_, _>>()?;
                contents.trusted.extend(chain.first().cloned());
                if contents.own.is_none() && wants_key {
                    contents.own = Some((decrypt_key(key, passwords.of_key())?, chain));
                }
            }
            CERTIFICATE => contents.trusted.push(rest.certificate(version)?),
            _ => return Err(StoreError::Unknown),
        }
    }
    Ok(contents)
}

/// Decrypts a private key. It is stored as a 20-byte salt, then the key XORed with a hash chain seeded by the salt,
/// then a hash of the key.
fn decrypt_key(key: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let corrupt = |_| StoreError::Unknown;
    let (_, parts) = Sequence::from_der(key).map_err(corrupt)?;
    let (encrypted, _algorithm) = Any::from_der(&parts.content).map_err(corrupt)?;
    let (_, encrypted) = OctetString::from_der(encrypted).map_err(corrupt)?;
    let (salt, rest) = encrypted.as_ref().split_at_checked(SHA1_OUTPUT_LEN).ok_or(StoreError::Unknown)?;
    let length = rest.len().checked_sub(SHA1_OUTPUT_LEN).ok_or(StoreError::Unknown)?;
    let (mixed, check) = rest.split_at(length);
    let (mut plain, mut mask) = (Vec::with_capacity(length), salt.to_vec());
    for part in mixed.chunks(SHA1_OUTPUT_LEN) {
        mask = hash(password, &[&mask]);
        plain.extend(part.iter().zip(&mask).map(|(mixed, mask)| mixed ^ mask));
    }
    if hash(password, &[&plain]).ct_eq(check).into() { Ok(plain) } else { Err(StoreError::KeyPassword) }
}

fn hash(password: &str, parts: &[&[u8]]) -> Vec<u8> {
    let mut hash = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    password.encode_utf16().for_each(|unit| hash.update(&unit.to_be_bytes()));
    parts.iter().for_each(|part| hash.update(part));
    hash.finish().as_ref().to_vec()
}
