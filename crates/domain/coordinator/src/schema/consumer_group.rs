//! The values of a consumer group's records (KIP-848). All have version 0, and are flexible. The bytes are Kafka's, and
//! `tests/golden.rs` compares them.

use std::collections::{BTreeMap, BTreeSet};

use ::bytes::Bytes;
use internal_topic::{Reader, RecordError, Writer};

use crate::request::Protocol;
use crate::store::{ClassicMember, CurrentAssignment, MemberProfile, MemberState, ResolvedPattern, TopicPartition};

pub(super) const VERSION: i16 = 0;
/// The tag of `MetadataHash` in ConsumerGroupMetadata, of `AssignmentTimestamp` in ConsumerGroupTargetAssignmentMetadata,
/// of `ClassicMemberMetadata` in ConsumerGroupMemberMetadata, and of `AssignmentEpochs` in
/// ConsumerGroupCurrentMemberAssignment.
const TAG: u32 = 0;

/// Returns a reader for the fields after the version, which must be known. `what` names the value in errors.
pub(super) fn open<'a>(what: &'static str, value: &'a [u8]) -> Result<Reader<'a>, RecordError> {
    let mut reader = Reader::new(what, value);
    match reader.i16()? {
        VERSION => Ok(reader.flexible(true)),
        version => Err(RecordError::UnknownVersion { what, version }),
    }
}

/// Encodes a group's epoch, and the hash of its topics' metadata.
pub fn encode_consumer_group(epoch: i32, metadata_hash: i64) -> Bytes {
    epoch_and_number(epoch, metadata_hash)
}

/// Decodes a group's epoch, and the hash of its topics' metadata.
pub fn decode_consumer_group(value: &[u8]) -> Result<(i32, i64), RecordError> {
    read_epoch_and_number(open("the value of a consumer group", value)?)
}

/// Encodes the epoch of a target assignment, and the time at which it was computed.
pub fn encode_target_epoch(epoch: i32, timestamp: i64) -> Bytes {
    epoch_and_number(epoch, timestamp)
}

/// Decodes the epoch of a target assignment, and the time at which it was computed.
pub fn decode_target_epoch(value: &[u8]) -> Result<(i32, i64), RecordError> {
    read_epoch_and_number(open("the value of a target assignment's epoch", value)?)
}

/// Encodes an epoch, and a tagged field that Kafka omits if it is 0.
fn epoch_and_number(epoch: i32, number: i64) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(epoch);
    let mut content = Writer::part();
    content.i64(number);
    writer.tagged(if number == 0 { Vec::new() } else { vec![(TAG, content)] });
    writer.finish()
}

fn read_epoch_and_number(mut reader: Reader<'_>) -> Result<(i32, i64), RecordError> {
    let epoch = reader.i32()?;
    let malformed = reader.malformed("number");
    let mut number = 0;
    reader.tagged(|tag, bytes| {
        if tag == TAG {
            number = i64::from_be_bytes(bytes.try_into().map_err(|_| malformed.clone())?);
        }
        Ok(())
    })?;
    Ok((epoch, number))
}

/// Encodes the data that a member has sent about itself.
///
/// # Panics
/// If a string is longer than [`MAX_STRING_BYTES`](super::MAX_STRING_BYTES).
pub fn encode_consumer_member(member: &MemberProfile) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.nullable_string(member.instance_id.as_deref());
    writer.nullable_string(member.rack_id.as_deref());
    writer.string(&member.client_id);
    writer.string(&member.client_host);
    write_strings(&mut writer, &member.topics);
    writer.nullable_string(member.pattern.as_deref());
    writer.i32(member.rebalance_timeout_ms);
    writer.nullable_string(member.assignor.as_deref());
    let classic = member.classic.iter().map(|classic| {
        let mut content = Writer::part();
        content.i8(1); // the structure is not null
        content.i32(classic.session_timeout_ms);
        content.count(classic.protocols.len());
        for protocol in &classic.protocols {
            content.string(&protocol.name);
            content.bytes(&protocol.metadata);
            content.tagged(Vec::new());
        }
        content.tagged(Vec::new());
        (TAG, content)
    });
    writer.tagged(classic.collect());
    writer.finish()
}

/// Decodes the data that a member has sent about itself.
pub fn decode_consumer_member(value: &[u8]) -> Result<MemberProfile, RecordError> {
    const WHAT: &str = "the value of a consumer group's member";
    let mut reader = open(WHAT, value)?;
    let text = |text: Option<&str>| text.map(str::to_owned);
    let mut member = MemberProfile {
        instance_id: text(reader.nullable_string("instance id")?),
        rack_id: text(reader.nullable_string("rack")?),
        client_id: reader.string("client id")?.to_owned(),
        client_host: reader.string("client host")?.to_owned(),
        topics: read_strings(&mut reader)?,
        pattern: text(reader.nullable_string("regular expression")?.filter(|pattern| !pattern.is_empty())),
        rebalance_timeout_ms: reader.i32()?,
        assignor: text(reader.nullable_string("assignor")?),
        classic: None,
        streams: None,
    };
    reader.tagged(|tag, bytes| {
        if tag == TAG {
            member.classic = read_classic(Reader::new(WHAT, bytes).flexible(true))?;
        }
        Ok(())
    })?;
    Ok(member)
}

fn read_classic(mut reader: Reader<'_>) -> Result<Option<ClassicMember>, RecordError> {
    if reader.i8()? < 0 {
        return Ok(None);
    }
    let session_timeout_ms = reader.i32()?;
    let mut protocols = Vec::new();
    for _ in 0..reader.count("protocols")? {
        let name = reader.string("protocol")?.to_owned();
        protocols.push(Protocol { name, metadata: Bytes::copy_from_slice(reader.bytes("metadata")?) });
        reader.tagged(|_, _| Ok(()))?;
    }
    reader.tagged(|_, _| Ok(()))?;
    Ok(Some(ClassicMember { session_timeout_ms, protocols }))
}

/// Encodes a member's target assignment.
pub fn encode_target(target: &BTreeSet<TopicPartition>) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    write_topics(&mut writer, target.iter().map(|&partition| (partition, None)));
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes a member's target assignment.
pub fn decode_target(value: &[u8]) -> Result<BTreeSet<TopicPartition>, RecordError> {
    let mut reader = open("the value of a target assignment", value)?;
    let target = read_topics(&mut reader, 0)?.into_keys().collect();
    reader.tagged(|_, _| Ok(()))?;
    Ok(target)
}

/// Encodes the partitions that a member has.
pub fn encode_current(current: &CurrentAssignment) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(current.epoch);
    writer.i32(current.previous_epoch);
    writer.i8(current.state.code());
    for partitions in [&current.assigned, &current.revoking] {
        write_topics(&mut writer, partitions.iter().map(|(&partition, &epoch)| (partition, Some(epoch))));
    }
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the partitions that a member has.
pub fn decode_current(value: &[u8]) -> Result<CurrentAssignment, RecordError> {
    let mut reader = open("the value of a current assignment", value)?;
    let epoch = reader.i32()?;
    let current = CurrentAssignment {
        epoch,
        previous_epoch: reader.i32()?,
        state: MemberState::from_code(reader.i8()?),
        assigned: read_topics(&mut reader, epoch)?,
        revoking: read_topics(&mut reader, epoch)?,
        ..CurrentAssignment::default()
    };
    reader.tagged(|_, _| Ok(()))?;
    Ok(current)
}

/// Encodes the topics that match a regular expression.
pub fn encode_pattern(resolved: &ResolvedPattern) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    write_strings(&mut writer, &resolved.topics);
    writer.i64(resolved.version);
    writer.i64(resolved.timestamp);
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the topics that match a regular expression.
pub fn decode_pattern(value: &[u8]) -> Result<ResolvedPattern, RecordError> {
    let mut reader = open("the value of a regular expression", value)?;
    let topics = read_strings(&mut reader)?;
    let resolved = ResolvedPattern { topics, version: reader.i64()?, timestamp: reader.i64()? };
    reader.tagged(|_, _| Ok(()))?;
    Ok(resolved)
}

pub(super) fn write_strings(writer: &mut Writer, strings: &BTreeSet<String>) {
    writer.count(strings.len());
    strings.iter().for_each(|string| writer.string(string));
}

pub(super) fn read_strings(reader: &mut Reader<'_>) -> Result<BTreeSet<String>, RecordError> {
    let mut strings = BTreeSet::new();
    for _ in 0..reader.count("topics")? {
        strings.insert(reader.string("topic")?.to_owned());
    }
    Ok(strings)
}

/// Writes partitions by topic, with the epochs at which they were assigned.
pub(super) fn write_topics(writer: &mut Writer, partitions: impl Iterator<Item = (TopicPartition, Option<i32>)>) {
    let mut by_topic: BTreeMap<_, Vec<(i32, Option<i32>)>> = BTreeMap::new();
    for ((topic, partition), epoch) in partitions {
        by_topic.entry(topic).or_default().push((partition, epoch));
    }
    writer.count(by_topic.len());
    for (topic, partitions) in by_topic {
        writer.raw(topic.0.as_bytes());
        writer.count(partitions.len());
        partitions.iter().for_each(|(partition, _)| writer.i32(*partition));
        let epochs: Vec<i32> = partitions.iter().filter_map(|(_, epoch)| *epoch).collect();
        let mut content = Writer::part();
        content.count(epochs.len());
        epochs.iter().for_each(|epoch| content.i32(*epoch));
        writer.tagged(if epochs.is_empty() { Vec::new() } else { vec![(TAG, content)] });
    }
}

/// Reads partitions by topic, with the epochs at which they were assigned. Kafka before 4.3 did not write these epochs,
/// so `unknown_epoch` is used where they are missing.
pub(super) fn read_topics(
    reader: &mut Reader<'_>,
    unknown_epoch: i32,
) -> Result<BTreeMap<TopicPartition, i32>, RecordError> {
    let mut all = BTreeMap::new();
    for _ in 0..reader.count("topics")? {
        let topic = reader.topic_id()?;
        let mut partitions = Vec::new();
        for _ in 0..reader.count("partitions")? {
            partitions.push(reader.i32()?);
        }
        let mut epochs = Vec::new();
        reader.tagged(|tag, bytes| {
            if tag == TAG {
                let mut reader = Reader::new("the epochs of partitions", bytes).flexible(true);
                for _ in 0..reader.nullable_count()? {
                    epochs.push(reader.i32()?);
                }
            }
            Ok(())
        })?;
        let epochs = epochs.into_iter().chain(std::iter::repeat(unknown_epoch));
        all.extend(partitions.into_iter().zip(epochs).map(|(partition, epoch)| ((topic, partition), epoch)));
    }
    Ok(all)
}
