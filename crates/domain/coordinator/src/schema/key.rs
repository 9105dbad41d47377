//! The keys of records in `__consumer_offsets`. The bytes are Kafka's, and `tests/golden.rs` compares them.

use ::bytes::Bytes;
use internal_topic::{Reader, RecordError, Writer};

use crate::group_type::GroupType;

/// The key of a record in `__consumer_offsets`, which says what the record is about. A key starts with a number, its
/// *kind*. Consumer, share and streams groups use the same keys, except for that number; see [`Key::encode_for`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Key<'a> {
    /// Kinds 0 (before Kafka 0.9) and 1: a committed offset.
    Offset {
        /// The group that committed the offset.
        group: &'a str,
        /// The topic that the group reads.
        topic: &'a str,
        /// The partition of the topic.
        partition: i32,
    },
    /// Kind 2: a classic group's generation and members.
    Group(
        /// The group's name.
        &'a str,
    ),
    /// Kind 3, 11 for share groups, or 17 for streams groups: the epoch of a group.
    ConsumerGroup(
        /// The group's name.
        &'a str,
    ),
    /// Kind 5, 10 for share groups, or 19 for streams groups: a member of a group.
    ConsumerMember {
        /// The group's name.
        group: &'a str,
        /// The member's id.
        member: &'a str,
    },
    /// Kind 6, 12 for share groups, or 20 for streams groups: the epoch of a group's target assignment.
    TargetEpoch(
        /// The group's name.
        &'a str,
    ),
    /// Kind 7, 13 for share groups, or 21 for streams groups: the target assignment of a member.
    Target {
        /// The group's name.
        group: &'a str,
        /// The member's id.
        member: &'a str,
    },
    /// Kind 8, 14 for share groups, or 22 for streams groups: the current assignment of a member.
    Current {
        /// The group's name.
        group: &'a str,
        /// The member's id.
        member: &'a str,
    },
    /// Kind 16: the topics that match a regular expression.
    Pattern {
        /// The group's name.
        group: &'a str,
        /// The regular expression.
        pattern: &'a str,
    },
    /// Kind 23: the topology of a streams group's application.
    Topology(
        /// The group's name.
        &'a str,
    ),
    /// A kind for which no state is kept, such as one that a future version adds. Kind 4 only exists in consumer groups
    /// of Kafka before 4.1. Kind 15 lists the partitions of a share group, which are also in `__share_group_state`.
    Other(
        /// The number of the kind.
        i16,
    ),
}

/// Kafka's numbers of the kinds, which are stored.
const OFFSET_BEFORE_0_9: i16 = 0;
const OFFSET: i16 = 1;
const GROUP: i16 = 2;
const CONSUMER_GROUP: i16 = 3;
const CONSUMER_MEMBER: i16 = 5;
const TARGET_EPOCH: i16 = 6;
const TARGET: i16 = 7;
const CURRENT: i16 = 8;
const PATTERN: i16 = 16;
const SHARE_MEMBER: i16 = 10;
const SHARE_GROUP: i16 = 11;
const SHARE_TARGET_EPOCH: i16 = 12;
const SHARE_TARGET: i16 = 13;
const SHARE_CURRENT: i16 = 14;
const STREAMS_GROUP: i16 = 17;
const STREAMS_MEMBER: i16 = 19;
const STREAMS_TARGET_EPOCH: i16 = 20;
const STREAMS_TARGET: i16 = 21;
const STREAMS_CURRENT: i16 = 22;
const TOPOLOGY: i16 = 23;

impl<'a> Key<'a> {
    /// Decodes a record's key. An unknown kind is not an error.
    pub fn decode(key: &'a [u8]) -> Result<Self, RecordError> {
        let mut reader = Reader::new("the key of a group record", key);
        Ok(match reader.i16()? {
            OFFSET_BEFORE_0_9 | OFFSET => {
                let group = reader.string("group")?;
                let topic = reader.string("topic")?;
                Key::Offset { group, topic, partition: reader.i32()? }
            }
            GROUP => Key::Group(reader.string("group")?),
            CONSUMER_GROUP | SHARE_GROUP | STREAMS_GROUP => Key::ConsumerGroup(reader.string("group")?),
            CONSUMER_MEMBER | SHARE_MEMBER | STREAMS_MEMBER => {
                Key::ConsumerMember { group: reader.string("group")?, member: reader.string("member")? }
            }
            TARGET_EPOCH | SHARE_TARGET_EPOCH | STREAMS_TARGET_EPOCH => Key::TargetEpoch(reader.string("group")?),
            TARGET | SHARE_TARGET | STREAMS_TARGET => {
                Key::Target { group: reader.string("group")?, member: reader.string("member")? }
            }
            CURRENT | SHARE_CURRENT | STREAMS_CURRENT => {
                Key::Current { group: reader.string("group")?, member: reader.string("member")? }
            }
            PATTERN => Key::Pattern { group: reader.string("group")?, pattern: reader.string("pattern")? },
            TOPOLOGY => Key::Topology(reader.string("group")?),
            kind => Key::Other(kind),
        })
    }

    /// Returns the type of the group that a record's key is about. It is [`GroupType::Consumer`] for the keys of
    /// classic groups and offsets, too.
    pub fn group_type(key: &[u8]) -> GroupType {
        match key {
            [0, kind, ..] if (SHARE_MEMBER..=SHARE_CURRENT).contains(&i16::from(*kind)) => GroupType::Share,
            [0, kind, ..] if (STREAMS_GROUP..=TOPOLOGY).contains(&i16::from(*kind)) => GroupType::Streams,
            _ => GroupType::Consumer,
        }
    }

    /// Encodes the key for a group of this type.
    ///
    /// # Panics
    /// As [`Key::encode`] does.
    pub fn encode_for(&self, group_type: GroupType) -> Bytes {
        let kind = |share, streams| if group_type == GroupType::Share { share } else { streams };
        match *self {
            _ if !matches!(group_type, GroupType::Share | GroupType::Streams) => self.encode(),
            Key::ConsumerGroup(group) => named(kind(SHARE_GROUP, STREAMS_GROUP), &[group]),
            Key::ConsumerMember { group, member } => named(kind(SHARE_MEMBER, STREAMS_MEMBER), &[group, member]),
            Key::TargetEpoch(group) => named(kind(SHARE_TARGET_EPOCH, STREAMS_TARGET_EPOCH), &[group]),
            Key::Target { group, member } => named(kind(SHARE_TARGET, STREAMS_TARGET), &[group, member]),
            Key::Current { group, member } => named(kind(SHARE_CURRENT, STREAMS_CURRENT), &[group, member]),
            _ => self.encode(),
        }
    }

    /// Encodes the key as Kafka 4.4 writes it. For other groups than consumer groups, see [`Key::encode_for`].
    ///
    /// # Panics
    /// If a name is longer than [`MAX_STRING_BYTES`](super::MAX_STRING_BYTES), or for [`Key::Other`].
    pub fn encode(&self) -> Bytes {
        match *self {
            Key::Offset { group, topic, partition } => {
                let mut writer = Writer::new(OFFSET, false);
                writer.string(group);
                writer.string(topic);
                writer.i32(partition);
                writer.finish()
            }
            Key::Group(group) => named(GROUP, &[group]),
            Key::ConsumerGroup(group) => named(CONSUMER_GROUP, &[group]),
            Key::ConsumerMember { group, member } => named(CONSUMER_MEMBER, &[group, member]),
            Key::TargetEpoch(group) => named(TARGET_EPOCH, &[group]),
            Key::Target { group, member } => named(TARGET, &[group, member]),
            Key::Current { group, member } => named(CURRENT, &[group, member]),
            Key::Pattern { group, pattern } => named(PATTERN, &[group, pattern]),
            Key::Topology(group) => named(TOPOLOGY, &[group]),
            Key::Other(kind) => panic!("no coordinator writes records of kind {kind}"),
        }
    }
}

fn named(kind: i16, names: &[&str]) -> Bytes {
    let mut writer = Writer::new(kind, false);
    names.iter().for_each(|name| writer.string(name));
    writer.finish()
}
