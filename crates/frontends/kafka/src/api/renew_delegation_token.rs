//! RenewDelegationToken (key 39), versions 1 and 2 (KIP-48).
//!
//! The versions differ only in their encoding.

use model::ErrorCode;
use wire::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use crate::request::context::Context;
use crate::request::tokens::{code_and_time, lifetime_ms};

/// The handler checks if the token is the client's own.
pub(crate) use crate::guards::guard::everybody as guard;

/// Lets a token expire later, but not after its end.
pub(crate) async fn handle(context: Context, request: RenewDelegationTokenRequest) -> RenewDelegationTokenResponse {
    let (code, expires_ms) = code_and_time(renew(&context, &request).await);
    RenewDelegationTokenResponse::default().with_error_code(code).with_expiry_timestamp_ms(expires_ms)
}

async fn renew(context: &Context, request: &RenewDelegationTokenRequest) -> Result<i64, ErrorCode> {
    let broker = &context.broker;
    let mut token = context.client().own_token(&request.hmac).await?;
    let now_ms = broker.env.clock.now_ms();
    if !token.is_valid(now_ms) {
        return Err(ErrorCode::DelegationTokenExpired);
    }
    let lifetime_ms = lifetime_ms(request.renew_period_ms, broker.config().delegation_token_expiry_time_ms());
    token.expires_ms = token.renewed_until(now_ms, lifetime_ms);
    let expires_ms = token.expires_ms;
    let id = token.id.clone();
    broker.controller.change_tokens(vec![token], Vec::new()).await.map_err(|err| err.code())?;
    broker.spread_image().await; // the new end of the token must count on all brokers at once
    context.client().log_change(|| format!("renewed delegation token {id}"));
    Ok(expires_ms)
}
