//! Turns the committed offset of a lane, a partition of a queue, into acknowledgements.
//!
//! A commit must not acknowledge a record that its sender has not fetched. Two rules see to that:
//!
//! * A client can only jump to an offset that ListOffsets reports. That API ends a lane before its
//!   [first unacknowledged record](Broker::end_of_lane).
//! * A commit acknowledges only records that were fetched with the same client id, and releases the others.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use controller::TopicImage;
use futures::future::join_all;
use model::{ErrorCode, PartitionId};
use shard::entry::{self, AdvanceStart, LogStart};
use share::Verdict;

use super::Order;
use super::lane::Lane;
use super::reference::{ClientTag, Reference};
use crate::broker::Broker;

/// Acknowledged references are removed from a lane's log when there are this many, or after [`TRIM_DELAY`]. Until then a new
/// leader takes them for unacknowledged, and acknowledges them again.
const MAX_ACKNOWLEDGED_REFERENCES: i64 = 1_000;

/// The time after a commit at which its references are removed. Each removal may delete a segment, so it should be rare.
const TRIM_DELAY: Duration = Duration::from_secs(60);

impl Broker {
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

    /// Returns the offset of a lane's first unacknowledged record, or `None` if only the log start is known here.
    pub(crate) fn end_of_lane(&self, id: PartitionId) -> Option<i64> {
        let lanes = self.queues.lanes.lock();
        lanes.get(&id).filter(|lane| lane.partition.holds(self)).map(|lane| lane.acknowledged())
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
    async fn commit(
        self: &Arc<Self>,
        broker: &Arc<Broker>,
        offset: i64,
        client: Option<ClientTag>,
    ) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        let to = offset.min(self.partition.log.log_end());
        if to <= self.acknowledged.load(Ordering::Acquire) {
            return Ok(());
        }
        let mut accepted: Vec<Reference> = Vec::new();
        let mut skipped: Vec<Reference> = Vec::new();
        for delivery in self.deliveries(broker, self.acknowledged(), to).await? {
            match (delivery.client, client) {
                (Some(fetcher), Some(committer)) if fetcher != committer => skipped.push(delivery.reference),
                _ => accepted.push(delivery.reference),
            }
        }
        broker.settle(&self.queue, &self.member, &accepted, Verdict::Accept).await?;
        if !skipped.is_empty() {
            broker.settle(&self.queue, &self.member, &skipped, Verdict::Release).await?;
            // A new leader must not find these references, or the next commit might acknowledge them.
            self.trim(broker, to).await?;
        }
        self.acknowledged.store(to, Ordering::Release);
        self.held().records.retain(|(at, _)| *at >= to);
        self.committed.notify_waiters();
        if to - self.partition.log.log_start() >= MAX_ACKNOWLEDGED_REFERENCES || self.partition.log.segments() > 1 {
            self.trim_acknowledged(broker).await;
        } else {
            self.schedule_trim(broker);
        }
        Ok(())
    }

    /// Removes all references.
    pub(super) async fn clear(&self, broker: &Broker) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        self.trim(broker, self.partition.log.log_end()).await
    }

    fn schedule_trim(self: &Arc<Self>, broker: &Arc<Broker>) {
        if self.is_trim_scheduled.swap(true, Ordering::AcqRel) {
            return;
        }
        let lane = self.clone();
        let broker = broker.clone();
        model::spawn(async move {
            tokio::select! {
                biased;
                () = broker.stop.requested() => return,
                () = tokio::time::sleep(TRIM_DELAY) => {}
            }
            lane.is_trim_scheduled.store(false, Ordering::Release);
            lane.trim_acknowledged(&broker).await;
        });
    }

    /// Removes the acknowledged references. A failure is harmless, because the next call removes them too.
    async fn trim_acknowledged(&self, broker: &Broker) {
        if let Err(error) = self.trim(broker, self.acknowledged()).await {
            tracing::debug!(lane = %self.partition.id, %error, "the log of a queue's partition could not be trimmed");
        }
    }

    /// Durably removes the references before an offset.
    async fn trim(&self, broker: &Broker, offset: i64) -> Result<(), ErrorCode> {
        if offset <= self.partition.log.log_start() {
            return Ok(());
        }
        let id = self.partition.id;
        let starts = AdvanceStart { partitions: vec![LogStart { id, offset }] };
        let entry = entry::advance_start(broker.env.stable_clock.now_ms(), &starts);
        broker.led_at(id)?.here.shard.submit(entry).await.map(drop).map_err(|error| error.code())
    }
}
