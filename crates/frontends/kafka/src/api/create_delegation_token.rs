//! CreateDelegationToken (key 38), versions 1 to 3 (KIP-48).
//!
//! | version | change |
//! |---|---|
//! | 3 | a client may create a token for another user, if it has the right (KIP-373) |

use model::ErrorCode;
use security::{DelegationToken, Operation, ResourceType, sign_token};
use uuid::Uuid;
use wire::messages::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};

use crate::request::context::Context;
use crate::request::text::text;
use crate::request::tokens::{NO_TIME, lifetime_ms, parts};

/// The handler checks the right to create a token for another user.
pub(crate) use crate::guards::guard::everybody as guard;

/// The only type of principals.
const USER: &str = "User";

/// Creates a token, by which others can log in as its owner.
pub(crate) async fn handle(context: Context, request: CreateDelegationTokenRequest) -> CreateDelegationTokenResponse {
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
    match create(&context, &request, &owner, &requester).await {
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
    }
}

async fn create(
    context: &Context,
    request: &CreateDelegationTokenRequest,
    owner: &str,
    requester: &str,
) -> Result<(DelegationToken, Vec<u8>), ErrorCode> {
    let broker = &context.broker;
    // The errors come in Kafka's order: a missing `delegation.token.secret.key` is reported only after the checks
    // below.
    let secret = match context.client().token_secret() {
        Err(ErrorCode::DelegationTokenRequestNotAllowed) => return Err(ErrorCode::DelegationTokenRequestNotAllowed),
        secret => secret,
    };
    let may =
        |owner: &str| context.client().authorize(&broker.image(), Operation::CreateTokens, ResourceType::User, owner);
    if owner != requester && !may(owner) {
        return Err(ErrorCode::DelegationTokenAuthorizationFailed);
    }
    if request.renewers.iter().any(|renewer| renewer.principal_type.as_str() != USER) {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let secret = secret?;
    let config = broker.config();
    let now_ms = broker.env.clock.now_ms();
    let ends_ms =
        now_ms.saturating_add(lifetime_ms(request.max_lifetime_ms, config.delegation_token_max_lifetime_ms()));
    let renewers = request.renewers.iter().map(|it| format!("{USER}:{}", it.principal_name.as_str()));
    let token = DelegationToken {
        id: Uuid::from_bytes(broker.env.random.bytes()).simple().to_string(),
        owner: owner.to_owned(),
        requester: requester.to_owned(),
        renewers: renewers.collect(),
        issued_ms: now_ms,
        expires_ms: now_ms.saturating_add(config.delegation_token_expiry_time_ms()).min(ends_ms),
        ends_ms,
    };
    broker.controller.change_tokens(vec![token.clone()], Vec::new()).await.map_err(|err| err.code())?;
    broker.spread_image().await; // the token can be used on any broker at once
    context.client().log_change(|| format!("created delegation token {} of {owner}", token.id));
    let signature = sign_token(&secret, &token.id);
    Ok((token, signature))
}
