//! Delegation tokens (KIP-48): short-lived credentials that a user creates for others, such as a job's workers.
//!
//! A token's password is an HMAC of its id, so every broker with the same secret can compute it, and none stores it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde::{Deserialize, Serialize};

/// A Tidelog-specific tagged field of the AlterUserScramCredentials request. If it is present, deleted users also lose
/// their delegation tokens. Otherwise the tokens remain, as in Kafka, where a user may also authenticate without a
/// password.
pub const ENDS_TOKENS: i32 = 7401;

/// A delegation token. Principals have the form `User:shop`, and times are milliseconds since the Unix epoch. The field
/// names are part of the cluster image format.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DelegationToken {
    /// The token's id, which clients authenticate with.
    pub id: String,
    /// The principal that clients using the token act as.
    pub owner: String,
    /// The user who created the token.
    pub requester: String,
    /// The users who may renew the token, besides its owner.
    pub renewers: Vec<String>,
    /// The time at which the token was created.
    pub issued_ms: i64,
    /// The time at which the token expires, unless it is renewed.
    pub expires_ms: i64,
    /// The time after which the token can't be renewed.
    pub ends_ms: i64,
}

impl DelegationToken {
    /// Returns true if the token is valid at this time.
    pub fn is_valid(&self, now_ms: i64) -> bool {
        now_ms <= self.expires_ms && now_ms <= self.ends_ms
    }

    /// Returns true if a user may renew or expire the token: only its owner and the renewers may. A user who requested
    /// it on behalf of someone else may not.
    pub fn may_be_renewed_by(&self, principal: &str) -> bool {
        std::iter::once(&self.owner).chain(&self.renewers).any(|user| user == principal)
    }

    /// Returns true if a user may see the token: its owner, its requester, and the renewers.
    pub fn belongs_to(&self, principal: &str) -> bool {
        [&self.owner, &self.requester].into_iter().chain(&self.renewers).any(|user| user == principal)
    }

    /// Returns the token's new expiry time if it is renewed now for `lifetime_ms`.
    pub fn renewed_until(&self, now_ms: i64, lifetime_ms: i64) -> i64 {
        now_ms.saturating_add(lifetime_ms).min(self.ends_ms)
    }
}

/// Signs the id of a token with the secret of the cluster (`delegation.token.secret.key`). All brokers must compute the
/// same signature, so the algorithm can't change.
pub fn sign_token(secret: &str, id: &str) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA512, secret.as_bytes()), id.as_bytes()).as_ref().to_vec()
}

/// Verifies a token's signature in constant time.
pub fn is_signature(secret: &str, id: &str, signature: &[u8]) -> bool {
    hmac::verify(&hmac::Key::new(hmac::HMAC_SHA512, secret.as_bytes()), id.as_bytes(), signature).is_ok()
}

/// Returns the password that clients use to authenticate with a token.
pub fn token_password(secret: &str, id: &str) -> String {
    STANDARD.encode(sign_token(secret, id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_lives_until_it_expires_and_is_renewed_up_to_its_end() {
        let token = DelegationToken {
            id: "t".into(),
            owner: "User:shop".into(),
            requester: "User:admin".into(),
            renewers: vec!["User:cook".into()],
            issued_ms: 0,
            expires_ms: 100,
            ends_ms: 1000,
        };
        assert!(token.is_valid(100) && !token.is_valid(101));
        assert_eq!((token.renewed_until(50, 100), token.renewed_until(950, 100)), (150, 1000));
        assert!(["User:shop", "User:cook", "User:admin"].iter().all(|user| token.belongs_to(user)));
        assert!(!token.belongs_to("User:other"));
        let may_renew = ["User:shop", "User:cook", "User:admin"].map(|user| token.may_be_renewed_by(user));
        assert_eq!(may_renew, [true, true, false]);
        let signature = sign_token("secret", "t");
        assert!(is_signature("secret", "t", &signature) && !is_signature("other", "t", &signature));
    }
}
