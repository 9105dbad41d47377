//! Repairs corrupt batches of this broker's partitions.
//!
//! Corruption is detected by reads: from consumers, compaction, a replica that copies from this one, or the scrub. The
//! repair then reads the whole segment. It corrects a wrong header, and fills each *hole* (a range of corrupt batches)
//! with the batches of another replica ([`PartitionLog::repair`](log::PartitionLog::repair)). This broker need not lead
//! the shard: a partition log holds only committed batches, so a batch is identical on all replicas that have it.
//!
//! Holes that can't be repaired are fenced: they are no longer served, but all other offsets are. Their repair is retried
//! until a replica has an intact copy, or until [their loss is accepted](super::lost_batches).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join;
use log::{CorruptRange, Hole, LogError, PartitionLog, Repaired};
use model::{BrokerId, PartitionId, RaftGroupId};
use peer::Message;
use serde::{Deserialize, Serialize};
use shard::{Partition, Shard};
use tokio::time::{Instant, sleep, timeout};

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::copies::repair_requests::{RepairError, RepairState};
use crate::node::Node;

/// The time for which a segment is not scanned again for the same offset, if the scan has failed. It is also the maximum
/// pause between two retries for fenced holes.
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// The minimum pause between two retries for fenced holes. A retry usually takes a few small calls.
const MIN_BACKOFF: Duration = Duration::from_secs(1);

/// The pause between two retries, as a multiple of their duration. It ends when a broker returns, which may have the batches.
const BACKOFF_FACTOR: u32 = 20;

/// The maximum number of bytes of batches in one answer, unless a single batch is larger.
pub(super) const READ_BYTES: usize = 1 << 20;

/// The maximum number of bytes requested to fill one hole. If this many bytes do not reach the end of the hole, the
/// other replica has different batch boundaries.
pub(super) const MAX_HOLE_BYTES: usize = 64 << 20;

/// A request for batches from another replica. It is encoded as an array without field names, so the fields and their
/// order must not change.
#[derive(Serialize, Deserialize)]
struct BatchesRequest {
    shard: RaftGroupId,
    partition: PartitionId,
    from: i64,
    max_bytes: usize,
}

/// Repairs partitions as corruption is found, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    tokio::select! {
        biased;
        () = node.stop.requested() => {}
        _ = join(repair_requested(&node), retry_unrepaired(&node)) => {}
    }
}

async fn repair_requested(node: &Arc<Node>) {
    let mut left_alone: BTreeMap<(PartitionId, i64), Instant> = BTreeMap::new();
    loop {
        let requests = node.repair_requests.take().await;
        left_alone.retain(|_, since| since.elapsed() < MAX_BACKOFF);
        for (id, offset) in requests {
            let Some(repair) = Repair::of(node, id) else { continue };
            let is_fenced = repair.partition.log.holes().iter().any(|hole| hole.offsets().contains(&offset));
            if is_fenced {
                // No attempt was made yet for a short file, or for a hole that was copied from the leader.
                if !node.repair_requests.is_retried(id) {
                    repair.retry_and_log().await;
                }
            } else if !left_alone.contains_key(&(id, offset)) && !repair.run(offset).await {
                left_alone.insert((id, offset), Instant::now());
            }
        }
    }
}

/// A broker with unrepaired records leads nothing, so no consumer would find out that the fault has ended.
async fn retry_unrepaired(node: &Arc<Node>) {
    loop {
        let unrepaired = node.repair_requests.unrepaired().await;
        sleep(MIN_BACKOFF).await;
        let (began, live) = (Instant::now(), node.image().live_brokers().count());
        for id in unrepaired {
            match Repair::of(node, id) {
                Some(repair) => drop(repair.retry().await),
                None => node.repair_requests.forget(id),
            }
        }
        let pause = (began.elapsed() * BACKOFF_FACTOR).min(MAX_BACKOFF);
        timeout(pause, node.controller.watch().wait_for(|image| image.live_brokers().count() > live)).await.ok();
    }
}

impl Node {
    /// Repairs the segment that holds this offset. If the repair fails, the segment's corrupt ranges are no longer
    /// served, and their offsets are logged.
    pub async fn repair(self: &Arc<Self>, id: PartitionId, offset: i64) {
        if let Some(repair) = Repair::of(self, id) {
            repair.run(offset).await;
        }
    }
}

/// The repair of this broker's replica of a partition.
pub(super) struct Repair<'a> {
    pub(super) node: &'a Arc<Node>,
    pub(super) shard: Shard,
    pub(super) partition: Arc<Partition>,
    /// The brokers with the other replicas.
    pub(super) others: Vec<BrokerId>,
}

impl<'a> Repair<'a> {
    /// Returns `None` if this broker does not have the partition.
    pub(super) fn of(node: &'a Arc<Node>, id: PartitionId) -> Option<Self> {
        let shards = node.shards.load();
        let (shard, partition) =
            shards.values().find_map(|here| Some((here.shard.clone(), here.shard.view().get(id)?)))?;
        let mut others = node.image().shard(shard.id())?.members.clone();
        others.retain(|member| *member != node.id());
        Some(Repair { node, shard, partition, others })
    }

    /// Repairs the segment that holds this offset, or fences its holes. Returns true if no corruption was left to fence.
    async fn run(&self, offset: i64) -> bool {
        let Err(reason) = self.repair_segment(offset).await else { return true };
        let Partition { topic, id, .. } = &*self.partition;
        if let Err(error) = self.at_offset(offset, PartitionLog::fence_corruption).await {
            if self.node.repair_requests.add_unreadable(*id, offset, error.clone()) {
                tracing::error!(%topic, index = id.index, offset, %reason, error, "corrupt batches could not be repaired");
            }
            return false;
        }
        self.retry_and_log().await;
        false
    }

    async fn retry_and_log(&self) {
        let reason = self.retry().await.to_string();
        let Partition { topic, id, log, .. } = &*self.partition;
        let offsets: Vec<_> = log.corrupt_ranges().iter().map(|range| range.start..=range.end - 1).collect();
        if !offsets.is_empty() {
            tracing::error!(
                %topic, index = id.index, ?offsets, reason,
                "corrupt batches could not be repaired; these offsets are not served"
            );
        }
    }

    /// Corrects a wrong header, and closes the holes in the segment that holds this offset, up to the first that fails.
    async fn repair_segment(&self, offset: i64) -> Result<(), RepairError> {
        let Partition { topic, id, log, .. } = &*self.partition;
        let mut has_changed = false;
        if let Ok(Some(offset)) = self.at_offset(offset, PartitionLog::correct_header).await {
            tracing::warn!(%topic, index = id.index, offset, "the corrupt header of a batch was corrected");
            has_changed = true;
        }
        while let Some(hole) = self.at_offset(offset, PartitionLog::first_hole).await? {
            self.close_hole(hole).await?;
            has_changed = true;
        }
        if has_changed && log.holes().is_empty() {
            self.node.repair_requests.set_state(*id, RepairState::Repaired(Instant::now()));
        }
        Ok(())
    }

    /// Tries to repair all fenced holes, and records the result. Scans a segment only if it has changed, or was unreadable.
    /// Returns the reason for any holes that remain.
    pub(super) async fn retry(&self) -> RepairError {
        let requests = &self.node.repair_requests;
        for offset in requests.unreadable_in(self.partition.id) {
            if self.at_offset(offset, PartitionLog::fence_corruption).await.is_ok() {
                requests.remove_unreadable(self.partition.id, offset);
            }
        }
        let log = &self.partition.log;
        let mut failure = RepairError::Other("some batches are still corrupt".to_owned());
        for holes in log.holes().chunk_by(Hole::shares_segment_with) {
            if let Err(reason) = self.retry_segment(holes).await {
                failure = reason;
            }
        }
        let state = match self.lost_ranges().await {
            _ if log.holes().is_empty() => RepairState::Repaired(Instant::now()),
            Ok(lost) if lost.is_empty() => RepairState::Failed(failure.clone()),
            Ok(lost) => RepairState::Lost(lost),
            Err(reason) => RepairState::Failed(reason.into()),
        };
        requests.set_state(self.partition.id, state);
        failure
    }

    async fn retry_segment(&self, holes: &[Hole]) -> Result<(), RepairError> {
        let mut results = Vec::new();
        for hole in holes {
            // The cause may have passed, or the page cache may still have an intact copy.
            let is_readable_here = self.fill_in_place(hole.start, self.node.id()).await.is_ok();
            results.push(if is_readable_here { Ok(()) } else { self.close_hole(hole.start).await });
        }
        if results.iter().any(Result::is_ok) {
            return Ok(self.at_offset(holes[0].start.from, PartitionLog::fence_corruption).await?);
        }
        if self.rewrite(holes, &[]).await? { Ok(()) } else { results.into_iter().collect() }
    }

    /// Runs a blocking job for the segment that holds `offset`, or for the first one if that offset was deleted.
    pub(super) async fn at_offset<T: Send + 'static>(
        &self,
        offset: i64,
        job: fn(&PartitionLog, i64) -> Result<T, LogError>,
    ) -> Result<T, String> {
        let partition = self.partition.clone();
        let job = move || job(&partition.log, offset.max(partition.log.log_start()).min(partition.log.log_end()));
        self.node.env.blocking(job).await.map_err(|err| err.to_string())
    }

    /// Fills a hole from the first other replica that can provide its batches.
    async fn close_hole(&self, hole: CorruptRange) -> Result<(), RepairError> {
        let (mut reasons, mut none_fits) = (Vec::new(), true);
        for other in &self.others {
            if let Err(failure) = self.fill_in_place(hole, *other).await {
                none_fits &= failure == RepairError::DoesNotFit;
                reasons.push(format!("broker {other}: {failure}"));
                continue;
            }
            let (topic, index) = (&self.partition.topic, self.partition.id.index);
            tracing::warn!(%topic, index, offset = hole.from, from = %other, "corrupt batches were replaced by another replica's");
            return Ok(());
        }
        Err(match &reasons[..] {
            [] => RepairError::Other("the partition has no other replica".to_owned()),
            _ if none_fits => RepairError::DoesNotFit,
            _ => RepairError::Other(reasons.join("; ")),
        })
    }

    /// Overwrites a hole with the batches at the same offsets on broker `source`. A large hole takes several requests.
    async fn fill_in_place(&self, mut hole: CorruptRange, source: BrokerId) -> Result<(), RepairError> {
        let mut max_bytes = READ_BYTES;
        loop {
            let batches = self.batches(source, hole.from, max_bytes).await?;
            let partition = self.partition.clone();
            let repaired = self.node.env.blocking(move || partition.log.repair(&hole, &batches)).await;
            match repaired.map_err(|err| err.to_string())? {
                Repaired::Closed => return Ok(()),
                Repaired::GoesOn(rest) => hole = rest,
                // The same batches are requested again, with more after them.
                Repaired::NeedsMore if max_bytes < MAX_HOLE_BYTES => max_bytes *= 2,
                Repaired::NeedsMore | Repaired::DoesNotFit => return Err(RepairError::DoesNotFit),
            }
        }
    }

    /// Returns verified batches of the replica on broker `source`.
    pub(super) async fn batches(&self, source: BrokerId, from: i64, max_bytes: usize) -> Result<Bytes, String> {
        let request = BatchesRequest { shard: self.shard.id(), partition: self.partition.id, from, max_bytes };
        let request = rmp_serde::to_vec(&request).expect("writing numbers to memory cannot fail");
        let batches = self.node.links.ask(source, kinds::BATCHES, request.into()).await?;
        self.node.links.copy_in.spend(batches.len()).await;
        Ok(batches)
    }
}

/// Notifies `broker` that batches copied from it are corrupt on its disk. `place` is the partition and the offset.
pub(crate) async fn report_corruption(links: &Arc<Links>, broker: BrokerId, place: (PartitionId, i64)) {
    let place = rmp_serde::to_vec(&place).expect("writing numbers to memory cannot fail");
    if let Err(reason) = links.ask(broker, kinds::CORRUPT, place.into()).await {
        tracing::info!(%broker, reason, "a broker could not be notified of its corrupt batches");
    }
}

/// Handles another broker's message that batches are corrupt here.
pub(crate) fn note_corruption(node: &Node, body: &[u8]) -> Result<Message, String> {
    let (partition, offset): (PartitionId, i64) =
        rmp_serde::from_slice(body).map_err(|err| format!("a malformed position: {err}"))?;
    node.repair_requests.add(partition, offset);
    Ok(Message::default())
}

/// Handles [`kinds::BATCHES`]. The batches are verified before they are sent. This broker need not lead the shard.
pub(crate) async fn serve(node: &Arc<Node>, body: Bytes) -> Result<Message, String> {
    let BatchesRequest { shard, partition, from, max_bytes } =
        rmp_serde::from_slice(&body).map_err(|err| format!("a malformed request: {err}"))?;
    let replica = replica_of(node, shard, partition)?;
    let read = node.env.blocking(move || replica.log.read_checked(from, max_bytes.min(MAX_HOLE_BYTES))).await;
    let batches = read.map_err(|err| {
        if err.is_corruption() {
            node.repair_requests.add(partition, from);
        }
        err.to_string()
    })?;
    node.links.copy_out.spend(batches.iter().map(Bytes::len).sum()).await;
    Ok(Message { head: Bytes::new(), parts: batches })
}

/// Returns this broker's replica of a partition, for another broker's request.
pub(super) fn replica_of(node: &Node, shard: RaftGroupId, partition: PartitionId) -> Result<Arc<Partition>, String> {
    node.links.shard(shard)?.view().get(partition).ok_or_else(|| "this broker does not have the partition".to_owned())
}
