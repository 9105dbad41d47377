//! Access keys, with which clients sign requests by Amazon's Signature Version 4.
//!
//! A server needs a key's secret to check a signature, so a hash does not do. The secret is derived from the key's id and a
//! master secret instead, and is stored nowhere. The id is stored as a [`DelegationToken`] that never expires.

use ring::{digest, hmac};
use subtle::ConstantTimeEq;

use crate::delegation::DelegationToken;

/// The name of the algorithm in requests.
pub const SIGV4: &str = "AWS4-HMAC-SHA256";

/// An id has this prefix, which no other token has, then 12 random digits, and 4 that identify the master secret.
const PREFIX: &str = "TLAK";

impl DelegationToken {
    /// Returns true if this is an access key. Kafka's APIs for tokens must ignore it.
    pub fn is_access_key(&self) -> bool {
        self.id.starts_with(PREFIX)
    }
}

/// Returns the id for a new key.
pub fn access_key_id(master: &str, random: u64) -> String {
    format!("{PREFIX}{:012X}{}", random >> 16, access_key_suffix(master))
}

/// Returns the secret of a key, or `None` if the key was created with another master secret. The rule can't change.
pub fn access_key_secret(master: &str, id: &str) -> Option<String> {
    id.ends_with(&access_key_suffix(master)).then(|| hex::encode(&sign(master.as_bytes(), id)[..20]))
}

/// Returns the end of the ids of all keys with this master secret, which is not secret.
pub fn access_key_suffix(master: &str) -> String {
    hex::encode_upper(&sign(master.as_bytes(), PREFIX)[..2])
}

/// The parts of a request that a signature covers.
pub struct SignedRequest<'a> {
    /// The time, such as `20270101T120000Z`.
    pub time: &'a str,
    /// `DATE/REGION/SERVICE/aws4_request`.
    pub scope: &'a str,
    /// The canonical request without its last line, which is the hash of the body.
    pub head: &'a str,
    /// The body.
    pub body: &'a [u8],
}

impl SignedRequest<'_> {
    /// Returns the signature in hexadecimal.
    pub fn signature(&self, secret: &str) -> String {
        let SignedRequest { time, scope, head, body } = self;
        let request = sha256(format!("{head}\n{}", sha256(body)).as_bytes());
        let key = scope.split('/').fold(format!("AWS4{secret}").into_bytes(), |key, part| sign(&key, part));
        hex::encode(sign(&key, &format!("{SIGV4}\n{time}\n{scope}\n{request}")))
    }

    /// Checks a signature in constant time.
    pub fn is_signed_with(&self, secret: &str, signature: &str) -> bool {
        self.signature(secret).as_bytes().ct_eq(signature.as_bytes()).into()
    }
}

/// Returns the SHA-256 of some bytes in hexadecimal.
pub fn sha256(bytes: &[u8]) -> String {
    hex::encode(digest::digest(&digest::SHA256, bytes))
}

fn sign(key: &[u8], text: &str) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
}
