//! Looks up the leaders of partitions, and the partitions that this broker may serve.
//!
//! | module | job |
//! |---|---|
//! | `leaders`, `report` | the leaders of all groups; a leader's report on its group |
//! | `led_partition`, `coordinators` | the partitions that this broker leads; finds the coordinator of a group or transaction |
//! | `cut_off` | detects that this broker is isolated, so its view of the leaders may be stale |
//! | `conditions`, `bad_disk` | the condition of each broker's disk; the transfer of leaderships away from a bad one |
//! | `transfer` | leadership transfer to a chosen member |

pub(crate) mod bad_disk;
pub(crate) mod conditions;
pub(crate) mod coordinators;
pub(crate) mod cut_off;
pub(crate) mod leaders;
pub(crate) mod led_partition;
pub(crate) mod report;
pub(crate) mod transfer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use controller::{ClusterImage, PartitionImage, ShardImage, TopicImage};
use model::{BrokerId, ErrorCode, PartitionId, RaftGroupId};
use peer::{PeerState, Peers};
use shard::{Partition, Shard};

use crate::leadership::leaders::Lead;
use crate::node::Node;
use crate::shard_replica::ShardReplica;

/// How long a leader that has resigned is still named. It is the first to learn of a successor, and tells its clients.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(1);

/// The leadership of a partition that may have no leader. Without a leader, the epoch and the in-sync replicas are
/// those of the last one.
pub struct Leadership {
    /// The broker that leads, if there is one.
    pub leader: Option<BrokerId>,
    /// The leader epoch.
    pub epoch: i32,
    /// The brokers with a replica.
    pub replicas: Vec<BrokerId>,
    /// The in-sync replicas, in the same order.
    pub in_sync: Vec<BrokerId>,
}

/// Items grouped by the broker that leads their partition.
pub struct ByLeader<T> {
    /// The items whose leaders are known.
    pub led: BTreeMap<BrokerId, Vec<T>>,
    /// The others, each with the error of [`Node::leader_at`].
    pub leaderless: Vec<(T, ErrorCode)>,
}

/// The local replica of a partition for which this broker may serve requests.
pub struct Replica<'a> {
    /// The replica.
    pub partition: Arc<Partition>,
    /// Its shard.
    pub shard: Shard,
    /// The leader epoch in which this broker answers.
    pub leader_epoch: i32,
    /// The partition's row in the cluster image.
    pub place: &'a PartitionImage,
    /// True if this broker leads the partition. Otherwise the log here may end a little before the leader's.
    pub leads: bool,
}

impl Replica<'_> {
    /// Answers OffsetForLeaderEpoch: returns the greatest leader epoch up to `epoch` with its end offset, or `None` if
    /// that is not known. As in Kafka, the current leader epoch is valid even before any record is appended in it.
    pub fn end_of_epoch(&self, epoch: i32) -> Option<(i32, i64)> {
        let log = &self.partition.log;
        if epoch == self.leader_epoch {
            return Some((epoch, log.log_end()));
        }
        if !(0..self.leader_epoch).contains(&epoch) {
            return None;
        }
        match log.end_offset_for_epoch(epoch) {
            // The log has no record of this epoch or a later one. So the last record's epoch is the response.
            (-1, _) => Some((log.epoch_at(log.log_end() - 1).unwrap_or(epoch), log.log_end())),
            known => Some(known),
        }
    }

    /// Returns the epoch of the first record in the log. For an empty log, the epoch that the first record will get.
    pub fn first_epoch(&self) -> i32 {
        self.partition.log.epoch_at(self.partition.log.log_start()).unwrap_or(self.leader_epoch)
    }
}

impl Node {
    /// Returns a partition that this broker leads. The partition must be open, and this broker must hold the shard's
    /// lease.
    pub fn led<'a>(
        &self,
        image: &'a ClusterImage,
        topic: &'a TopicImage,
        index: i32,
    ) -> Result<Replica<'a>, ErrorCode> {
        self.replica(image, topic, index, |here| Some((here.leased_term(self.id())?, true)))
    }

    /// Returns a partition that this broker leads, or follows closely enough for clients that may read from followers.
    pub fn led_or_followed<'a>(
        &self,
        image: &'a ClusterImage,
        topic: &'a TopicImage,
        index: i32,
    ) -> Result<Replica<'a>, ErrorCode> {
        self.replica(image, topic, index, |here| {
            let leading = here.leased_term(self.id()).map(|term| (term, true));
            leading.or_else(|| Some((here.following_term(self.id(), self.links.lag())?, false)))
        })
    }

    /// Returns a partition if the local replica of its shard may serve requests. `answers` decides that: it returns the
    /// current term and whether the replica leads, or `None` if the replica may not serve.
    fn replica<'a>(
        &self,
        image: &'a ClusterImage,
        topic: &'a TopicImage,
        index: i32,
        answers: impl FnOnce(&ShardReplica) -> Option<(u64, bool)>,
    ) -> Result<Replica<'a>, ErrorCode> {
        let place = topic.partition(index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        debug_assert!(image.shard(place.shard).is_some(), "a partition's shard is in its image");
        let shards = self.shards.load();
        let not_here = || match image.shard(place.shard) {
            Some(shard) if self.is_left_out(shard) => ErrorCode::KafkaStorageError,
            _ => ErrorCode::NotLeaderOrFollower,
        };
        let here = shards.get(&place.shard).ok_or_else(not_here)?;
        let (term, leads) = answers(here).filter(|_| self.is_informed()).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let id = PartitionId { topic: topic.id, index };
        let partition = here.shard.view().get(id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        if !partition.is_open() {
            return Err(ErrorCode::NotLeaderOrFollower); // the partition moves away, or is not complete here yet
        }
        let leader_epoch = partition.epoch_base().in_term(term);
        Ok(Replica { partition, shard: here.shard.clone(), leader_epoch, place, leads })
    }

    /// Returns true if a shard should have a replica on this broker, but none runs.
    pub(crate) fn is_left_out(&self, shard: &ShardImage) -> bool {
        shard.members.contains(&self.id()) && !self.shards.load().contains_key(&shard.id)
    }

    /// Returns the leadership of a partition as far as this broker knows, or `None` if there is no such partition.
    pub fn leadership(&self, image: &ClusterImage, topic: &TopicImage, index: i32) -> Option<Leadership> {
        let place = topic.partition(index)?;
        let replicas = image.replicas(place).to_vec();
        let Some(lead) = self.lead_of(place.shard) else {
            // All replicas of a new partition are in sync, as in Kafka.
            return Some(Leadership {
                leader: None,
                epoch: place.leader_epoch(0),
                in_sync: replicas.clone(),
                replicas,
            });
        };
        let in_sync = replicas.iter().copied().filter(|id| self.is_in_sync(image, &lead, *id)).collect();
        let leader = self.named_leader(image, PartitionId { topic: topic.id, index }, place, &lead);
        Some(Leadership { leader, epoch: place.leader_epoch(lead.term), replicas, in_sync })
    }

    /// Returns the last known leader of a partition, if clients may be sent to it. A broker with the only replica serves
    /// reads even after its disk has failed.
    fn named_leader(
        &self,
        image: &ClusterImage,
        id: PartitionId,
        place: &PartitionImage,
        lead: &Lead,
    ) -> Option<BrokerId> {
        let leads = if lead.leader == self.id() {
            self.leads_here(place.shard, id) && self.is_informed()
        } else {
            lead.resigned_at.is_none_or(|at| at.elapsed() < SUCCESSOR_TIMEOUT || image.replicas(place).len() == 1)
                && !self.is_long_dead(lead.leader)
        };
        (leads && self.is_live(image, lead.leader)).then_some(lead.leader)
    }

    /// Returns true if a replica is in sync, for clients and for `min.insync.replicas`. As in Kafka, a broker that is
    /// not live leaves the in-sync replicas at once. So does one that reports that it stores no entries.
    pub fn is_in_sync(&self, image: &ClusterImage, lead: &Lead, id: BrokerId) -> bool {
        let stores = || !self.links.conditions.of(id).stores_nothing();
        id == lead.leader || (lead.in_sync.contains(&id) && self.is_live(image, id) && stores())
    }

    /// Returns the number of a shard's replicas that are in sync, or `None` while its leader does not know that.
    pub fn count_in_sync(&self, image: &ClusterImage, shard: RaftGroupId) -> Option<usize> {
        let lead = self.lead_of(shard).filter(|lead| !lead.in_sync.is_empty())?;
        Some(image.shard(shard)?.members.iter().filter(|id| self.is_in_sync(image, &lead, **id)).count())
    }

    /// Returns true if clients may be sent to a broker: it is registered, not fenced, and has not said good-bye. The
    /// controller fences a stopped broker only a moment after its process has ended, and only if it has a majority.
    pub fn is_live(&self, image: &ClusterImage, id: BrokerId) -> bool {
        let has_stopped = |peers: &Peers| peers.states().borrow().get(&id).is_some_and(PeerState::has_stopped);
        image.broker(id).is_some_and(|broker| !broker.fenced) && !self.links.peers().is_some_and(has_stopped)
    }

    /// Returns true if a broker's process has ended a while ago. Only a controller without a majority has not fenced it by then.
    fn is_long_dead(&self, id: BrokerId) -> bool {
        let is_dead = |state: &PeerState| state.is_gone() && !state.was_up_within(SUCCESSOR_TIMEOUT);
        self.links.peers().is_some_and(|peers| peers.states().borrow().get(&id).is_some_and(is_dead))
    }

    /// Returns true if clients may be told that this broker leads a partition. The broker must have applied the entry
    /// that opens the partition, and hold the shard's lease, so that no other leader can have been elected. Without
    /// this check, clients would keep returning to a broker that has lost its connections.
    fn leads_here(&self, shard: RaftGroupId, partition: PartitionId) -> bool {
        let shards = self.shards.load();
        shards.get(&shard).is_some_and(|here| here.holds_lease() && here.shard.view().get(partition).is_some())
    }

    /// Returns the id of the broker that leads a partition, or `None` if no leader is known.
    pub fn leader_of(&self, image: &ClusterImage, topic: &TopicImage, index: i32) -> Option<BrokerId> {
        let place = topic.partition(index)?;
        self.named_leader(image, PartitionId { topic: topic.id, index }, place, &self.lead_of(place.shard)?)
    }

    /// Returns the broker that leads a partition.
    ///
    /// # Errors
    /// UNKNOWN_TOPIC_ID, and LEADER_NOT_AVAILABLE if no leader is known.
    pub fn leader_at(&self, id: PartitionId) -> Result<BrokerId, ErrorCode> {
        self.leader_in(&self.image(), id)
    }

    fn leader_in(&self, image: &ClusterImage, id: PartitionId) -> Result<BrokerId, ErrorCode> {
        let topic = image.topic_by_id(id.topic).ok_or(ErrorCode::UnknownTopicId)?;
        self.leader_of(image, topic, id.index).ok_or(ErrorCode::LeaderNotAvailable)
    }

    /// Groups items by the brokers that lead their partitions.
    pub fn by_leader<T>(
        &self,
        items: impl IntoIterator<Item = T>,
        partition: impl Fn(&T) -> PartitionId,
    ) -> ByLeader<T> {
        let image = self.image();
        let (mut led, mut leaderless) = (BTreeMap::<_, Vec<T>>::new(), Vec::new());
        for item in items {
            match self.leader_in(&image, partition(&item)) {
                Ok(leader) => led.entry(leader).or_default().push(item),
                Err(error) => leaderless.push((item, error)),
            }
        }
        ByLeader { led, leaderless }
    }

    /// Returns the leader of a shard. The replica here and the other brokers' heartbeats may name different leaders:
    /// the greater term wins.
    pub fn lead_of(&self, shard: RaftGroupId) -> Option<Lead> {
        let shards = self.shards.load();
        let own = shards.get(&shard).and_then(|here| {
            let status = *here.status.borrow();
            let leader = status.leader.filter(|_| status.ready || here.has_failed_alone())?;
            // Record the leader, because the local replica may lose track of it a moment later.
            self.links.leaders.note_leader(shard, status.term, leader);
            Some(Lead { term: status.term, leader, in_sync: [].into(), members: None, resigned_at: None })
        });
        // A leader's own report is more complete than what its follower knows.
        own.into_iter().chain(self.links.leaders.of(shard)).max_by_key(|lead| (lead.term, lead.in_sync.len()))
    }
}
