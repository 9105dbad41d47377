//! Makes partition leaders drop their in-memory state of a share group when an administrator changes the group's
//! offsets or deletes it. Otherwise the leaders would continue with their old state, and overwrite the new one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use model::{BrokerId, PartitionId};
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::service::Queues;

/// The timeout for a leader's response. A leader that does not respond is probably down, and its successor reads the
/// stored state.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Tells a leader to forget a share group.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CloseShares {
    group: String,
}

impl PeerRequest for CloseShares {
    const KIND: u8 = kinds::CLOSE_SHARES;
    type Service = Queues;
    type Response = ();
    fn answer(self, service: Arc<Queues>) -> BoxFuture<()> {
        Box::pin(async move { service.close_shares_here(&self.group).await })
    }
}

impl Queues {
    /// Makes the leaders of these partitions drop their in-memory state of a group. Call this before reading the stored
    /// states, so that no leader changes them. Call it again after writing them, because a leader may have reopened the
    /// group meanwhile.
    pub(crate) async fn close_shares(self: &Arc<Self>, group: &str, partitions: impl Iterator<Item = PartitionId>) {
        let leaders: BTreeSet<BrokerId> = partitions.filter_map(|id| self.leader_at(id).ok()).collect();
        let told = leaders.into_iter().map(|leader| async move {
            let close = CloseShares { group: group.to_owned() };
            match timeout(ANSWER_TIMEOUT, close.send(self, leader)).await {
                Ok(Ok(())) => {}
                failed => tracing::debug!(group, %leader, ?failed, "a leader may still have the old state of a changed share group"),
            }
        });
        join_all(told).await;
    }

    async fn close_shares_here(&self, group: &str) {
        for (_, partition) in self.shares.partitions.remove_if(|key, _| *key.group == *group) {
            partition.saved.lock().await.is_closed = true; // this also waits for the end of a write
            partition.partition.changed(); // wakes members that wait there, so that they open the group again
        }
    }
}
