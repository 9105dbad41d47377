//! The login of a client by SASL.

use std::fmt;
use std::time::Duration;

use futures::future::BoxFuture;
use model::{ErrorCode, Random, SystemRandom};
use security::{Scram, ScramClient, plain_message};
use wire::StrBytes;
use wire::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest};

use crate::ClientError;
use crate::connection::Connection;

/// A user with its password, or a delegation token.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// The user's name, or the token's id.
    pub user: String,
    /// The password, or the token's HMAC.
    pub password: String,
    /// The SASL mechanism: `SCRAM-SHA-512`, `SCRAM-SHA-256` or `PLAIN`. `OAUTHBEARER` needs a [`TokenSource`].
    pub mechanism: String,
    /// True for a delegation token (KIP-48). Only SCRAM has them.
    pub by_token: bool,
}

/// The text with which Amazon MSK rejects a login that a retry may get through. Its error code is that of wrong credentials.
const CONNECTION_RATE_LIMIT: &str = "Too many connects";

/// An origin of the tokens for OAUTHBEARER.
pub trait TokenSource: fmt::Debug + Send + Sync {
    /// Returns the first SASL message, with a current token. The error has the cause and the fix.
    fn first_message(&self) -> BoxFuture<'_, Result<Vec<u8>, String>>;
}

/// Prints no password.
impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.user, self.mechanism)
    }
}

impl Connection {
    /// Logs in. The broker accepts no other request until then. Returns the login's lifetime, if it has one.
    pub(crate) async fn log_in(
        &self,
        login: &Login,
        tokens: Option<&dyn TokenSource>,
    ) -> Result<Option<Duration>, ClientError> {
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
        if let Some(tokens) = tokens {
            let message = tokens.first_message().await.map_err(ClientError::NoToken)?;
            let response = self.authenticate(login, message).await?;
            // A broker rejects a token with a challenge (RFC 7628).
            if !response.auth_bytes.is_empty() {
                return Err(ClientError::NoToken(
                    "the broker rejects the token; check the identity, and that the listener accepts tokens of this kind".into(),
                ));
            }
            return Ok(lifetime(response));
        }
        let Some(mechanism) = Scram::from_name(&login.mechanism) else {
            return self.authenticate(login, plain_message(&login.user, &login.password)).await.map(lifetime);
        };
        let invalid = |reason: security::LoginError| ClientError::Invalid(format!("{} failed: {reason}", what()));
        let nonce = SystemRandom.bytes();
        let (mut client, first) = if login.by_token {
            ScramClient::begin_by_token(mechanism, &login.user, &nonce)
        } else {
            ScramClient::begin(mechanism, &login.user, &nonce)
        };
        let challenge = self.authenticate(login, first).await?;
        let proof = client.answer(&login.password, &challenge.auth_bytes).map_err(invalid)?;
        let last = self.authenticate(login, proof).await?;
        client.finish(&last.auth_bytes).map_err(invalid)?;
        Ok(lifetime(last))
    }

    /// Sends a message of the SASL mechanism, and returns the broker's response.
    async fn authenticate(&self, login: &Login, message: Vec<u8>) -> Result<SaslAuthenticateResponse, ClientError> {
        let request = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
        let answer = self.call(&request).await?;
        let what = || format!("authenticating as '{}'", login.user);
        let reason = answer.error_message.as_ref();
        if answer.error_code != 0 && reason.is_some_and(|reason| reason.contains(CONNECTION_RATE_LIMIT)) {
            let reason = "the broker limits the rate of new connections".to_owned();
            return Err(ClientError::Lost { address: self.address().clone(), reason });
        }
        // A password is wrong or right, but a token may be rejected for many reasons. A broker's plugin could quote it.
        let sent = String::from_utf8_lossy(&request.auth_bytes);
        let token = sent.split('\x01').find_map(|field| field.strip_prefix("auth=Bearer "));
        let reason = reason.filter(|reason| token.is_some_and(|token| !reason.contains(token)));
        ClientError::check(answer.error_code, what, reason)?;
        Ok(answer)
    }

    /// Returns true if the broker requires a login. The check starts a SASL handshake, so the connection can't be used
    /// afterwards.
    pub(crate) async fn wants_login(&self) -> bool {
        let handshake = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str("PLAIN"));
        let answer = self.call(&handshake).await;
        answer.is_ok_and(|answer| answer.error_code != ErrorCode::IllegalSaslState.code())
    }
}

fn lifetime(last: SaslAuthenticateResponse) -> Option<Duration> {
    u64::try_from(last.session_lifetime_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis)
}
