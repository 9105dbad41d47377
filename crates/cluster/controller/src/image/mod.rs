//! The cluster image: the metadata that the controller's Raft group agrees on, as one immutable value.
//!
//! The maps are persistent data structures, which share all unchanged parts. So a clone only copies a few pointers, and
//! a command on an image with 10,000 topics copies a path in a tree and not the whole tree.

mod changes;
mod draft;
mod history;
mod parts;
mod resource;
mod voters;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use amqp_routing::Topology;
use imbl::OrdMap;
use mirror_api::MirroredTopic;
use model::{BrokerId, PartitionId, RaftGroupId, TopicId, TopicName};
use security::{Credential, DelegationToken, QuotaEntity, Rules, Scram};

use crate::features::FinalizedFeatures;
use history::History;

pub use changes::TopicChanges;
pub use draft::{Draft, Key};
pub use parts::{BrokerImage, MirrorImage, Move, PartitionImage, ShardImage, TopicImage};
pub use resource::Resource;

/// The settings of one resource, by Kafka's names.
pub type Settings = BTreeMap<String, String>;

/// The hashes of a user's password, by mechanism.
pub type Credentials = BTreeMap<Scram, Credential>;

/// The quotas of one entity, by Kafka's names.
pub type QuotaRates = BTreeMap<String, f64>;

/// All quotas, by the entity that they are for: users, client ids, IP addresses.
pub type Quotas = OrdMap<QuotaEntity, Arc<QuotaRates>>;

/// One version of the cluster's metadata. It is cheap to clone and to share between threads.
///
/// Two images are equal if the same commands were applied to them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterImage {
    version: u64,
    pub(crate) history: History,
    cluster_id: Arc<str>,
    /// The voters of the controller's Raft group.
    controllers: Vec<BrokerId>,
    brokers: OrdMap<BrokerId, Arc<BrokerImage>>,
    shards: OrdMap<RaftGroupId, Arc<ShardImage>>,
    /// The id of the next shard. Ids are never used again.
    next_shard: u32,
    /// The lowest `node.id` that may be allocated, see [`ClusterImage::next_broker`].
    next_broker: i32,
    topics: OrdMap<TopicName, Arc<TopicImage>>,
    topics_by_id: OrdMap<TopicId, Arc<TopicImage>>,
    /// The topic names that contain `.` or `_`, keyed by the name with every `.` replaced by `_`.
    metric_names: OrdMap<String, TopicName>,
    /// The number of partitions of all topics.
    partitions: usize,
    /// The partitions that are moving to other shards.
    moves: OrdMap<PartitionId, Move>,
    /// The settings of all resources except topics, which have their own in `topics`.
    settings: OrdMap<Resource, Arc<Settings>>,
    features: Arc<FinalizedFeatures>,
    next_producer_id: i64,
    users: OrdMap<String, Arc<Credentials>>,
    acls: Rules,
    quotas: Quotas,
    tokens: OrdMap<String, Arc<DelegationToken>>,
    topology: Arc<Topology>,
    mirrors: Arc<BTreeMap<String, Arc<MirrorImage>>>,
}

impl ClusterImage {
    /// Returns the index of the last applied command, or 0 before the first. The version only grows.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the cluster's id as clients see it. The id is empty until the cluster is bootstrapped.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Returns true if the cluster's first command was applied.
    pub fn is_bootstrapped(&self) -> bool {
        !self.cluster_id.is_empty()
    }

    /// Returns the topic with this name.
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(name)
    }

    /// Returns the topic with this id.
    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics_by_id.get(&id)
    }

    /// Returns all topics, sorted by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics.values()
    }

    /// Returns the topics starting at `name`, for paginated listings.
    pub fn topics_from<'a>(&'a self, name: &TopicName) -> impl Iterator<Item = &'a Arc<TopicImage>> + use<'a> {
        self.topics.range(name.clone()..).map(|(_, topic)| topic)
    }

    /// Returns the number of topics.
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }

    pub(crate) fn topic_id_count(&self) -> usize {
        self.topics_by_id.len()
    }

    /// Returns the number of partitions of all topics.
    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    /// Returns a partition, or `None` if it does not exist.
    pub fn partition(&self, id: PartitionId) -> Option<&PartitionImage> {
        self.topic_by_id(id.topic)?.partition(id.index)
    }

    /// Returns the shard of a partition.
    pub fn shard_of(&self, partition: &PartitionImage) -> Option<&Arc<ShardImage>> {
        self.shards.get(&partition.shard)
    }

    /// Returns the replicas of a partition, the preferred leader first. They are the members of its shard.
    pub fn replicas(&self, partition: &PartitionImage) -> &[BrokerId] {
        self.shard_of(partition).map_or(&[], |shard| &shard.members)
    }

    /// Returns the move of a partition to another shard, if there is one.
    pub fn move_of(&self, id: PartitionId) -> Option<&Move> {
        self.moves.get(&id)
    }

    /// Returns all partitions that are moving to other shards.
    pub fn moves(&self) -> impl Iterator<Item = (PartitionId, Move)> {
        self.moves.iter().map(|(id, moving)| (*id, *moving))
    }

    /// Returns another topic whose name collides with `name` in metrics. Kafka does not allow both topics to exist.
    pub fn colliding_topic(&self, name: &TopicName) -> Option<&TopicName> {
        self.metric_names.get(&metric_name(name)).filter(|other| *other != name)
    }

    /// Returns the shard with this id.
    pub fn shard(&self, id: RaftGroupId) -> Option<&Arc<ShardImage>> {
        self.shards.get(&id)
    }

    /// Returns all shards, sorted by id.
    pub fn shards(&self) -> impl Iterator<Item = &Arc<ShardImage>> {
        self.shards.values()
    }

    /// Returns the shards that have no partitions and are not the target of any partition move.
    pub fn empty_shards(&self) -> BTreeSet<RaftGroupId> {
        let targets: BTreeSet<RaftGroupId> = self.moves().map(|(_, moving)| moving.to).collect();
        let is_empty = |shard: &&Arc<ShardImage>| shard.partitions == 0 && !targets.contains(&shard.id);
        self.shards().filter(is_empty).map(|shard| shard.id).collect()
    }

    /// Returns the shards with a [pinned](PartitionImage::is_pinned) partition. Visits all partitions.
    pub(crate) fn shards_of_pinned_partitions(&self) -> BTreeSet<RaftGroupId> {
        self.topics().flat_map(|topic| &topic.partitions).filter(|it| it.is_pinned).map(|it| it.shard).collect()
    }

    /// Returns true if `group` is a shard that was removed. Returns false for a shard that is newer than this image,
    /// which is recognizable because ids are assigned in ascending order and never reused.
    pub fn is_removed(&self, group: RaftGroupId) -> bool {
        group != RaftGroupId::CONTROLLER && group.0 < self.next_shard && self.shard(group).is_none()
    }

    /// Returns the broker with this id, fenced or not.
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerImage>> {
        self.brokers.get(&id)
    }

    /// Returns all registered brokers, sorted by id, including fenced ones.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        self.brokers.values()
    }

    /// Returns the brokers that are not fenced, sorted by id. Clients may be sent to them.
    pub fn live_brokers(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        self.brokers().filter(|broker| !broker.fenced)
    }

    /// Returns the brokers that should vote in the controller's group, at most five. All other brokers are learners.
    pub fn controllers(&self) -> &[BrokerId] {
        &self.controllers
    }

    /// Returns the settings of a resource, or `None` if it has none. The settings of a topic are stored with the topic.
    pub fn settings(&self, resource: &Resource) -> Option<&Settings> {
        match resource {
            Resource::Topic(name) => {
                self.topic(name.as_str()).map(|topic| &topic.configs).filter(|set| !set.is_empty())
            }
            other => self.settings.get(other).map(Arc::as_ref),
        }
    }

    /// Returns all resources with settings, except topics.
    pub fn all_settings(&self) -> impl Iterator<Item = (&Resource, &Settings)> {
        self.settings.iter().map(|(resource, settings)| (resource, settings.as_ref()))
    }

    /// Returns the hashes of a user's password, or `None` if there is no such user.
    pub fn user(&self, name: &str) -> Option<&Credentials> {
        self.users.get(name).map(Arc::as_ref)
    }

    /// Returns all users, sorted by name.
    pub fn users(&self) -> impl Iterator<Item = (&String, &Credentials)> {
        self.users.iter().map(|(name, credentials)| (name, credentials.as_ref()))
    }

    /// Returns true if no command between two images has changed a user.
    pub fn has_same_users(&self, other: &ClusterImage) -> bool {
        self.users.ptr_eq(&other.users)
    }

    pub(crate) fn user_count(&self) -> usize {
        self.users.len()
    }

    /// Returns the ACLs.
    pub fn acls(&self) -> &Rules {
        &self.acls
    }

    /// Returns the delegation token with this id.
    pub fn token(&self, id: &str) -> Option<&Arc<DelegationToken>> {
        self.tokens.get(id)
    }

    /// Returns all delegation tokens, sorted by id.
    pub fn tokens(&self) -> impl Iterator<Item = &Arc<DelegationToken>> {
        self.tokens.values()
    }

    /// Returns the number of delegation tokens.
    pub fn token_count(&self) -> usize {
        self.tokens.len()
    }

    /// Returns the exchanges, queues and bindings of AMQP.
    pub fn topology(&self) -> &Arc<Topology> {
        &self.topology
    }

    /// Returns the mirror with this name.
    pub fn mirror(&self, name: &str) -> Option<&Arc<MirrorImage>> {
        self.mirrors.get(name)
    }

    /// Returns all mirrors, sorted by name.
    pub fn mirrors(&self) -> impl Iterator<Item = &Arc<MirrorImage>> {
        self.mirrors.values()
    }

    /// Returns true if a mirror has had topics, and all are promoted. It then leaves its source alone, which may be
    /// switched off or emptied.
    pub fn is_finished(&self, mirror: &MirrorImage) -> bool {
        let mut topics = self.mirrored_topics(&mirror.definition.name).peekable();
        let has_had_topics = topics.peek().is_some() || !mirror.released.is_empty();
        has_had_topics && !mirror.has_deleted_copy && topics.all(|(topic, _)| topic.mirrored().is_none())
    }

    /// Returns the topics of a mirror, sorted by name, including the promoted ones.
    pub fn mirrored_topics<'a>(&'a self, name: &str) -> impl Iterator<Item = (&'a Arc<TopicImage>, &'a MirroredTopic)> {
        self.topics().filter_map(move |topic| Some((topic, topic.mirror.as_ref().filter(|it| it.mirror == name)?)))
    }

    /// Returns the quotas.
    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// Returns the finalized feature levels, with their epoch.
    pub fn features(&self) -> &FinalizedFeatures {
        &self.features
    }

    /// Returns the first producer id that is not in any allocated block.
    pub fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }

    /// Returns a `node.id` above all automatically allocated ids, and above the ids of removed brokers. Registered
    /// brokers may have higher ids.
    pub(crate) fn next_broker(&self) -> i32 {
        self.next_broker
    }

    pub(crate) fn next_shard(&self) -> u32 {
        self.next_shard
    }
}

/// Returns a topic's name as metrics write it, where `.` and `_` are the same.
fn metric_name(name: &TopicName) -> String {
    name.as_str().replace('.', "_")
}
