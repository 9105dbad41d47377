//! SaslAuthenticate (key 36), versions 0 to 2, from a client that has logged in already, or need not. Logins themselves
//! are in [`crate::connection::login`].
//!
//! | version | change |
//! |---|---|
//! | 1 | the response says how long the login is valid (KIP-368) |

use model::ErrorCode;
use wire::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};

use crate::request::context::Context;
use crate::request::text::text;

pub(crate) use crate::guards::guard::everybody as guard;

/// Rejects the login.
pub(crate) async fn handle(_: Context, _: SaslAuthenticateRequest) -> SaslAuthenticateResponse {
    SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::IllegalSaslState.code())
        .with_error_message(Some(text("SaslAuthenticate request received after successful authentication")))
}
