//! Creates, lists and revokes access keys. They need the same permissions as passwords.

use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use controller::{QUEUE_VERSION, Rejection};
use model::ErrorCode;
use security::{DelegationToken, Operation, access_key_id, access_key_secret};

use crate::service::MetadataService;

impl MetadataService {
    /// Creates a key for a user, and returns its id and its secret.
    pub async fn create_access_key(
        &self,
        client: Client<'_>,
        user: &str,
    ) -> Confirmed<Result<(String, String), Rejection>> {
        let create = async {
            client.require_on_cluster(Operation::Alter)?;
            let config = self.config();
            let no_master = "access keys need the setting access.key.secret, with the same value on all brokers";
            let master = config.access_key_secret().ok_or_else(|| Rejection::invalid_request(no_master))?;
            if self.image().features().level(QUEUE_VERSION) < 3 {
                return Err(Rejection::invalid_request(
                    "access keys are not enabled yet: run `tidelog cluster upgrade`",
                ));
            }
            let id = access_key_id(master, self.env.random.number());
            let key = DelegationToken {
                id: id.clone(),
                owner: security::principal_of(user),
                requester: client.peer.principal().to_owned(),
                renewers: Vec::new(),
                issued_ms: self.env.clock.now_ms(),
                expires_ms: i64::MAX,
                ends_ms: i64::MAX,
            };
            self.controller.change_tokens(vec![key], Vec::new()).await?;
            client.log_change(|| format!("created access key {id} of User:{user}"));
            let secret = access_key_secret(master, &id).expect("the id was made with this master secret");
            Ok((id, secret))
        };
        self.change_everywhere(create).await
    }

    /// Returns the keys of all users.
    pub async fn access_keys(&self, client: Client<'_>) -> Result<Vec<Arc<DelegationToken>>, Rejection> {
        client.require_on_cluster(Operation::Describe)?;
        Ok(self.current_image().await?.tokens().filter(|token| token.is_access_key()).cloned().collect())
    }

    /// Revokes a key.
    pub async fn revoke_access_key(&self, client: Client<'_>, id: &str) -> Confirmed<Result<(), Rejection>> {
        let revoke = async {
            client.require_on_cluster(Operation::Alter)?;
            if !self.current_image().await?.token(id).is_some_and(|token| token.is_access_key()) {
                // The text is not quoted, because it may be a secret that was given by mistake.
                return Err(Rejection::new(
                    ErrorCode::ResourceNotFound,
                    "no access key has this id; see `tidelog user key list`",
                ));
            }
            self.controller.change_tokens(Vec::new(), vec![id.to_owned()]).await?;
            client.log_change(|| format!("revoked access key {id}"));
            Ok(())
        };
        self.withdraw_everywhere(revoke).await
    }
}
