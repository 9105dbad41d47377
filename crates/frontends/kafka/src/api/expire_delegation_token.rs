//! ExpireDelegationToken (key 40), versions 1 and 2 (KIP-48).
//!
//! The versions differ only in their encoding.

use wire::messages::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::tokens::code_and_time;

/// The service checks if the token is the client's own.
pub(crate) fn guard(_: &mut ExpireDelegationTokenRequest, _: &Access) -> Guard<ExpireDelegationTokenResponse> {
    Guard::Pass
}

/// Lets a token expire after a time, or removes it at once if the time is negative.
pub(crate) async fn handle(
    context: Context,
    request: ExpireDelegationTokenRequest,
) -> Result<ExpireDelegationTokenResponse, Close> {
    let changed =
        context.broker.metadata.expire_token(context.client(), &request.hmac, request.expiry_time_period_ms).await?;
    let (code, expires_ms) = code_and_time(changed);
    Ok(ExpireDelegationTokenResponse::default().with_error_code(code).with_expiry_timestamp_ms(expires_ms))
}
