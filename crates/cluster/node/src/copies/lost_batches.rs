//! Finds the batches that are corrupt on all replicas, and replaces them once an operator has accepted their loss.
//!
//! One replica rewrites its segment with [substitutes](log::is_substitute), which have the lost offsets but no records.
//! The others find the substitutes in the next retry of their [repair](super::batch_repair), and rewrite their segments
//! too. So the decision needs no entry in the shard's log, and no replica ever gives up a batch that it can read.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use log::{Hole, PartitionLog, is_substitute};
use model::{PartitionId, RaftGroupId};
use peer::Message;
use record::BatchView;
use shard::Partition;

use crate::calls::kinds;
use crate::calls::request::encode;
use crate::copies::batch_repair::{MAX_HOLE_BYTES, READ_BYTES, Repair, replica_of};
use crate::copies::repair_requests::RepairState;
use crate::node::Node;

const CHANGED: &str = "the corrupt offsets have changed meanwhile; repeat the command";

impl Node {
    /// Returns the offsets of a partition that are corrupt on all replicas, after another attempt to repair them.
    ///
    /// # Errors
    /// Returns the reason if there are none, or if a replica that may have them does not respond.
    pub async fn lost_batches(self: &Arc<Self>, id: PartitionId) -> Result<Vec<Range<i64>>, String> {
        let repair = Repair::of(self, id).ok_or("this broker does not have the partition")?;
        repair.retry().await;
        match self.repair_requests.state(id) {
            Some(RepairState::Lost(lost)) => Ok(lost),
            Some(RepairState::Failed(reason)) if !repair.partition.log.corrupt_ranges().is_empty() => {
                Err(format!("an intact copy may exist, and the broker retries the repair ({reason})"))
            }
            _ => Err("its leader knows no corrupt records; `tidelog cluster status` shows other problems".to_owned()),
        }
    }

    /// Gives up the records at these offsets, which must be the [`lost_batches`](Self::lost_batches). The change is
    /// durable on this broker when the call returns.
    ///
    /// # Errors
    /// Returns the reason. The loss in some segments may have been accepted.
    pub async fn accept_lost_batches(self: &Arc<Self>, id: PartitionId, accepted: &[Range<i64>]) -> Result<(), String> {
        if self.lost_batches(id).await? != accepted {
            return Err(CHANGED.to_owned());
        }
        let repair = Repair::of(self, id).ok_or("this broker does not have the partition")?;
        for holes in repair.partition.log.holes().chunk_by(Hole::shares_segment_with) {
            let is_lost = holes.iter().any(|hole| accepted.iter().any(|lost| hole.offsets().contains(&lost.start)));
            if is_lost && !repair.rewrite(holes, accepted).await? {
                return Err(CHANGED.to_owned());
            }
        }
        repair.retry().await; // updates the state
        Ok(())
    }
}

impl Repair<'_> {
    /// Returns the offsets that every replica has fenced. Fails if one does not respond.
    pub(super) async fn lost_ranges(&self) -> Result<Vec<Range<i64>>, String> {
        let mut lost = self.partition.log.corrupt_ranges();
        if let Some(stored_end) = self.partition.log.tiers().stored_end {
            lost.retain(|range| range.start >= stored_end); // the bucket has the others
        }
        for other in &self.others {
            if lost.is_empty() {
                break;
            }
            let request = encode(&(self.shard.id(), self.partition.id));
            let response = self.node.links.ask(*other, kinds::CORRUPT_RANGES, request).await;
            let theirs = response.and_then(|bytes| rmp_serde::from_slice(&bytes).map_err(|err| err.to_string()));
            let theirs: Vec<Range<i64>> = theirs.map_err(|reason| format!("broker {other}: {reason}"))?;
            let common =
                lost.iter().flat_map(|own| theirs.iter().map(|it| it.start.max(own.start)..it.end.min(own.end)));
            lost = common.filter(|range| !range.is_empty()).collect();
        }
        Ok(lost)
    }

    /// Rewrites the segment with these holes if a loss in them is accepted: by `accepted`, on another replica, or by a
    /// deletion of the records. Returns false otherwise.
    ///
    /// Other holes are left to the repair in place. Batches from a replica that was compacted differently could bring
    /// deleted keys back.
    pub(super) async fn rewrite(&self, holes: &[Hole], accepted: &[Range<i64>]) -> Result<bool, String> {
        let Partition { topic, id, log, .. } = &*self.partition;
        let mut fills = Vec::new();
        let mut room_bytes = MAX_HOLE_BYTES;
        for hole in holes {
            fills.push((hole.clone(), self.batches_for(hole, accepted, &mut room_bytes).await?));
        }
        let has_substitute =
            fills.iter().flat_map(|(_, fill)| fill).any(|bytes| BatchView::all(bytes).any(|it| is_substitute(&it)));
        let first = holes[0].start.from;
        // A replica whose active segment shrinks would roll it at another batch than the others.
        let may_shrink = log.segment_with(first).end < log.log_end() || fills.iter().any(|(_, fill)| !fill.is_empty());
        let is_deleted = may_shrink && holes.iter().all(|hole| hole.start.from < log.log_start());
        if !has_substitute && !is_deleted {
            return Ok(false);
        }
        let (partition, reserve_bytes) = (self.partition.clone(), self.node.sizes.reserve_bytes);
        if let Err(error) = self.node.env.blocking(move || partition.log.replace_holes(&fills, reserve_bytes)).await {
            if error.is_corruption() {
                self.at_offset(first, PartitionLog::fence_corruption).await?; // there is another hole
            }
            return Err(error.to_string());
        }
        self.shard.compacted(&self.partition);
        self.partition.changed();
        let offsets: Vec<Range<i64>> = holes.iter().map(Hole::offsets).collect();
        tracing::warn!(%topic, index = id.index, ?offsets, "a segment was rewritten without the batches that were given up");
        self.shard.checkpoint().await.map_err(|err| format!("the change is not durable yet: {err}"))?;
        Ok(true)
    }

    /// Returns the batches for a hole from the log start on: substitutes for the `accepted` offsets, and the batches of
    /// other replicas for the rest. Subtracts their size from `room_bytes`.
    async fn batches_for(
        &self,
        hole: &Hole,
        accepted: &[Range<i64>],
        room_bytes: &mut usize,
    ) -> Result<Vec<Bytes>, String> {
        let Range { start, end } = hole.offsets();
        let mut next = start.max(self.partition.log.log_start());
        let mut fill = Vec::new();
        while next < end {
            let mut batches = match accepted.iter().find(|lost| lost.contains(&next)) {
                Some(lost) => self.partition.substitute_batches(next..lost.end.min(end)),
                None => self.batches_of_any(next).await?,
            };
            let mut bytes = 0;
            for batch in BatchView::all(&batches).take_while(|batch| batch.base_offset() < end) {
                bytes += batch.bytes().len();
                next = batch.last_offset() + 1;
            }
            if bytes == 0 {
                break; // compaction has removed the rest
            }
            let too_large = "too much of the segment is corrupt here: start this broker with an empty data directory";
            *room_bytes = room_bytes.checked_sub(bytes).ok_or(too_large)?;
            fill.push(batches.split_to(bytes));
        }
        Ok(fill)
    }

    /// Returns batches from this offset on, from the first other replica that has any.
    async fn batches_of_any(&self, from: i64) -> Result<Bytes, String> {
        let mut reason = format!("no other replica has offset {from}");
        for other in &self.others {
            match self.batches(*other, from, READ_BYTES).await {
                Ok(batches) if batches.is_empty() => {}
                Ok(batches) => return Ok(batches),
                Err(failure) => reason = format!("broker {other}: {failure}"),
            }
        }
        Err(reason)
    }
}

/// Handles [`kinds::CORRUPT_RANGES`]. The request is the shard and the partition, and the response an array of maps with
/// the keys `start` and `end`.
pub(crate) fn serve(node: &Node, body: &[u8]) -> Result<Message, String> {
    let (shard, partition): (RaftGroupId, PartitionId) =
        rmp_serde::from_slice(body).map_err(|err| format!("a malformed request: {err}"))?;
    Ok(Message::from(encode(&replica_of(node, shard, partition)?.log.corrupt_ranges())))
}
