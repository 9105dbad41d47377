//! Changes a share group at its coordinator.

use std::sync::Arc;
use std::time::Duration;

use controller::{QUEUE_VERSION, Rejection};
use model::{ErrorCode, PartitionId, TopicName};
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::RETRY_BACKOFF;
use crate::client::error::ClientError;
use crate::service::Queues;

/// The maximum wait for a coordinator.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(10);

/// Asks the coordinator of a group to change it. The sender has checked the client's permissions.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ChangeGroup {
    group: String,
    change: GroupChange,
}

/// Each of these fails if the group has members, unless it says otherwise.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum GroupChange {
    /// Changes nothing.
    #[serde(rename = "None")]
    Check,
    /// Changes nothing, and allows members that subscribe only to these topics.
    CheckSubscriptions(Vec<String>),
    Reset(Vec<(PartitionId, i64)>),
    /// Resets only the partitions in which the group has no progress.
    Resume(Vec<(PartitionId, i64)>),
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
                GroupChange::Check => service.idle_share_group_exists(&group).await.map(drop),
                GroupChange::CheckSubscriptions(topics) => service.check_subscriptions(&group, &topics).await,
                GroupChange::Reset(starts) => service.reset_share_states(&group, starts).await,
                GroupChange::Resume(mut starts) => {
                    let states = service.share_states(&group).await?;
                    starts.retain(|(id, _)| !states.iter().any(|(of, state)| of == id && state.start_offset >= 0));
                    service.reset_share_states(&group, starts).await
                }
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
    /// Returns true if all brokers support a level of `queue.version`.
    pub(crate) fn has_queue_level(&self, level: i16) -> bool {
        self.image().features().level(QUEUE_VERSION) >= level
    }

    /// Fails below a level of `queue.version`. After this error, tools send Kafka's requests instead.
    pub(super) fn check_level(&self, level: i16) -> Result<(), Rejection> {
        if !self.has_queue_level(level) {
            return Err(Rejection::new(ErrorCode::UnsupportedVersion, ClientError::NotUpgraded.to_string()));
        }
        Ok(())
    }

    async fn check_subscriptions(self: &Arc<Self>, group: &str, topics: &[String]) -> Result<(), Rejection> {
        let members = self.groups.describe_consumer_group(group).await?.map(|known| known.members).unwrap_or_default();
        let mut subscribed = members.iter().flat_map(|it| it.member.profile.topics.iter());
        if subscribed.all(|topic| topics.contains(topic)) { Ok(()) } else { Err(ErrorCode::NonEmptyGroup.into()) }
    }

    pub(super) async fn change_group(self: &Arc<Self>, group: &str, change: GroupChange) -> Result<(), Rejection> {
        self.ask_coordinator(group, &ChangeGroup { group: group.to_owned(), change }).await
    }

    /// Sends a request to the coordinator of a group, and follows that role to other brokers.
    pub(super) async fn ask_coordinator<R>(self: &Arc<Self>, group: &str, request: &R) -> Result<(), Rejection>
    where
        R: PeerRequest<Service = Queues, Response = Result<(), Rejection>> + Clone,
    {
        use ErrorCode::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
        let is_moving = |code| matches!(code, NotCoordinator | CoordinatorNotAvailable | CoordinatorLoadInProgress);
        let attempts = async {
            loop {
                self.ensure_internal(TopicName::CONSUMER_OFFSETS).await;
                if let Some(coordinator) = self.coordinator_in(TopicName::CONSUMER_OFFSETS, group)
                    && let Ok(result) = request.clone().send(self, coordinator).await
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
