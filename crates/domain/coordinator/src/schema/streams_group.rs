//! The values of a streams group's records (KIP-1071), as far as they differ from those of a consumer group. All have
//! version 0, and are flexible. The bytes are Kafka's, and `tests/golden.rs` compares them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ::bytes::Bytes;
use internal_topic::{Reader, RecordError, Writer};

use super::consumer_group::{VERSION, open};
use crate::store::{
    ConsumerGroup, CopartitionGroup, CurrentAssignment, InternalTopic, MemberProfile, MemberState, Role, StreamsMember,
    Subtopology, Task, Topology,
};

/// The tags of `ValidatedTopologyEpoch` and `LastAssignmentConfigs` in StreamsGroupMetadata.
const VALIDATED_EPOCH: u32 = 0;
const CONFIGS: u32 = 1;
/// The tag of `AssignmentEpochs` in StreamsGroupCurrentMemberAssignment.
const EPOCHS: u32 = 0;

/// The roles in the order of Kafka's fields.
const ROLES: [Role; 3] = [Role::Active, Role::Standby, Role::Warmup];

/// Encodes a group's epoch, the hash of its topics' metadata, and the settings of its last assignment.
pub fn encode_streams_group(group: &ConsumerGroup) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(group.epoch);
    writer.i64(group.metadata_hash);
    let mut tagged = Vec::new();
    if let Some(epoch) = group.streams.validated_epoch {
        let mut content = Writer::part();
        content.i32(epoch);
        tagged.push((VALIDATED_EPOCH, content));
    }
    let mut configs = Writer::part();
    write_pairs(&mut configs, group.streams.configs.iter());
    tagged.push((CONFIGS, configs));
    writer.tagged(tagged);
    writer.finish()
}

/// Decodes what [`encode_streams_group`] has encoded. The other fields of the group are empty.
pub fn decode_streams_group(value: &[u8]) -> Result<ConsumerGroup, RecordError> {
    const WHAT: &str = "the value of a streams group";
    let mut reader = open(WHAT, value)?;
    let mut group = ConsumerGroup { epoch: reader.i32()?, metadata_hash: reader.i64()?, ..ConsumerGroup::default() };
    let streams = &mut group.streams;
    reader.tagged(|tag, bytes| {
        let mut field = Reader::new(WHAT, bytes).flexible(true);
        match tag {
            VALIDATED_EPOCH => streams.validated_epoch = Some(field.i32()?).filter(|&epoch| epoch >= 0),
            CONFIGS => {
                for _ in 0..field.nullable_count()? {
                    let (name, value) = read_pair(&mut field)?;
                    streams.configs.insert(name, value);
                }
            }
            _ => {}
        }
        Ok(())
    })?;
    Ok(group)
}

/// Encodes the data that a member has sent about itself.
///
/// # Panics
/// If a string is longer than [`MAX_STRING_BYTES`](super::MAX_STRING_BYTES).
pub fn encode_streams_member(member: &MemberProfile) -> Bytes {
    let own = member.streams.clone().unwrap_or_default();
    let mut writer = Writer::new(VERSION, true);
    writer.nullable_string(member.instance_id.as_deref());
    writer.nullable_string(member.rack_id.as_deref());
    writer.string(&member.client_id);
    writer.string(&member.client_host);
    writer.i32(member.rebalance_timeout_ms);
    writer.i32(own.topology_epoch);
    writer.string(&own.process_id);
    writer.i8(if own.endpoint.is_some() { 1 } else { -1 });
    if let Some((host, port)) = &own.endpoint {
        writer.string(host);
        writer.i16(port.cast_signed());
        writer.tagged(Vec::new());
    }
    write_pairs(&mut writer, own.tags.iter());
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the data that a member has sent about itself.
pub fn decode_streams_member(value: &[u8]) -> Result<MemberProfile, RecordError> {
    let mut reader = open("the value of a streams group's member", value)?;
    let text = |text: Option<&str>| text.map(str::to_owned);
    let mut member = MemberProfile {
        instance_id: text(reader.nullable_string("instance id")?),
        rack_id: text(reader.nullable_string("rack")?),
        client_id: reader.string("client id")?.to_owned(),
        client_host: reader.string("client host")?.to_owned(),
        rebalance_timeout_ms: reader.i32()?,
        ..MemberProfile::default()
    };
    let mut own = StreamsMember {
        topology_epoch: reader.i32()?,
        process_id: reader.string("process id")?.to_owned(),
        ..StreamsMember::default()
    };
    if reader.i8()? >= 0 {
        own.endpoint = Some((reader.string("host")?.to_owned(), reader.i16()?.cast_unsigned()));
        reader.tagged(|_, _| Ok(()))?;
    }
    for _ in 0..reader.count("client tags")? {
        let (name, value) = read_pair(&mut reader)?;
        own.tags.insert(name, value);
    }
    reader.tagged(|_, _| Ok(()))?;
    member.streams = Some(own);
    Ok(member)
}

/// Encodes a member's target assignment of tasks.
pub fn encode_task_target(target: &BTreeSet<Task>) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    for role in ROLES {
        write_tasks(&mut writer, target.iter().filter(|task| task.role == role).map(|task| (task, None)));
    }
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes a member's target assignment of tasks.
pub fn decode_task_target(value: &[u8]) -> Result<BTreeSet<Task>, RecordError> {
    let mut reader = open("the value of a target assignment of tasks", value)?;
    let mut target = BTreeSet::new();
    for role in ROLES {
        target.extend(read_tasks(&mut reader, role, 0)?.into_keys());
    }
    reader.tagged(|_, _| Ok(()))?;
    Ok(target)
}

/// Encodes the tasks that a member has.
pub fn encode_streams_current(current: &CurrentAssignment) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(current.epoch);
    writer.i32(current.previous_epoch);
    writer.i8(current.state.code());
    for held in [&current.tasks, &current.revoking_tasks] {
        for role in ROLES {
            let of_role = held.iter().filter(|(task, _)| task.role == role);
            write_tasks(&mut writer, of_role.map(|(task, epoch)| (task, (role == Role::Active).then_some(*epoch))));
        }
    }
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the tasks that a member has. Only active ones have an epoch.
pub fn decode_streams_current(value: &[u8]) -> Result<CurrentAssignment, RecordError> {
    let mut reader = open("the value of a current assignment of tasks", value)?;
    let mut current = CurrentAssignment {
        epoch: reader.i32()?,
        previous_epoch: reader.i32()?,
        state: MemberState::from_code(reader.i8()?),
        ..CurrentAssignment::default()
    };
    for held in [&mut current.tasks, &mut current.revoking_tasks] {
        for role in ROLES {
            held.extend(read_tasks(&mut reader, role, if role == Role::Active { current.epoch } else { 0 })?);
        }
    }
    reader.tagged(|_, _| Ok(()))?;
    Ok(current)
}

/// Encodes the topology of an application.
pub fn encode_topology(topology: &Topology) -> Bytes {
    let mut writer = Writer::new(VERSION, true);
    writer.i32(topology.epoch);
    writer.count(topology.subtopologies.len());
    for subtopology in &topology.subtopologies {
        writer.string(&subtopology.id);
        write_texts(&mut writer, &subtopology.source_topics);
        write_texts(&mut writer, &subtopology.source_patterns);
        write_internal_topics(&mut writer, &subtopology.changelogs);
        write_texts(&mut writer, &subtopology.repartition_sinks);
        write_internal_topics(&mut writer, &subtopology.repartition_sources);
        writer.count(subtopology.copartition_groups.len());
        for group in &subtopology.copartition_groups {
            for positions in [&group.source_topics, &group.source_patterns, &group.repartition_sources] {
                writer.count(positions.len());
                positions.iter().for_each(|position| writer.i16(*position));
            }
            writer.tagged(Vec::new());
        }
        writer.tagged(Vec::new());
    }
    writer.tagged(Vec::new());
    writer.finish()
}

/// Decodes the topology of an application.
pub fn decode_topology(value: &[u8]) -> Result<Topology, RecordError> {
    let mut reader = open("the value of a topology", value)?;
    let epoch = reader.i32()?;
    let subtopologies = read_list(&mut reader, |reader| {
        let subtopology = Subtopology {
            id: reader.string("subtopology")?.into(),
            source_topics: read_list(reader, read_text)?,
            source_patterns: read_list(reader, read_text)?,
            changelogs: read_list(reader, read_internal_topic)?,
            repartition_sinks: read_list(reader, read_text)?,
            repartition_sources: read_list(reader, read_internal_topic)?,
            copartition_groups: read_list(reader, |reader| {
                let group = CopartitionGroup {
                    source_topics: read_list(reader, Reader::i16)?,
                    source_patterns: read_list(reader, Reader::i16)?,
                    repartition_sources: read_list(reader, Reader::i16)?,
                };
                reader.tagged(|_, _| Ok(()))?;
                Ok(group)
            })?,
        };
        reader.tagged(|_, _| Ok(()))?;
        Ok(subtopology)
    })?;
    reader.tagged(|_, _| Ok(()))?;
    Ok(Topology { epoch, subtopologies })
}

fn write_texts(writer: &mut Writer, texts: &[String]) {
    writer.count(texts.len());
    texts.iter().for_each(|text| writer.string(text));
}

fn write_internal_topics(writer: &mut Writer, topics: &[InternalTopic]) {
    writer.count(topics.len());
    for topic in topics {
        writer.string(&topic.name);
        writer.i32(topic.partitions);
        writer.i16(topic.replication_factor);
        write_pairs(writer, topic.configs.iter().map(|(name, value)| (name, value)));
        writer.tagged(Vec::new());
    }
}

fn read_internal_topic(reader: &mut Reader<'_>) -> Result<InternalTopic, RecordError> {
    let topic = InternalTopic {
        name: read_text(reader)?,
        partitions: reader.i32()?,
        replication_factor: reader.i16()?,
        configs: read_list(reader, read_pair)?,
    };
    reader.tagged(|_, _| Ok(()))?;
    Ok(topic)
}

fn write_pairs<'a>(writer: &mut Writer, pairs: impl ExactSizeIterator<Item = (&'a String, &'a String)>) {
    writer.count(pairs.len());
    for (name, value) in pairs {
        writer.string(name);
        writer.string(value);
        writer.tagged(Vec::new());
    }
}

fn read_pair(reader: &mut Reader<'_>) -> Result<(String, String), RecordError> {
    let pair = (read_text(reader)?, read_text(reader)?);
    reader.tagged(|_, _| Ok(()))?;
    Ok(pair)
}

fn read_text(reader: &mut Reader<'_>) -> Result<String, RecordError> {
    reader.string("text").map(str::to_owned)
}

fn read_list<'a, T>(
    reader: &mut Reader<'a>,
    read: impl Fn(&mut Reader<'a>) -> Result<T, RecordError>,
) -> Result<Vec<T>, RecordError> {
    let mut all = Vec::new();
    for _ in 0..reader.count("count")? {
        all.push(read(reader)?);
    }
    Ok(all)
}

/// Writes tasks of one role by subtopology, with the epochs at which they were assigned.
fn write_tasks<'a>(writer: &mut Writer, tasks: impl Iterator<Item = (&'a Task, Option<i32>)>) {
    let mut by_subtopology: BTreeMap<&str, Vec<(i32, Option<i32>)>> = BTreeMap::new();
    for (task, epoch) in tasks {
        by_subtopology.entry(&task.subtopology).or_default().push((task.partition, epoch));
    }
    writer.count(by_subtopology.len());
    for (subtopology, partitions) in by_subtopology {
        writer.string(subtopology);
        writer.count(partitions.len());
        partitions.iter().for_each(|(partition, _)| writer.i32(*partition));
        let epochs: Vec<i32> = partitions.iter().filter_map(|(_, epoch)| *epoch).collect();
        let mut content = Writer::part();
        content.count(epochs.len());
        epochs.iter().for_each(|epoch| content.i32(*epoch));
        writer.tagged(if epochs.is_empty() { Vec::new() } else { vec![(EPOCHS, content)] });
    }
}

fn read_tasks(reader: &mut Reader<'_>, role: Role, unknown_epoch: i32) -> Result<BTreeMap<Task, i32>, RecordError> {
    let mut all = BTreeMap::new();
    for _ in 0..reader.count("tasks")? {
        let subtopology: Arc<str> = reader.string("subtopology")?.into();
        let partitions = read_list(reader, Reader::i32)?;
        let mut epochs = Vec::new();
        reader.tagged(|tag, bytes| {
            if tag == EPOCHS {
                let mut reader = Reader::new("the epochs of tasks", bytes).flexible(true);
                for _ in 0..reader.nullable_count()? {
                    epochs.push(reader.i32()?);
                }
            }
            Ok(())
        })?;
        let epochs = epochs.into_iter().chain(std::iter::repeat(unknown_epoch));
        let task = |partition| Task { role, subtopology: subtopology.clone(), partition };
        all.extend(partitions.into_iter().zip(epochs).map(|(partition, epoch)| (task(partition), epoch)));
    }
    Ok(all)
}
