//! Validates StreamsGroupHeartbeat requests. The error messages are Kafka's.

use std::collections::BTreeSet;

use internal_topic::MAX_STRING_BYTES;
use model::ErrorCode;

use crate::consumer::draft::AWAY;
use crate::consumer::rejection::{Rejection, reject};
use crate::request::{ConsumerHeartbeatRequest, StreamsHeartbeat};
use crate::store::{InternalTopic, Role, Subtopology, Topology};

/// Validates the fields of a request, without looking at the group.
pub(in crate::consumer) fn check(request: &ConsumerHeartbeatRequest) -> Result<(), Rejection> {
    let invalid = |message: &str| reject(ErrorCode::InvalidRequest, message);
    let reported = request.streams.as_deref().cloned().unwrap_or_default();
    let mut subtopologies = reported.topology.iter().flat_map(|topology| &topology.subtopologies);
    if subtopologies.any(|subtopology| !subtopology.source_patterns.is_empty()) {
        return invalid("Regular expressions for source topics are not supported yet.");
    }
    for (name, text) in [
        ("MemberId", Some(&request.member_id)),
        ("GroupId", Some(&request.group)),
        ("InstanceId", request.instance_id.as_ref()),
        ("RackId", request.rack_id.as_ref()),
    ] {
        if text.is_some_and(String::is_empty) {
            return invalid(&format!("{name} can't be empty."));
        }
    }
    if longest_text(request, &reported) > MAX_STRING_BYTES {
        return invalid("A string in the request is longer than 32767 bytes.");
    }
    match request.epoch {
        0 => check_join(request, &reported),
        ..AWAY => invalid(&format!("MemberEpoch is {}, but must be greater than or equal to -2.", request.epoch)),
        AWAY if request.instance_id.is_none() => invalid("InstanceId can't be null."),
        _ if reported.topology.is_some() => invalid("Topology can only be provided when (re-)joining."),
        _ => Ok(()),
    }
}

fn check_join(request: &ConsumerHeartbeatRequest, reported: &StreamsHeartbeat) -> Result<(), Rejection> {
    let invalid = |message: &str| reject(ErrorCode::InvalidRequest, message);
    if request.rebalance_timeout_ms.is_none() {
        return invalid("RebalanceTimeoutMs must be provided in first request.");
    }
    match reported.tasks.iter().flatten().next().map(|task| task.role) {
        Some(Role::Active) => return invalid("ActiveTasks must be empty when (re-)joining."),
        Some(Role::Standby) => return invalid("StandbyTasks must be empty when (re-)joining."),
        Some(Role::Warmup) => return invalid("WarmupTasks must be empty when (re-)joining."),
        None => {}
    }
    let Some(topology) = &reported.topology else { return invalid("Topology must be non-null when (re-)joining.") };
    let mut ids = BTreeSet::new();
    if let Some(twice) = topology.subtopologies.iter().find(|subtopology| !ids.insert(&subtopology.id)) {
        return reject(ErrorCode::StreamsInvalidTopology, format!("Subtopology {} is there twice.", twice.id));
    }
    let sized = |topic: &&InternalTopic| topic.partitions != 0;
    if let Some(topic) = topology.subtopologies.iter().flat_map(|subtopology| &subtopology.changelogs).find(sized) {
        let (name, partitions) = (&topic.name, topic.partitions);
        let message =
            format!("Changelog topic {name} must have an undefined partition count, but it is set to {partitions}.");
        return reject(ErrorCode::StreamsInvalidTopology, message);
    }
    Ok(())
}

/// Returns the length of the longest string that would be stored.
fn longest_text(request: &ConsumerHeartbeatRequest, reported: &StreamsHeartbeat) -> usize {
    let texts = [&request.group, &request.member_id, &request.client_id, &request.client_host].into_iter();
    let texts = texts.chain(&request.instance_id).chain(&request.rack_id).chain(&reported.process_id);
    let texts = texts.chain(reported.endpoint.iter().map(|(host, _)| host));
    let texts = texts.chain(reported.tags.iter().flatten().flat_map(|(name, value)| [name, value]));
    let own = texts.map(String::len).max().unwrap_or(0);
    own.max(reported.topology.as_ref().map_or(0, longest_in_topology))
}

fn longest_in_topology(topology: &Topology) -> usize {
    let of_topic = |topic: &InternalTopic| {
        let configs = topic.configs.iter().map(|(name, value)| name.len().max(value.len()));
        configs.max().unwrap_or(0).max(topic.name.len())
    };
    let of_subtopology = |subtopology: &Subtopology| {
        let names = subtopology.source_topics.iter().chain(&subtopology.repartition_sinks).map(String::len);
        let internal = subtopology.changelogs.iter().chain(&subtopology.repartition_sources).map(of_topic);
        names.chain(internal).max().unwrap_or(0).max(subtopology.id.len())
    };
    topology.subtopologies.iter().map(of_subtopology).max().unwrap_or(0)
}
