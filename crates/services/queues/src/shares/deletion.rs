//! Deletes groups, and the offsets of share groups. The groups of queues are protected.

use std::sync::Arc;

use access::Client;
use controller::Rejection;
use coordinator::{GroupType, Reply, Request};
use model::{ErrorCode, PartitionId};

use crate::service::Queues;

/// A share group whose offsets may be deleted: it exists, has no members, and is not part of a queue.
pub struct Deletion<'a> {
    service: &'a Arc<Queues>,
    group: &'a str,
}

impl Deletion<'_> {
    /// Removes the group's states in some partitions.
    pub async fn remove_states(&self, of: &[PartitionId]) -> Result<(), ErrorCode> {
        self.service.close_shares(self.group, of.iter().copied()).await;
        self.service.put_share_states(self.group, of.iter().map(|id| (*id, None))).await?;
        self.service.close_shares(self.group, of.iter().copied()).await;
        Ok(())
    }
}

impl Queues {
    /// Checks that the offsets of a share group may be deleted.
    pub async fn begin_deletion<'a>(self: &'a Arc<Self>, group: &'a str) -> Result<Deletion<'a>, Rejection> {
        self.groups.check_not_part_of_queue(group)?;
        if !self.idle_share_group_exists(group).await? {
            return Err(Rejection::new(ErrorCode::GroupIdNotFound, format!("Group {group} not found.")));
        }
        Ok(Deletion { service: self, group })
    }

    /// Deletes a group of any type that has no members, with its offsets. An error has a message only for the group of a
    /// queue.
    pub async fn delete_group(
        self: &Arc<Self>,
        client: Client<'_>,
        group: &str,
    ) -> Result<(), (ErrorCode, Option<String>)> {
        self.groups.check_not_part_of_queue(group).map_err(|rejection| (rejection.code, Some(rejection.message)))?;
        self.delete_with_states(group).await.map_err(|code| (code, None))?;
        client.log_change(|| format!("deleted group {group}"));
        Ok(())
    }

    /// Deletes the states of a share group before the group itself. Otherwise a later group with the same name would
    /// continue there.
    async fn delete_with_states(self: &Arc<Self>, group: &str) -> Result<(), ErrorCode> {
        if group.is_empty() {
            return Err(ErrorCode::GroupIdNotFound); // no group has this name
        }
        let known = self.groups.describe_consumer_group(group).await?;
        if known.is_some_and(|known| known.group_type == GroupType::Share && known.members.is_empty()) {
            let partitions: Vec<PartitionId> = self.share_states(group).await?.into_iter().map(|(id, _)| id).collect();
            Deletion { service: self, group }.remove_states(&partitions).await?;
        }
        match self.groups.ask_group_to_write(Request::DeleteGroup { group: group.to_owned() }).await? {
            Reply::DeleteGroup(ErrorCode::None) => Ok(()),
            Reply::DeleteGroup(error) => Err(error),
            other => {
                tracing::error!(?other, "a coordinator returned the response to another request");
                Err(ErrorCode::UnknownServerError)
            }
        }
    }
}
