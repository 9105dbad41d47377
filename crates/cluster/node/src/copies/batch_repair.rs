//! Repairs corrupt batches of this broker's partitions.
//!
//! Corruption is detected by reads: from consumers, compaction, a replica that copies from this one, or the scrub. The
//! repair then reads the whole segment. It corrects a wrong header, and fills each *hole* (a range of corrupt batches)
//! with the batches of another replica ([`PartitionLog::repair`](log::PartitionLog::repair)). This broker need not lead
//! the shard: a partition log holds only committed batches, so a batch is identical on all replicas that have it.
//!
//! Batches that can't be repaired are no longer served. All other offsets are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use log::{CorruptRange, Repaired};
use model::{BrokerId, PartitionId, RaftGroupId};
use peer::Message;
use serde::{Deserialize, Serialize};
use shard::Partition;
use tokio::time::Instant;

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::node::Node;

/// The backoff after a failed repair. The partition is not repaired during this time, even if more reads find the
/// corruption.
const RETRY_BACKOFF: Duration = Duration::from_secs(30);

/// The maximum number of bytes of batches in one answer, unless a single batch is larger.
const READ_BYTES: usize = 1 << 20;

/// The maximum number of bytes requested to fill one hole. If this many bytes do not reach the end of the hole, the
/// other replica has different batch boundaries.
const MAX_HOLE_BYTES: usize = 64 << 20;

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
    let mut left_alone: BTreeMap<PartitionId, Instant> = BTreeMap::new();
    loop {
        tokio::select! {
            biased;
            () = node.stop.requested() => return,
            () = node.repair_requests.added() => {}
        }
        left_alone.retain(|_, since| since.elapsed() < RETRY_BACKOFF);
        for (id, offset) in node.repair_requests.take() {
            if !left_alone.contains_key(&id) && !node.repair(id, offset).await {
                left_alone.insert(id, Instant::now());
            }
        }
    }
}

impl Node {
    /// Repairs the segment that holds this offset. If the repair fails, the segment's corrupt ranges are no longer
    /// served, and their offsets are logged. Returns true if no corruption is left.
    pub async fn repair(self: &Arc<Self>, id: PartitionId, offset: i64) -> bool {
        let shards = self.shards.load_full();
        let here = shards.iter().find_map(|(shard, here)| Some((*shard, here.shard.view().get(id)?)));
        let Some((shard, partition)) = here else { return true };
        let Err(reason) = self.repair_segment(shard, &partition, offset).await else { return true };
        let of = partition.clone();
        let lost = self.env.blocking(move || of.log.fence_corruption(offset.max(of.log.log_start()))).await;
        let (topic, index) = (&partition.topic, id.index);
        match lost {
            Ok(lost) => tracing::error!(
                %topic, index, offsets = ?lost, reason,
                "corrupt batches could not be repaired; these offsets are not served"
            ),
            Err(error) => {
                tracing::error!(%topic, index, offset, reason, %error, "corrupt batches could not be repaired")
            }
        }
        false
    }

    /// Corrects a wrong header, and closes all holes in the segment that holds this offset.
    async fn repair_segment(
        self: &Arc<Self>,
        shard: RaftGroupId,
        partition: &Arc<Partition>,
        offset: i64,
    ) -> Result<(), String> {
        let (topic, index) = (&partition.topic, partition.id.index);
        let of = partition.clone();
        let corrected = self.env.blocking(move || of.log.correct_header(offset.max(of.log.log_start()))).await;
        if let Ok(Some(offset)) = corrected {
            tracing::warn!(%topic, index, offset, "the corrupt header of a batch was corrected");
        }
        let image = self.image();
        let members = image.shard(shard).map(|shard| shard.members.clone()).unwrap_or_default();
        let others: Vec<BrokerId> = members.into_iter().filter(|member| *member != self.id()).collect();
        while let Some(hole) = self.next_hole(partition, offset).await? {
            let mut err = "the partition has no other replica".to_owned();
            let mut closed_by = None;
            for other in &others {
                match self.close_hole(shard, partition, hole, *other).await {
                    Ok(()) => closed_by = Some(*other),
                    Err(failed) => err = format!("broker {other}: {failed}"),
                }
                if closed_by.is_some() {
                    break;
                }
            }
            let Some(other) = closed_by else { return Err(err) };
            tracing::warn!(%topic, index, offset = hole.from, from = %other, "corrupt batches were replaced by another replica's");
        }
        Ok(())
    }

    async fn next_hole(&self, partition: &Arc<Partition>, offset: i64) -> Result<Option<CorruptRange>, String> {
        let partition = partition.clone();
        let found = self.env.blocking(move || {
            let offset = offset.max(partition.log.log_start());
            if offset < partition.log.log_end() { partition.log.first_hole(offset) } else { Ok(None) }
        });
        found.await.map_err(|err| err.to_string())
    }

    /// Fills a hole with the batches at the same offsets on broker `other`. A large hole takes several requests.
    async fn close_hole(
        &self,
        shard: RaftGroupId,
        partition: &Arc<Partition>,
        mut hole: CorruptRange,
        other: BrokerId,
    ) -> Result<(), String> {
        let mut max_bytes = READ_BYTES;
        loop {
            let request = BatchesRequest { shard, partition: partition.id, from: hole.from, max_bytes };
            let request = rmp_serde::to_vec(&request).expect("writing numbers to memory cannot fail");
            let batches = self.links.ask(other, kinds::BATCHES, request.into()).await?;
            self.links.copy_in.spend(batches.len()).await;
            let (of, place) = (partition.clone(), hole);
            let repaired = self.env.blocking(move || of.log.repair(&place, &batches)).await;
            match repaired.map_err(|err| err.to_string())? {
                Repaired::Closed => return Ok(()),
                Repaired::GoesOn(rest) => hole = rest,
                // The same batches are requested again, with more after them.
                Repaired::NeedsMore if max_bytes < MAX_HOLE_BYTES => max_bytes *= 2,
                Repaired::NeedsMore | Repaired::DoesNotFit => {
                    return Err("its batches do not fit, because compaction has rewritten them".to_owned());
                }
            }
        }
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
    let here = node.links.shard(shard)?;
    let partition = here.view().get(partition).ok_or("this broker does not have the partition")?;
    let max_bytes = max_bytes.min(MAX_HOLE_BYTES);
    let read = move || partition.log.read_checked(from, max_bytes).map_err(|err| err.to_string());
    let batches = node.env.blocking(read).await?;
    node.links.copy_out.spend(batches.iter().map(Bytes::len).sum()).await;
    Ok(Message { head: Bytes::new(), parts: batches })
}
