//! Delegation tokens (KIP-48): the checks of their owners, and the removal of expired tokens.

use std::sync::Arc;
use std::time::Duration;

use model::ErrorCode;
use security::{DelegationToken, is_signature};

use crate::permissions::Client;
use crate::service::AccessControl;

impl Client<'_> {
    /// Returns the secret that signs tokens, or an error if the client may not use the token APIs. The client must have
    /// logged in with its own password or certificate: a token must not be able to create other tokens.
    pub fn token_secret(&self) -> Result<String, ErrorCode> {
        if self.peer.principal.is_none() || self.peer.is_by_token {
            return Err(ErrorCode::DelegationTokenRequestNotAllowed);
        }
        let secret = self.access.config().delegation_token_secret_key().map(str::to_owned);
        secret.ok_or(ErrorCode::DelegationTokenAuthDisabled)
    }

    /// Returns the token with this signature, if the client may change it.
    pub async fn own_token(&self, signature: &[u8]) -> Result<DelegationToken, ErrorCode> {
        let secret = self.token_secret()?;
        let signature = signature.to_vec();
        // This broker may not have heard of a new token yet.
        self.access.controller.refresh().await.map_err(|err| err.code())?;
        let image = self.access.image();
        let find = move || image.tokens().find(|token| is_signature(&secret, &token.id, &signature)).cloned();
        let token = self.access.env.blocking(find).await.ok_or(ErrorCode::DelegationTokenNotFound)?;
        if token.may_be_renewed_by(self.peer.principal()) {
            Ok(Arc::unwrap_or_clone(token))
        } else {
            Err(ErrorCode::DelegationTokenOwnerMismatch)
        }
    }
}

/// Removes expired tokens while this broker leads the controller's group, until the broker stops.
pub async fn remove_expired_tokens(service: Arc<AccessControl>) {
    loop {
        let interval_ms = u64::try_from(service.config().delegation_token_expiry_check_interval_ms()).unwrap_or(1);
        if service.stop.requested_within(Duration::from_millis(interval_ms)).await {
            return;
        }
        let image = service.image();
        let now_ms = service.env.stable_clock.now_ms();
        let expired: Vec<_> = image.tokens().filter(|token| !token.is_valid(now_ms)).map(|it| it.id.clone()).collect();
        if !expired.is_empty()
            && service.controller.leader() == Some(service.id())
            && let Err(err) = service.controller.change_tokens(Vec::new(), expired).await
        {
            tracing::warn!(%err, "expired delegation tokens could not be removed");
        }
    }
}
