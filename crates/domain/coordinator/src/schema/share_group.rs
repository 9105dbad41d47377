//! The values of a share group's records (KIP-932), as far as they differ from those of a consumer group. All have
//! version 0, and are flexible. The bytes are Kafka's, and `tests/golden.rs` compares them.

use ::bytes::Bytes;
use internal_topic::{RecordError, Writer};

use super::consumer_group::{VERSION, open, read_strings, read_topics, write_strings, write_topics};
use crate::store::{CurrentAssignment, MemberProfile, MemberState};

/// Encodes a group's epoch, and the hash of its topics' metadata.
pub fn encode_share_group(epoch: i32, metadata_hash: i64) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(epoch);
    writer.i64(metadata_hash);
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes a group's epoch, and the hash of its topics' metadata.
pub fn decode_share_group(value: &[u8]) -> Result<(i32, i64), RecordError> {
    let mut reader = open("the value of a share group", value)?;
    let group = (reader.i32()?, reader.i64()?);
    reader.tagged(|_, _| Ok(()))?;
    Ok(group)
}

/// Encodes the data that a member has sent about itself.
///
/// # Panics
/// If a string is longer than [`MAX_STRING_BYTES`](super::MAX_STRING_BYTES).
pub fn encode_share_member(member: &MemberProfile) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.nullable_string(member.rack_id.as_deref());
    writer.string(&member.client_id);
    writer.string(&member.client_host);
    write_strings(&mut writer, &member.topics);
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the data that a member has sent about itself.
pub fn decode_share_member(value: &[u8]) -> Result<MemberProfile, RecordError> {
    let mut reader = open("the value of a share group's member", value)?;
    let member = MemberProfile {
        rack_id: reader.nullable_string("rack")?.map(str::to_owned),
        client_id: reader.string("client id")?.to_owned(),
        client_host: reader.string("client host")?.to_owned(),
        topics: read_strings(&mut reader)?,
        ..MemberProfile::default()
    };
    reader.tagged(|_, _| Ok(()))?;
    Ok(member)
}

/// Encodes the partitions that a member has.
pub fn encode_share_current(current: &CurrentAssignment) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(current.epoch);
    writer.i32(current.previous_epoch);
    writer.i8(current.state.code());
    write_topics(&mut writer, current.assigned.keys().map(|&partition| (partition, None)));
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the partitions that a member has.
pub fn decode_share_current(value: &[u8]) -> Result<CurrentAssignment, RecordError> {
    let mut reader = open("the value of a share group's assignment", value)?;
    let (epoch, previous_epoch, state) = (reader.i32()?, reader.i32()?, MemberState::from_code(reader.i8()?));
    // Share groups do not keep when a partition was assigned.
    let assigned = read_topics(&mut reader, epoch)?.into_keys().map(|partition| (partition, epoch)).collect();
    let current = CurrentAssignment { epoch, previous_epoch, state, assigned, ..CurrentAssignment::default() };
    reader.tagged(|_, _| Ok(()))?;
    Ok(current)
}
