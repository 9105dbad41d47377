//! Releases the records of a Kafka worker that has gone. The worker that takes over a lane does that with its first fetch,
//! but there may be none, or it may be busy.
//!
//! Live workers lose connections too. So a worker is gone only if its connection has closed, no other one has fetched from
//! the lane since, and its consumer group no longer assigns it the lane. A worker without a group keeps its locks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use model::{ErrorCode, Verdict};
use tokio::time::Instant;

use crate::lanes::lane::{Holder, Lane};
use crate::lanes::reference::ClientTag;
use crate::service::Queues;

/// The interval at which the groups are asked about workers that may have gone.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Runs until the broker stops. It sleeps until a lane has delivered its first records.
pub async fn watch_workers(service: Arc<Queues>) {
    loop {
        let has_lanes = service.lanes.lane_count() > 0;
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            () = service.lanes.new_holder.notified() => {}
            _ = service.tick(CHECK_INTERVAL), if has_lanes => {}
        }
        service.check_workers().await.ok(); // the next round asks again
    }
}

impl Queues {
    /// Asks the groups about all workers that hold records, except for the connected ones that are known as members.
    async fn check_workers(self: &Arc<Self>) -> Result<(), ErrorCode> {
        let doubtful = |lane: &Arc<Lane>| Some((lane.clone(), lane.doubtful_holder(self)?));
        let lanes: Vec<_> = self.lanes.led.lock().values().filter_map(doubtful).collect();
        if lanes.is_empty() {
            return Ok(());
        }
        let assignees = self.groups.assignees(&lanes.iter().map(|(lane, _)| lane.partition.id).collect()).await?;
        let assigned: BTreeSet<_> = assignees.iter().map(|(id, client)| (*id, ClientTag::of(Some(client)))).collect();
        let mut releases = Vec::new();
        for (lane, holder) in &lanes {
            if assigned.contains(&(lane.partition.id, holder.client)) {
                lane.held().note_member(holder.connection);
            } else if holder.is_member {
                releases.push(lane.release(self, holder));
            }
        }
        join_all(releases).await.into_iter().collect()
    }
}

impl Lane {
    /// Returns the worker that holds locks, if it has disconnected or is not known as a member.
    fn doubtful_holder(&self, service: &Queues) -> Option<Holder> {
        let held = self.held();
        let holder = held.holder.as_ref().filter(|it| !it.is_member || it.disconnected.is_requested())?;
        (held.count_of(holder.connection, Instant::now()) > 0 && self.partition.holds(service)).then(|| holder.clone())
    }

    async fn release(&self, service: &Arc<Queues>, holder: &Holder) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        if !self.held().is_of(holder.connection) {
            return Ok(());
        }
        let mut abandoned = self.deliveries(service, self.acknowledged(), self.bounds().1).await?;
        abandoned.retain(|delivery| delivery.may_be_acknowledged_by(Some(holder.client)));
        self.settle(service, &abandoned, Verdict::Release).await?;
        self.held().records.retain(|(offset, _)| abandoned.binary_search_by_key(offset, |it| it.offset).is_err());
        Ok(())
    }
}
