//! Signed tokens (JWT, RFC 7519), as issued by OAuth and OpenID Connect providers.
//!
//! The usual JWT crates pull in a second crypto library and read the clock. So this module parses the format itself,
//! and uses `ring` for the signatures.

mod keys;
#[cfg(test)]
mod tests;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value};

pub use keys::{InvalidKeys, TokenKeys};

/// The maximum token size. Tokens from common providers are a tenth of this.
const MAX_TOKEN_BYTES: usize = 64 * 1024;

/// The rules that a token must meet.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TokenRules {
    /// The required issuer, or `None` to accept any issuer whose keys are known.
    pub issuer: Option<String>,
    /// The accepted audiences. The token must have one of them, unless the list is empty.
    pub audiences: Vec<String>,
    /// The maximum clock skew between the broker and the issuer.
    pub clock_skew_ms: i64,
    /// The claim with the user's name.
    pub name_claim: String,
}

/// A validated token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Token {
    /// The user.
    pub user: String,
    /// The time at which the token expires, in milliseconds since 1970.
    pub expires_ms: i64,
}

/// The reason why a token is not accepted.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TokenError {
    /// It is not a signed token.
    #[error("the token is malformed")]
    Malformed,
    /// No known key matches.
    #[error("no known key has signed the token (key id {0:?}); check sasl.oauthbearer.jwks.endpoint.url")]
    UnknownKey(String),
    /// The token may be valid, but the keys for checking it can't be loaded.
    #[error("the keys for checking the token can't be loaded; check sasl.oauthbearer.jwks.endpoint.url")]
    KeysUnavailable,
    /// The signature is invalid.
    #[error("the token's signature is wrong")]
    Signature,
    /// The token has expired, or is not valid yet.
    #[error("the token is expired, or not valid yet; check the clocks")]
    Time,
    /// The token has the wrong issuer.
    #[error("the token was issued by {0:?}, not by sasl.oauthbearer.expected.issuer")]
    Issuer(String),
    /// The token has the wrong audience.
    #[error("the token is not for sasl.oauthbearer.expected.audience")]
    Audience,
    /// A claim is missing.
    #[error("the token has no claim {0:?}")]
    Missing(String),
}

impl TokenRules {
    /// Validates a token at `now_ms`, in milliseconds since the Unix epoch.
    pub fn check(&self, token: &str, keys: &TokenKeys, now_ms: i64) -> Result<Token, TokenError> {
        if token.len() > MAX_TOKEN_BYTES {
            return Err(TokenError::Malformed);
        }
        let (signed, signature) = token.rsplit_once('.').ok_or(TokenError::Malformed)?;
        let (header, claims) = signed.split_once('.').ok_or(TokenError::Malformed)?;
        let header = parse_object(header)?;
        let (algorithm, key) = (text_field(&header, "alg").ok_or(TokenError::Malformed)?, text_field(&header, "kid"));
        if header.contains_key("crit") {
            return Err(TokenError::Malformed); // an extension that must be understood, and there is none here
        }
        let signature = URL_SAFE_NO_PAD.decode(signature).map_err(|_| TokenError::Malformed)?;
        keys.verify(algorithm, key, signed.as_bytes(), &signature)?;
        self.check_claims(&parse_object(claims)?, now_ms)
    }

    fn check_claims(&self, claims: &Map<String, Value>, now_ms: i64) -> Result<Token, TokenError> {
        let missing = |claim: &str| TokenError::Missing(claim.to_owned());
        let time = |claim: &str| claims.get(claim).and_then(Value::as_f64).map(|seconds| (seconds * 1000.0) as i64);
        let expires_ms = time("exp").ok_or_else(|| missing("exp"))?;
        time("iat").ok_or_else(|| missing("iat"))?; // Kafka requires it, too
        let is_early = time("nbf").is_some_and(|from| now_ms.saturating_add(self.clock_skew_ms) < from);
        if is_early || now_ms.saturating_sub(self.clock_skew_ms) >= expires_ms {
            return Err(TokenError::Time);
        }
        if let Some(expected) = &self.issuer {
            let issuer = text_field(claims, "iss").unwrap_or_default();
            if issuer != expected {
                return Err(TokenError::Issuer(issuer.to_owned()));
            }
        }
        let is_for_us = |audience: &Value| self.audiences.iter().any(|known| audience.as_str() == Some(known));
        let has_audience = match claims.get("aud") {
            Some(Value::Array(several)) => several.iter().any(is_for_us),
            Some(one) => is_for_us(one),
            None => false,
        };
        if !self.audiences.is_empty() && !has_audience {
            return Err(TokenError::Audience);
        }
        let user = text_field(claims, &self.name_claim).map(str::trim).filter(|user| !user.is_empty());
        Ok(Token { user: user.ok_or_else(|| missing(&self.name_claim))?.to_owned(), expires_ms })
    }
}

fn parse_object(part: &str) -> Result<Map<String, Value>, TokenError> {
    let text = URL_SAFE_NO_PAD.decode(part).map_err(|_| TokenError::Malformed)?;
    serde_json::from_slice(&text).map_err(|_| TokenError::Malformed)
}

fn text_field<'a>(object: &'a Map<String, Value>, name: &str) -> Option<&'a str> {
    object.get(name)?.as_str()
}
