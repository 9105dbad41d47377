//! Lets a member of a share group wait until enough records have gathered (`fetch.min.bytes`).
//!
//! The member locks no records while it waits. It also does not use the group's shared wait, which wakes one member per
//! change. So it never delays records for members that would take them immediately.

use std::sync::Arc;

use futures::future::try_join_all;
use shard::Wait;
use share::Now;
use tokio::time::timeout_at;

use crate::service::Queues;
use crate::shares::fetch::ShareFetch;
use crate::shares::partition::SharePartition;
use crate::shares::sessions::Member;
use crate::shares::settings::ShareSettings;

impl Queues {
    /// Waits until the partitions together have `min_bytes`, counted from each partition's first available record, or
    /// until the deadline. Returns immediately if a partition has an error, which the fetch then reports.
    pub(crate) async fn wait_for_share_bytes(
        self: &Arc<Self>,
        member: &Member,
        settings: &ShareSettings,
        fetch: &ShareFetch,
        min_bytes: usize,
    ) {
        let opened = fetch.partitions.iter().map(|&id| self.share_partition(&member.group, id, settings));
        let Ok(partitions) = try_join_all(opened).await else { return };
        let wait = Wait::on(partitions.iter().map(|it| it.partition.replica.clone()));
        let is_enough = || {
            let now = self.shares.now();
            let each = partitions.iter().map(|it| it.free_bytes(now, fetch.max_bytes, settings));
            each.sum::<Option<usize>>().is_none_or(|bytes| bytes >= min_bytes)
        };
        let gathers = async {
            while !is_enough() {
                wait.changed().await;
            }
        };
        tokio::select! {
            biased;
            () = fetch.disconnects() => {}
            _ = timeout_at(fetch.deadline, gathers) => {}
        }
    }
}

impl SharePartition {
    /// Returns the size of the batches from the first available record on, up to about `max_bytes`. Returns `None`,
    /// which ends the wait, if the read fails or may need the disk. Records that are no longer in memory are too old to
    /// justify waiting for more.
    fn free_bytes(&self, now: Now, max_bytes: usize, settings: &ShareSettings) -> Option<usize> {
        let Some(next) = self.flight().records.next(now, &settings.limits) else { return Some(0) };
        if self.partition.log.is_cold(next, max_bytes) {
            return None;
        }
        let (chunks, _) = self.read(next, max_bytes, settings.only_committed).ok()?;
        Some(chunks.iter().map(|chunk| chunk.len()).sum())
    }
}
