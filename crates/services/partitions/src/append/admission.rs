//! Checks a client's batch before it is proposed: the client may write to the topic, this broker leads the partition and
//! accepts changes, the disk has free space, and the batch itself is valid. The checks run in Kafka's order.
//!
//! An idempotent producer's sequence numbers are checked later, when the shard applies the entry.

use std::sync::Arc;
use std::time::Duration;

use access::Client;
use bytes::Bytes;
use controller::{ClusterImage, TopicImage};
use coordinator::Producer;
use model::{ErrorCode, TopicId};
use node::{Replica, read_only_reason};
use record::{BatchHeader, Recompression};
use security::{Operation, QuotaKind, ResourceType};
use shard::{Partition, Shard};

use crate::append::backpressure::wait_for_disk;
use crate::append::rejected::Rejected;
use crate::append::schemas::NeedsSchema;
use crate::append::validation::check_batch;
use crate::service::Partitions;

/// A topic, as a client names it.
#[derive(Clone, Copy)]
pub enum TopicRef<'a> {
    /// By its name.
    Name(&'a str),
    /// By its id.
    Id(TopicId),
}

impl TopicRef<'_> {
    /// Returns the topic if `is_allowed` accepts its name. A name is checked before it is looked up, so that a client
    /// can't find out which other topics exist.
    pub(crate) fn find(
        self,
        image: &ClusterImage,
        is_allowed: impl Fn(&str) -> bool,
    ) -> Result<&Arc<TopicImage>, ErrorCode> {
        let check = |name| if is_allowed(name) { Ok(()) } else { Err(ErrorCode::TopicAuthorizationFailed) };
        match self {
            TopicRef::Name(name) => {
                check(name)?;
                Ok(image.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)?)
            }
            TopicRef::Id(id) => {
                let topic = image.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)?;
                check(topic.name.as_str())?;
                Ok(topic)
            }
        }
    }
}

/// An existing partition for which a client has the permission to write.
pub struct Writable<'a> {
    client: Client<'a>,
    image: &'a ClusterImage,
    topic: &'a Arc<TopicImage>,
    index: i32,
}

impl<'a> Writable<'a> {
    /// Looks a partition up, and checks the client's ACLs.
    pub fn find(
        client: Client<'a>,
        image: &'a ClusterImage,
        topic: TopicRef<'_>,
        index: i32,
    ) -> Result<Self, ErrorCode> {
        let topic = topic
            .find(image, |name| client.permissions(image).authorize(Operation::Write, ResourceType::Topic, name))?;
        topic.partition(index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        Ok(Writable { client, image, topic, index })
    }
}

/// The proof that a request has waited for the disk, and is charged to its client's quota.
#[non_exhaustive]
pub struct WriteTurn {
    /// The time for which the request has waited.
    pub delay: Duration,
    /// The time for which the client must pause after the response.
    pub throttle_time_ms: i32,
}

/// A batch that a client has sent.
pub struct Write<'a> {
    /// The number under which the batch's result is reported.
    pub position: usize,
    /// The batch.
    pub batch: Bytes,
    /// True if `min.insync.replicas` applies. A majority is always needed.
    pub needs_in_sync_replicas: bool,
    /// The transactional id of the client's request.
    pub transactional_id: Option<&'a str>,
    /// The maximum number of records that an error lists.
    pub max_listed: usize,
}

/// A batch that passed all checks.
pub struct Admitted {
    pub(crate) position: usize,
    pub(crate) shard: Shard,
    pub(crate) partition: Arc<Partition>,
    /// The batch as the client sent it, or with the broker's timestamp if the topic asks for that.
    pub(crate) batch: Bytes,
    /// The recompression that the batch needs, if the topic asks for another codec.
    pub(crate) recompression: Option<Recompression>,
    /// The parts of its records that need a schema, if the topic asks for that.
    pub(crate) needs_schema: Option<NeedsSchema>,
    /// The number of replicas that must have the batch before it is acknowledged, if a majority is not enough.
    pub(crate) min_replicas: Option<usize>,
    /// The batch's producer, if the batch belongs to a transaction.
    pub(crate) transactional: Option<Producer>,
}

impl Partitions {
    /// Begins a request with batches. Its size counts towards the quota even if they are rejected.
    pub async fn begin_write(&self, client: Client<'_>, request_bytes: usize) -> WriteTurn {
        let delay = wait_for_disk(self).await;
        WriteTurn { delay, throttle_time_ms: client.charge(QuotaKind::Produced, request_bytes as f64) }
    }

    /// Makes the lists permanent that a client is about to write to. An idle one could otherwise be deleted with its records.
    pub async fn keep_lists(&self, client: Client<'_>, topics: &[TopicRef<'_>]) {
        let image = self.image();
        for topic in topics {
            if let Ok(found) = topic.find(&image, |_| true)
                && let Some(list) = image.topology().queue_of_topic(found.id)
                && list.options.empty_timeout_ms.is_some()
                && client.permissions(&image).may(Operation::Write, ResourceType::Topic, found.name.as_str())
                && self.backups.check_fence().is_ok()
                && Box::pin(self.controller.keep_queue(list.id)).await.is_err()
            {
                return; // `admit` rejects the batches
            }
        }
    }

    /// Checks a batch, and returns the first error.
    pub fn admit(&self, _: &WriteTurn, to: Writable<'_>, write: Write<'_>) -> Result<Admitted, Rejected> {
        let Writable { client, image, topic, index } = to;
        check_takes_records(topic)?;
        let replica = self.led(image, topic, index)?;
        if topic.mirror.is_some() && replica.partition.mirror().is_some() {
            return Err(ErrorCode::NotLeaderOrFollower.into()); // the shard is about to apply the promotion
        }
        self.backups.check_fence()?;
        if image.topology().queue_of_topic(topic.id).is_some_and(|it| it.options.empty_timeout_ms.is_some()) {
            let reason = format!("{} is a list that may be deleted when it is empty; try again", topic.name);
            return Err(Rejected::because(ErrorCode::LeaderNotAvailable, reason));
        }
        let settings = self.topics.settings(topic);
        let min_in_sync = if write.needs_in_sync_replicas { settings.config.min_insync_replicas } else { 1 };
        let min_replicas = required_replicas(self, image, &replica, min_in_sync)?;
        let Replica { shard, partition, .. } = replica;
        let (batch, recompression) = check_batch(self, &settings, write.batch, &partition, write.max_listed)
            .map_err(|rejected| rejected.with_log_start(partition.log.log_start()))?;

        // Only now is the header known to be intact. This matters because the errors below are fatal to a producer.
        let header = BatchHeader::copy_of(&batch).filter(|header| header.attributes().is_transactional());
        let transactional = header.map(|header| Producer { id: header.producer_id(), epoch: header.producer_epoch() });
        if transactional.is_some() {
            let Some(id) = write.transactional_id else {
                let reason = "a batch of a transaction in a request without a transactional id";
                return Err(Rejected::because(ErrorCode::TransactionalIdAuthorizationFailed, reason));
            };
            if !client.permissions(image).authorize(Operation::Write, ResourceType::TransactionalId, id) {
                return Err(ErrorCode::TransactionalIdAuthorizationFailed.into());
            }
        }
        self.reserve_space(&shard, batch.len())?;
        let needs_schema = NeedsSchema::of(&settings.config);
        let position = write.position;
        Ok(Admitted { position, shard, partition, batch, recompression, needs_schema, min_replicas, transactional })
    }

    /// Rejects a write if the broker is fenced, or has no space for it.
    pub fn admit_bytes(&self, shard: &Shard, bytes: usize) -> Result<(), Rejected> {
        self.backups.check_fence()?;
        self.reserve_space(shard, bytes)
    }

    /// Reserves disk space for a write to a shard.
    pub fn reserve_space(&self, shard: &Shard, bytes: usize) -> Result<(), Rejected> {
        self.node.reserve_space(shard, bytes).map_err(|reason| Rejected::because(ErrorCode::KafkaStorageError, reason))
    }
}

/// Rejects the topics that clients may not write to.
pub(crate) fn check_takes_records(topic: &TopicImage) -> Result<(), Rejected> {
    if topic.is_internal() {
        let reason = format!("only the broker writes to {}", topic.name);
        return Err(Rejected::because(ErrorCode::InvalidTopicException, reason));
    }
    if let Some(source) = topic.queue_source() {
        let reason = format!("{} is a queue that delivers the records of {source}: write to that topic", topic.name);
        return Err(Rejected::because(ErrorCode::InvalidTopicException, reason));
    }
    read_only_reason(topic).map_or(Ok(()), |reason| Err(Rejected::because(ErrorCode::PolicyViolation, reason)))
}

/// Returns the number of replicas that must have the write before it is acknowledged, if that is more than a majority.
/// Every acknowledgement waits for a majority anyway.
///
/// The number is `min.insync.replicas`, limited to the number of replicas, as in Kafka. If Metadata shows fewer
/// replicas in sync, the write is rejected. It would otherwise be appended, fail, and be appended again by each retry.
pub(crate) fn required_replicas(
    service: &Partitions,
    image: &ClusterImage,
    replica: &Replica<'_>,
    min_in_sync: i32,
) -> Result<Option<usize>, Rejected> {
    let replicas = image.replicas(replica.place);
    let required = usize::try_from(min_in_sync).unwrap_or(1).min(replicas.len());
    if required <= 1 {
        return Ok(None);
    }
    // If the in-sync replicas are not known yet, the acknowledgement still waits for enough replicas.
    if let Some(in_sync) = service.count_in_sync(image, replica.place.shard).filter(|in_sync| *in_sync < required) {
        let reason = format!(
            "min.insync.replicas needs {required} replicas in sync, but there are {in_sync}: see `tidelog cluster status`"
        );
        return Err(Rejected::because(ErrorCode::NotEnoughReplicas, reason));
    }
    Ok((required > replica.shard.group().majority()).then_some(required))
}
