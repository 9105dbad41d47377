//! The public keys (JWKS, RFC 7517) of an issuer of JWTs, for SASL/OAUTHBEARER.
//!
//! An attacker controls the token, including its `alg` header, so the key type decides which algorithms are allowed.
//! Never add HS256 or `none`: with HS256, anyone could sign using the public key.

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use p521::ecdsa::Signature;
use ring::digest::SHA512;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde::Deserialize;

use super::TokenError;
use crate::tls::is_signed_on_p521;

/// The maximum number of keys that are kept. Further ones are ignored. Issuers have a few at a time.
const MAX_KEYS: usize = 1000;

/// The Base64 encoding of key parameters. Some issuers add padding, which Kafka also accepts.
const NUMBERS: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The public keys of an issuer.
#[derive(Clone, Debug, Default)]
pub struct TokenKeys {
    keys: Vec<Key>,
}

/// The reason why a set of keys can't be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidKeys {
    /// The input is not a JWKS. The error doesn't quote it, since it may be a private key.
    #[error("it is not a JSON Web Key Set: see line {line}, column {column}")]
    Format {
        /// The line of the error, starting at 1.
        line: usize,
        /// The column of the error.
        column: usize,
    },
    /// The set has no key for signatures.
    #[error("it has no key that can check a signature")]
    Empty,
}

#[derive(Clone, Debug)]
struct Key {
    id: Option<String>,
    /// The only algorithm allowed for this key, if the JWKS specifies one.
    algorithm: Option<String>,
    public: PublicKey,
}

#[derive(Clone, Debug)]
enum PublicKey {
    Rsa {
        n: Vec<u8>,
        e: Vec<u8>,
    },
    EllipticCurve {
        /// The name of the curve, as in the set: `P-256`, for example.
        curve: String,
        point: Vec<u8>,
    },
}

#[derive(Deserialize)]
struct JsonKeys {
    /// Each entry is parsed separately, so that an unknown one does not spoil the set (RFC 7517, section 5).
    keys: Vec<serde_json::Value>,
}

#[derive(Deserialize)]
struct JsonKey {
    kty: String,
    kid: Option<String>,
    alg: Option<String>,
    #[serde(rename = "use")]
    purpose: Option<String>,
    crv: Option<String>,
    n: Option<String>,
    e: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

impl TokenKeys {
    /// Parses a JWKS. Skips keys that are not for signing, have an unknown type, or are malformed.
    pub fn read(json: &[u8]) -> Result<TokenKeys, InvalidKeys> {
        let all: JsonKeys = serde_json::from_slice(&text_file::to_utf8(json))
            .map_err(|err| InvalidKeys::Format { line: err.line(), column: err.column() })?;
        let entries = all.keys.into_iter().filter_map(|entry| serde_json::from_value(entry).ok());
        let keys: Vec<Key> = entries.filter_map(JsonKey::into_signature_key).take(MAX_KEYS).collect();
        if keys.is_empty() { Err(InvalidKeys::Empty) } else { Ok(TokenKeys { keys }) }
    }

    /// Verifies a signature with the key that has this id, or with any key if the token has no key id. After
    /// [`TokenError::UnknownKey`], the caller reloads the JWKS.
    pub(super) fn verify(
        &self,
        algorithm: &str,
        id: Option<&str>,
        signed: &[u8],
        signature: &[u8],
    ) -> Result<(), TokenError> {
        let may_verify = |key: &&Key| {
            (id.is_none() || key.id.as_deref() == id)
                && key.algorithm.as_deref().is_none_or(|only| only == algorithm)
                && key.public.is_for(algorithm)
        };
        let mut candidates = self.keys.iter().filter(may_verify).peekable();
        if candidates.peek().is_none() {
            // The id comes from the client, and is logged.
            return Err(TokenError::UnknownKey(id.unwrap_or_default().chars().take(100).collect()));
        }
        if candidates.any(|key| key.public.verifies(algorithm, signed, signature)) {
            Ok(())
        } else {
            Err(TokenError::Signature)
        }
    }
}

impl JsonKey {
    fn into_signature_key(self) -> Option<Key> {
        // Some issuers add a leading zero byte to a number, and others strip its leading zeros.
        let bytes = |text: &Option<String>| {
            let number = NUMBERS.decode(text.as_ref()?).ok()?;
            Some(number[number.iter().position(|byte| *byte != 0).unwrap_or(number.len())..].to_vec())
        };
        if self.purpose.as_ref().is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let public = match self.kty.as_str() {
            "RSA" => PublicKey::Rsa { n: bytes(&self.n)?, e: bytes(&self.e)? },
            "EC" => {
                const UNCOMPRESSED: u8 = 4; // SEC 1: both coordinates follow
                let curve = self.crv?;
                let length = coordinate_bytes(&curve)?;
                let padded = |number: Vec<u8>| Some([vec![0; length.checked_sub(number.len())?], number].concat());
                let point = [vec![UNCOMPRESSED], padded(bytes(&self.x)?)?, padded(bytes(&self.y)?)?].concat();
                PublicKey::EllipticCurve { curve, point }
            }
            "OKP" => PublicKey::EllipticCurve { curve: self.crv?, point: NUMBERS.decode(self.x?).ok()? },
            _ => return None,
        };
        Some(Key { id: self.kid, algorithm: self.alg, public })
    }
}

impl PublicKey {
    /// Returns true if the algorithm is valid for this key type.
    fn is_for(&self, algorithm: &str) -> bool {
        match self {
            PublicKey::Rsa { .. } => rsa_algorithm(algorithm).is_some(),
            PublicKey::EllipticCurve { curve, .. } => {
                is_p521(curve, algorithm) || curve_algorithm(curve, algorithm).is_some()
            }
        }
    }

    fn verifies(&self, algorithm: &str, signed: &[u8], signature: &[u8]) -> bool {
        match self {
            PublicKey::Rsa { n, e } => rsa_algorithm(algorithm)
                .is_some_and(|algorithm| RsaPublicKeyComponents { n, e }.verify(algorithm, signed, signature).is_ok()),
            PublicKey::EllipticCurve { curve, point } if is_p521(curve, algorithm) => {
                Signature::from_slice(signature).is_ok_and(|it| is_signed_on_p521(&SHA512, point, signed, &it))
            }
            PublicKey::EllipticCurve { curve, point } => curve_algorithm(curve, algorithm)
                .is_some_and(|algorithm| UnparsedPublicKey::new(algorithm, point).verify(signed, signature).is_ok()),
        }
    }
}

fn rsa_algorithm(algorithm: &str) -> Option<&'static RsaParameters> {
    Some(match algorithm {
        "RS256" => &signature::RSA_PKCS1_2048_8192_SHA256,
        "RS384" => &signature::RSA_PKCS1_2048_8192_SHA384,
        "RS512" => &signature::RSA_PKCS1_2048_8192_SHA512,
        "PS256" => &signature::RSA_PSS_2048_8192_SHA256,
        "PS384" => &signature::RSA_PSS_2048_8192_SHA384,
        "PS512" => &signature::RSA_PSS_2048_8192_SHA512,
        _ => return None,
    })
}

/// Returns the length of each coordinate of a point.
fn coordinate_bytes(curve: &str) -> Option<usize> {
    Some(match curve {
        "P-256" => 32,
        "P-384" => 48,
        "P-521" => 66,
        _ => return None,
    })
}

fn is_p521(curve: &str, algorithm: &str) -> bool {
    (curve, algorithm) == ("P-521", "ES512")
}

/// Returns the algorithm if it is valid for this curve. `ring` doesn't support P-521.
fn curve_algorithm(curve: &str, algorithm: &str) -> Option<&'static dyn VerificationAlgorithm> {
    Some(match (curve, algorithm) {
        ("P-256", "ES256") => &signature::ECDSA_P256_SHA256_FIXED,
        ("P-384", "ES384") => &signature::ECDSA_P384_SHA384_FIXED,
        ("Ed25519", "EdDSA" | "Ed25519") => &signature::ED25519,
        _ => return None,
    })
}
