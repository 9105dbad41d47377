//! SCRAM (RFC 5802, RFC 7677): the client proves that it knows the password without sending it.
//!
//! ```text
//! client: n,,n=shop,r=<its nonce>
//! server: r=<both nonces>,s=<salt>,i=<iterations>
//! client: c=biws,r=<both nonces>,p=<proof>
//! server: v=<proof of its own>
//! ```

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use subtle::ConstantTimeEq;

use super::{Credential, LoginError, Scram};

/// The maximum message size. User names are short, and everything else has a fixed length.
const MAX_MESSAGE_BYTES: usize = 4096;

/// The broker's side of a SCRAM exchange, after it has sent its challenge. It accepts only one response, which prevents
/// replays.
pub struct ScramServer {
    pub(super) mechanism: Scram,
    pub(super) user: String,
    pub(super) credential: Credential,
    /// The client's first message without its header.
    pub(super) client_first: String,
    pub(super) client_nonce: String,
    /// The header of the client's first message, which the client must repeat.
    pub(super) header: String,
    /// The broker's first message.
    pub(super) challenge: String,
    /// The client's nonce, followed by the broker's.
    pub(super) nonce: String,
    /// True if `user` is the id of a delegation token.
    pub(super) by_token: bool,
}

impl ScramServer {
    /// Parses the client's first message, and returns the challenge. `nonce` must be freshly generated random bytes.
    ///
    /// `find` returns the credential of a user, or of a delegation token if its second argument is true. For an unknown
    /// name it must return [`Credential::of_nobody`], so that the client can't find out which users exist.
    pub fn begin(
        mechanism: Scram,
        message: &[u8],
        nonce: &[u8],
        find: impl FnOnce(&str, bool) -> Credential,
    ) -> Result<(ScramServer, Vec<u8>), LoginError> {
        let malformed = || LoginError::Malformed("first message of SCRAM");
        let text = text(message).ok_or_else(malformed)?;
        let mut header = text.splitn(3, ',');
        let (binding, acts_as, rest) = (header.next(), header.next(), header.next());
        let (Some(binding), Some(acts_as), Some(rest)) = (binding, acts_as, rest) else { return Err(malformed()) };
        match binding {
            "n" | "y" => {}
            _ => return Err(LoginError::Unsupported("channel binding")),
        }
        let mut fields = rest.split(',');
        let user =
            fields.next().and_then(|field| field.strip_prefix("n=")).and_then(unescaped).ok_or_else(malformed)?;
        let client_nonce = fields.next().and_then(|field| field.strip_prefix("r=")).ok_or_else(malformed)?;
        if client_nonce.is_empty() || user.is_empty() {
            return Err(malformed());
        }
        if !acts_as.is_empty() && acts_as.strip_prefix("a=").and_then(unescaped).as_deref() != Some(&user) {
            return Err(LoginError::Unsupported("a login on behalf of another user"));
        }
        let by_token = fields.any(|field| field == "tokenauth=true");
        let credential = find(&user, by_token);
        let nonce = format!("{client_nonce}{}", STANDARD.encode(nonce));
        let challenge = format!("r={nonce},s={},i={}", STANDARD.encode(&credential.salt), credential.iterations);
        let answer = challenge.clone().into_bytes();
        let server = ScramServer {
            mechanism,
            user,
            credential,
            client_first: rest.to_owned(),
            client_nonce: client_nonce.to_owned(),
            header: text[..text.len() - rest.len()].to_owned(),
            challenge,
            nonce,
            by_token,
        };
        Ok((server, answer))
    }

    /// Returns true if the client authenticates with a delegation token. The user name is then the token's id.
    pub fn is_by_token(&self) -> bool {
        self.by_token
    }

    /// Checks the client's proof. Returns the user, and the broker's own proof.
    pub fn finish(self, message: &[u8]) -> Result<(String, Vec<u8>), LoginError> {
        let malformed = || LoginError::Malformed("last message of SCRAM");
        let text = text(message).ok_or_else(malformed)?;
        let (without_proof, proof) = text.rsplit_once(",p=").ok_or_else(malformed)?;
        let proof = STANDARD.decode(proof).map_err(|_| malformed())?;
        let mut fields = without_proof.split(',');
        let header = fields.next().and_then(|field| field.strip_prefix("c=")).ok_or_else(malformed)?;
        let nonce = fields.next().and_then(|field| field.strip_prefix("r=")).ok_or_else(malformed)?;
        // librdkafka before 2.6.1 sends its own nonce twice. Its response is still bound to this challenge.
        let is_own_nonce_doubled = nonce.strip_prefix(&self.client_nonce) == Some(&self.nonce);
        if !(nonce == self.nonce || is_own_nonce_doubled) || header != STANDARD.encode(&self.header) {
            return Err(LoginError::OtherChallenge);
        }
        let signed = format!("{},{},{without_proof}", self.client_first, self.challenge);
        let client_key = xor(&proof, &self.mechanism.sign(&self.credential.stored_key, signed.as_bytes()));
        let is_known: bool = self.mechanism.hash(&client_key).ct_eq(&self.credential.stored_key).into();
        // `xor` truncates a proof that is too long, so the length must be checked, too.
        if !is_known || proof.len() != self.mechanism.hash_bytes() {
            return Err(LoginError::Rejected(self.user));
        }
        let own = self.mechanism.sign(&self.credential.server_key, signed.as_bytes());
        Ok((self.user, format!("v={}", STANDARD.encode(own)).into_bytes()))
    }
}

/// The client's side of a SCRAM exchange.
pub struct ScramClient {
    mechanism: Scram,
    user: String,
    nonce: String,
    /// The SCRAM extension appended to the first message.
    extension: &'static str,
    /// The expected server signature, set once the client has sent its proof.
    expected: Option<Vec<u8>>,
}

impl ScramClient {
    /// Starts an exchange, and also returns the first message. `nonce` must be freshly generated random bytes.
    pub fn begin(mechanism: Scram, user: &str, nonce: &[u8]) -> (ScramClient, Vec<u8>) {
        ScramClient::begin_with(mechanism, user, nonce, "")
    }

    /// Starts an exchange that authenticates with the delegation token with this id.
    pub fn begin_by_token(mechanism: Scram, id: &str, nonce: &[u8]) -> (ScramClient, Vec<u8>) {
        ScramClient::begin_with(mechanism, id, nonce, ",tokenauth=true")
    }

    fn begin_with(mechanism: Scram, user: &str, nonce: &[u8], extension: &'static str) -> (ScramClient, Vec<u8>) {
        let nonce = STANDARD.encode(nonce);
        let client = ScramClient { mechanism, user: user.to_owned(), nonce, extension, expected: None };
        let first = format!("n,,{}", client.first());
        (client, first.into_bytes())
    }

    fn first(&self) -> String {
        let user = self.user.replace('=', "=3D").replace(',', "=2C");
        format!("n={user},r={}{}", self.nonce, self.extension)
    }

    /// Responds to the broker's challenge with a proof.
    pub fn answer(&mut self, password: &str, challenge: &[u8]) -> Result<Vec<u8>, LoginError> {
        let malformed = || LoginError::Malformed("challenge of SCRAM");
        let challenge = text(challenge).ok_or_else(malformed)?;
        let mut fields = challenge.split(',');
        let mut field =
            |name: &'static str| fields.next().and_then(|field| field.strip_prefix(name)).ok_or_else(malformed);
        let (nonce, salt, iterations) = (field("r=")?, field("s=")?, field("i=")?);
        let salt = STANDARD.decode(salt).map_err(|_| malformed())?;
        let iterations: u32 = iterations.parse().map_err(|_| malformed())?;
        if !nonce.starts_with(&self.nonce) {
            return Err(LoginError::OtherChallenge);
        }
        // Without a cap, the server could keep this client busy for arbitrarily long.
        if !(1..=1_000_000).contains(&iterations) {
            return Err(LoginError::Unsupported("this number of iterations"));
        }
        let salted = self.mechanism.salted(password, &salt, iterations);
        let client_key = self.mechanism.sign(&salted, b"Client Key");
        let without_proof = format!("c=biws,r={nonce}");
        let signed = format!("{},{challenge},{without_proof}", self.first());
        let proof = xor(&client_key, &self.mechanism.sign(&self.mechanism.hash(&client_key), signed.as_bytes()));
        let server_key = self.mechanism.sign(&salted, b"Server Key");
        self.expected = Some(self.mechanism.sign(&server_key, signed.as_bytes()));
        Ok(format!("{without_proof},p={}", STANDARD.encode(proof)).into_bytes())
    }

    /// Checks the broker's proof.
    pub fn finish(self, message: &[u8]) -> Result<(), LoginError> {
        let proof =
            text(message).and_then(|text| text.strip_prefix("v=")).and_then(|proof| STANDARD.decode(proof).ok());
        let proof = proof.ok_or(LoginError::Malformed("last message of SCRAM"))?;
        match self.expected {
            Some(expected) if expected.ct_eq(&proof).into() => Ok(()),
            _ => Err(LoginError::Impostor(self.user)),
        }
    }
}

fn text(message: &[u8]) -> Option<&str> {
    std::str::from_utf8(message).ok().filter(|text| text.len() <= MAX_MESSAGE_BYTES)
}

/// Unescapes `,` and `=` in a name.
fn unescaped(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        let rest = match (part.strip_prefix("2C"), part.strip_prefix("3D")) {
            (Some(rest), _) => [",", rest],
            (_, Some(rest)) => ["=", rest],
            _ => return None,
        };
        plain += &rest.concat();
    }
    Some(plain)
}

fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    left.iter().zip(right).map(|(left, right)| left ^ right).collect()
}
