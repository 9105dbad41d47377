//! DescribeDelegationToken (key 41), versions 1 to 3 (KIP-48).
//!
//! | version | change |
//! |---|---|
//! | 3 | the response names the user who created each token, who may not be its owner (KIP-373) |

use model::ErrorCode;
use security::{DelegationToken, Operation, ResourceType, sign_token};
use wire::messages::describe_delegation_token_response::{DescribedDelegationToken, DescribedDelegationTokenRenewer};
use wire::messages::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};

use crate::request::context::Context;
use crate::request::text::text;
use crate::request::tokens::parts;

/// The handler checks the right to each token.
pub(crate) use crate::guards::guard::everybody as guard;

/// Returns the tokens of some owners that the client may see: its own, those that it may renew, and those that it has
/// permissions for.
pub(crate) async fn handle(
    context: Context,
    request: DescribeDelegationTokenRequest,
) -> DescribeDelegationTokenResponse {
    let secret = match context.client().token_secret() {
        Ok(secret) => secret,
        Err(error) => return DescribeDelegationTokenResponse::default().with_error_code(error.code()),
    };
    // This broker may not have heard of a new token yet.
    if let Err(err) = context.broker.metadata.current_image().await {
        return DescribeDelegationTokenResponse::default().with_error_code(err.code().code());
    }
    let image = context.broker.image();
    let owners = request.owners.map(|owners| {
        let owners = owners.iter().map(|it| format!("{}:{}", it.principal_type.as_str(), it.principal_name.as_str()));
        owners.collect::<Vec<_>>()
    });
    let is_visible = |token: &DelegationToken| {
        owners.as_ref().is_none_or(|owners| owners.iter().any(|owner| token.belongs_to(owner)))
            && (token.belongs_to(context.peer.principal())
                || context.client().permissions(&image).may(
                    Operation::Describe,
                    ResourceType::DelegationToken,
                    &token.id,
                )
                || context.client().permissions(&image).may(
                    Operation::DescribeTokens,
                    ResourceType::User,
                    &token.owner,
                ))
    };
    let tokens = image
        .tokens()
        .filter(|token| !token.is_access_key() && is_visible(token))
        .map(|token| described(&secret, token));
    DescribeDelegationTokenResponse::default().with_error_code(ErrorCode::None.code()).with_tokens(tokens.collect())
}

fn described(secret: &str, token: &DelegationToken) -> DescribedDelegationToken {
    let (owner_type, owner) = parts(&token.owner);
    let (requester_type, requester) = parts(&token.requester);
    let renewers = token.renewers.iter().map(|renewer| {
        let (kind, name) = parts(renewer);
        DescribedDelegationTokenRenewer::default().with_principal_type(text(kind)).with_principal_name(text(name))
    });
    DescribedDelegationToken::default()
        .with_principal_type(text(owner_type))
        .with_principal_name(text(owner))
        .with_token_requester_principal_type(text(requester_type))
        .with_token_requester_principal_name(text(requester))
        .with_issue_timestamp(token.issued_ms)
        .with_expiry_timestamp(token.expires_ms)
        .with_max_timestamp(token.ends_ms)
        .with_token_id(text(token.id.as_str()))
        .with_hmac(sign_token(secret, &token.id).into())
        .with_renewers(renewers.collect())
}
