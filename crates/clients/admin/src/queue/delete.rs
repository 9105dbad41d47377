//! Deleting a queue, or a plain share group.

use client::{Client, ClientError, Resource, SettingChange};
use config::redrive_group;
use model::ErrorCode;

use super::{max_workers, own_settings};

/// Deletes a share group, with everything that makes it a queue. An interrupted call can be repeated.
///
/// # Errors
/// Returns the cluster's error, or an error if the queue still has members, or another queue reads its own topic.
pub(super) async fn delete_queue(client: &Client, queue: &str) -> Result<(), ClientError> {
    if !client.share_members(queue).await?.is_empty() {
        return Err(ClientError::Invalid(format!("{queue} has members: stop them first")));
    }
    if client.delete_share_queue(queue).await? { Ok(()) } else { delete_parts(client, queue).await }
}

/// Does the same at Apache Kafka, or in a cluster that may have older brokers, for a queue without its own topic.
async fn delete_parts(client: &Client, queue: &str) -> Result<(), ClientError> {
    // A topic with the same name as the share group is not necessarily a queue. Such a topic is kept.
    if max_workers(client, queue).await?.is_some() {
        client.delete_topic(queue).await?;
    }
    let group = Resource::Group(queue.to_owned());
    let own = own_settings(client, &group).await?.into_iter();
    let defaults: Vec<SettingChange> = own.map(|(name, value)| SettingChange { name, value }).collect();
    if !defaults.is_empty() {
        client.change_settings(&group, &defaults, false).await?;
    }
    if_known(client.delete_group(&redrive_group(queue)).await)?;
    client.delete_group(queue).await
}

/// Ignores the error for a group that does not exist.
fn if_known(deleted: Result<(), ClientError>) -> Result<(), ClientError> {
    match deleted {
        Err(err) if err.code() == Some(ErrorCode::GroupIdNotFound) => Ok(()),
        deleted => deleted,
    }
}
