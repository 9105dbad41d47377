//! Removes what groups have stored about deleted topics: committed offsets, and share-partition states. Topic ids are
//! never reused, so that state would never be read.
//!
//! Each coordinator on this broker is told of every topic that disappears from the cluster image. An earlier coordinator may
//! have failed before it removed everything, so the stores are also searched for unknown topics (`find_deleted_topics` in
//! the crate `groups` does that for committed offsets).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use groups::Topics;
use model::{PartitionId, TopicId, TopicName};

use crate::service::Queues;

/// The interval at which share-partition states are searched for unknown topics.
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Removes what is stored about deleted topics, until the broker stops.
pub async fn forget_deleted_topics(service: Arc<Queues>) {
    let mut images = service.controller.watch();
    let mut before = images.borrow_and_update().clone();
    loop {
        let has_share_groups = before.topic(TopicName::SHARE_GROUP_STATE).is_some();
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            changed = images.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(CHECK_INTERVAL), if has_share_groups => {}
        }
        let image = images.borrow_and_update().clone();
        let is_interval_over = Arc::ptr_eq(&before, &image); // only the interval ends the wait without a new image
        let mut deleted = Topics::new();
        for topic in image.topic_changes_since(&before).deleted {
            // NIL stands for offsets without a topic id.
            deleted.entry(topic.name.to_string()).or_default().extend([topic.id, TopicId::NIL]);
        }
        if !deleted.is_empty() {
            service.groups.forget_topics(&deleted);
            service.lanes.forget_deleted(&image);
        }
        if has_share_groups && (is_interval_over || !deleted.is_empty()) {
            service.forget_share_states().await;
        }
        before = image;
    }
}

impl Queues {
    /// Removes the share-partition states in deleted topics.
    async fn forget_share_states(self: &Arc<Self>) {
        let image = self.image();
        self.shares.forget_topics(|topic| image.topic_by_id(topic).is_none());
        // An unknown topic may be so new that this broker's cluster image lacks it. So refresh the image, and check
        // again.
        if self.share_states_of_unknown_topics().is_empty() || self.controller.refresh().await.is_err() {
            return;
        }
        for (group, partitions) in self.share_states_of_unknown_topics() {
            if let Err(err) = self.put_share_states(&group, partitions.into_iter().map(|id| (id, None))).await {
                tracing::debug!(group, err = err.name(), "the group state of a deleted topic could not be removed yet");
            }
        }
    }

    /// Returns, for each share group that this broker coordinates, the partitions that have a state but whose topic is
    /// not in the cluster image.
    fn share_states_of_unknown_topics(&self) -> BTreeMap<String, Vec<PartitionId>> {
        let mut unknown = self.coordinated_share_partitions();
        let image = self.image(); // read after the states, because they may name a topic that was just created
        unknown.values_mut().for_each(|partitions| partitions.retain(|id| image.topic_by_id(id.topic).is_none()));
        unknown.retain(|_, partitions| !partitions.is_empty());
        unknown
    }
}
