//! Creates, renews and expires delegation tokens (KIP-48). A change counts on all brokers when it returns.

use access::Client;
use backup_sync::Confirmed;
use model::ErrorCode;
use security::{DelegationToken, Operation, ResourceType, sign_token};
use uuid::Uuid;

use crate::service::MetadataService;

/// A requested token.
pub struct NewToken {
    /// The principal as whom the token logs in.
    pub owner: String,
    /// The type and the name of the other principals that may renew it. They must be users.
    pub renewers: Vec<(String, String)>,
    /// The time after which it can't be renewed any more. 0 or less means the maximum.
    pub max_lifetime_ms: i64,
}

impl MetadataService {
    /// Creates a token, and returns it with its signature.
    pub async fn create_token(
        &self,
        client: Client<'_>,
        NewToken { owner, renewers, max_lifetime_ms }: NewToken,
    ) -> Confirmed<Result<(DelegationToken, Vec<u8>), ErrorCode>> {
        let create = async {
            // The errors come in Kafka's order: a missing `delegation.token.secret.key` is the last.
            let secret = client.token_secret();
            if secret == Err(ErrorCode::DelegationTokenRequestNotAllowed) {
                return Err(ErrorCode::DelegationTokenRequestNotAllowed);
            }
            let requester = client.peer.principal().to_owned();
            if owner != requester && client.require(Operation::CreateTokens, ResourceType::User, &owner).is_err() {
                return Err(ErrorCode::DelegationTokenAuthorizationFailed);
            }
            if renewers.iter().any(|(kind, _)| kind != "User") {
                return Err(ErrorCode::InvalidPrincipalType);
            }
            let secret = secret?;
            let renewers = renewers.iter().map(|(kind, name)| format!("{kind}:{name}")).collect();
            let config = self.config();
            let issued_ms = self.env.clock.now_ms();
            let ends_ms =
                issued_ms.saturating_add(lifetime_ms(max_lifetime_ms, config.delegation_token_max_lifetime_ms()));
            let expires_ms = issued_ms.saturating_add(config.delegation_token_expiry_time_ms()).min(ends_ms);
            let id = Uuid::from_bytes(self.env.random.bytes()).simple().to_string();
            let token = DelegationToken { id, owner, requester, renewers, issued_ms, expires_ms, ends_ms };
            self.controller.change_tokens(vec![token.clone()], Vec::new()).await.map_err(|err| err.code())?;
            client.log_change(|| format!("created delegation token {} of {}", token.id, token.owner));
            let signature = sign_token(&secret, &token.id);
            Ok((token, signature))
        };
        self.change_everywhere(create).await
    }

    /// Lets the client's token with this signature expire later, but not after its end. Returns the new expiry time.
    pub async fn renew_token(
        &self,
        client: Client<'_>,
        signature: &[u8],
        period_ms: i64,
    ) -> Confirmed<Result<i64, ErrorCode>> {
        let renew = async {
            let token = client.own_token(signature).await?;
            let period_ms = lifetime_ms(period_ms, self.config().delegation_token_expiry_time_ms());
            let expires_ms = self.set_expiry(token.clone(), period_ms).await?;
            client.log_change(|| format!("renewed delegation token {}", token.id));
            Ok(expires_ms)
        };
        self.change_everywhere(renew).await
    }

    /// Lets the client's token expire after a time, or removes it if that is negative. Returns the new expiry time.
    pub async fn expire_token(
        &self,
        client: Client<'_>,
        signature: &[u8],
        period_ms: i64,
    ) -> Confirmed<Result<i64, ErrorCode>> {
        let expire = async {
            let token = client.own_token(signature).await?;
            let expires_ms = if period_ms < 0 {
                let now_ms = self.env.clock.now_ms();
                self.controller.change_tokens(Vec::new(), vec![token.id.clone()]).await.map_err(|err| err.code())?;
                now_ms
            } else {
                self.set_expiry(token.clone(), period_ms).await?
            };
            client.log_change(|| format!("expired delegation token {}", token.id));
            Ok(expires_ms)
        };
        self.withdraw_everywhere(expire).await
    }

    async fn set_expiry(&self, token: DelegationToken, period_ms: i64) -> Result<i64, ErrorCode> {
        let now_ms = self.env.clock.now_ms();
        if !token.is_valid(now_ms) {
            return Err(ErrorCode::DelegationTokenExpired);
        }
        let expires_ms = token.renewed_until(now_ms, period_ms);
        let changed = vec![DelegationToken { expires_ms, ..token }];
        self.controller.change_tokens(changed, Vec::new()).await.map_err(|err| err.code())?;
        Ok(expires_ms)
    }
}

/// Returns the lifetime that a client requests, capped at `max_ms`. Returns `max_ms` if the client specifies none.
fn lifetime_ms(asked_ms: i64, max_ms: i64) -> i64 {
    if asked_ms > 0 { asked_ms.min(max_ms) } else { max_ms }
}
