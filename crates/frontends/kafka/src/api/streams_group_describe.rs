//! StreamsGroupDescribe (key 89), versions 0 and 1 (KIP-1071).
//!
//! | version | change |
//! |---|---|
//! | 1 | the response has the assignor (KIP-1357), and the description of the topology if the client asks (KIP-1331) |

use std::collections::BTreeMap;
use std::sync::Arc;

use controller::ClusterImage;
use coordinator::store::{InternalTopic, Role, Task, Topology};
use coordinator::{DescribedConsumer, DescribedConsumerGroup, GroupType};
use model::ErrorCode;
use security::Operation::Describe;
use security::ResourceType;
use wire::StrBytes;
use wire::messages::streams_groups::{
    Assignment, DescribedGroup, DescribedSubtopology, DescribedTopology, Endpoint, KeyValue, Member, TaskOffset,
    TopicInfo, TopologyDescription,
};
use wire::messages::{StreamsGroupDescribeRequest, StreamsGroupDescribeResponse};

use crate::api::streams_group_heartbeat::task_ids;
use crate::guards::guard::Guard;
use crate::guards::operations::Operations;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

/// The values of `topology_description_status`.
const NOT_REQUESTED: i8 = 0;
const NOT_STORED: i8 = 1;
const AVAILABLE: i8 = 3;

/// Kafka's words for a group whose application uses topics that the client may not describe.
const HIDDEN_TOPICS: &str = "The described group uses topics that the client is not authorized to describe.";

/// A group whose application uses topics that the client may not see is hidden.
pub(crate) fn guard(request: &mut StreamsGroupDescribeRequest, access: &Access) -> Guard<StreamsGroupDescribeResponse> {
    let right = |group: &StrBytes| access.group(Describe, group);
    let removed = |group, error| rejected(group, error, Some(denial_message(error)));
    let guard: Guard<StreamsGroupDescribeResponse> =
        access.remove(&mut request.group_ids, right, removed, |response| &mut response.groups);
    access.mask(guard, |response, access| {
        for group in &mut response.groups {
            let sees_topics = |topology: &DescribedTopology| topology.topics().all(|topic| access.sees_topic(topic));
            if !group.topology.iter().all(sees_topics) {
                let error = ErrorCode::TopicAuthorizationFailed;
                *group = rejected(group.group_id.clone(), error, Some(HIDDEN_TOPICS));
            }
            access.limit_operations(&mut group.authorized_operations, ResourceType::Group, &group.group_id);
        }
    })
}

/// Describes streams groups. Each group succeeds or fails by itself.
pub(crate) async fn handle(context: Context, request: StreamsGroupDescribeRequest) -> StreamsGroupDescribeResponse {
    let authorized_operations = Operations::GROUP.if_asked(request.include_authorized_operations);
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group_id in request.group_ids {
        let described = match context.broker.groups.check_streams_version() {
            Ok(()) => context.broker.groups.describe_consumer_group(&group_id).await.map_err(|error| (error, None)),
            Err((error, reason)) => Err((error, Some(reason))),
        };
        groups.push(match described {
            Ok(Some(group)) if group.group_type == GroupType::Streams => {
                let described = describe(&context.broker.image(), group, request.include_topology_description);
                DescribedGroup { group_id, authorized_operations, ..described }
            }
            Ok(_) => {
                let reason = context.broker.groups.explain_missing_group(&group_id, "streams").await;
                rejected(group_id, ErrorCode::GroupIdNotFound, Some(reason))
            }
            Err((error, reason)) => rejected(group_id, error, reason),
        });
    }
    StreamsGroupDescribeResponse { groups, ..StreamsGroupDescribeResponse::default() }
}

fn rejected(group_id: StrBytes, error: ErrorCode, reason: Option<impl Into<String>>) -> DescribedGroup {
    DescribedGroup {
        error_code: error.code(),
        error_message: reason.map(text),
        group_id,
        authorized_operations: Operations::NOT_ASKED,
        ..DescribedGroup::default()
    }
}

fn describe(image: &ClusterImage, group: DescribedConsumerGroup, with_description: bool) -> DescribedGroup {
    let topology_description =
        group.topology_description.filter(|_| with_description).and_then(TopologyDescription::from_bytes);
    DescribedGroup {
        group_state: text(group.state.name()),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        topology: group.topology.map(|described| topology(image, &described)),
        members: group.members.into_iter().map(member).collect(),
        topology_description_status: match &topology_description {
            _ if !with_description => NOT_REQUESTED,
            None => NOT_STORED,
            Some(_) => AVAILABLE,
        },
        topology_description,
        assignor_name: Some(text(group.assignor)),
        ..DescribedGroup::default()
    }
}

fn topology(image: &ClusterImage, topology: &Topology) -> DescribedTopology {
    let texts = |texts: &[String]| texts.iter().map(|name| text(&**name)).collect();
    let size = |topic: &InternalTopic| {
        image
            .topic(&topic.name)
            .map_or(topic.partitions, |known| i32::try_from(known.partitions.len()).unwrap_or(i32::MAX))
    };
    let internal = |topics: &[InternalTopic]| {
        let info = |topic: &InternalTopic| TopicInfo {
            name: text(&*topic.name),
            partitions: size(topic),
            replication_factor: topic.replication_factor,
            topic_configs: topic.configs.iter().map(|(name, value)| pair(name, value)).collect(),
        };
        topics.iter().map(info).collect()
    };
    let subtopologies = topology.subtopologies.iter().map(|subtopology| DescribedSubtopology {
        subtopology_id: text(&*subtopology.id),
        source_topics: texts(&subtopology.source_topics),
        repartition_sink_topics: texts(&subtopology.repartition_sinks),
        state_changelog_topics: internal(&subtopology.changelogs),
        repartition_source_topics: internal(&subtopology.repartition_sources),
    });
    DescribedTopology { epoch: topology.epoch, subtopologies: Some(subtopologies.collect()) }
}

fn member(described: DescribedConsumer) -> Member {
    let (profile, current) = (described.member.profile, described.member.current);
    let own = profile.streams.unwrap_or_default();
    Member {
        member_id: text(described.member_id),
        member_epoch: current.epoch,
        instance_id: profile.instance_id.map(text),
        rack_id: profile.rack_id.map(text),
        client_id: text(profile.client_id),
        client_host: text(profile.client_host),
        topology_epoch: own.topology_epoch,
        process_id: text(own.process_id),
        user_endpoint: own.endpoint.map(|(host, port)| Endpoint { host: text(host), port }),
        client_tags: own.tags.iter().map(|(name, value)| pair(name, value)).collect(),
        task_offsets: offsets(described.task_offsets.current),
        task_end_offsets: offsets(described.task_offsets.end),
        assignment: assignment(current.tasks.keys()),
        target_assignment: assignment(described.target_tasks.iter()),
        is_classic: false,
    }
}

fn assignment<'a>(tasks: impl Iterator<Item = &'a Task> + Clone) -> Assignment {
    let of = |role| task_ids(tasks.clone().filter(move |task| task.role == role));
    Assignment { active_tasks: of(Role::Active), standby_tasks: of(Role::Standby), warmup_tasks: of(Role::Warmup) }
}

fn offsets(offsets: Option<BTreeMap<(Arc<str>, i32), i64>>) -> Vec<TaskOffset> {
    let offset = |((subtopology, partition), offset): ((Arc<str>, i32), i64)| TaskOffset {
        subtopology_id: text(&*subtopology),
        partition,
        offset,
    };
    offsets.into_iter().flatten().map(offset).collect()
}

fn pair(name: &str, value: &str) -> KeyValue {
    KeyValue { key: text(name), value: text(value) }
}
