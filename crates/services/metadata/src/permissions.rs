//! Changes users, ACLs and quotas. A change counts on all brokers when it returns.

use std::collections::BTreeSet;

use access::Client;
use backup_sync::Confirmed;
use controller::{ClusterImage, QuotaChange, Rejection, SubmitError, UserChange};
use model::ErrorCode;
use security::{Acl, AclFilter, Operation, principal_of};

use crate::service::{MetadataService, Results};

impl MetadataService {
    /// Sets and removes passwords. `ends_tokens` also removes the delegation tokens of users whose passwords are removed.
    pub async fn change_users(
        &self,
        client: Client<'_>,
        changes: Vec<UserChange>,
        ends_tokens: bool,
    ) -> Confirmed<Result<Results<()>, Rejection>> {
        let change = async {
            client.require_on_cluster(Operation::Alter)?;
            if let Some(UserChange { user, .. }) = changes.iter().find(|it| client.access.is_broker_user(&it.user)) {
                let reason = format!("{user} is the broker's own user, whose password changes at each start");
                return Err(Rejection::new(ErrorCode::PolicyViolation, reason));
            }
            // The tokens go first: if that fails, the users are still there, and can be removed again.
            if ends_tokens {
                self.remove_tokens_of_removed(client, &changes).await?;
            }
            let before = self.image();
            let results = self.controller.change_users(changes.clone()).await?;
            let done = changes.iter().zip(&results).filter(|(_, result)| result.is_ok());
            let mut lines: Vec<_> =
                done.map(|(change, _)| describe_user_change(change, &before, &self.image())).collect();
            lines.dedup(); // a user is created with a password for each mechanism
            lines.into_iter().for_each(|line| client.log_change(|| line));
            Ok(results)
        };
        self.withdraw_everywhere(change).await
    }

    async fn remove_tokens_of_removed(&self, client: Client<'_>, changes: &[UserChange]) -> Result<(), SubmitError> {
        let removed = changes.iter().filter(|change| change.credential.is_none());
        let removed: BTreeSet<String> = removed.map(|change| principal_of(&change.user)).collect();
        let image = self.current_image().await?;
        let tokens: Vec<_> = image.tokens().filter(|token| removed.contains(&token.owner)).collect();
        if !tokens.is_empty() {
            self.controller.change_tokens(Vec::new(), tokens.iter().map(|token| token.id.clone()).collect()).await?;
        }
        for token in tokens {
            client.log_change(|| format!("removed delegation token {} of {}", token.id, token.owner));
        }
        Ok(())
    }

    /// Adds ACLs, all or none. One that exists already stays.
    pub async fn add_acls(&self, client: Client<'_>, acls: Vec<Acl>) -> Confirmed<Result<(), Rejection>> {
        let add = async {
            client.require_on_cluster(Operation::Alter)?;
            if !acls.is_empty() {
                self.controller.change_acls(acls.clone(), Vec::new()).await?;
            }
            acls.iter().for_each(|acl| client.log_change(|| format!("added the ACL: {acl}")));
            Ok(())
        };
        self.withdraw_everywhere(add).await
    }

    /// Removes the selected ACLs and adds new ones, in one step.
    pub async fn replace_acls(
        &self,
        client: Client<'_>,
        is_replaced: impl Fn(&Acl) -> bool,
        new: Vec<Acl>,
    ) -> Confirmed<Result<(), Rejection>> {
        let replace = async {
            client.require_on_cluster(Operation::Alter)?;
            let old: BTreeSet<Acl> = self.current_image().await?.acls().iter().filter(is_replaced).collect();
            let new = BTreeSet::from_iter(new);
            let [added, removed]: [Vec<Acl>; 2] =
                [(&new, &old), (&old, &new)].map(|(one, other)| one.difference(other).cloned().collect());
            if old != new {
                self.controller.change_acls(added.clone(), removed.clone()).await?;
            }
            removed.iter().for_each(|acl| client.log_change(|| format!("removed the ACL: {acl}")));
            added.iter().for_each(|acl| client.log_change(|| format!("added the ACL: {acl}")));
            Ok(())
        };
        self.withdraw_everywhere(replace).await
    }

    /// Removes the ACLs that match any of the filters, and returns them.
    pub async fn remove_acls(
        &self,
        client: Client<'_>,
        filters: &[&AclFilter],
    ) -> Confirmed<Result<Vec<Acl>, Rejection>> {
        let remove = async {
            client.require_on_cluster(Operation::Alter)?;
            if filters.is_empty() {
                return Ok(Vec::new());
            }
            let image = self.current_image().await?;
            let acls: Vec<Acl> = image.acls().iter().filter(|acl| filters.iter().any(|it| it.matches(acl))).collect();
            if !acls.is_empty() {
                self.controller.change_acls(Vec::new(), acls.clone()).await?;
            }
            acls.iter().for_each(|acl| client.log_change(|| format!("removed the ACL: {acl}")));
            Ok(acls)
        };
        self.withdraw_everywhere(remove).await
    }

    /// Sets and removes quotas, all or none.
    pub async fn change_quotas(
        &self,
        client: Client<'_>,
        changes: Vec<QuotaChange>,
    ) -> Confirmed<Result<(), Rejection>> {
        let change = async {
            client.require_on_cluster(Operation::AlterConfigs)?;
            self.controller.change_quotas(changes.clone()).await?;
            for QuotaChange { entity, name, rate } in &changes {
                let rate = rate.map_or_else(|| "no limit".to_owned(), |rate| rate.to_string());
                client.log_change(|| format!("set the quota {name} of {entity} to {rate}"));
            }
            client.access.follow_image();
            Ok(())
        };
        self.change_everywhere(change).await
    }
}

/// Describes a change for the audit log, by the cluster images before and after it.
fn describe_user_change(change: &UserChange, before: &ClusterImage, after: &ClusterImage) -> String {
    let UserChange { user, mechanism, credential, .. } = change;
    let password = format!("the {} password of user {user}", mechanism.name());
    match (credential, before.user(user), after.user(user)) {
        (Some(_), None, _) => format!("created user {user}"),
        (Some(_), Some(known), _) if !known.contains_key(mechanism) => format!("set {password}"),
        (Some(_), ..) => format!("changed {password}"),
        (None, _, None) => format!("removed user {user}"),
        (None, ..) => format!("removed {password}"),
    }
}
