//! A cluster image that is being changed, with a list of the changed parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use amqp_routing::{Change, ChangeError, Definition, QueueDefinition};
use model::{BrokerId, PartitionId, RaftGroupId, TopicId};
use security::{Acl, DelegationToken, Pattern, QuotaEntity, ResourceType};
use uuid::Uuid;

use super::{
    BrokerImage, ClusterImage, Credentials, MirrorImage, Move, PartitionImage, QuotaRates, Resource, Settings,
    ShardImage, TopicImage, metric_name,
};
use crate::features::FinalizedFeatures;

/// The key of one part of the image. Checkpoints store each changed part separately.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Key {
    /// The cluster's id, the image's version, and counters.
    Cluster,
    /// Finalized feature levels.
    Features,
    /// A broker's registration.
    Broker(BrokerId),
    /// A shard's members.
    Shard(RaftGroupId),
    /// A topic with its partitions and settings.
    Topic(TopicId),
    /// The move of a partition to another shard.
    Move(PartitionId),
    /// The settings of a resource other than a topic.
    Settings(Resource),
    /// A user's password.
    User(String),
    /// The ACLs with this resource.
    Acls(ResourceType, Pattern, String),
    /// The quotas of one entity.
    Quotas(QuotaEntity),
    /// A delegation token.
    Token(String),
    /// An exchange, a queue or a binding.
    Definition(amqp_routing::Key),
    /// A mirror.
    Mirror(String),
}

/// The only way to change an image. Every change records the key of the part.
///
/// The draft also updates the derived counts (the partitions of each shard and in total) and the secondary indexes, so
/// that `apply` can't forget them.
#[derive(Debug, Default)]
pub struct Draft {
    image: ClusterImage,
    changed: BTreeSet<Key>,
}

impl Draft {
    /// Creates a draft that starts from `image`.
    pub fn new(image: ClusterImage) -> Self {
        Draft { image, changed: BTreeSet::new() }
    }

    /// Returns the image with all changes so far.
    pub fn image(&self) -> &ClusterImage {
        &self.image
    }

    /// Returns the parts that changed since the last call.
    pub fn take_changed(&mut self) -> BTreeSet<Key> {
        std::mem::take(&mut self.changed)
    }

    pub(crate) fn set_version(&mut self, version: u64) {
        self.image.version = version;
        self.changed.insert(Key::Cluster);
    }

    /// Adds a command to the history.
    pub(crate) fn push_command(&mut self, command: raft::EntryId) {
        self.image.history.push(command);
        self.changed.insert(Key::Cluster);
    }

    pub(crate) fn set_cluster_id(&mut self, id: &str) {
        self.image.cluster_id = id.into();
        self.changed.insert(Key::Cluster);
    }

    pub(crate) fn set_controllers(&mut self, controllers: Vec<BrokerId>) {
        self.image.controllers = controllers;
        self.changed.insert(Key::Cluster);
    }

    pub(crate) fn set_next_producer_id(&mut self, id: i64) {
        self.image.next_producer_id = id;
        self.changed.insert(Key::Cluster);
    }

    pub(crate) fn set_next_broker(&mut self, id: i32) {
        self.image.next_broker = id;
        self.changed.insert(Key::Cluster);
    }

    pub(crate) fn set_next_shard(&mut self, id: u32) {
        self.image.next_shard = id;
        self.changed.insert(Key::Cluster);
    }

    pub(crate) fn set_features(&mut self, features: FinalizedFeatures) {
        self.image.features = Arc::new(features);
        self.changed.insert(Key::Features);
    }

    pub(crate) fn put_broker(&mut self, broker: BrokerImage) {
        self.changed.insert(Key::Broker(broker.id));
        self.image.brokers.insert(broker.id, Arc::new(broker));
    }

    pub(crate) fn remove_broker(&mut self, id: BrokerId) {
        self.changed.insert(Key::Broker(id));
        self.image.brokers.remove(&id);
    }

    /// Adds a shard without partitions.
    pub(crate) fn add_shard(
        &mut self,
        id: RaftGroupId,
        members: Vec<BrokerId>,
        founders: Option<BTreeMap<BrokerId, Uuid>>,
        pinned: bool,
    ) {
        self.changed.insert(Key::Shard(id));
        self.image.shards.insert(id, Arc::new(ShardImage { id, members, founders, partitions: 0, pinned }));
    }

    /// Removes a shard, which must have no partitions. Its id is never used again.
    pub(crate) fn remove_shard(&mut self, id: RaftGroupId) {
        self.changed.insert(Key::Shard(id));
        self.image.shards.remove(&id);
    }

    /// Changes the members of a shard, or their order. Does nothing if the shard does not exist.
    pub(crate) fn set_members(&mut self, id: RaftGroupId, members: Vec<BrokerId>) {
        if let Some(shard) = self.image.shards.get_mut(&id) {
            self.changed.insert(Key::Shard(id));
            let shard = Arc::make_mut(shard);
            let as_set = |members: &[BrokerId]| members.iter().copied().collect::<BTreeSet<BrokerId>>();
            if as_set(&members) != as_set(&shard.members) {
                // From now on nobody may bootstrap the shard's Raft group, see `ShardImage::founders`.
                shard.founders = Some(BTreeMap::new());
            }
            shard.members = members;
        }
    }

    /// Adds a topic, or replaces the one with the same id. The caller has checked that no other topic has its name.
    pub(crate) fn put_topic(&mut self, topic: TopicImage) -> Arc<TopicImage> {
        self.remove_topic(topic.id);
        self.changed.insert(Key::Topic(topic.id));
        self.count(&topic.partitions, true);
        if topic.name.as_str().contains(['.', '_']) {
            self.image.metric_names.insert(metric_name(&topic.name), topic.name.clone());
        }
        let topic = Arc::new(topic);
        self.image.topics.insert(topic.name.clone(), Arc::clone(&topic));
        self.image.topics_by_id.insert(topic.id, Arc::clone(&topic));
        topic
    }

    pub(crate) fn remove_topic(&mut self, id: TopicId) -> Option<Arc<TopicImage>> {
        let topic = self.image.topics_by_id.remove(&id)?;
        self.changed.insert(Key::Topic(id));
        self.image.topics.remove(&topic.name);
        self.image.metric_names.remove(&metric_name(&topic.name));
        self.count(&topic.partitions, false);
        Some(topic)
    }

    pub(crate) fn put_move(&mut self, id: PartitionId, to: Move) {
        self.changed.insert(Key::Move(id));
        self.image.moves.insert(id, to);
    }

    pub(crate) fn remove_move(&mut self, id: PartitionId) -> Option<Move> {
        self.changed.insert(Key::Move(id));
        self.image.moves.remove(&id)
    }

    /// Replaces the settings of a resource other than a topic. Empty settings remove the resource.
    pub(crate) fn put_settings(&mut self, resource: Resource, settings: Settings) {
        self.changed.insert(Key::Settings(resource.clone()));
        if settings.is_empty() {
            self.image.settings.remove(&resource);
        } else {
            self.image.settings.insert(resource, Arc::new(settings));
        }
    }

    /// Replaces the hashes of a user's password. Empty `credentials` remove the user.
    pub(crate) fn put_user(&mut self, name: String, credentials: Credentials) {
        self.changed.insert(Key::User(name.clone()));
        if credentials.is_empty() {
            self.image.users.remove(&name);
        } else {
            self.image.users.insert(name, Arc::new(credentials));
        }
    }

    pub(crate) fn change_acls(&mut self, add: &[Acl], remove: &[Acl]) {
        let changed = add.iter().chain(remove).map(|acl| Key::Acls(acl.resource, acl.pattern, acl.name.clone()));
        self.changed.extend(changed);
        for acl in add {
            self.image.acls.insert(acl);
        }
        for acl in remove {
            self.image.acls.remove(acl);
        }
    }

    /// Replaces the quotas of an entity. Empty `rates` remove the entity.
    pub(crate) fn put_quotas(&mut self, entity: QuotaEntity, rates: QuotaRates) {
        self.changed.insert(Key::Quotas(entity.clone()));
        if rates.is_empty() {
            self.image.quotas.remove(&entity);
        } else {
            self.image.quotas.insert(entity, Arc::new(rates));
        }
    }

    pub(crate) fn put_token(&mut self, token: DelegationToken) {
        self.changed.insert(Key::Token(token.id.clone()));
        self.image.tokens.insert(token.id.clone(), Arc::new(token));
    }

    pub(crate) fn remove_token(&mut self, id: &str) {
        self.changed.insert(Key::Token(id.to_owned()));
        self.image.tokens.remove(id);
    }

    pub(crate) fn put_mirror(&mut self, mirror: MirrorImage) {
        let name = mirror.definition.name.clone();
        self.changed.insert(Key::Mirror(name.clone()));
        Arc::make_mut(&mut self.image.mirrors).insert(name, Arc::new(mirror));
    }

    pub(crate) fn remove_mirror(&mut self, name: &str) {
        self.changed.insert(Key::Mirror(name.to_owned()));
        Arc::make_mut(&mut self.image.mirrors).remove(name);
    }

    /// Adds a definition that was stored.
    pub(crate) fn put_definition(&mut self, definition: Definition) {
        self.changed.insert(Key::Definition(Arc::make_mut(&mut self.image.topology).insert(definition)));
    }

    /// Changes exchanges, queues or bindings. Returns the deleted queues.
    pub(crate) fn change_topology(&mut self, change: Change) -> Result<Vec<Arc<QueueDefinition>>, ChangeError> {
        let effects = Arc::make_mut(&mut self.image.topology).apply(change)?;
        self.changed.extend(effects.changed.into_iter().map(Key::Definition));
        Ok(effects.deleted_queues)
    }

    /// Adds partitions to the derived counts if `added` is true. Otherwise subtracts them.
    fn count(&mut self, partitions: &[PartitionImage], added: bool) {
        let mut per_shard: BTreeMap<RaftGroupId, u32> = BTreeMap::new();
        for partition in partitions {
            *per_shard.entry(partition.shard).or_default() += 1;
        }
        for (id, change) in per_shard {
            if let Some(shard) = self.image.shards.get_mut(&id) {
                let shard = Arc::make_mut(shard);
                let counted =
                    if added { shard.partitions.checked_add(change) } else { shard.partitions.checked_sub(change) };
                shard.partitions = counted.expect("a shard counts exactly the partitions that the topics have in it");
            }
        }
        let total = &mut self.image.partitions;
        *total = if added { *total + partitions.len() } else { *total - partitions.len() };
    }
}
