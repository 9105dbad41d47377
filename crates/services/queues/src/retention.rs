//! The records that queues still need, which retention must keep.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use amqp_routing::{QueueDefinition, Storage};
use controller::TopicImage;
use model::PartitionId;

use crate::service::Queues;
use crate::topics::{dead_letter_writers, owner_of, readers_of};

/// The progress of a queue in a partition that this broker leads.
#[derive(Clone, Copy)]
pub struct Finished {
    /// The offset before which the queue has finished all records. It is 0 if that is not known.
    pub end: i64,
    /// True if the topic was created for the queue.
    pub is_own_topic: bool,
}

impl Queues {
    /// Returns the progress of the queues that protect their unfinished records in a partition, if there are any.
    pub async fn finished_in(self: &Arc<Self>, partition: PartitionId) -> Option<Finished> {
        let image = self.image();
        let pushed = image.topology().queue_of_topic(partition.topic).map(|queue| Finished {
            end: self.push.owned.read().get(&queue.id).map_or(0, |it| it.stored_start.load(Ordering::Relaxed)),
            is_own_topic: matches!(queue.storage, Storage::Topic { is_owned: true, .. }),
        });
        let Some(group) = owner_of(&image, image.topic_by_id(partition.topic)?) else { return pushed };
        // An idle queue is not open yet, and would keep its records forever.
        let group: Arc<str> = group.into();
        let opened = self.share_partition(&group, partition, &self.shares.settings_of(self, &group)).await;
        let shared = Finished { end: opened.map_or(0, |it| it.first_unfinished()), is_own_topic: true };
        pushed.into_iter().chain([shared]).min_by_key(|finished| finished.end)
    }

    /// Returns true if a push queue has a topic of its own that another queue uses, and that can be kept for it.
    pub(crate) fn is_topic_needed(&self, queue: &QueueDefinition) -> bool {
        let image = self.image();
        let Storage::Topic { id, is_owned: true } = queue.storage else { return false };
        // The search for readers visits all topics, so it is spared if the cluster has only push queues.
        let has_other_reader = |own: &TopicImage| self.lanes.exist(&image) && readers_of(&image, own).count() > 1;
        let is_used =
            |own: &Arc<TopicImage>| has_other_reader(own) || dead_letter_writers(&image, own).next().is_some();
        self.has_queue_level(1) && image.topic_by_id(id).is_some_and(is_used)
    }
}
