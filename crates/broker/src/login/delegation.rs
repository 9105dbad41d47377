//! Delegation tokens (KIP-48): the code that the token APIs share, and the removal of expired tokens.

use std::sync::Arc;
use std::time::Duration;

use model::ErrorCode;
use security::{ANONYMOUS, DelegationToken, is_signature};
use tokio::time::sleep;

use crate::broker::Broker;
use crate::request::context::Context;

/// The timestamp in a response with an error.
pub(crate) const NO_TIME: i64 = -1;

impl Context {
    /// Returns the client's principal.
    pub(crate) fn principal(&self) -> &str {
        self.peer.principal.as_deref().unwrap_or(ANONYMOUS)
    }

    /// Returns the secret that signs tokens, or an error if the client may not use the token APIs. The client must have
    /// logged in with its own password or certificate: a token must not be able to create other tokens.
    pub(crate) fn token_secret(&self) -> Result<String, ErrorCode> {
        if self.peer.principal.is_none() || self.peer.is_by_token {
            return Err(ErrorCode::DelegationTokenRequestNotAllowed);
        }
        let secret = self.broker.config().delegation_token_secret_key().map(str::to_owned);
        secret.ok_or(ErrorCode::DelegationTokenAuthDisabled)
    }

    /// Returns the token with this signature, if the client may change it.
    pub(crate) async fn own_token(&self, signature: &[u8]) -> Result<DelegationToken, ErrorCode> {
        let secret = self.token_secret()?;
        let signature = signature.to_vec();
        // This broker may not have heard of a new token yet.
        self.broker.controller.refresh().await.map_err(|err| err.code())?;
        let image = self.broker.image();
        let find = move || image.tokens().find(|token| is_signature(&secret, &token.id, &signature)).cloned();
        let token = self.broker.env.blocking(find).await.ok_or(ErrorCode::DelegationTokenNotFound)?;
        if token.may_be_renewed_by(self.principal()) {
            Ok(Arc::unwrap_or_clone(token))
        } else {
            Err(ErrorCode::DelegationTokenOwnerMismatch)
        }
    }
}

/// Returns the error code and the timestamp for the response to a request that changes a token's expiry time. Errors
/// match Kafka: the timestamp is -1 where Kafka's broker rejects the request, and 0 where its controller does.
pub(crate) fn code_and_time(changed: Result<i64, ErrorCode>) -> (i16, i64) {
    match changed {
        Ok(expires_ms) => (ErrorCode::None.code(), expires_ms),
        Err(error @ ErrorCode::DelegationTokenRequestNotAllowed) => (error.code(), NO_TIME),
        Err(error) => (error.code(), 0),
    }
}

/// Returns the lifetime that a client requests, capped at `max_ms`. Returns `max_ms` if the client specifies none.
pub(crate) fn lifetime_ms(asked_ms: i64, max_ms: i64) -> i64 {
    if asked_ms > 0 { asked_ms.min(max_ms) } else { max_ms }
}

/// Splits a principal into Kafka's type and name.
pub(crate) fn parts(principal: &str) -> (&str, &str) {
    principal.split_once(':').unwrap_or(("User", principal))
}

/// Removes expired tokens while this broker leads the controller's group, until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    loop {
        let interval_ms = u64::try_from(broker.config().delegation_token_expiry_check_interval_ms()).unwrap_or(1);
        tokio::select! {
            biased;
            () = broker.stop.requested() => return,
            () = sleep(Duration::from_millis(interval_ms)) => {}
        }
        let image = broker.image();
        let now_ms = broker.env.stable_clock.now_ms();
        let expired: Vec<_> = image.tokens().filter(|token| !token.is_valid(now_ms)).map(|it| it.id.clone()).collect();
        if !expired.is_empty()
            && broker.controller.leader() == Some(broker.id())
            && let Err(err) = broker.controller.change_tokens(Vec::new(), expired).await
        {
            tracing::warn!(%err, "expired delegation tokens could not be removed");
        }
    }
}
