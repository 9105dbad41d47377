//! Checks the preconditions of share group requests.

use std::sync::Arc;

use controller::{Rejection, SHARE_VERSION};
use coordinator::GroupType;
use model::ErrorCode;
use wire::StrBytes;

use super::Member;
use crate::broker::Broker;
use crate::request::context::Context;

impl Member {
    /// Returns the sender of a request, if share groups are enabled.
    pub(crate) fn of(context: &Context, group: Option<&StrBytes>, id: Option<&StrBytes>) -> Result<Member, ErrorCode> {
        context.broker.check_share_version()?;
        let name = |name: Option<&StrBytes>| name.filter(|name| !name.is_empty()).map(|name| name.as_str().into());
        let (Some(group), Some(id)) = (name(group), name(id)) else { return Err(ErrorCode::InvalidRequest) };
        Ok(Member { group, id })
    }
}

impl Broker {
    /// Returns an error unless the share groups feature is enabled in the cluster. Brokers of earlier versions can't
    /// store share groups.
    pub(crate) fn check_share_version(&self) -> Result<(), ErrorCode> {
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
        let known = self.describe_consumer_group(group).await?;
        let is_other_type = match &known {
            Some(known) => known.group_type != GroupType::Share,
            None => self.describe_group(group).await?.is_some(),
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
