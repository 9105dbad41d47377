//! DescribeQuorum (key 55), versions 0 to 2 (KIP-595): returns the state of Raft groups, in the form in which Kafka
//! describes its metadata log. Offsets are indexes of the group's log.
//!
//! | version | change |
//! |---|---|
//! | 1 | the response says when each replica was last heard of, and when it last had all entries (KIP-836) |
//! | 2 | the response has the brokers' addresses, the ids of their directories, and error messages (KIP-853) |
//!
//! Kafka has one such log, `__cluster_metadata`. Here that name means the controller's group. The topic `__shard`
//! represents the shards: its partition numbers are the shards' ids, and an empty list of partitions requests all
//! shards. A shard whose replicas are all lost has an error that names its partitions.
//!
//! The topic `__broker` represents the brokers: its partition numbers are their ids, and the error messages are their
//! problems, one per partition. The first line is the problem, and the second one its fix. Partition -1 has what is
//! about several brokers. A notice, which is no problem yet, has no error code.
//!
//! Any broker answers, with the reports of the groups' leaders
//! (docs/architecture/decisions/0012-operators-steer-over-the-kafka-port.md).
//!
//! The topics `__connections` and `__storage` describe only the broker that receives the request
//! ([`wire::messages::broker_status`]). The topic `__amqp` carries a request of RabbitMQ's management API
//! ([`wire::messages::management`]), and the topic `__mirror` a request about mirrors ([`wire::messages::mirror`]).

use std::collections::BTreeSet;

use controller::{ClusterImage, TopicImage};
use model::{ErrorCode, RaftGroupId};
use node::{Effect, MemberReport, Problem, Report};
use security::Operation::Describe;
use tokio::time::Instant;
use wire::messages::broker_status::{BrokerStatus, Connections, StorageStatus};
use wire::messages::describe_quorum_response::{Listener, Node, PartitionData, ReplicaState, TopicData};
use wire::messages::management::ManagementRequest;
use wire::messages::mirror::{request_body, wrap_response};
use wire::messages::{BrokerId, DescribeQuorumRequest, DescribeQuorumResponse, TopicName, describe_quorum_request};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::status;
use crate::request::text::text;

/// Kafka's name for the metadata log, which has one partition.
const CLUSTER_METADATA: &str = "__cluster_metadata";

/// The name under which the response lists the cluster port.
const CLUSTER: &str = "CLUSTER";

/// Tidelog's name for the logs of the shards.
const SHARDS: &str = "__shard";

/// Tidelog's name for the brokers with their problems.
const BROKERS: &str = "__broker";

pub(crate) fn guard(request: &mut DescribeQuorumRequest, access: &Access) -> Guard<DescribeQuorumResponse> {
    if ManagementRequest::of(request).is_some() {
        return Guard::Pass; // the management API checks each queue and exchange
    }
    Guard::require(access.cluster(Describe), |error| DescribeQuorumResponse::default().with_error_code(error.code()))
}

/// Describes the requested groups. Other topics are unknown.
pub(crate) async fn handle(context: Context, request: DescribeQuorumRequest) -> DescribeQuorumResponse {
    if let Some(request) = ManagementRequest::of(&request) {
        let client_id = context.client_id.as_ref().map(ToString::to_string);
        return (context.peer.kafka.management)(context.peer.peer.clone(), client_id, request).await.wrap();
    }
    if let Some(body) = request_body(&request) {
        let denied = |error: ErrorCode| DescribeQuorumResponse::default().with_error_code(error.code());
        let response = mirror::answer(&context.broker.mirrors, context.client(), body).await;
        return response.map_or_else(denied, |body| wrap_response(body.into()));
    }
    if let Some(response) = local_status(&context, &request.topics).await {
        return response;
    }
    let response = DescribeQuorumResponse::default().with_error_message(Some(text("")));
    let image = context.broker.image();
    if let [topic] = &request.topics[..]
        && topic.topic_name.as_str() == BROKERS
    {
        let problems = context.broker.health.problems_of_all().await.into_iter().map(problem).collect();
        let topic = TopicData::default().with_topic_name(topic.topic_name.clone()).with_partitions(problems);
        return response.with_topics(vec![topic]);
    }
    let Some((topic, groups)) = requested_groups(&request.topics, &image) else {
        return response.with_topics(request.topics.into_iter().map(unknown).collect());
    };
    let reports = context.broker.reports(groups.iter().copied()).await;
    if groups == [RaftGroupId::CONTROLLER] && reports.is_empty() {
        return DescribeQuorumResponse::default().with_error_code(ErrorCode::NotLeaderOrFollower.code());
    }
    let lost = if reports.len() < groups.len() { context.broker.lost_shards(&image).await } else { BTreeSet::new() };
    let now_ms = context.broker.env.clock.now_ms();
    let partitions = groups.iter().map(|group| {
        let index = if topic == CLUSTER_METADATA { 0 } else { group.0.cast_signed() };
        let partition = PartitionData::default().with_partition_index(index);
        match reports.iter().find(|(of, _)| of == group) {
            Some((_, report)) => described(partition, report, now_ms),
            None => leaderless(partition, &image, *group, lost.contains(group)),
        }
    });
    let name = TopicName(text(topic));
    let topic = TopicData::default().with_topic_name(name).with_partitions(partitions.collect());
    response.with_topics(vec![topic]).with_nodes(nodes(&context, &image))
}

/// Returns the requested status of this broker, or `None` if the request is for something else. Runs on a blocking
/// thread, because thousands of connections or partitions take milliseconds.
async fn local_status(
    context: &Context,
    topics: &[describe_quorum_request::TopicData],
) -> Option<DescribeQuorumResponse> {
    let [topic] = topics else { return None };
    let env = &context.broker.env;
    let broker = context.broker.clone();
    let now = Instant::now();
    match topic.topic_name.as_str() {
        Connections::TOPIC => Some(env.blocking(move || status::connections(&broker, now).to_response()).await),
        StorageStatus::TOPIC => Some(env.blocking(move || status::storage(&broker).to_response()).await),
        _ => None,
    }
}

/// Returns the requested groups, or `None` if the request names any other log.
fn requested_groups(
    topics: &[describe_quorum_request::TopicData],
    image: &ClusterImage,
) -> Option<(&'static str, Vec<RaftGroupId>)> {
    let [topic] = topics else { return None };
    let requested: Vec<i32> = topic.partitions.iter().map(|partition| partition.partition_index).collect();
    match topic.topic_name.as_str() {
        CLUSTER_METADATA if requested == [0] => Some((CLUSTER_METADATA, vec![RaftGroupId::CONTROLLER])),
        SHARDS if requested.is_empty() => Some((SHARDS, image.shards().map(|shard| shard.id).collect())),
        SHARDS => {
            let groups: Vec<RaftGroupId> = requested.iter().map(|index| RaftGroupId(index.cast_unsigned())).collect();
            groups.iter().all(|group| image.shard(*group).is_some()).then_some((SHARDS, groups))
        }
        _ => None,
    }
}

fn unknown(topic: describe_quorum_request::TopicData) -> TopicData {
    let unknown = |index| {
        PartitionData::default()
            .with_partition_index(index)
            .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
            .with_error_message(Some(text("This server does not host this topic-partition.")))
    };
    let partitions = topic.partitions.iter().map(|partition| unknown(partition.partition_index)).collect();
    TopicData::default().with_topic_name(topic.topic_name).with_partitions(partitions)
}

fn problem((broker, problem): (Option<model::BrokerId>, Problem)) -> PartitionData {
    let error = match problem.effect {
        Effect::Down => ErrorCode::BrokerNotAvailable,
        Effect::Limited => ErrorCode::KafkaStorageError,
        Effect::Notice => ErrorCode::None,
    };
    PartitionData::default()
        .with_partition_index(broker.map_or(-1, |id| id.0))
        .with_error_code(error.code())
        .with_error_message(Some(text(format!("{}\n{}", problem.what, problem.hint))))
}

/// Describes a group without a leader. Only its members are known then, from the cluster image.
fn leaderless(partition: PartitionData, image: &ClusterImage, group: RaftGroupId, is_lost: bool) -> PartitionData {
    let members = image.shard(group).map_or(&[][..], |shard| &shard.members);
    let state = |id: &model::BrokerId| ReplicaState::default().with_replica_id(BrokerId(id.0)).with_log_end_offset(-1);
    let (error, reason) = if is_lost {
        (ErrorCode::KafkaStorageError, partitions_of(image, group))
    } else {
        (ErrorCode::LeaderNotAvailable, "It has no leader at this time.".to_owned())
    };
    partition
        .with_leader_id(BrokerId(-1))
        .with_error_code(error.code())
        .with_error_message(Some(text(reason)))
        .with_current_voters(members.iter().map(state).collect())
}

/// Returns the names of a shard's partitions, separated by commas.
fn partitions_of(image: &ClusterImage, group: RaftGroupId) -> String {
    let of_topic = |topic: &std::sync::Arc<TopicImage>| {
        let here = topic.numbered().filter(|(_, place)| place.shard == group);
        here.map(|(index, _)| format!("{}-{index}", topic.name)).collect::<Vec<_>>()
    };
    image.topics().flat_map(of_topic).collect::<Vec<String>>().join(", ")
}

fn described(partition: PartitionData, report: &Report, now_ms: i64) -> PartitionData {
    let states = |votes: bool| {
        report.members.iter().filter(|member| member.votes == votes).map(|member| state(member, now_ms)).collect()
    };
    partition
        .with_error_message(Some(text("")))
        .with_leader_id(BrokerId(report.leader))
        .with_leader_epoch(i32::try_from(report.term).unwrap_or(i32::MAX))
        .with_high_watermark(offset(report.committed))
        .with_current_voters(states(true))
        .with_observers(states(false))
}

fn state(member: &MemberReport, now_ms: i64) -> ReplicaState {
    let at = |ago_ms: Option<u64>| ago_ms.map_or(-1, |ago_ms| now_ms.saturating_sub(offset(ago_ms)));
    ReplicaState::default()
        .with_replica_id(BrokerId(member.broker))
        .with_replica_directory_id(member.directory)
        .with_log_end_offset(member.end.map_or(-1, offset))
        .with_last_fetch_timestamp(at(member.heard_ms))
        .with_last_caught_up_timestamp(at(member.caught_up_ms))
}

fn offset(index: u64) -> i64 {
    i64::try_from(index).unwrap_or(i64::MAX)
}

/// Returns the brokers with the addresses of their cluster ports. A broker without one has its address for clients.
fn nodes(context: &Context, image: &ClusterImage) -> Vec<Node> {
    let for_clients = &context.peer.listener.name;
    let nodes = image.brokers().filter_map(|broker| {
        let of_cluster = broker.cluster.as_ref().map(|place| (CLUSTER, place));
        let (name, place) = of_cluster.or_else(|| Some((for_clients.as_str(), broker.listeners.get(for_clients)?)))?;
        let address =
            Listener::default().with_name(text(name)).with_host(text(place.host.clone())).with_port(place.port);
        Some(Node::default().with_node_id(BrokerId(broker.id.0)).with_listeners(vec![address]))
    });
    nodes.collect()
}
