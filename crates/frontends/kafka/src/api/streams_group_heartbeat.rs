//! StreamsGroupHeartbeat (key 88), versions 0 and 1 (KIP-1071): a member of a streams group joins, stays, reports its
//! tasks, or leaves. The broker creates the internal topics of the application.
//!
//! | version | change |
//! |---|---|
//! | 1 | the response can ask for a description of the topology (KIP-1331), and has a status for missing client tags |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use coordinator::store::{CopartitionGroup, InternalTopic, Role, Subtopology, Task, Topology};
use coordinator::{
    ConsumerHeartbeatReply, ConsumerHeartbeatRequest, GroupType, MemberPartitions, StreamsHeartbeat, StreamsReply,
    StreamsStatus, TaskOffsets,
};
use model::{ErrorCode, TopicName};
use wire::StrBytes;
use wire::messages::streams_groups::{Endpoint, EndpointToPartitions, Status, TaskIds, TopicPartition};
use wire::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, streams_groups};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::{string, text};

/// The first version that knows the status for missing client tags.
const TAGS_SINCE: i16 = 1;

pub(crate) fn guard(
    request: &mut StreamsGroupHeartbeatRequest,
    access: &Access,
) -> Guard<StreamsGroupHeartbeatResponse> {
    let topics = request.topology.iter().flat_map(|topology| topology.topics());
    Guard::require(access.member(&request.group_id, topics), |error| StreamsGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: Some(text(denial_message(error))),
        ..StreamsGroupHeartbeatResponse::default()
    })
}

/// Passes a heartbeat to the group's coordinator, and creates the topics that the group lacks.
pub(crate) async fn handle(context: Context, request: StreamsGroupHeartbeatRequest) -> StreamsGroupHeartbeatResponse {
    let reply = match context.broker.groups.check_streams_version().and_then(|()| check_request(&request)) {
        Ok(()) => {
            context.broker.groups.consumer_heartbeat(heartbeat(&context, request)).await.map_err(|error| (error, None))
        }
        Err((error, reason)) => Err((error, Some(reason))),
    };
    let reply = reply.unwrap_or_else(|(error, reason)| ConsumerHeartbeatReply::error(error, reason));
    let nothing = StreamsReply { acceptable_recovery_lag: -1, ..StreamsReply::default() };
    let mut streams = reply.streams.map_or(nothing, |streams| *streams);
    let missing = std::mem::take(&mut streams.missing_topics);
    if !missing.is_empty() {
        let failures = create(&context, missing).await;
        let status = streams.status.iter_mut().find(|(status, _)| *status == StreamsStatus::MissingInternalTopics);
        if let (Some((_, detail)), Some(failures)) = (status, failures) {
            detail.push_str(&failures);
        }
    }
    let (active_tasks, standby_tasks, warmup_tasks) = match &streams.tasks {
        Some(tasks) => (by_role(tasks, Role::Active), by_role(tasks, Role::Standby), by_role(tasks, Role::Warmup)),
        None => (None, None, None),
    };
    StreamsGroupHeartbeatResponse {
        error_code: reply.error.code(),
        error_message: reply.message.map(text),
        member_id: text(reply.member_id.unwrap_or_default()),
        member_epoch: reply.epoch,
        heartbeat_interval_ms: reply.heartbeat_interval_ms,
        task_offset_interval_ms: streams.task_offset_interval_ms,
        acceptable_recovery_lag: streams.acceptable_recovery_lag,
        status: Some(status(&streams)),
        active_tasks,
        standby_tasks,
        warmup_tasks,
        topology_description_required: streams.wants_description,
        endpoint_information_epoch: streams.endpoint_epoch,
        partitions_by_user_endpoint: streams.members.map(|members| members.into_iter().map(endpoint).collect()),
        ..StreamsGroupHeartbeatResponse::default()
    }
}

/// Creates the topics that an application needs for itself. Returns what went wrong, with Kafka's words.
async fn create(context: &Context, topics: Vec<InternalTopic>) -> Option<String> {
    let image = context.broker.image();
    let permissions = context.client().permissions(&image);
    let rejected: Vec<&str> =
        topics.iter().map(|it| &*it.name).filter(|it| !permissions.may_create_topic(it)).collect();
    if !rejected.is_empty() {
        return Some(format!("; Unauthorized to CREATE on topics {}.", rejected.join(", ")));
    }
    let failures = context.broker.groups.create_internal_topics(topics).await;
    (!failures.is_empty()).then(|| format!("; Creation failed: {}.", failures.join(", ")))
}

/// Checks the names of the topics, and that a member reports its tasks in all roles or in none.
fn check_request(request: &StreamsGroupHeartbeatRequest) -> Result<(), (ErrorCode, String)> {
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    if lists.iter().any(|tasks| tasks.is_some()) && lists.iter().any(|tasks| tasks.is_none()) {
        let reason = "If one task-type is non-null, all must be non-null.";
        return Err((ErrorCode::InvalidRequest, reason.to_owned()));
    }
    let topics: BTreeSet<&str> = request.topology.iter().flat_map(|topology| topology.topics()).collect();
    let names_of = |matching: &dyn Fn(&str) -> bool| {
        let matching: Vec<&str> = topics.iter().copied().filter(|name| matching(name)).collect();
        matching.join(",")
    };
    let internal = names_of(&|name| TopicName::parse(name).is_ok_and(|name| name.is_internal()));
    if !internal.is_empty() {
        let reason = format!("Use of Kafka internal topics {internal} in a Kafka Streams topology is prohibited.");
        return Err((ErrorCode::StreamsInvalidTopology, reason));
    }
    match &*names_of(&|name| TopicName::parse(name).is_err()) {
        "" => Ok(()),
        invalid => {
            Err((ErrorCode::StreamsInvalidTopology, format!("Topic names {invalid} are not valid topic names.")))
        }
    }
}

fn heartbeat(context: &Context, request: StreamsGroupHeartbeatRequest) -> ConsumerHeartbeatRequest {
    let pairs = |pairs: Vec<streams_groups::KeyValue>| -> BTreeMap<String, String> {
        pairs.iter().map(|pair| (string(&pair.key), string(&pair.value))).collect()
    };
    let offsets = |offsets: Vec<streams_groups::TaskOffset>| -> BTreeMap<(Arc<str>, i32), i64> {
        offsets.iter().map(|at| ((at.subtopology_id.as_str().into(), at.partition), at.offset)).collect()
    };
    let lists = [
        (Role::Active, &request.active_tasks),
        (Role::Standby, &request.standby_tasks),
        (Role::Warmup, &request.warmup_tasks),
    ];
    let tasks = lists.into_iter().flat_map(|(role, list)| {
        list.iter().flatten().flat_map(move |of| {
            let subtopology: Arc<str> = of.subtopology_id.as_str().into();
            of.partitions.iter().map(move |&partition| Task { role, subtopology: subtopology.clone(), partition })
        })
    });
    let streams = StreamsHeartbeat {
        tasks: request.active_tasks.is_some().then(|| tasks.collect()),
        topology: request.topology.as_ref().map(topology),
        process_id: request.process_id.as_ref().map(string),
        endpoint: request.user_endpoint.map(|endpoint| (string(&endpoint.host), endpoint.port)),
        tags: request.client_tags.map(pairs),
        offsets: TaskOffsets { current: request.task_offsets.map(offsets), end: request.task_end_offsets.map(offsets) },
        stops_all: request.shutdown_application,
        endpoint_epoch: request.endpoint_information_epoch,
        knows_tags: context.version >= TAGS_SINCE,
    };
    ConsumerHeartbeatRequest {
        group: string(&request.group_id),
        group_type: GroupType::Streams,
        member_id: string(&request.member_id),
        epoch: request.member_epoch,
        instance_id: request.instance_id.as_ref().map(string),
        rack_id: request.rack_id.as_ref().map(string),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|&timeout_ms| timeout_ms != -1),
        client_id: context.client_id.as_ref().map(string).unwrap_or_default(),
        client_host: format!("/{}", context.peer.address.ip()),
        member_id_required: true,
        streams: Some(Box::new(streams)),
        ..ConsumerHeartbeatRequest::default()
    }
}

fn topology(sent: &streams_groups::Topology) -> Topology {
    let texts = |texts: &[StrBytes]| texts.iter().map(string).collect();
    let internal = |topics: &[streams_groups::TopicInfo]| {
        let topic = |topic: &streams_groups::TopicInfo| InternalTopic {
            name: string(&topic.name),
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic.topic_configs.iter().map(|pair| (string(&pair.key), string(&pair.value))).collect(),
        };
        topics.iter().map(topic).collect()
    };
    let copartition_group = |group: &streams_groups::CopartitionGroup| CopartitionGroup {
        source_topics: group.source_topics.clone(),
        source_patterns: group.source_topic_regex.clone(),
        repartition_sources: group.repartition_source_topics.clone(),
    };
    let subtopology = |sent: &streams_groups::Subtopology| Subtopology {
        id: sent.subtopology_id.as_str().into(),
        source_topics: texts(&sent.source_topics),
        source_patterns: texts(&sent.source_topic_regex),
        changelogs: internal(&sent.state_changelog_topics),
        repartition_sinks: texts(&sent.repartition_sink_topics),
        repartition_sources: internal(&sent.repartition_source_topics),
        copartition_groups: sent.copartition_groups.iter().map(copartition_group).collect(),
    };
    Topology { epoch: sent.epoch, subtopologies: sent.subtopologies.iter().map(subtopology).collect() }
}

fn by_role(tasks: &BTreeSet<Task>, role: Role) -> Option<Vec<TaskIds>> {
    Some(task_ids(tasks.iter().filter(|task| task.role == role)))
}

/// Groups sorted tasks by their subtopologies.
pub(super) fn task_ids<'a>(tasks: impl Iterator<Item = &'a Task>) -> Vec<TaskIds> {
    let mut all: Vec<TaskIds> = Vec::new();
    for task in tasks {
        match all.last_mut().filter(|last| last.subtopology_id.as_str() == &*task.subtopology) {
            Some(last) => last.partitions.push(task.partition),
            None => {
                let subtopology_id = text(&*task.subtopology);
                all.push(TaskIds { subtopology_id, partitions: vec![task.partition] });
            }
        }
    }
    all
}

fn status(streams: &StreamsReply) -> Vec<Status> {
    let status = streams.status.iter();
    status.map(|(code, detail)| Status { status_code: *code as i8, status_detail: text(&**detail) }).collect()
}

fn endpoint(member: MemberPartitions) -> EndpointToPartitions {
    let topics = |topics: Vec<(String, Vec<i32>)>| {
        topics.into_iter().map(|(topic, partitions)| TopicPartition { topic: text(topic), partitions }).collect()
    };
    EndpointToPartitions {
        user_endpoint: Endpoint { host: text(member.endpoint.0), port: member.endpoint.1 },
        active_partitions: topics(member.active),
        standby_partitions: topics(member.standby),
    }
}
