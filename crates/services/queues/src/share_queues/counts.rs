//! Counts and purges the records that wait in a queue.

use std::sync::Arc;

use controller::Rejection;
use model::PartitionId;

use super::group::GroupChange;
use crate::service::Queues;
use crate::shares::describe::Described;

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
        let (described, is_complete) = self.ask_leaders(source, |ids| self.describe_all(queue, ids)).await;
        (sum_of_ready(&described), is_complete)
    }

    /// Describes a queue as soon as all partitions of its source topic have leaders.
    pub(crate) async fn describe_whole_source(
        self: &Arc<Self>,
        queue: &str,
        source: &str,
    ) -> Result<Vec<Described>, Rejection> {
        self.ask_all_leaders(source, |ids| self.describe_all(queue, ids)).await
    }

    async fn describe_all(self: &Arc<Self>, queue: &str, partitions: Vec<PartitionId>) -> Vec<Described> {
        self.describe_shares(queue, partitions.into_iter()).await.into_values().collect()
    }
}

/// Returns the number of ready records in these partitions.
pub(crate) fn sum_of_ready(partitions: &[Described]) -> u64 {
    partitions.iter().map(|it| it.counts().ready.unsigned_abs()).sum()
}
