//! Asks the leaders of partitions where their logs start and end.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use model::PartitionId;
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::service::Partitions;

/// The maximum time for a broker to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A request for the offsets of these partitions. The response omits those that the broker does not lead.
#[derive(Serialize, Deserialize)]
pub struct LogBounds {
    partitions: Vec<PartitionId>,
}

impl PeerRequest for LogBounds {
    const KIND: u8 = kinds::LOG_BOUNDS;
    type Service = Partitions;
    type Response = Vec<(PartitionId, Range<i64>)>;
    fn answer(self, service: Arc<Partitions>) -> BoxFuture<Self::Response> {
        let led = self.partitions.into_iter().filter_map(|id| service.led_at(id).ok());
        Box::pin(std::future::ready(led.map(|it| (it.id, it.log.log_start()..it.log.log_end())).collect()))
    }
}

impl Partitions {
    /// Returns the offsets of the records in each partition. Omits partitions whose leader does not respond.
    pub async fn log_bounds(self: &Arc<Self>, partitions: &[PartitionId]) -> Vec<(PartitionId, Range<i64>)> {
        let leaders = self.by_leader(partitions.iter().copied(), |id| *id).led;
        let asked = leaders
            .into_iter()
            .map(|(leader, partitions)| timeout(RESPONSE_TIMEOUT, LogBounds { partitions }.send(self, leader)));
        join_all(asked).await.into_iter().filter_map(|response| response.ok()?.ok()).flatten().collect()
    }
}
