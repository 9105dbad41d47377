//! The embedded protocol of classic consumers: the subscription that a member sends when it joins, and its assignment.
//!
//! In a classic group, the broker reads only the subscribed topics. In a consumer group with classic members, the
//! broker assigns their partitions, so it decodes whole subscriptions and encodes assignments.

use ::bytes::Bytes;
use internal_topic::{Reader, RecordError, Writer};

/// The protocol type of consumers. The broker reads no metadata of other types.
pub(crate) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// Calls `visit` for each topic of a member's ConsumerProtocolSubscription.
///
/// All versions start with the fields of version 0, so newer metadata can be read too. The bytes come from clients, so
/// each name is bounds-checked, and no memory is allocated.
pub fn subscribed_topics(metadata: &[u8], mut visit: impl FnMut(&str)) -> Result<(), RecordError> {
    let mut reader = Reader::new("a consumer's subscription", metadata);
    let _version = reader.i16()?;
    for _ in 0..reader.count("topics")? {
        visit(reader.string("topic")?);
    }
    Ok(())
}

/// The newest known version of subscriptions and assignments. A higher version is read as this version.
const NEWEST: i16 = 3;
const FIRST_WITH_OWNED: i16 = 1;
const FIRST_WITH_GENERATION: i16 = 2;
const FIRST_WITH_RACK: i16 = 3;

/// The partitions of topics by name.
pub type NamedPartitions = Vec<(String, Vec<i32>)>;

/// A ConsumerProtocolSubscription.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Subscription {
    /// The version, which the assignment for the member must have too.
    pub version: i16,
    /// The topics that the member subscribes to.
    pub topics: Vec<String>,
    /// The partitions that the member still owns (from version 1).
    pub owned: NamedPartitions,
    /// The member's rack (from version 3).
    pub rack_id: Option<String>,
}

/// Decodes a member's subscription.
pub fn decode_subscription(metadata: &[u8]) -> Result<Subscription, RecordError> {
    let mut reader = Reader::new("a consumer's subscription", metadata);
    let version = reader.i16()?.min(NEWEST);
    if version < 0 {
        return Err(reader.malformed("version"));
    }
    let mut topics = Vec::new();
    for _ in 0..reader.count("topics")? {
        topics.push(reader.string("topic")?.to_owned());
    }
    reader.nullable_bytes()?; // the assignor's own data
    let owned = if version >= FIRST_WITH_OWNED { partitions(&mut reader)? } else { Vec::new() };
    if version >= FIRST_WITH_GENERATION {
        reader.i32()?;
    }
    let rack_id = if version >= FIRST_WITH_RACK { reader.nullable_string("rack")?.map(str::to_owned) } else { None };
    Ok(Subscription { version, topics, owned, rack_id })
}

/// Decodes a member's assignment. An empty one has no partitions.
pub fn decode_assignment(assignment: &[u8]) -> Result<NamedPartitions, RecordError> {
    if assignment.is_empty() {
        return Ok(Vec::new());
    }
    let mut reader = Reader::new("a consumer's assignment", assignment);
    let _version = reader.i16()?;
    partitions(&mut reader)
}

/// Returns true if a member's assignment carries user data of the assignor, as the assignments of Kafka Streams do.
pub fn has_assignors_data(assignment: &[u8]) -> bool {
    let mut reader = Reader::new("a consumer's assignment", assignment);
    let mut data = || {
        reader.i16()?;
        partitions(&mut reader)?;
        reader.nullable_bytes()
    };
    matches!(data(), Ok(Some(data)) if !data.is_empty())
}

/// Encodes a member's assignment, in the version of its subscription.
pub fn encode_assignment(version: i16, assigned: &[(String, Vec<i32>)]) -> Bytes {
    let mut writer = Writer::new(version, false);
    writer.count(assigned.len());
    for (topic, partitions) in assigned {
        writer.string(topic);
        writer.count(partitions.len());
        partitions.iter().for_each(|&partition| writer.i32(partition));
    }
    writer.i32(-1); // no data of an assignor
    writer.finish()
}

fn partitions(reader: &mut Reader<'_>) -> Result<NamedPartitions, RecordError> {
    let mut topics = Vec::new();
    for _ in 0..reader.count("topics")? {
        let topic = reader.string("topic")?.to_owned();
        let mut partitions = Vec::new();
        for _ in 0..reader.count("partitions")? {
            partitions.push(reader.i32()?);
        }
        topics.push((topic, partitions));
    }
    Ok(topics)
}
