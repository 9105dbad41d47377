//! The login of a client by SASL.

use std::fmt;

use bytes::Bytes;
use model::{ErrorCode, Random, SystemRandom};
use security::{Scram, ScramClient, plain_message};
use wire::StrBytes;
use wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};

use crate::ClientError;
use crate::connection::Connection;

/// A user with its password, or a delegation token.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// The user's name, or the token's id.
    pub user: String,
    /// The password, or the token's HMAC.
    pub password: String,
    /// The SASL mechanism: `SCRAM-SHA-512`, `SCRAM-SHA-256` or `PLAIN`.
    pub mechanism: String,
    /// True for a delegation token (KIP-48). Only SCRAM has them.
    pub by_token: bool,
}

/// Prints no password.
impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.user, self.mechanism)
    }
}

impl Connection {
    /// Logs in. The broker accepts no other request until then.
    pub(crate) async fn log_in(&self, login: &Login) -> Result<(), ClientError> {
        let what = || format!("authenticating as '{}'", login.user);
        let handshake = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_string(login.mechanism.clone()));
        let answer = self.call(&handshake).await?;
        let reason = match ErrorCode::from_code(answer.error_code) {
            ErrorCode::UnsupportedSaslMechanism => {
                let known: Vec<&str> = answer.mechanisms.iter().map(|name| name.as_str()).collect();
                Some(format!("the broker supports {}, not {}", known.join(" and "), login.mechanism))
            }
            ErrorCode::IllegalSaslState => {
                Some("this listener has no authentication; connect without a user".to_owned())
            }
            _ => None,
        };
        ClientError::check(answer.error_code, what, reason.map(StrBytes::from_string).as_ref())?;
        let Some(mechanism) = Scram::from_name(&login.mechanism) else {
            return self.authenticate(login, plain_message(&login.user, &login.password)).await.map(drop);
        };
        let invalid = |reason: security::LoginError| ClientError::Invalid(format!("{} failed: {reason}", what()));
        let nonce = SystemRandom.bytes();
        let (mut client, first) = if login.by_token {
            ScramClient::begin_by_token(mechanism, &login.user, &nonce)
        } else {
            ScramClient::begin(mechanism, &login.user, &nonce)
        };
        let challenge = self.authenticate(login, first).await?;
        let proof = client.answer(&login.password, &challenge).map_err(invalid)?;
        client.finish(&self.authenticate(login, proof).await?).map_err(invalid)
    }

    /// Sends a message of the SASL mechanism, and returns the broker's message.
    async fn authenticate(&self, login: &Login, message: Vec<u8>) -> Result<Bytes, ClientError> {
        let answer = self.call(&SaslAuthenticateRequest::default().with_auth_bytes(message.into())).await?;
        let what = || format!("authenticating as '{}'", login.user);
        ClientError::check(answer.error_code, what, None)?;
        Ok(answer.auth_bytes)
    }

    /// Returns true if the broker requires a login. The check starts a SASL handshake, so the connection can't be used
    /// afterwards.
    pub(crate) async fn wants_login(&self) -> bool {
        let handshake = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str("PLAIN"));
        let answer = self.call(&handshake).await;
        answer.is_ok_and(|answer| answer.error_code != ErrorCode::IllegalSaslState.code())
    }
}
