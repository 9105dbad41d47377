//! Deletes a queue.

use std::sync::Arc;
use std::time::Duration;

use access::Client;
use config::{own_topic_name, queue_of_redrive_group, redrive_group};
use controller::{ClusterImage, Rejection, Resource, SettingsChange, TopicImage};
use model::{ErrorCode, TopicId};
use node::is_queue;
use security::{Operation, ResourceType};
use tokio::time::sleep;

use super::error::ShareQueueError;
use super::group::GroupChange;
use super::lock::WITH_LOCKS;
use super::steps::require_on_group;
use crate::service::Queues;
use crate::topics::users_of;

impl Queues {
    /// Deletes a share group, its settings, the topic that its Kafka workers read, and the topic that was created for it.
    /// The group goes last, so that an interrupted deletion can be repeated.
    pub async fn delete_share_queue(self: &Arc<Self>, client: Client<'_>, queue: &str) -> Result<(), ShareQueueError> {
        // A tool can't delete the queue's own topic by itself, because it may not see all queues that read it.
        if self.image().topic(&own_topic_name(queue)).is_none() {
            self.check_level(1)?;
        }
        require_on_group(client, Operation::Delete, queue)?;
        require_on_group(client, Operation::Delete, &redrive_group(queue))?;
        let target = self.current_queue_id(queue).await?;
        let delete = || async { Ok(self.backups.confirmed(self.delete_parts(client, queue, target)).await??) };
        if !self.has_queue_level(WITH_LOCKS) {
            return delete().await;
        }
        // A lost lock is taken again here. A client that tried again could hit a later queue with this name.
        loop {
            match self.lock_queue(queue).await?.guard(delete()).await {
                Err(ShareQueueError::Rejected(rejection)) if rejection.code == ErrorCode::ConcurrentTransactions => {}
                result => return result,
            }
        }
    }

    /// Returns the id of the topic that a queue's workers read. Each creation of the queue gives it another one.
    async fn current_queue_id(&self, queue: &str) -> Result<Option<TopicId>, Rejection> {
        Ok(self.metadata.current_image().await?.topic(queue).filter(|topic| is_queue(topic)).map(|topic| topic.id))
    }

    /// Deletes what is left of the queue `target`. Nothing is left if another queue has its name now.
    async fn delete_parts(
        self: &Arc<Self>,
        client: Client<'_>,
        queue: &str,
        target: Option<TopicId>,
    ) -> Result<(), Rejection> {
        if self.current_queue_id(queue).await?.is_some_and(|id| Some(id) != target) {
            return Ok(());
        }
        self.change_group(queue, GroupChange::Check).await?;
        self.delete_topics_of(client, queue).await?;
        self.delete_groups_of(client, queue).await.map_err(|Rejection { code, message }| {
            let advice = format!("`tidelog queue delete {queue}` deletes the rest");
            Rejection::new(code, format!("its topics are deleted, but {message}; {advice}"))
        })
    }

    async fn delete_groups_of(self: &Arc<Self>, client: Client<'_>, queue: &str) -> Result<(), Rejection> {
        let redrives = &redrive_group(queue);
        let reset = SettingsChange { resource: Resource::Group(queue.to_owned()), replace: true, changes: Vec::new() };
        self.controller.set_settings(vec![reset]).await?.into_iter().collect::<Result<(), _>>()?;
        self.spread_image().await;
        for group in [redrives.as_str(), queue] {
            match self.change_group(group, GroupChange::Delete).await {
                Ok(()) => client.log_change(|| format!("deleted group {group}")),
                Err(Rejection { code: ErrorCode::GroupIdNotFound, .. }) => {}
                // The group of redrives never has members. So this is another group or queue with that name.
                Err(Rejection { code: ErrorCode::NonEmptyGroup, .. }) if group == redrives => {}
                Err(rejection) => return Err(rejection),
            }
        }
        Ok(())
    }

    async fn delete_topics_of(&self, client: Client<'_>, queue: &str) -> Result<(), Rejection> {
        let image = self.image();
        let topics = topics_of(&image, client, queue)?;
        let mut quota = client.mutations(false);
        let mut ids = Vec::new();
        for topic in &topics {
            ids.push(quota.check_deletion(topic).map_err(|rejection| explain_for_topic(rejection, topic))?);
        }
        sleep(Duration::from_millis(quota.wait_ms.unsigned_abs().into())).await;
        for (topic, deleted) in topics.iter().zip(self.controller.delete_topics(ids).await?) {
            match deleted {
                Ok(_) => client.log_change(|| format!("deleted topic {}", topic.name)),
                Err(Rejection { code: ErrorCode::UnknownTopicId, .. }) => {} // another client was faster
                Err(rejection) => return Err(rejection),
            }
        }
        Ok(())
    }
}

/// Returns the topics that are deleted with a queue. Fails if another queue needs one of them.
fn topics_of<'a>(
    image: &'a ClusterImage,
    client: Client<'_>,
    queue: &str,
) -> Result<Vec<&'a Arc<TopicImage>>, Rejection> {
    let queue_named = |name: &str| image.topic(name).filter(|topic| is_queue(topic));
    // That queue would protect this one's group from deletion.
    if let Some(other) = queue_of_redrive_group(queue).filter(|it| queue_named(it).is_some()) {
        let reason = format!("the queue {other} needs the name {queue} for its redrives: delete {other} first");
        return Err(Rejection::new(ErrorCode::PolicyViolation, reason));
    }
    let for_workers = queue_named(queue);
    let own = image.topic(&own_topic_name(queue)).filter(|own| {
        own.queue_owner() == Some(queue) && for_workers.is_none_or(|it| it.queue_source() == Some(own.name.as_str()))
    });
    if let Some(own) = own
        && let Some(other) = users_of(image, own).find(|other| *other != queue)
    {
        let may_see = client.permissions(image).may(Operation::Describe, ResourceType::Topic, other);
        let other = if may_see { other } else { "that queue" };
        let reason =
            format!("{queue} would be deleted with {}, which another queue uses: delete {other} first", own.name);
        return Err(Rejection::new(ErrorCode::PolicyViolation, reason));
    }
    Ok(for_workers.into_iter().chain(own).collect())
}

fn explain_for_topic(Rejection { code, message }: Rejection, topic: &TopicImage) -> Rejection {
    let message = match code {
        ErrorCode::TopicAuthorizationFailed => format!("it needs an ACL for Delete on the topic {}", topic.name),
        ErrorCode::TopicDeletionDisabled => "delete.topic.enable is false".to_owned(),
        _ => message,
    };
    Rejection { code, message }
}
