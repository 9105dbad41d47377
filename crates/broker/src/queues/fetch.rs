//! Answers Fetch requests that name partitions of a queue. A queue is a topic whose partitions, the lanes, deliver the
//! records of another topic through a share group.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use controller::{ClusterImage, TopicImage};
use disk::Chunk;
use futures::future::{BoxFuture, FutureExt, select_all};
use model::{ErrorCode, PartitionId, TopicId};
use shard::Wait;
use tokio::time::{Instant, timeout_at};

use super::lane::Lane;
use super::prefetch::PrefetchLimit;
use super::{Viewer, is_queue, source_of};
use crate::broker::Broker;
use crate::fetch::{Read, Reader, Wanted, read_once};

/// The maximum time that a fetch waits at the prefetch limit if the client commits on the same connection, as Sarama
/// does. Such a client can't commit until it has the response.
const WAIT_FOR_COMMIT: Duration = Duration::from_millis(20);

/// A partition of a request. A request may name lanes and plain partitions together.
enum Part {
    /// A partition of a queue, or the reason why it can't be read.
    Lane(Result<Arc<Lane>, ErrorCode>),
    /// A partition of a topic that is not a queue.
    Plain,
}

impl Broker {
    /// Returns true if a fetch request is about a queue.
    pub(crate) fn reads_queue(&self, wanted: &[Wanted], reader: &Reader) -> bool {
        let image = self.image();
        self.queues.exist(&image) && wanted.iter().any(|wanted| queue_of(&image, wanted, reader).is_some())
    }

    /// Reads until there are records, an error occurs, or the deadline is reached. Any records of a queue in the result
    /// are already locked for the client, so the response must contain them.
    pub(crate) async fn read_queue(
        self: &Arc<Self>,
        wanted: &Arc<[Wanted]>,
        reader: &Reader,
        deadline: Instant,
    ) -> Vec<Read> {
        let arrived = Instant::now();
        let viewer = Viewer::of(reader.client_id.as_deref());
        if viewer == Some(Viewer::RetriesOnError) {
            timeout_at(deadline, reader.disconnected.requested()).await.ok(); // prevents a busy loop in the viewer
        }
        loop {
            if reader.disconnected.is_requested() {
                return wanted.iter().map(|_| Read::default()).collect(); // nobody would get the records
            }
            let parts = self.parts(wanted, reader, viewer);
            let mut rooms = self.rooms(&parts, reader);
            let mut read = Vec::with_capacity(wanted.len());
            for (part, wanted) in parts.iter().zip(&**wanted) {
                read.push(match part {
                    Part::Lane(Ok(lane)) => {
                        let room = rooms.get_mut(&lane.partition.id.topic).expect("there is one for each queue");
                        self.read_lane(lane, wanted, room).await
                    }
                    Part::Lane(Err(error)) => Read::failed(*error),
                    Part::Plain => {
                        let plain: Arc<[Wanted]> = Arc::new([wanted.clone()]);
                        read_once(self, &plain, reader).await.swap_remove(0)
                    }
                });
            }
            // A client that commits on this connection can do so only after this answer.
            let waits_for_commit = reader.has_committed && rooms.values().any(PrefetchLimit::is_full);
            let deadline = if waits_for_commit { deadline.min(arrived + WAIT_FOR_COMMIT) } else { deadline };
            let has_answer = |read: &Read| read.error.is_some() || read.bytes() > 0 || read.preferred.is_some();
            if read.iter().any(has_answer) || Instant::now() >= deadline {
                return read;
            }
            tokio::select! {
                biased;
                () = reader.disconnected.requested() => {}
                _ = timeout_at(deadline, self.wait_for_records(&rooms, &read, deadline)) => {}
            }
        }
    }

    fn parts(&self, wanted: &[Wanted], reader: &Reader, viewer: Option<Viewer>) -> Vec<Part> {
        let image = self.image();
        let part = |wanted: &Wanted| match queue_of(&image, wanted, reader) {
            // Java consumers throw this error from `poll`. After an empty response, a viewer would keep polling.
            Some(_) if viewer.is_some() => Part::Lane(Err(ErrorCode::TopicAuthorizationFailed)),
            Some(topic) => {
                // A queue delivers the records of another topic, so its readers need permission for both topics.
                let names = [topic.name.as_str(), source_of(topic).unwrap_or_default()];
                let allowed = names.iter().try_for_each(|name| reader.check_right(self, &image, name));
                Part::Lane(
                    allowed.and_then(|()| self.lane(PartitionId { topic: topic.id, index: wanted.key.partition })),
                )
            }
            None => Part::Plain,
        };
        wanted.iter().map(part).collect()
    }

    /// Returns the consumer's prefetch limit for each queue in the request.
    fn rooms(&self, parts: &[Part], reader: &Reader) -> BTreeMap<TopicId, PrefetchLimit> {
        let mut rooms = BTreeMap::new();
        for part in parts {
            let Part::Lane(Ok(lane)) = part else { continue };
            let room = rooms.entry(lane.partition.id.topic).or_insert_with(|| self.room(lane, reader));
            room.lanes += 1;
        }
        rooms
    }

    async fn read_lane(self: &Arc<Self>, lane: &Lane, wanted: &Wanted, room: &mut PrefetchLimit) -> Read {
        let batch = match lane.hand_out(self, wanted.offset, room).await {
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
        rooms: &BTreeMap<TopicId, PrefetchLimit>,
        read: &[Read],
        deadline: Instant,
    ) {
        let wait = Wait::on(read.iter().filter_map(|read| read.partition.clone())); // the plain partitions
        let lanes_held = |room: &PrefetchLimit| if room.is_full() { self.held_by(room).0 } else { Vec::new() };
        let holding: Vec<Vec<Arc<Lane>>> = rooms.values().map(lanes_held).collect();
        let mut changes: Vec<BoxFuture<'_, ()>> = vec![wait.changed().map(drop).boxed()];
        changes.extend(read.iter().any(|read| read.is_pending).then(|| self.remote_reads.finished().boxed()));
        for (room, holding) in rooms.values().zip(&holding) {
            // Register for commit notifications before counting the records again, so that no commit is missed.
            let commits: Vec<_> = holding.iter().map(|lane| lane.committed.notified().boxed()).collect();
            if room.is_full() && self.held_by(room).1 >= room.prefetch {
                changes.extend(commits)
            } else {
                // All lanes of a queue wait for the same records.
                changes.push(self.wait_for_source(&room.lane.queue, &room.lane.source, deadline).boxed())
            }
        }
        select_all(changes).await;
    }
}

/// Returns the queue that a partition belongs to.
fn queue_of<'a>(image: &'a ClusterImage, wanted: &Wanted, reader: &Reader) -> Option<&'a Arc<TopicImage>> {
    let topic = match reader.version {
        ..13 => image.topic(&wanted.key.name),
        13.. => image.topic_by_id(TopicId(wanted.key.id)),
    };
    topic.filter(|topic| is_queue(topic))
}
