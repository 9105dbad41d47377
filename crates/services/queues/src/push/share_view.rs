//! Shows a durable queue to the tools for share groups. They can describe its group, and replay it by resetting the
//! offset. Nothing else may use that group, because only the queue's owner understands its state.

use std::sync::atomic::Ordering;

use amqp_routing::QueueDefinition;
use config::AMQP_GROUP_PREFIX;
use controller::ClusterImage;
use model::{ErrorCode, PartitionId};
use push_queue::{Inbox, Meter, QueueError, QueueId, Request, RunningLease, Stats};
use tokio::sync::oneshot;

use crate::push::Input;
use crate::service::Queues;

/// A durable queue that this broker owns.
pub(crate) struct OwnedShare {
    pub(crate) group: String,
    pub(crate) partition: PartitionId,
    /// The first unfinished offset.
    pub(crate) start: i64,
    pub(crate) stats: Stats,
}

impl Queues {
    /// Returns the queue whose progress is stored under this group's name, with its partition.
    pub(crate) fn queue_of_group(&self, group: &str) -> Option<(QueueId, PartitionId)> {
        let topic = group.strip_prefix(AMQP_GROUP_PREFIX)?;
        let image = self.image();
        let queue = image.topology().queue_of_topic(image.topic(topic)?.id)?;
        Some((queue.id, queue.partition()?))
    }

    /// Returns the open durable queues of this broker: all, or only one.
    pub(crate) fn owned_shares(&self, only: Option<QueueId>) -> Vec<OwnedShare> {
        let image = self.image();
        let share = |(id, meter): (QueueId, Meter)| {
            let (group, partition) = group_of(&image, image.topology().queue_by_id(id)?)?;
            let start = self.push.owned.read().get(&id)?.stored_start.load(Ordering::Relaxed);
            Some(OwnedShare { group, partition, start, stats: meter.stats })
        };
        self.push.meters(only).into_iter().filter_map(share).collect()
    }

    /// Returns the leases that end first, if this broker owns the queue.
    pub(crate) async fn leases_of(&self, queue: QueueId, max: usize) -> Option<Vec<RunningLease>> {
        let (reply, leases) = oneshot::channel();
        self.push.owned.read().get(&queue)?.mailbox.send(Input::ListLeases(max, reply)).ok()?;
        leases.await.ok()
    }

    /// Makes a queue continue at an offset, and returns when that is durable.
    pub(crate) async fn seek_queue(&self, queue: QueueId, offset: i64) -> Result<(), ErrorCode> {
        let (inbox, _notices) = Inbox::open(None);
        let replies = [Request::Seek(offset), Request::Flush].map(|it| self.push.gateway.request(queue, it, &inbox));
        for reply in replies {
            reply.await.map_err(|error| match error {
                QueueError::Deleted => ErrorCode::UnknownTopicOrPartition,
                _ => ErrorCode::LeaderNotAvailable,
            })?;
        }
        Ok(())
    }
}

fn group_of(image: &ClusterImage, queue: &QueueDefinition) -> Option<(String, PartitionId)> {
    let partition = queue.partition()?;
    Some((format!("{AMQP_GROUP_PREFIX}{}", image.topic_by_id(partition.topic)?.name), partition))
}
