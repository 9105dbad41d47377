//! ExpireDelegationToken (key 40), versions 1 and 2 (KIP-48).
//!
//! The versions differ only in their encoding.

use model::ErrorCode;
use wire::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};

use crate::request::context::Context;
use crate::request::tokens::code_and_time;

/// The handler checks if the token is the client's own.
pub(crate) use crate::guards::guard::everybody as guard;

/// Lets a token expire after a time, or removes it at once if the time is negative.
pub(crate) async fn handle(context: Context, request: ExpireDelegationTokenRequest) -> ExpireDelegationTokenResponse {
    let (code, expires_ms) = code_and_time(expire(&context, &request).await);
    ExpireDelegationTokenResponse::default().with_error_code(code).with_expiry_timestamp_ms(expires_ms)
}

async fn expire(context: &Context, request: &ExpireDelegationTokenRequest) -> Result<i64, ErrorCode> {
    let broker = &context.broker;
    let mut token = context.client().own_token(&request.hmac).await?;
    let now_ms = broker.env.clock.now_ms();
    let id = token.id.clone();
    let (changed, remove, expires_ms) = if request.expiry_time_period_ms < 0 {
        (Vec::new(), vec![id.clone()], now_ms)
    } else if token.is_valid(now_ms) {
        token.expires_ms = token.renewed_until(now_ms, request.expiry_time_period_ms);
        let expires_ms = token.expires_ms;
        (vec![token], Vec::new(), expires_ms)
    } else {
        return Err(ErrorCode::DelegationTokenExpired);
    };
    broker.controller.change_tokens(changed, remove).await.map_err(|err| err.code())?;
    broker.spread_image().await; // the new end of the token must count on all brokers at once
    context.client().log_change(|| format!("expired delegation token {id}"));
    Ok(expires_ms)
}
