//! Limits the unacknowledged records that one consumer holds across all its lanes (the partitions of a queue). Most
//! consumers process records one at a time, regardless of the lane. Without this limit, a record from each lane would
//! wait behind the others while its lock runs out, even though another consumer may be idle.

use std::sync::Arc;

use access::Client;
use model::PartitionId;
use node::prefetch_of;
use tokio::time::Instant;

use crate::lanes::lane::{Holder, Lane};
use crate::lanes::reference::ClientTag;
use crate::service::Queues;
use crate::shares::workers::Worker;

/// Tracks how many more records one consumer may get from a queue, while a fetch request reads the queue's lanes.
pub(super) struct PrefetchLimit {
    /// One lane of the queue.
    pub(super) lane: Arc<Lane>,
    pub(super) holder: Holder,
    pub(super) worker: Worker,
    /// The maximum number of records that the consumer may hold.
    pub(super) prefetch: usize,
    /// The number of records that the consumer holds now.
    pub(super) held: usize,
    /// The number of the queue's lanes in the request that have not been read yet.
    pub(super) lanes: usize,
}

impl PrefetchLimit {
    pub(super) fn is_full(&self) -> bool {
        self.held >= self.prefetch
    }

    /// Returns the maximum number of records for the next lane, so that the lanes get equal shares. The consumer held
    /// `held_before` records from that lane, and holds `held_now` after some were released.
    pub(super) fn for_next_lane(&mut self, held_before: usize, held_now: usize) -> usize {
        self.held = self.held + held_now - held_before.min(self.held);
        let max_count = self.prefetch.saturating_sub(self.held).div_ceil(self.lanes.max(1));
        self.lanes = self.lanes.saturating_sub(1);
        max_count
    }
}

impl Queues {
    /// Returns a consumer's prefetch limit for the queue that `lane` belongs to. Its `lanes` count starts at 0.
    pub(super) fn prefetch_limit(&self, lane: &Arc<Lane>, client: Client<'_>) -> PrefetchLimit {
        let prefetch = self.image().topic_by_id(lane.partition.id.topic).map_or(0, |queue| prefetch_of(queue));
        let holder = Holder {
            connection: client.peer.connection,
            disconnected: client.peer.disconnected.clone(),
            client: ClientTag::of(client.id),
            is_member: false,
            has_received: false,
        };
        let limit = PrefetchLimit {
            lane: lane.clone(),
            holder,
            worker: Worker::new(client.id, client.peer.address.ip()),
            prefetch,
            held: 0,
            lanes: 0,
        };
        PrefetchLimit { held: self.held_by(&limit).1, ..limit }
    }

    /// Returns the queue's lanes from which the consumer holds records, and the total number of these records. Ignores
    /// lanes that this broker no longer leads.
    pub(super) fn held_by(&self, limit: &PrefetchLimit) -> (Vec<Arc<Lane>>, usize) {
        let now = Instant::now();
        let queue = limit.lane.partition.id.topic;
        let lanes = self.lanes.led.lock();
        let of_queue = PartitionId { topic: queue, index: 0 }..=PartitionId { topic: queue, index: i32::MAX };
        let counted = lanes.range(of_queue).map(|(_, lane)| (lane, lane.held().count_of(limit.holder.connection, now)));
        let mut total = 0;
        let holding = counted.filter(|(lane, count)| *count > 0 && lane.partition.holds(self)).map(|(lane, count)| {
            total += count;
            lane.clone()
        });
        (holding.collect(), total)
    }
}
