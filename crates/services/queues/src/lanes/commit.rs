//! Turns the committed offset of a lane, a partition of a queue, into acknowledgements.
//!
//! A commit must not acknowledge a record that its sender has not fetched. Three rules see to that:
//!
//! * A commit acknowledges only records that were fetched with the same client id, and releases the others.
//! * A client with the same id may be the successor of a dead worker. It can only skip records by seeking to an offset that
//!   ListOffsets reports, so [that offset](Queues::end_of_lane) is not behind any record that the client could acknowledge.
//! * A worker may outlive its lane, which is lost or deleted and then created again. The new lane begins at that worker's
//!   position, so that a late commit of an old record covers no new one.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use controller::TopicImage;
use futures::future::join_all;
use model::{ErrorCode, PartitionId, Verdict};
use shard::entry;
use shard::entry::{AdvanceStart, LogStart};
use tokio::time::Instant;

use crate::lanes::deliveries::Delivery;
use crate::lanes::lane::Lane;
use crate::lanes::reference::ClientTag;
use crate::lanes::source::Order;
use crate::service::Queues;

/// Acknowledged references are removed from a lane's log when there are this many, or when the log has a closed segment.
/// Until then a new leader takes them for unacknowledged, and acknowledges them again.
const MAX_ACKNOWLEDGED_REFERENCES: i64 = 1_000;

impl Queues {
    /// Acknowledges the records of a lane before an offset, at the lane's leader. `client` is `None` if the commit was
    /// forwarded by an earlier version.
    pub(crate) async fn commit_lane(
        self: &Arc<Self>,
        lane: PartitionId,
        offset: i64,
        client: Option<ClientTag>,
    ) -> Result<(), ErrorCode> {
        let leader = self.leader_at(lane)?;
        if leader != self.id() {
            return self.send_order(leader, Order::Commit { lane, offset, client }).await.map(drop);
        }
        self.lane(lane)?.commit(self, offset, client).await
    }

    /// Returns the end offset of a lane for a client that may seek there.
    ///
    /// If the client's id has unacknowledged records, the lane ends before the first one that is still locked. Earlier
    /// ones are given up, because their locks have ended. An earlier end would not do: a new leader does not know which
    /// records are acknowledged, and some clients stop reading if the end is before their committed offset.
    pub async fn end_of_lane(self: &Arc<Self>, id: PartitionId, client: ClientTag) -> Result<i64, ErrorCode> {
        let lane = self.lane(id)?;
        let _turn = lane.turn.lock().await;
        let log_end = lane.partition.log.log_end();
        let mut deliveries = lane.deliveries(self, lane.acknowledged(), log_end).await?;
        if !deliveries.iter().any(|delivery| delivery.may_be_acknowledged_by(Some(client))) {
            return Ok(log_end);
        }
        let now = Instant::now();
        let end = lane.held().records.iter().find(|(_, until)| *until > now).map_or(log_end, |(offset, _)| *offset);
        deliveries.retain(|delivery| delivery.offset < end);
        lane.give_up(self, &deliveries, end).await?;
        Ok(end)
    }

    /// Removes all references from the lanes of a queue whose share group was moved. Otherwise a later commit would
    /// acknowledge records that must be delivered again.
    pub(crate) async fn clear_lanes(self: &Arc<Self>, queue: &TopicImage) {
        let cleared = queue.ids().map(async |lane| self.send_order(self.leader_at(lane)?, Order::Clear { lane }).await);
        if let Some(error) = join_all(cleared).await.into_iter().find_map(Result::err) {
            tracing::warn!(
                queue = %queue.name,
                %error,
                "a partition of a queue was not reset, so a commit may skip replayed records; move the queue again when \
                 all brokers are online and upgraded"
            );
        }
    }
}

impl Lane {
    /// Acknowledges the records before a lane offset that `client` has fetched and not released. Waits until the change is
    /// durable.
    async fn commit(&self, service: &Arc<Queues>, offset: i64, client: Option<ClientTag>) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        let to = offset.min(self.partition.log.log_end());
        if to <= self.acknowledged.load(Ordering::Acquire) {
            return Ok(());
        }
        let deliveries = self.deliveries(service, self.acknowledged(), to).await?;
        // No worker has read up to an offset beyond the end.
        let is_own = |delivery: &Delivery| offset == to && delivery.may_be_acknowledged_by(client);
        let (own, skipped): (Vec<_>, Vec<_>) = deliveries.into_iter().partition(is_own);
        self.settle(service, &own, Verdict::Accept).await?;
        self.give_up(service, &skipped, to).await?;
        self.acknowledged.store(to, Ordering::Release);
        self.held().records.retain(|(at, _)| *at >= to);
        self.committed.notify_waiters();
        let log = &self.partition.log;
        if (to - log.log_start() >= MAX_ACKNOWLEDGED_REFERENCES || log.segments() > 1)
            && let Err(error) = self.trim(service, to).await
        {
            // This is harmless, because the next commit removes these references too.
            tracing::debug!(lane = %self.partition.id, %error, "the log of a queue's partition could not be trimmed");
        }
        Ok(())
    }

    /// Releases records, and removes the references before `end`, so that no later commit acknowledges them.
    async fn give_up(&self, service: &Arc<Queues>, deliveries: &[Delivery], end: i64) -> Result<(), ErrorCode> {
        if deliveries.is_empty() {
            return Ok(());
        }
        self.settle(service, deliveries, Verdict::Release).await?;
        self.trim(service, end).await
    }

    /// Removes all references.
    pub(super) async fn clear(&self, service: &Queues) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        self.trim(service, self.partition.log.log_end()).await
    }

    /// Durably removes the references before an offset.
    pub(super) async fn trim(&self, service: &Queues, offset: i64) -> Result<(), ErrorCode> {
        if offset <= self.partition.log.log_start() {
            return Ok(());
        }
        let id = self.partition.id;
        let starts = AdvanceStart { partitions: vec![LogStart { id, offset }] };
        let entry = entry::advance_start(service.env.stable_clock.now_ms(), &starts);
        service.led_at(id)?.here.shard.submit(entry).await.map(drop).map_err(|error| error.code())
    }
}
