//! Finds committed offsets of deleted topics. The crate `queues` tells a coordinator of every topic that
//! disappears from the cluster image.
//!
//! Each committed offset is stored with its topic's id. A new coordinator checks all committed offsets, because its
//! predecessor may have failed before removing some. Topic ids are never reused, so an offset whose topic the
//! controller does not know belongs to a deleted topic. Offsets of unknown topics are kept until this broker's cluster
//! image is up to date.
//!
//! Some offsets have no topic id: for OffsetCommit 2-4 with a retention time, Kafka's format has no field for it. They
//! are matched by the topic's name.

use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use controller::ClusterImage;
use coordinator::{CommittedOffset, GroupStore};
use model::{ErrorCode, TopicId};
use shard::Partition;
use tokio::time::sleep;

use crate::deletions::Topics;
use crate::service::Groups;
use crate::state_machine::StateMachine;

/// The backoff between attempts to refresh the cluster image while the controller has no leader.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Finds the topics that were deleted before this coordinator started, and tells the coordinator.
pub(crate) async fn find_deleted_topics(service: Arc<Groups>, state: Arc<StateMachine>) {
    while state.is_leading() {
        let knows_all = state.deletions.knows_all.load(Ordering::Acquire);
        if !knows_all
            && !unknown_topics(&service, &state.partition).is_empty()
            && let Err(err) = service.controller.refresh().await
        {
            tracing::debug!(%err, "it is not known yet which topics with committed offsets were deleted");
            sleep(RETRY_BACKOFF).await;
            continue;
        }
        state.deletions.knows_all.store(true, Ordering::Release);
        let deleted = unknown_topics(&service, &state.partition);
        if !deleted.is_empty() {
            state.deletions.add(&deleted);
        }
        return;
    }
}

fn unknown_topics(service: &Groups, partition: &Partition) -> Topics {
    let mut unknown = Topics::new();
    let Some(store) = partition.groups() else { return unknown };
    let image = service.image(); // read after the store, which may name a topic that was just created
    for (name, id) in store.topics().into_iter().filter(|(name, id)| !exists(&image, name, *id)) {
        unknown.entry(name.to_owned()).or_default().insert(id);
    }
    unknown
}

/// Returns true if the topic of an offset exists. An offset without a topic id belongs to the topic that has the name now.
fn exists(image: &ClusterImage, name: &str, id: TopicId) -> bool {
    image.topic(name).is_some_and(|topic| id == topic.id || id == TopicId::NIL)
}

/// The offsets that groups have committed in one partition of `__consumer_offsets`, without those of deleted topics.
pub struct Committed<'a> {
    store: MutexGuard<'a, GroupStore>,
    image: Arc<ClusterImage>,
    knows_all: bool,
}

impl Groups {
    /// Returns the offsets in a partition that this broker leads, or `None` if the partition has no groups.
    pub fn committed<'a>(&self, partition: &'a Arc<Partition>) -> Option<Committed<'a>> {
        let mut knows_all = false;
        self.each(|state| {
            knows_all |=
                Arc::ptr_eq(&state.partition.replica, partition) && state.deletions.knows_all.load(Ordering::Acquire);
        });
        let store = partition.groups()?;
        Some(Committed { store, image: self.image(), knows_all })
    }
}

impl Committed<'_> {
    /// Returns false if the group has an offset for an unknown topic that may not be deleted, but just too new for this
    /// broker's cluster image.
    pub fn is_certain(&self, group: &str) -> bool {
        self.knows_all || self.store.offsets_of(group).all(|(topic, _, offset)| self.has_topic(topic, offset))
    }

    /// Checks that the sender of an OffsetFetch is a member of the group with its present epoch. Classic groups accept
    /// everyone.
    pub fn check_fetch(&self, group: &str, member_id: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        self.store.consumer(group).map_or(Ok(()), |group| group.check_fetch(member_id, epoch))
    }

    /// Like [`GroupStore::offset`], without deleted topics.
    pub fn offset(&self, group: &str, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.store.offset(group, topic, partition).filter(|offset| self.has_topic(topic, offset))
    }

    /// See [`GroupStore::is_unstable`].
    pub fn is_unstable(&self, group: &str, topic: &str, partition: i32) -> bool {
        self.store.is_unstable(group, topic, partition)
    }

    /// Like [`GroupStore::offsets_of`], without deleted topics.
    pub fn offsets_of(&self, group: &str) -> impl Iterator<Item = (&str, i32, &CommittedOffset)> {
        self.store.offsets_of(group).filter(|(topic, _, offset)| self.has_topic(topic, offset))
    }

    fn has_topic(&self, topic: &str, offset: &CommittedOffset) -> bool {
        exists(&self.image, topic, offset.topic_id)
    }
}
