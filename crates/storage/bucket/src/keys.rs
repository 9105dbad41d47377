//! The user's encryption keys for a bucket, and the per-object keys that are derived from them.

use std::{fmt, io};

use ring::aead::{AES_256_GCM, LessSafeKey, UnboundKey};
use ring::hmac::{self, HMAC_SHA256};

/// The minimum number of characters in a key. A key is not stretched as a password would be, so it must be long.
const MIN_KEY_CHARS: usize = 32;

/// A short identifier of a key. It reveals nothing about the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub(crate) [u8; 4]);

impl KeyId {
    pub(crate) fn from_prefix(bytes: &[u8]) -> Option<KeyId> {
        bytes.first_chunk().copied().map(KeyId)
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", u32::from_be_bytes(self.0))
    }
}

/// The error for data that is encrypted with an unknown key. It is wrapped in a `PermissionDenied`.
#[derive(Debug)]
pub struct MissingKey(String);

impl MissingKey {
    pub(crate) fn of_bucket() -> Self {
        MissingKey("the bucket is encrypted, but no key was given".to_owned())
    }

    pub(crate) fn of_object(name: &str, id: KeyId) -> Self {
        MissingKey(format!("{name} is encrypted with the key {id}, which was not given"))
    }

    /// Returns true if an error is of this kind.
    pub fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<MissingKey>())
    }
}

impl fmt::Display for MissingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; add it to the file of remote.storage.key.file, or of --key-file for `tidelog remote`", self.0)
    }
}

impl std::error::Error for MissingKey {}

impl From<MissingKey> for io::Error {
    fn from(error: MissingKey) -> Self {
        io::Error::new(io::ErrorKind::PermissionDenied, error)
    }
}

/// The keys of a bucket. The first one encrypts, and all of them decrypt. There are none by default.
#[derive(Clone, Default)]
pub struct Keys(Vec<Key>);

/// One of the user's keys.
#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) id: KeyId,
    secret: hmac::Key,
}

impl Keys {
    /// Reads a file with one key in each line. Empty lines and comments with `#` are omitted.
    ///
    /// # Errors
    /// Returns a message with the reason and the fix. The message never quotes a key.
    pub fn parse(file: &[u8]) -> Result<Keys, String> {
        let rejected = |reason: &str| format!("{reason}; generate a key with `openssl rand -base64 32`");
        let text = text_file::decode(file).map_err(|_| rejected("it is not UTF-8 text"))?;
        let mut keys = Vec::new();
        for (line, number) in text.lines().map(str::trim).zip(1..) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            // The first line of a PEM file is the same for everyone, so it must not be used as a key.
            if line.starts_with("-----") {
                return Err(rejected("it has a TLS certificate or key"));
            }
            if line.chars().count() < MIN_KEY_CHARS {
                return Err(rejected(&format!("line {number} has fewer than {MIN_KEY_CHARS} characters")));
            }
            keys.push(Key::new(line));
        }
        if keys.is_empty() { Err(rejected("it has no key")) } else { Ok(Keys(keys)) }
    }

    /// Returns the ids of the keys, in the order of the file.
    pub fn ids(&self) -> Vec<KeyId> {
        self.0.iter().map(|key| key.id).collect()
    }

    /// Returns the key for new objects.
    pub(crate) fn current(&self) -> Option<&Key> {
        self.0.first()
    }

    pub(crate) fn with_id(&self, id: KeyId) -> Option<&Key> {
        self.0.iter().find(|key| key.id == id)
    }
}

impl Key {
    fn new(line: &str) -> Key {
        let secret = hmac::Key::new(HMAC_SHA256, line.as_bytes());
        let id = KeyId::from_prefix(hmac::sign(&secret, b"id").as_ref()).expect("SHA-256 is longer than an id");
        Key { id, secret }
    }

    /// Derives the key of one object from its name. So an object can't be read under another name, and no derived key
    /// encrypts more than one object.
    pub(crate) fn of_object(&self, name: &str) -> LessSafeKey {
        let key = hmac::sign(&self.secret, format!("object {name}").as_bytes());
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key.as_ref()).expect("SHA-256 has the length of a key"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "mJ0tQ1rXk4bW8y2vZ7cN5eH3uL6aS9dF0gP1oI2uY3w=";

    fn id(file: &str) -> KeyId {
        Keys::parse(file.as_bytes()).unwrap().current().unwrap().id
    }

    #[test]
    fn a_key_is_the_same_however_an_editor_saves_it() {
        for file in [format!("{KEY}\n"), format!("\u{feff}{KEY}\r\n"), format!("# since May\n\n  {KEY} \n\n")] {
            assert_eq!(id(&file), id(KEY), "{file:?}");
        }
        let utf16: Vec<u8> = KEY.bytes().flat_map(|byte| [byte, 0]).collect();
        assert_eq!(Keys::parse(&utf16).unwrap().ids(), [id(KEY)]);
        assert_ne!(id(&KEY.replace('m', "n")), id(KEY));
    }

    #[test]
    fn a_file_without_a_good_key_is_rejected_and_not_quoted() {
        let pem = format!("-----BEGIN ENCRYPTED PRIVATE KEY-----\n{KEY}");
        let files: [(&[u8], &str); 5] = [
            (b"# none yet\n", "no key"),
            (b"\nhunter2\n", "line 2 has fewer"),
            (&[0xff; 32], "not UTF-8"),
            (&[0; 32], "not UTF-8"),
            (pem.as_bytes(), "a TLS certificate"),
        ];
        for (file, reason) in files {
            let cause = Keys::parse(file).err().unwrap();
            assert!(cause.contains(reason) && cause.contains("openssl rand"), "{cause}");
            assert!(!cause.contains("hunter2") && !cause.contains(KEY), "{cause}");
        }
    }
}
