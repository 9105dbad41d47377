//! Answers Fetch requests that name partitions of a queue. A queue is a topic whose partitions, the lanes, deliver the
//! records of another topic through a share group.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Client;
use controller::{ClusterImage, TopicImage};
use disk::Chunk;
use futures::future::{BoxFuture, FutureExt, select_all};
use model::{ErrorCode, PartitionId, TopicId};
use node::is_queue;
use partitions::{Fetched, PartitionRead, Read, Reader, read_once};
use shard::Wait;
use share::Viewer;
use tokio::time::{Instant, timeout_at};

use crate::lanes::lane::Lane;
use crate::lanes::prefetch::PrefetchLimit;
use crate::lanes::source::Taker;
use crate::service::Queues;

/// The maximum time that a fetch waits at the prefetch limit if the client commits on the same connection, as Sarama
/// does. Such a client can't commit until it has the response.
const WAIT_FOR_COMMIT: Duration = Duration::from_millis(20);

/// The client of a fetch from lanes.
#[derive(Clone, Copy)]
pub struct LaneConsumer<'a> {
    /// The client's connection and id.
    pub client: Client<'a>,
    /// True if the client has committed offsets on this connection.
    pub has_committed: bool,
}

/// A partition of a request. A request may name lanes and plain partitions together.
enum Part {
    /// A partition of a queue, or the reason why it can't be read.
    Lane(Result<Arc<Lane>, ErrorCode>),
    /// A partition of a topic that is not a queue.
    Plain,
}

impl Queues {
    /// Returns true if a fetch request is about a queue.
    pub fn reads_queue(&self, requested: &[PartitionRead], reader: &Reader) -> bool {
        let image = self.image();
        self.lanes.exist(&image) && requested.iter().any(|requested| queue_of(&image, requested, reader).is_some())
    }

    /// Reads until there are records, an error occurs, or the deadline is reached. Any records of a queue in the result
    /// are already locked for the client, so the response must contain them. That is why the quota is checked before.
    pub async fn read_queue(
        self: &Arc<Self>,
        requested: &Arc<[PartitionRead]>,
        reader: &Reader,
        consumer: LaneConsumer<'_>,
        deadline: Instant,
    ) -> Fetched {
        if let Err(throttle_time_ms) = consumer.client.may_lock() {
            return Fetched { read: None, throttle_time_ms };
        }
        let arrived = Instant::now();
        let viewer = Viewer::of(consumer.client.id);
        if viewer == Some(Viewer::RetriesOnError) {
            timeout_at(deadline, reader.disconnected.requested()).await.ok(); // prevents a busy loop in the viewer
        }
        let read: Vec<Read> = loop {
            if reader.disconnected.is_requested() {
                break requested.iter().map(|_| Read::default()).collect(); // nobody would get the records
            }
            let parts = self.parts(requested, reader, viewer);
            let mut limits = self.limits(&parts, consumer.client);
            let mut read = Vec::with_capacity(requested.len());
            for (part, requested) in parts.iter().zip(&**requested) {
                read.push(match part {
                    Part::Lane(Ok(lane)) => {
                        let limit = limits.get_mut(&lane.partition.id.topic).expect("there is one for each queue");
                        self.read_lane(lane, requested, limit).await
                    }
                    Part::Lane(Err(error)) => Read::failed(*error),
                    Part::Plain => {
                        let plain: Arc<[PartitionRead]> = Arc::new([requested.clone()]);
                        read_once(&self.partitions, &plain, reader).await.swap_remove(0)
                    }
                });
            }
            // A client that commits on this connection can do so only after this answer.
            let waits_for_commit = consumer.has_committed && limits.values().any(PrefetchLimit::is_full);
            let deadline = if waits_for_commit { deadline.min(arrived + WAIT_FOR_COMMIT) } else { deadline };
            let has_answer = |read: &Read| read.error.is_some() || read.bytes() > 0 || read.preferred.is_some();
            if read.iter().any(has_answer) || Instant::now() >= deadline {
                break read;
            }
            tokio::select! {
                biased;
                () = reader.disconnected.requested() => {}
                _ = timeout_at(deadline, self.wait_for_records(&limits, &read, deadline)) => {}
            }
        };
        let throttle_time_ms = consumer.client.charge_locked(read.iter().map(Read::bytes).sum());
        Fetched { read: Some(read), throttle_time_ms }
    }

    fn parts(&self, requested: &[PartitionRead], reader: &Reader, viewer: Option<Viewer>) -> Vec<Part> {
        let image = self.image();
        let part = |requested: &PartitionRead| match queue_of(&image, requested, reader) {
            // Java consumers throw this error from `poll`. After an empty response, a viewer would keep polling.
            Some(_) if viewer.is_some() => Part::Lane(Err(ErrorCode::TopicAuthorizationFailed)),
            Some(topic) => {
                // A queue delivers the records of another topic, so its readers need permission for both topics.
                let names = [topic.name.as_str(), topic.queue_source().unwrap_or_default()];
                if !names.iter().all(|name| self.partitions.may_read(reader, &image, name)) {
                    return Part::Lane(Err(ErrorCode::TopicAuthorizationFailed));
                }
                if self.check_may_deliver().is_err() {
                    return Part::Lane(Err(ErrorCode::KafkaStorageError));
                }
                Part::Lane(self.lane(PartitionId { topic: topic.id, index: requested.key.partition }))
            }
            None => Part::Plain,
        };
        requested.iter().map(part).collect()
    }

    /// Returns the consumer's prefetch limit for each queue in the request.
    fn limits(&self, parts: &[Part], client: Client<'_>) -> BTreeMap<TopicId, PrefetchLimit> {
        let mut limits = BTreeMap::new();
        for part in parts {
            let Part::Lane(Ok(lane)) = part else { continue };
            let limit = limits.entry(lane.partition.id.topic).or_insert_with(|| self.prefetch_limit(lane, client));
            limit.lanes += 1;
        }
        limits
    }

    async fn read_lane(
        self: &Arc<Self>,
        lane: &Arc<Lane>,
        requested: &PartitionRead,
        limit: &mut PrefetchLimit,
    ) -> Read {
        let batch = match lane.deliver(self, requested.offset, limit).await {
            Ok(batch) => batch,
            Err(error) => return Read::failed(error),
        };
        let (log_start, end) = lane.bounds();
        Read {
            high_watermark: end,
            last_stable: end,
            log_start,
            records: batch.into_iter().map(Chunk::from).collect(),
            ..Read::default()
        }
    }

    /// Waits until one of the partitions may have records.
    async fn wait_for_records(
        self: &Arc<Self>,
        limits: &BTreeMap<TopicId, PrefetchLimit>,
        read: &[Read],
        deadline: Instant,
    ) {
        let wait = Wait::on(read.iter().filter_map(|read| read.partition.clone())); // the plain partitions
        let lanes_held = |limit: &PrefetchLimit| if limit.is_full() { self.held_by(limit).0 } else { Vec::new() };
        let holding: Vec<Vec<Arc<Lane>>> = limits.values().map(lanes_held).collect();
        let mut changes: Vec<BoxFuture<'_, ()>> = vec![wait.changed().map(drop).boxed()];
        changes
            .extend(read.iter().any(|read| read.is_pending).then(|| self.partitions.remote_reads.finished().boxed()));
        for (limit, holding) in limits.values().zip(&holding) {
            // Register for commit notifications before counting the records again, so that no commit is missed.
            let commits: Vec<_> = holding.iter().map(|lane| lane.committed.notified().boxed()).collect();
            if limit.is_full() && self.held_by(limit).1 >= limit.prefetch {
                changes.extend(commits)
            } else {
                // All lanes of a queue wait for the same records.
                let PrefetchLimit { lane, holder, .. } = limit;
                let taker = Taker::Lane(lane.partition.id.index, holder.connection);
                changes.push(self.wait_for_source(&lane.queue, &lane.source, taker, deadline).boxed())
            }
        }
        select_all(changes).await;
    }
}

/// Returns the queue that a partition belongs to.
fn queue_of<'a>(image: &'a ClusterImage, requested: &PartitionRead, reader: &Reader) -> Option<&'a Arc<TopicImage>> {
    let topic = if reader.by_id { image.topic_by_id(requested.key.id) } else { image.topic(&requested.key.name) };
    topic.filter(|topic| is_queue(topic))
}
