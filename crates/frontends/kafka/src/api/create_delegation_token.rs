//! CreateDelegationToken (key 38), versions 1 to 3 (KIP-48).
//!
//! | version | change |
//! |---|---|
//! | 3 | a client may create a token for another user, if it has the right (KIP-373) |

use metadata::NewToken;
use wire::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::text::text;
use crate::request::tokens::{NO_TIME, parts};

/// The service checks the right to create a token for another user.
pub(crate) fn guard(_: &mut CreateDelegationTokenRequest, _: &Access) -> Guard<CreateDelegationTokenResponse> {
    Guard::Pass
}

/// The only type of principals.
const USER: &str = "User";

/// Creates a token, by which others can log in as its owner.
pub(crate) async fn handle(
    context: Context,
    request: CreateDelegationTokenRequest,
) -> Result<CreateDelegationTokenResponse, Close> {
    let requester = context.peer.principal().to_owned();
    let owner = match (&request.owner_principal_type, &request.owner_principal_name) {
        (kind, Some(name)) if !name.is_empty() => format!("{}:{name}", kind.as_deref().unwrap_or(USER)),
        _ => requester.clone(),
    };
    let (owner_type, owner_name) = parts(&owner);
    let (requester_type, requester_name) = parts(&requester);
    let response = CreateDelegationTokenResponse::default()
        .with_principal_type(text(owner_type))
        .with_principal_name(text(owner_name))
        .with_token_requester_principal_type(text(requester_type))
        .with_token_requester_principal_name(text(requester_name));
    let renewers = request.renewers.iter().map(|it| (it.principal_type.to_string(), it.principal_name.to_string()));
    let token = NewToken { owner, renewers: renewers.collect(), max_lifetime_ms: request.max_lifetime_ms };
    Ok(match context.broker.metadata.create_token(context.client(), token).await? {
        Ok((token, signature)) => response
            .with_issue_timestamp_ms(token.issued_ms)
            .with_expiry_timestamp_ms(token.expires_ms)
            .with_max_timestamp_ms(token.ends_ms)
            .with_token_id(text(token.id))
            .with_hmac(signature.into()),
        Err(error) => response
            .with_error_code(error.code())
            .with_issue_timestamp_ms(NO_TIME)
            .with_expiry_timestamp_ms(NO_TIME)
            .with_max_timestamp_ms(NO_TIME),
    })
}
