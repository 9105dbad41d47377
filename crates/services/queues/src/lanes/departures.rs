//! Releases the records of a Kafka worker that has gone. The worker that takes over a lane does that with its first fetch,
//! but there may be none, or it may be busy.
//!
//! Live workers lose connections too. So a worker is gone only if its connection has closed, no other one has fetched from
//! the lane since, and its consumer group no longer assigns it the lane. A worker without a group keeps its locks.

use std::sync::Arc;
use std::time::Duration;

use access::Peer;
use model::{ErrorCode, Verdict};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::lanes::lane::Lane;
use crate::lanes::reference::ClientTag;
use crate::service::Queues;

/// The interval at which the groups are asked about the worker of a closed connection.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Queues {
    /// Starts to watch the lanes that a closed connection was the last to fetch from.
    pub fn release_lanes_of(self: &Arc<Self>, peer: &Peer) {
        let Some(runtime) = Handle::try_current().ok().filter(|_| self.lanes.exist(&self.image())) else { return };
        for lane in self.lanes.led.lock().values().filter(|lane| lane.is_left_by(self, peer.connection)) {
            model::spawn_in(&runtime, lane.clone().watch_worker(self.clone(), peer.connection));
        }
    }
}

impl Lane {
    /// Notes whether a client that has begun to fetch is a member of a group.
    pub(super) async fn note_worker(self: Arc<Self>, service: Arc<Queues>, client: ClientTag) {
        let is_member = self.is_assigned_to(&service, client).await == Ok(true);
        self.held().member = is_member.then_some(client);
    }

    async fn is_assigned_to(&self, service: &Queues, client: ClientTag) -> Result<bool, ErrorCode> {
        Ok(service.groups.assignees(self.partition.id).await?.iter().any(|id| ClientTag::of(Some(id)) == client))
    }

    /// Returns true if this connection has fetched last, and some records may be unacknowledged.
    fn is_left_by(&self, service: &Queues, connection: u64) -> bool {
        let is_last = self.held().connection == Some(connection);
        is_last && self.acknowledged() < self.bounds().1 && self.partition.holds(service)
    }

    /// Waits until the worker of a closed connection is gone, or is back, or its locks have expired.
    async fn watch_worker(self: Arc<Self>, service: Arc<Queues>, connection: u64) {
        let lock_ms = service.shares.settings_of(&service, &self.queue).limits.lock_ms;
        let expiry = Instant::now() + Duration::from_millis(u64::try_from(lock_ms).unwrap_or(0));
        while !service.stop.requested_within(CHECK_INTERVAL).await && Instant::now() < expiry {
            let member = self.held().member;
            let Some(client) = member.filter(|_| self.is_left_by(&service, connection)) else { return };
            if self.is_assigned_to(&service, client).await == Ok(false)
                && self.release(&service, connection, client).await.is_ok()
            {
                return;
            }
        }
    }

    async fn release(&self, service: &Arc<Queues>, connection: u64, client: ClientTag) -> Result<(), ErrorCode> {
        let _turn = self.turn.lock().await;
        if !self.is_left_by(service, connection) {
            return Ok(());
        }
        let mut abandoned = self.deliveries(service, self.acknowledged(), self.bounds().1).await?;
        abandoned.retain(|delivery| delivery.may_be_acknowledged_by(Some(client)));
        self.held().records.retain(|(offset, _)| abandoned.binary_search_by_key(offset, |it| it.offset).is_err());
        self.settle(service, &abandoned, Verdict::Release).await
    }
}
