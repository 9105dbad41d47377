//! Deletes groups of any type. The groups of queues are protected.

use std::sync::Arc;

use access::Client;
use backup_sync::Confirmed;
use coordinator::{GroupType, Reply, Request};
use model::{ErrorCode, PartitionId};
use security::{Operation, ResourceType};

use crate::service::Queues;

/// The reason why a group was not deleted. It has a message only for the group of a queue.
pub type NotDeleted = (ErrorCode, Option<String>);

impl Queues {
    /// Deletes groups that have no members, with their offsets. Each group succeeds or fails by itself.
    pub async fn delete_groups(
        self: &Arc<Self>,
        client: Client<'_>,
        groups: &[&str],
    ) -> Confirmed<Vec<Result<(), NotDeleted>>> {
        let delete = async {
            let mut results = Vec::with_capacity(groups.len());
            for group in groups {
                results.push(self.delete_group(client, group).await);
            }
            results
        };
        self.backups.confirmed(delete).await
    }

    async fn delete_group(self: &Arc<Self>, client: Client<'_>, group: &str) -> Result<(), NotDeleted> {
        client.require(Operation::Delete, ResourceType::Group, group).map_err(|code| (code, None))?;
        self.groups.check_not_part_of_queue(group).map_err(|rejection| (rejection.code, Some(rejection.message)))?;
        self.delete_with_states(group).await.map_err(|code| (code, None))?;
        client.log_change(|| format!("deleted group {group}"));
        Ok(())
    }

    /// Deletes the states of a share group before the group itself. Otherwise a later group with the same name would
    /// continue there.
    pub(crate) async fn delete_with_states(self: &Arc<Self>, group: &str) -> Result<(), ErrorCode> {
        if group.is_empty() {
            return Err(ErrorCode::GroupIdNotFound); // no group has this name
        }
        let known = self.groups.describe_consumer_group(group).await?;
        if known.is_some_and(|known| known.group_type == GroupType::Share && known.members.is_empty()) {
            let partitions: Vec<PartitionId> = self.share_states(group).await?.into_iter().map(|(id, _)| id).collect();
            self.remove_share_states(group, &partitions).await?;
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
