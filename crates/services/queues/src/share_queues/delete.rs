//! Counts, purges and deletes the queue of a share group. Any broker can do that: it asks the coordinator to change the group.

use std::sync::Arc;
use std::time::Duration;

use access::Client;
use backup_sync::Confirmed;
use config::{QUEUE_OWNER, own_topic_name, queue_of_redrive_group, redrive_group};
use controller::{ClusterImage, Rejection, Resource, SettingsChange, TopicImage};
use model::{ErrorCode, PartitionId, TopicName};
use node::{PeerRequest, is_queue, kinds, source_of};
use peer::BoxFuture;
use security::{Operation, ResourceType};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::retention::readers_of;
use crate::service::Queues;
use crate::shares::describe::Described;
use crate::shares::settings::DeadLetters;

/// The maximum waits for the leaders of partitions and for a coordinator, and the pause between attempts.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// Asks the coordinator of a group to change it. The sender has checked the client's permissions.
#[derive(Serialize, Deserialize)]
pub(crate) struct ChangeGroup {
    group: String,
    change: GroupChange,
}

/// Each of these fails if the group has members.
#[derive(Clone, Serialize, Deserialize)]
enum GroupChange {
    None,
    Reset(Vec<(PartitionId, i64)>),
    Delete,
}

impl PeerRequest for ChangeGroup {
    const KIND: u8 = kinds::CHANGE_GROUP;
    type Service = Queues;
    type Response = Result<(), Rejection>;

    fn answer(self, service: Arc<Queues>) -> BoxFuture<Self::Response> {
        let ChangeGroup { group, change } = self;
        Box::pin(async move {
            let changed = match change {
                GroupChange::None => service.idle_share_group_exists(&group).await.map(drop),
                GroupChange::Reset(starts) => service.reset_share_states(&group, starts).await,
                GroupChange::Delete => {
                    service.controller.refresh().await?;
                    service.groups.check_not_part_of_queue(&group)?;
                    service.delete_with_states(&group).await.map_err(Rejection::from)
                }
            };
            changed.map_err(|rejection| match rejection.code {
                code @ ErrorCode::NonEmptyGroup => {
                    Rejection::new(code, format!("{group} has members: stop them first"))
                }
                _ => rejection,
            })
        })
    }
}

impl Queues {
    /// Makes a queue skip all records that are in its source topic now. Returns the number of those that were waiting.
    pub(crate) async fn purge_share_queue(self: &Arc<Self>, queue: &str, source: &str) -> Result<u64, Rejection> {
        let described = self.describe_whole_source(queue, source).await?;
        let ends = described.iter().map(|it| (it.partition, it.end)).collect();
        self.change_group(queue, GroupChange::Reset(ends)).await?;
        Ok(described.iter().map(Described::counts).map(|it| (it.ready + it.delayed).unsigned_abs()).sum())
    }

    /// Returns the number of a queue's ready records, and true if all partitions are counted.
    pub(crate) async fn count_ready(self: &Arc<Self>, queue: &str, source: &str) -> (u64, bool) {
        let (described, is_complete) = self.describe_source(queue, source).await;
        (sum_of_ready(&described), is_complete)
    }

    /// Describes a queue as soon as all partitions of its source topic have leaders.
    pub(crate) async fn describe_whole_source(
        self: &Arc<Self>,
        queue: &str,
        source: &str,
    ) -> Result<Vec<Described>, Rejection> {
        let with_all_leaders = async {
            loop {
                match self.describe_source(queue, source).await {
                    (described, true) => return described,
                    (_, false) => sleep(RETRY_BACKOFF).await,
                }
            }
        };
        timeout(LEADER_TIMEOUT, with_all_leaders).await.map_err(|_| {
            let reason = format!("a partition of {source} has no leader; see `tidelog cluster status`");
            Rejection::new(ErrorCode::LeaderNotAvailable, reason)
        })
    }

    async fn describe_source(self: &Arc<Self>, queue: &str, source: &str) -> (Vec<Described>, bool) {
        let partitions: Vec<PartitionId> = self.image().topic(source).into_iter().flat_map(|it| it.ids()).collect();
        let described = self.describe_shares(queue, partitions.iter().copied()).await;
        let is_complete = described.len() == partitions.len();
        (described.into_values().collect(), is_complete)
    }

    /// Deletes a share group, its settings, the topic that its Kafka workers read, and the topic that was created for it.
    /// The group goes last, so that an interrupted deletion can be repeated.
    pub(crate) async fn delete_share_queue(
        self: &Arc<Self>,
        client: Client<'_>,
        queue: &str,
    ) -> Confirmed<Result<(), Rejection>> {
        let delete = async {
            let redrives = redrive_group(queue);
            for group in [queue, &redrives] {
                let denied = |code| Rejection::new(code, format!("it needs an ACL for Delete on the group {group}"));
                client.require(Operation::Delete, ResourceType::Group, group).map_err(denied)?;
            }
            self.change_group(queue, GroupChange::None).await?;
            self.controller.refresh().await?;
            self.delete_topics_of(client, queue).await?;
            self.delete_groups_of(client, queue, &redrives).await.map_err(|Rejection { code, message }| {
                let advice = format!("`tidelog queue delete {queue}` deletes the rest");
                Rejection::new(code, format!("its topics are deleted, but {message}; {advice}"))
            })
        };
        self.backups.confirmed(delete).await
    }

    async fn delete_groups_of(
        self: &Arc<Self>,
        client: Client<'_>,
        queue: &str,
        redrives: &str,
    ) -> Result<(), Rejection> {
        let reset = SettingsChange { resource: Resource::Group(queue.to_owned()), replace: true, changes: Vec::new() };
        self.controller.set_settings(vec![reset]).await?.into_iter().collect::<Result<(), _>>()?;
        self.spread_image().await;
        for group in [redrives, queue] {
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

    async fn change_group(self: &Arc<Self>, group: &str, change: GroupChange) -> Result<(), Rejection> {
        use ErrorCode::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
        let is_moving = |code| matches!(code, NotCoordinator | CoordinatorNotAvailable | CoordinatorLoadInProgress);
        let attempts = async {
            loop {
                self.ensure_internal(TopicName::CONSUMER_OFFSETS).await;
                let request = ChangeGroup { group: group.to_owned(), change: change.clone() };
                if let Some(coordinator) = self.coordinator_in(TopicName::CONSUMER_OFFSETS, group)
                    && let Ok(result) = request.send(self, coordinator).await
                    && !result.as_ref().is_err_and(|rejection| is_moving(rejection.code))
                {
                    return result;
                }
                sleep(RETRY_BACKOFF).await;
            }
        };
        let reason = "its coordinator does not respond, or has an older version; see `tidelog cluster status`";
        timeout(COORDINATOR_TIMEOUT, attempts).await.unwrap_or(Err(Rejection::new(CoordinatorNotAvailable, reason)))
    }
}

/// Returns the number of ready records in these partitions.
pub(crate) fn sum_of_ready(partitions: &[Described]) -> u64 {
    partitions.iter().map(|it| it.counts().ready.unsigned_abs()).sum()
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
        own.configs.get(QUEUE_OWNER).is_some_and(|owner| owner == queue)
            && for_workers.is_none_or(|it| source_of(it) == Some(own.name.as_str()))
    });
    if let Some(own) = own
        && let Some(other) =
            readers_of(image, own).chain(dead_letter_writers_of(image, own)).find(|other| *other != queue)
    {
        let may_see = client.permissions(image).may(Operation::Describe, ResourceType::Topic, other);
        let other = if may_see { other } else { "that queue" };
        let reason =
            format!("{queue} would be deleted with {}, which another queue uses: delete {other} first", own.name);
        return Err(Rejection::new(ErrorCode::PolicyViolation, reason));
    }
    Ok(for_workers.into_iter().chain(own).collect())
}

fn dead_letter_writers_of<'a>(image: &'a ClusterImage, topic: &'a TopicImage) -> impl Iterator<Item = &'a str> {
    image.all_settings().filter_map(|(resource, settings)| match resource {
        Resource::Group(group) if *settings.get(DeadLetters::TOPIC)? == topic.name.as_str() => Some(group.as_str()),
        _ => None,
    })
}

fn explain_for_topic(Rejection { code, message }: Rejection, topic: &TopicImage) -> Rejection {
    let message = match code {
        ErrorCode::TopicAuthorizationFailed => format!("it needs an ACL for Delete on the topic {}", topic.name),
        ErrorCode::TopicDeletionDisabled => "delete.topic.enable is false".to_owned(),
        _ => message,
    };
    Rejection { code, message }
}
