//! Releases the records of a queue's last Kafka worker when its consumer group no longer has it. While the group has other
//! workers, the one that takes over a lane does that with its first fetch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{ErrorCode, PartitionId, Verdict};
use node::is_queue;

use crate::lanes::lane::Lane;
use crate::lanes::source::Order;
use crate::service::Queues;

/// The interval at which the members of groups are compared with the last ones.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The time in which a worker that has left its group closes its connections.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Watches the groups that this broker coordinates, until it stops.
pub async fn release_for_departed_workers(service: Arc<Queues>) {
    let mut images = service.controller.watch();
    // The groups with workers, each with its queue, by their partition of `__consumer_offsets`.
    let mut before: BTreeMap<PartitionId, BTreeSet<(String, String)>> = BTreeMap::new();
    loop {
        let has_queues = service.lanes.exist(&images.borrow_and_update());
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            changed = images.changed(), if !has_queues => if changed.is_err() { return },
            _ = service.tick(CHECK_INTERVAL), if has_queues => {}
        }
        let image = service.image();
        let is_of_queue = |topic: &str| image.topic(topic).is_some_and(|it| is_queue(it));
        let mut now = BTreeMap::new();
        for partition in service.groups.group_partitions().into_iter().filter(|_| has_queues) {
            let Ok(working) = service.groups.subscriptions(partition, is_of_queue) else { continue };
            for (_, queue) in before.remove(&partition).unwrap_or_default().difference(&working) {
                for lane in image.topic(queue).into_iter().flat_map(|it| it.ids()) {
                    let service = service.clone();
                    // If this fails, the locks expire.
                    model::spawn(
                        async move { service.send_order(service.leader_at(lane)?, Order::Release { lane }).await },
                    );
                }
            }
            now.insert(partition, working);
        }
        before = now;
    }
}

impl Lane {
    /// Releases the records of the last receiver, if its connection is closed. Otherwise it may be in another group.
    pub(super) async fn release_abandoned(&self, service: &Arc<Queues>) -> Result<(), ErrorCode> {
        let Some((disconnected, _)) = self.held().receiver.clone() else { return Ok(()) };
        disconnected.requested_within(CLOSE_TIMEOUT).await;
        let _turn = self.turn.lock().await;
        let Some((_, first)) = self.held().receiver.take_if(|(it, _)| it.is_requested()) else { return Ok(()) };
        let abandoned = self.deliveries(service, first.max(self.acknowledged()), self.bounds().1).await?;
        self.held().records.retain(|(offset, _)| *offset < first);
        self.settle(service, &abandoned, Verdict::Release).await
    }
}
