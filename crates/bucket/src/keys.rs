//! The user's keys for a bucket, and the key of each object that follows from them.

use ring::aead::{AES_256_GCM, LessSafeKey, UnboundKey};
use ring::hmac::{self, HMAC_SHA256};

/// The least number of characters in a key. A key is not stretched as a password would be, so it must be long.
const LEAST_KEY_CHARS: usize = 32;

/// The bytes that tell one key from another. They reveal nothing of the key.
pub(crate) type KeyId = [u8; 4];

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
    /// Reads a file with one key in each line. Empty lines and comments with `#` are left out.
    ///
    /// # Errors
    /// The reason and the remedy, without any key.
    pub fn parse(file: &[u8]) -> Result<Keys, String> {
        let refused = |why: &str| format!("{why}; make a key with `openssl rand -base64 32`");
        let text = str::from_utf8(file).ok().filter(|text| !text.contains('\0'));
        let text = text.ok_or_else(|| refused("it is not text in UTF-8"))?;
        let mut keys = Vec::new();
        for (line, number) in text.trim_start_matches('\u{feff}').lines().map(str::trim).zip(1..) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            // The first line of a file in PEM is the same for everybody.
            if line.starts_with("-----") {
                return Err(refused("it has a certificate or a key for TLS"));
            }
            if line.chars().count() < LEAST_KEY_CHARS {
                return Err(refused(&format!("line {number} has fewer than {LEAST_KEY_CHARS} characters")));
            }
            keys.push(Key::new(line));
        }
        if keys.is_empty() { Err(refused("it has no key")) } else { Ok(Keys(keys)) }
    }

    /// Returns the key for new objects.
    pub(crate) fn current(&self) -> Option<&Key> {
        self.0.first()
    }

    pub(crate) fn with_id(&self, id: &[u8]) -> Option<&Key> {
        self.0.iter().find(|key| key.id == id)
    }
}

impl Key {
    fn new(line: &str) -> Key {
        let secret = hmac::Key::new(HMAC_SHA256, line.as_bytes());
        let mut id = KeyId::default();
        id.copy_from_slice(&hmac::sign(&secret, b"id").as_ref()[..size_of::<KeyId>()]);
        Key { id, secret }
    }

    /// Returns the key of one object. So an object can't be read under another name, and no key encrypts more than one.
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
        assert_ne!(id(&KEY.replace('m', "n")), id(KEY));
    }

    #[test]
    fn a_file_without_a_good_key_is_refused_and_not_quoted() {
        let utf16: Vec<u8> = KEY.bytes().flat_map(|byte| [byte, 0]).collect();
        let pem = format!("-----BEGIN ENCRYPTED PRIVATE KEY-----\n{KEY}");
        let files: [(&[u8], &str); 5] = [
            (b"# none yet\n", "no key"),
            (b"\nhunter2\n", "line 2 has fewer"),
            (&[0xff; 32], "not text"),
            (&utf16, "not text"),
            (pem.as_bytes(), "for TLS"),
        ];
        for (file, reason) in files {
            let why = Keys::parse(file).err().unwrap();
            assert!(why.contains(reason) && why.contains("openssl rand"), "{why}");
            assert!(!why.contains("hunter2") && !why.contains(KEY), "{why}");
        }
    }
}
