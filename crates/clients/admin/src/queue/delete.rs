//! Deleting a queue: the topic that workers read, the share group with its progress, and its settings. A source topic is
//! deleted only if it was created for the queue.

use client::{Client, ClientError, Resource, SettingChange};
use config::redrive_group;
use model::ErrorCode;

use super::{is_own_topic, max_workers, own_settings, own_topic_name, sources_of_queues};

/// Deletes a queue, or a plain share group. An interrupted call can be repeated, because the group, which defines the
/// queue, is deleted last.
///
/// # Errors
/// Returns the cluster's error, or an error if the queue still has members, or another queue reads its own topic.
pub(super) async fn delete_queue(client: &Client, queue: &str) -> Result<(), ClientError> {
    let partitions = client.share_group(queue).await?;
    let state = client.groups().await?.into_iter().find(|group| group.id == queue).map(|group| group.state);
    if state.is_some_and(|state| state != "Empty") {
        return Err(ClientError::Invalid(format!("{queue} has members: stop them first")));
    }
    let own_topic = own_topic_name(queue);
    let has_own_topic =
        partitions.iter().any(|it| it.topic == own_topic) && is_own_topic(client, queue, &own_topic).await?;
    if has_own_topic {
        let sources = sources_of_queues(client, &client.topics().await?).await;
        if let Some((other, _)) = sources.iter().find(|(other, source)| *other != queue && **source == own_topic) {
            let reason = format!(
                "{queue} would be deleted with {own_topic}, which the queue {other} reads: delete {other} first"
            );
            return Err(ClientError::Invalid(reason));
        }
    }
    // A topic with the same name as the share group is not necessarily a queue. Such a topic is kept.
    if max_workers(client, queue).await?.is_some() {
        client.delete_topic(queue).await?;
    }
    if has_own_topic {
        client.delete_topic(&own_topic).await?;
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
