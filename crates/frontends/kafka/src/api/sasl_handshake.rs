//! SaslHandshake (key 17), versions 0 and 1, from a client that has logged in already, or need not. Logins themselves
//! are in [`crate::connection::login`].
//!
//! | version | change |
//! |---|---|
//! | 1 | the messages of the login follow in SaslAuthenticate requests, no longer as bare bytes (KIP-152) |

use model::ErrorCode;
use wire::messages::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::request::context::Context;

pub(crate) use crate::guards::guard::everybody as guard;

/// Rejects the handshake.
pub(crate) async fn handle(_: Context, _: SaslHandshakeRequest) -> SaslHandshakeResponse {
    SaslHandshakeResponse::default().with_error_code(ErrorCode::IllegalSaslState.code())
}
