//! Takes records for a lane, and acknowledges them. A lane is a partition of a queue, which delivers the records of
//! another topic, the source. The leaders of the source topic, which may be other brokers, lock records for the lane.

use std::collections::BTreeMap;
use std::iter::{repeat, zip};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, select_all};
use model::{BrokerId, ErrorCode, PartitionId, Verdict};
use node::{ByLeader, Outcome, PeerRequest, kinds};
use partitions::WorkerKey;
use peer::BoxFuture;
use push_queue::ConsumerId;
use serde::{Deserialize, Serialize};
use share::{AcknowledgedBatch, Acknowledgement};
use tokio::time::Instant;

use crate::lanes::reference::{ClientTag, Reference};
use crate::lanes::take::Message;
use crate::service::Queues;
use crate::shares::open::Generation;
use crate::shares::sessions::Member;
use crate::shares::workers::Worker;

/// The maximum time to wait for records at another broker. Afterwards, the lane looks up the leaders of the source
/// topic again.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(2);

/// The backoff after a request to a leader has failed.
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// A request to the leader of source partitions (`Take`, `Settle`, `Renew`, `Wait`), or to the leader of a lane (`Commit`, `Clear`).
#[derive(Serialize, Deserialize)]
pub(crate) enum Order {
    Take {
        queue: String,
        member: String,
        partitions: Vec<PartitionId>,
        most: usize,
        /// The consumer of the lane. Earlier versions do not send it.
        #[serde(default)]
        worker: Worker,
        /// True for the relay, which needs durable delivery counts. Earlier versions do not send it.
        #[serde(default)]
        saves_counts: bool,
        /// The worker's name in [`Order::Wait`]. Earlier versions do not send it.
        #[serde(default)]
        turn: String,
    },
    Settle {
        queue: String,
        member: String,
        records: Vec<(PartitionId, i64)>,
        verdict: Verdict,
        /// Earlier versions do not send it.
        #[serde(default)]
        generation: Option<Generation>,
        /// The [`Reference::log_epoch`] of each record. Earlier versions do not send them.
        #[serde(default)]
        log_epochs: Vec<Option<i32>>,
    },
    Renew {
        queue: String,
        member: String,
        record: (PartitionId, i64),
    },
    Wait {
        queue: String,
        partitions: Vec<PartitionId>,
        at_most_ms: u64,
        /// The name under which the worker keeps its turn. Without one, as from earlier versions, it comes last.
        #[serde(default)]
        worker: String,
    },
    Commit {
        lane: PartitionId,
        offset: i64,
        /// The client that commits. Earlier versions do not send it.
        #[serde(default)]
        client: Option<ClientTag>,
    },
    Clear {
        lane: PartitionId,
    },
}

/// The receiver of taken records.
#[derive(Clone, Copy)]
pub(crate) enum Taker {
    /// The lane with this index, for the worker on this connection.
    Lane(i32, u64),
    /// The relay, whose clients are told if a record may have been delivered before, even by an earlier leader.
    Relay(ConsumerId),
}

impl PeerRequest for Order {
    const KIND: u8 = kinds::QUEUE;
    type Service = Queues;
    /// The records that were taken.
    type Response = Outcome<Vec<Message>>;

    fn answer(self, service: Arc<Queues>) -> BoxFuture<Outcome<Vec<Message>>> {
        Box::pin(async move { service.execute(self).await.into() })
    }
}

impl Queues {
    /// Returns the partitions of a topic by the brokers that lead them.
    fn leaders_of(&self, topic: &str) -> BTreeMap<BrokerId, Vec<PartitionId>> {
        let image = self.image();
        self.by_leader(image.topic(topic).into_iter().flat_map(|topic| topic.ids()), |id| *id).led
    }

    /// Returns the name under which a worker takes turns at a leader of the source. A Kafka worker has a connection to each
    /// broker, and may be busy on another. So only the one to that leader has a name.
    fn name_at(&self, leader: BrokerId, taker: Taker) -> String {
        match taker {
            Taker::Lane(_, connection) if leader == self.id() => format!("connection-{connection}"),
            Taker::Lane(..) => String::new(),
            Taker::Relay(consumer) => self.relay_member(consumer),
        }
    }

    /// Returns the source partitions of a queue that starts at the earliest offset. For such a queue it does not matter
    /// when the share-partition state is initialized, so any request may do that. Returns an empty list if the queue
    /// starts elsewhere, or does not exist.
    pub fn partitions_of_queue(&self, queue: &str) -> Vec<PartitionId> {
        let image = self.image();
        let source = image.topic(queue).and_then(|queue| image.topic(queue.queue_source()?));
        let Some(source) = source.filter(|_| self.shares.settings_of(self, queue).begins_with_first()) else {
            return Vec::new();
        };
        source.ids().collect()
    }

    /// Acquires up to `most` available records of the source topic for a lane. Each call starts at a different broker
    /// and partition, so that none is starved.
    pub(crate) async fn take_records(
        self: &Arc<Self>,
        queue: &Arc<str>,
        member: &Arc<str>,
        source: &str,
        taker: Taker,
        most: usize,
        worker: &Worker,
    ) -> Result<Vec<Message>, ErrorCode> {
        let mut leaders: Vec<(BrokerId, Vec<PartitionId>)> = self.leaders_of(source).into_iter().collect();
        let lane = if let Taker::Lane(lane, _) = taker { lane } else { 0 };
        let turn = usize::try_from(lane).unwrap_or(0).wrapping_add(self.lanes.next_turn());
        let count = leaders.len().max(1);
        leaders.rotate_left(turn % count);
        let mut taken = Vec::new();
        let mut failed = Ok(());
        for (leader, mut partitions) in leaders {
            let first = turn % partitions.len();
            partitions.rotate_left(first);
            let order = Order::Take {
                queue: queue.to_string(),
                member: member.to_string(),
                partitions,
                most: most - taken.len(),
                worker: worker.clone(),
                saves_counts: matches!(taker, Taker::Relay(_)),
                turn: self.name_at(leader, taker),
            };
            match self.send_order(leader, order).await {
                Ok(messages) => taken.extend(messages),
                Err(err) => failed = Err(err),
            }
            if taken.len() >= most {
                break;
            }
        }
        if taken.is_empty() { failed.map(|()| taken) } else { Ok(taken) }
    }

    /// Applies a verdict, such as accept or release, to records that a lane has acquired. Sends it to the leaders of
    /// the records' partitions. Lanes need no `generation`, because moving a queue clears them.
    pub(crate) async fn settle(
        self: &Arc<Self>,
        queue: &str,
        member: &str,
        records: &[Reference],
        verdict: Verdict,
        generation: Option<Generation>,
    ) -> Result<(), ErrorCode> {
        let ByLeader { led, leaderless } = self.by_leader(records.iter(), |record| record.partition);
        // Records of a deleted topic need no verdict.
        if leaderless.iter().any(|(_, reason)| *reason != ErrorCode::UnknownTopicId) {
            return Err(ErrorCode::LeaderNotAvailable);
        }
        let orders = led.into_iter().map(|(leader, records)| {
            let queue = queue.to_owned();
            let member = member.to_owned();
            let (records, log_epochs) = records.iter().map(|it| ((it.partition, it.offset), it.log_epoch)).unzip();
            self.send_order(leader, Order::Settle { queue, member, records, verdict, generation, log_epochs })
        });
        join_all(orders).await.into_iter().try_for_each(|settled| settled.map(drop))
    }

    /// Restarts the lock of a record.
    pub(crate) async fn renew(
        self: &Arc<Self>,
        queue: &str,
        member: String,
        record: Reference,
    ) -> Result<(), ErrorCode> {
        let order = Order::Renew { queue: queue.to_owned(), member, record: (record.partition, record.offset) };
        self.send_order(self.leader_at(record.partition)?, order).await.map(drop)
    }

    /// Waits until the source topic may have an available record for a queue, and it is this worker's turn.
    pub(crate) async fn wait_for_source(self: &Arc<Self>, queue: &str, source: &str, taker: Taker, deadline: Instant) {
        let at_most = deadline.saturating_duration_since(Instant::now()).min(MAX_WAIT);
        let at_most_ms = u64::try_from(at_most.as_millis()).unwrap_or(0);
        let waits = self.leaders_of(source).into_iter().map(|(leader, partitions)| {
            let order =
                Order::Wait { queue: queue.to_owned(), partitions, at_most_ms, worker: self.name_at(leader, taker) };
            Box::pin(async move {
                if self.send_order(leader, order).await.is_err() {
                    tokio::time::sleep(RETRY_BACKOFF).await;
                }
            })
        });
        let waits: Vec<_> = waits.collect();
        if waits.is_empty() { tokio::time::sleep(RETRY_BACKOFF).await } else { drop(select_all(waits).await) }
    }

    pub(super) async fn send_order(
        self: &Arc<Self>,
        leader: BrokerId,
        order: Order,
    ) -> Result<Vec<Message>, ErrorCode> {
        order.send(self, leader).await.map_err(|_| ErrorCode::LeaderNotAvailable)?.into_result()
    }

    /// Executes an order for partitions that this broker leads.
    async fn execute(self: &Arc<Self>, order: Order) -> Result<Vec<Message>, ErrorCode> {
        match order {
            Order::Take { queue, member, partitions, most, worker, saves_counts, turn } => {
                let member = Member { group: queue.into(), id: member.into() };
                let messages =
                    self.take_local(&member, partitions, most, worker, WorkerKey::of(&turn), saves_counts).await?;
                if saves_counts { self.save_counts(&member, messages).await } else { Ok(messages) }
            }
            Order::Settle { queue, member, records, verdict, generation, log_epochs } => {
                let reference = |((partition, offset), log_epoch)| Reference { partition, offset, log_epoch };
                let records = zip(records, log_epochs.into_iter().chain(repeat(None))).map(reference).collect();
                let member = Member { group: queue.into(), id: member.into() };
                self.settle_local(&member, records, verdict, generation).await.map(|()| Vec::new())
            }
            Order::Renew { queue, member, record: (partition, offset) } => {
                let member = Member { group: queue.into(), id: member.into() };
                let settings = self.shares.settings_of(self, &member.group);
                let batch = AcknowledgedBatch { first: offset, last: offset, each: vec![Acknowledgement::Renew] };
                let results = self.acknowledge(&member, &settings, [(partition, Ok(vec![batch]))].into()).await;
                results.into_values().try_for_each(|result| result).map(|()| Vec::new())
            }
            Order::Wait { queue, partitions, at_most_ms, worker } => {
                let deadline = Instant::now() + Duration::from_millis(at_most_ms);
                self.wait_for_turn(&queue.into(), &partitions, WorkerKey::of(&worker), deadline)
                    .await
                    .map(|()| Vec::new())
            }
            Order::Commit { lane, offset, client } => {
                Box::pin(self.commit_lane(lane, offset, client)).await.map(|()| Vec::new())
            }
            Order::Clear { lane } => self.lane(lane)?.clear(self).await.map(|()| Vec::new()),
        }
    }
}
