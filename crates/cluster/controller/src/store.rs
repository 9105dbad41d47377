//! Stores the cluster image in the manifest, with one key for each part that changes independently.
//!
//! Keys are strings. [`load`] reads them in sorted order, and shards must sort before topics, because loading a topic
//! updates its shards' partition counts. Values have the format of commands: a version byte and a MessagePack map with
//! named fields. `docs/architecture/cluster-image.md` lists all keys. Never rename a key or a field, and give a new
//! field a default.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use model::{BrokerId, PartitionId, RaftGroupId};
use raft::{Applied, EntryId};
use security::{Acl, DelegationToken, Named, QuotaEntity};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use uuid::Uuid;

use crate::format::{self, FormatError};
use crate::image::{
    BrokerImage, ClusterImage, Credentials, Draft, Key, Move, QuotaRates, Resource, Settings, ShardImage, TopicImage,
};

#[cfg(test)]
pub(crate) use tests::differences;

/// The format version of the values that this build writes, and the newest that it reads.
pub(crate) const VALUE_VERSION: u8 = 1;

const ACL: &str = "acl";
const AMQP: &str = "amqp";
const APPLIED: &str = "applied";
const CLUSTER: &str = "cluster";
const FEATURES: &str = "features";
const BROKER: &str = "broker";
const MIRROR: &str = "mirror";
const MOVE: &str = "move";
const QUOTA: &str = "quota";
const SETTINGS: &str = "settings";
const SHARD: &str = "shard";
const TOKEN: &str = "token";
const TOPIC: &str = "topic";
const USER: &str = "user";

/// The changes of one checkpoint: a new value for each key, or `None` to remove the key.
pub(crate) type Edits = Vec<(Bytes, Option<Bytes>)>;

/// The last applied entry, under the key `applied`.
#[derive(Serialize, Deserialize)]
struct StoredApplied {
    term: u64,
    node: i32,
    index: u64,
    #[serde(with = "binary")]
    membership: Bytes,
}

/// The cluster's id and counters, under the key `cluster`. The fields are those of [`ClusterImage`].
#[derive(Serialize, Deserialize)]
struct StoredCluster {
    id: String,
    version: u64,
    next_shard: u32,
    next_producer_id: i64,
    #[serde(default)]
    controllers: Vec<BrokerId>,
    #[serde(default, skip_serializing_if = "is_zero")]
    next_broker: i32,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    history: Vec<(u64, i32, u64)>,
}

/// A shard without its partitions, which are stored with their topics. For the fields see [`ShardImage`].
#[derive(Serialize, Deserialize)]
struct StoredShard {
    id: RaftGroupId,
    members: Vec<BrokerId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    founders: Option<BTreeMap<BrokerId, Uuid>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pinned: bool,
}

/// The move of a partition to another shard. For the fields see [`Move`].
#[derive(Serialize, Deserialize)]
struct StoredMove {
    partition: PartitionId,
    to: RaftGroupId,
    id: u64,
}

/// The settings of a resource other than a topic.
#[derive(Serialize, Deserialize)]
struct StoredSettings {
    resource: Resource,
    settings: Settings,
}

/// The ACLs with the same resource.
#[derive(Serialize, Deserialize)]
struct StoredAcls {
    acls: Vec<Acl>,
}

/// The hashes of a user's password.
#[derive(Serialize, Deserialize)]
struct StoredUser {
    name: String,
    credentials: Credentials,
}

/// The quotas of one entity.
#[derive(Serialize, Deserialize)]
struct StoredQuotas {
    entity: QuotaEntity,
    rates: QuotaRates,
}

/// A whole image, as the keys and values of all its parts.
#[derive(Serialize, Deserialize)]
struct Packed {
    parts: BTreeMap<ByteBuf, ByteBuf>,
}

/// Reads the image from the manifest, and the last entry applied to it. An empty manifest gives an empty image.
pub(crate) fn load(content: &BTreeMap<Bytes, Bytes>) -> Result<(Draft, Option<Applied>), FormatError> {
    let mut draft = Draft::default();
    let mut applied = None;
    for (key, value) in content {
        let key = String::from_utf8_lossy(key);
        match key.split(':').next().unwrap_or_default() {
            ACL => draft.change_acls(&read::<StoredAcls>("set of ACLs", value)?.acls, &[]),
            AMQP => draft.put_definition(read("AMQP definition", value)?),
            APPLIED => applied = Some(read_applied(value)?),
            BROKER => draft.put_broker(read::<BrokerImage>("broker", value)?),
            CLUSTER => load_cluster(&mut draft, read("cluster", value)?),
            FEATURES => draft.set_features(read("set of features", value)?),
            MIRROR => draft.put_mirror(read("mirror", value)?),
            MOVE => {
                let StoredMove { partition, to, id } = read("move of a partition", value)?;
                draft.put_move(partition, Move { to, id });
            }
            QUOTA => {
                let stored = read::<StoredQuotas>("set of quotas", value)?;
                draft.put_quotas(stored.entity, stored.rates);
            }
            SETTINGS => {
                let stored = read::<StoredSettings>("set of settings", value)?;
                draft.put_settings(stored.resource, stored.settings);
            }
            SHARD => {
                let stored = read::<StoredShard>("shard", value)?;
                draft.add_shard(stored.id, stored.members, stored.founders, stored.pinned);
            }
            TOKEN => draft.put_token(read::<DelegationToken>("delegation token", value)?),
            TOPIC => drop(draft.put_topic(read::<TopicImage>("topic", value)?)),
            USER => {
                let stored = read::<StoredUser>("user", value)?;
                draft.put_user(stored.name, stored.credentials);
            }
            _ => return Err(FormatError::UnknownKey { key: key.into_owned() }),
        }
    }
    if draft.image().controllers().is_empty() {
        // This manifest is from a version that supported only single brokers.
        draft.set_controllers(draft.image().brokers().map(|broker| broker.id).collect());
    }
    // Everything was loaded from the manifest, so the next checkpoint need not write it again.
    draft.take_changed();
    Ok((draft, applied))
}

fn load_cluster(draft: &mut Draft, stored: StoredCluster) {
    draft.set_cluster_id(&stored.id);
    draft.set_version(stored.version);
    draft.set_next_shard(stored.next_shard);
    draft.set_next_producer_id(stored.next_producer_id);
    draft.set_controllers(stored.controllers);
    draft.set_next_broker(stored.next_broker);
    stored.history.into_iter().for_each(|(term, node, index)| draft.push_command(EntryId { term, node, index }));
}

/// Returns the changes of a checkpoint. `changed` are the parts that differ from the last checkpoint.
pub(crate) fn edits(image: &ClusterImage, changed: &BTreeSet<Key>, applied: &Applied) -> Edits {
    let parts = changed.iter().map(|key| (key_bytes(key), value(image, key)));
    parts.chain([(Bytes::from_static(APPLIED.as_bytes()), Some(write_applied(applied)))]).collect()
}

/// Encodes the whole image as one value: the snapshot for a member that needs purged entries. The parts have the same
/// format as in the manifest. The last applied entry is omitted, since Raft sends it too.
pub(crate) fn pack(image: &ClusterImage) -> Bytes {
    let part = |key: &Key| value(image, key).map(|value| (key_bytes(key), value));
    write(&Packed { parts: keys(image).iter().filter_map(part).map(|(key, value)| (buf(key), buf(value))).collect() })
}

/// Decodes the result of [`pack`].
pub(crate) fn unpack(packed: &[u8]) -> Result<Draft, FormatError> {
    let Packed { parts } = read("packed cluster image", packed)?;
    let content = parts.into_iter().map(|(key, value)| (key.into_vec().into(), value.into_vec().into())).collect();
    Ok(load(&content)?.0)
}

fn buf(bytes: Bytes) -> ByteBuf {
    ByteBuf::from(Vec::from(bytes))
}

/// Returns the keys of all parts of an image.
pub(crate) fn keys(image: &ClusterImage) -> BTreeSet<Key> {
    let brokers = image.brokers().map(|it| Key::Broker(it.id));
    let shards = image.shards().map(|it| Key::Shard(it.id));
    let topics = image.topics().map(|it| Key::Topic(it.id));
    let moves = image.moves().map(|(partition, _)| Key::Move(partition));
    let settings = image.all_settings().map(|(resource, _)| Key::Settings(resource.clone()));
    let users = image.users().map(|(name, _)| Key::User(name.clone()));
    let acls = image.acls().iter().map(|acl| Key::Acls(acl.resource, acl.pattern, acl.name));
    let quotas = image.quotas().keys().cloned().map(Key::Quotas);
    let tokens = image.tokens().map(|token| Key::Token(token.id.clone()));
    [Key::Cluster, Key::Features]
        .into_iter()
        .chain(brokers)
        .chain(shards)
        .chain(topics)
        .chain(moves)
        .chain(settings)
        .chain(users)
        .chain(acls)
        .chain(quotas)
        .chain(tokens)
        .chain(image.topology().keys().into_iter().map(Key::Definition))
        .chain(image.mirrors().map(|mirror| Key::Mirror(mirror.definition.name.clone())))
        .collect()
}

fn key_bytes(key: &Key) -> Bytes {
    match key {
        Key::Cluster => CLUSTER.into(),
        Key::Features => FEATURES.into(),
        Key::Broker(id) => format!("{BROKER}:{id}").into(),
        Key::Shard(id) => format!("{SHARD}:{}", id.0).into(),
        Key::Topic(id) => format!("{TOPIC}:{id}").into(),
        Key::Move(partition) => format!("{MOVE}:{}:{}", partition.topic, partition.index).into(),
        Key::Settings(resource) => format!("{SETTINGS}:{}:{}", resource.kind(), resource.name()).into(),
        Key::User(name) => format!("{USER}:{name}").into(),
        Key::Acls(resource, pattern, name) => format!("{ACL}:{}:{}:{name}", resource.code(), pattern.code()).into(),
        Key::Quotas(entity) => quota_key(entity).into(),
        Key::Mirror(name) => format!("{MIRROR}:{name}").into(),
        Key::Token(id) => format!("{TOKEN}:{id}").into(),
        Key::Definition(key) => {
            let mut bytes = format!("{AMQP}:").into_bytes();
            format::write_fields(&mut bytes, key);
            bytes.into()
        }
    }
}

/// Returns the key of an entity's quotas. Each name is prefixed with its length, because a name may contain any
/// character.
fn quota_key(entity: &QuotaEntity) -> String {
    let parts = entity.parts().map(|(kind, name)| match name {
        Named::Default => format!(":{kind}"),
        Named::One(name) => format!(":{kind}={}:{name}", name.len()),
    });
    QUOTA.to_owned() + &parts.collect::<String>()
}

/// Encodes one part of the image. Returns `None` if the image has no such part, so that its key is removed.
fn value(image: &ClusterImage, key: &Key) -> Option<Bytes> {
    match key {
        Key::Cluster => Some(write(&StoredCluster {
            id: image.cluster_id().to_owned(),
            version: image.version(),
            next_shard: image.next_shard(),
            next_producer_id: image.next_producer_id(),
            controllers: image.controllers().to_vec(),
            next_broker: image.next_broker(),
            history: image.history.last_commands().map(|id| (id.term, id.node, id.index)).collect(),
        })),
        Key::Features => Some(write(image.features())),
        Key::Broker(id) => image.broker(*id).map(|broker| write(broker.as_ref())),
        Key::Shard(id) => {
            let stored = |shard: &ShardImage| StoredShard {
                id: *id,
                members: shard.members.clone(),
                founders: shard.founders.clone(),
                pinned: shard.pinned,
            };
            image.shard(*id).map(|shard| write(&stored(shard)))
        }
        Key::Topic(id) => image.topic_by_id(*id).map(|topic| write(topic.as_ref())),
        Key::Move(id) => {
            let stored = |moving: &Move| StoredMove { partition: *id, to: moving.to, id: moving.id };
            image.move_of(*id).map(|moving| write(&stored(moving)))
        }
        Key::Settings(resource) => {
            let stored = |settings| StoredSettings { resource: resource.clone(), settings };
            image.settings(resource).map(|settings| write(&stored(settings.clone())))
        }
        Key::User(name) => {
            let stored =
                |credentials: &Credentials| StoredUser { name: name.clone(), credentials: credentials.clone() };
            image.user(name).map(|credentials| write(&stored(credentials)))
        }
        Key::Acls(resource, pattern, name) => {
            let acls: Vec<Acl> = image.acls().of(*resource, *pattern, name).collect();
            (!acls.is_empty()).then(|| write(&StoredAcls { acls }))
        }
        Key::Mirror(name) => image.mirror(name).map(|mirror| write(mirror.as_ref())),
        Key::Token(id) => image.token(id).map(|token| write(token.as_ref())),
        Key::Definition(key) => image.topology().definition(key).map(|definition| write(&definition)),
        Key::Quotas(entity) => {
            let stored = |rates: &QuotaRates| StoredQuotas { entity: entity.clone(), rates: rates.clone() };
            image.quotas().get(entity).map(|rates| write(&stored(rates)))
        }
    }
}

/// Returns the last applied entry, as recorded in the given manifest content.
///
/// # Errors
/// The value can't be decoded.
pub fn checkpointed(content: &BTreeMap<Bytes, Bytes>) -> Result<Option<Applied>, FormatError> {
    content.get(APPLIED.as_bytes()).map(|value| read_applied(value)).transpose()
}

/// Returns the image in a manifest with this content.
///
/// # Errors
/// A value can't be decoded.
pub fn checkpointed_image(content: &BTreeMap<Bytes, Bytes>) -> Result<ClusterImage, FormatError> {
    Ok(load(content)?.0.image().clone())
}

fn write_applied(applied: &Applied) -> Bytes {
    let EntryId { term, node, index } = applied.id;
    write(&StoredApplied { term, node, index, membership: applied.membership.clone() })
}

fn read_applied(value: &[u8]) -> Result<Applied, FormatError> {
    let StoredApplied { term, node, index, membership } = read("last applied entry", value)?;
    Ok(Applied { id: EntryId { term, node, index }, membership })
}

fn write(fields: &impl Serialize) -> Bytes {
    let mut value = vec![VALUE_VERSION];
    format::write_fields(&mut value, fields);
    value.into()
}

fn read<T: serde::de::DeserializeOwned>(what: &'static str, value: &[u8]) -> Result<T, FormatError> {
    format::read_fields(what, format::check_version(what, VALUE_VERSION, value)?)
}

fn is_zero(value: &i32) -> bool {
    *value == 0
}

/// Serialises bytes as MessagePack's `bin`. By default serde would write an array of numbers.
mod binary {
    use bytes::Bytes;
    use serde::{Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(bytes: &Bytes, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(bytes)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
        struct Owned;
        impl de::Visitor<'_> for Owned {
            type Value = Bytes;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("bytes")
            }

            fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
                Ok(Bytes::copy_from_slice(bytes))
            }
        }
        from.deserialize_bytes(Owned)
    }
}
