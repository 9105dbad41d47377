//! Releases the records of a Kafka worker that has gone. The worker that takes over a lane does that with its first fetch,
//! but there may be none, or it may be busy.
//!
//! Live workers lose connections too. So a worker is gone only if its connection has closed, no other one has fetched from
//! the lane since, and no consumer group assigns the lane to a member with its client id.

use std::sync::Arc;
use std::time::Duration;

use access::Peer;
use futures::future::try_join_all;
use model::{ErrorCode, PartitionId, Verdict};
use node::{Outcome, PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::lanes::lane::Lane;
use crate::lanes::reference::ClientTag;
use crate::service::Queues;

/// The time in which a worker without a group must fetch again, and the interval at which the groups are asked.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Asks for the clients to which the groups in these partitions of `__consumer_offsets` have assigned a lane.
#[derive(Serialize, Deserialize)]
pub(crate) struct FindAssignees {
    lane: PartitionId,
    coordinators: Vec<PartitionId>,
}

impl PeerRequest for FindAssignees {
    const KIND: u8 = kinds::ASSIGNEES;
    type Service = Queues;
    type Response = Outcome<Vec<ClientTag>>;

    fn answer(self, service: Arc<Queues>) -> BoxFuture<Self::Response> {
        let found = service.groups.assignees(&self.coordinators, self.lane);
        let tags = found.map(|client_ids| client_ids.iter().map(|id| ClientTag::of(Some(id))).collect());
        Box::pin(async move { tags.into() })
    }
}

impl Queues {
    /// Starts to watch the lanes that a closed connection was the last to fetch from.
    pub fn release_lanes_of(self: &Arc<Self>, peer: &Peer) {
        let Some(runtime) = Handle::try_current().ok().filter(|_| self.lanes.exist(&self.image())) else { return };
        for lane in self.lanes.led.lock().values().filter(|lane| lane.is_left_by(self, peer.connection)) {
            model::spawn_in(&runtime, lane.clone().watch_worker(self.clone(), peer.connection));
        }
    }

    /// Returns the clients to which any group has assigned a lane. Fails unless all coordinators answer.
    async fn assignees(self: &Arc<Self>, lane: PartitionId) -> Result<Vec<ClientTag>, ErrorCode> {
        let brokers = self.by_leader(self.groups.group_partitions(), |id| *id);
        if !brokers.leaderless.is_empty() {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        let ask = |(broker, coordinators)| async move {
            let response = FindAssignees { lane, coordinators }.send(self, broker).await;
            response.map_err(|_| ErrorCode::CoordinatorNotAvailable)?.into_result()
        };
        Ok(try_join_all(brokers.led.into_iter().map(ask)).await?.concat())
    }
}

impl Lane {
    /// Returns true if this connection has fetched last, and some records may be unacknowledged.
    fn is_left_by(&self, service: &Queues, connection: u64) -> bool {
        self.held().connection == Some(connection)
            && self.acknowledged() < self.bounds().1
            && self.partition.holds(service)
    }

    /// Waits until the worker of a closed connection is gone, or is back, or its locks have expired.
    async fn watch_worker(self: Arc<Self>, service: Arc<Queues>, connection: u64) {
        let lock_ms = service.shares.settings_of(&service, &self.queue).limits.lock_ms;
        let expiry = Instant::now() + Duration::from_millis(u64::try_from(lock_ms).unwrap_or(0));
        while !service.stop.requested_within(CHECK_INTERVAL).await
            && Instant::now() < expiry
            && self.is_left_by(&service, connection)
        {
            if self.release_abandoned(&service, connection).await == Ok(0) {
                return;
            }
        }
    }

    /// Releases the records of clients to which the lane is not assigned. Returns the number of the other records.
    async fn release_abandoned(&self, service: &Arc<Queues>, connection: u64) -> Result<usize, ErrorCode> {
        let assignees = service.assignees(self.partition.id).await?;
        let _turn = self.turn.lock().await;
        if !self.is_left_by(service, connection) {
            return Ok(0);
        }
        let deliveries = self.deliveries(service, self.acknowledged(), self.bounds().1).await?;
        let (in_flight, abandoned): (Vec<_>, Vec<_>) = deliveries
            .into_iter()
            .partition(|delivery| assignees.iter().any(|client| delivery.may_be_acknowledged_by(Some(*client))));
        self.settle(service, &abandoned, Verdict::Release).await?;
        self.held().records.retain(|(offset, _)| abandoned.binary_search_by_key(offset, |it| it.offset).is_err());
        Ok(in_flight.len())
    }
}
