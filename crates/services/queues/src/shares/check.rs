//! Checks the preconditions of share group requests.

use std::sync::Arc;

use controller::{Rejection, SHARE_VERSION};
use coordinator::GroupType;
use model::ErrorCode;

use crate::service::Queues;

impl Queues {
    /// Returns an error unless the share groups feature is enabled in the cluster. Brokers of earlier versions can't
    /// store share groups.
    pub fn check_share_version(&self) -> Result<(), ErrorCode> {
        match self.image().features().level(SHARE_VERSION) {
            ..1 => Err(ErrorCode::UnsupportedVersion),
            1.. => Ok(()),
        }
    }

    /// Returns true if the share group exists and has no members, so that an administrator may change its
    /// share-partition states. Returns false if the group does not exist.
    ///
    /// # Errors
    /// NON_EMPTY_GROUP if the group has members, and GROUP_ID_NOT_FOUND if it is of another type.
    pub(crate) async fn idle_share_group_exists(self: &Arc<Self>, group: &str) -> Result<bool, Rejection> {
        self.check_share_version()?;
        let known = self.groups.describe_consumer_group(group).await?;
        let is_other_type = match &known {
            Some(known) => known.group_type != GroupType::Share,
            None => self.groups.describe_group(group).await?.is_some(),
        };
        if is_other_type {
            let reason = format!("Group {group} is not a share group.");
            return Err(Rejection::new(ErrorCode::GroupIdNotFound, reason));
        }
        match known {
            Some(known) if !known.members.is_empty() => {
                Err(Rejection::new(ErrorCode::NonEmptyGroup, "The group is not empty."))
            }
            known => Ok(known.is_some()),
        }
    }
}
