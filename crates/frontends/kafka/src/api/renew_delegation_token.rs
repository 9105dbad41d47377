//! RenewDelegationToken (key 39), versions 1 and 2 (KIP-48).
//!
//! The versions differ only in their encoding.

use wire::messages::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::tokens::code_and_time;

/// The service checks if the token is the client's own.
pub(crate) fn guard(_: &mut RenewDelegationTokenRequest, _: &Access) -> Guard<RenewDelegationTokenResponse> {
    Guard::Pass
}

/// Lets a token expire later, but not after its end.
pub(crate) async fn handle(
    context: Context,
    request: RenewDelegationTokenRequest,
) -> Result<RenewDelegationTokenResponse, Close> {
    let changed = context.broker.metadata.renew_token(context.client(), &request.hmac, request.renew_period_ms).await?;
    let (code, expires_ms) = code_and_time(changed);
    Ok(RenewDelegationTokenResponse::default().with_error_code(code).with_expiry_timestamp_ms(expires_ms))
}
