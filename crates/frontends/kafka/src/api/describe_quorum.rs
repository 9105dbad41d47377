//! DescribeQuorum (key 55), versions 0 to 2 (KIP-595): returns the state of Raft groups, in the form in which Kafka
//! describes its metadata log. Offsets are indexes of the group's log.
//!
//! | version | change |
//! |---|---|
//! | 1 | the response says when each replica was last heard of, and when it last had all entries (KIP-836) |
//! | 2 | the response has the brokers' addresses, the ids of their directories, and error messages (KIP-853) |
//!
//! Kafka has one such log, `__cluster_metadata`, which here is the controller's group. Other topic names stand for the
//! variants of [`AdminRequest`]. For shards, the partition numbers are their ids. A shard whose replicas are all lost has
//! an error that names its partitions. Any broker answers, with the reports of the groups' leaders.
//!
//! For problems, the partition numbers are the brokers' ids, and -1 stands for several brokers. Each error message is a
//! problem, with its fix in a second line. A notice, which is no problem yet, has no error code.

use std::collections::BTreeSet;

use controller::{ClusterImage, TopicImage};
use model::{ErrorCode, RaftGroupId};
use node::{Effect, MemberReport, Problem, Report};
use security::Operation::Describe;
use tokio::time::Instant;
use wire::messages::admin::{AdminRequest, LostRecordsRequest, encode_ranges, wrap_payload};
use wire::messages::broker_status::BrokerStatus;
use wire::messages::describe_quorum_response::{Listener, Node, PartitionData, ReplicaState, TopicData};
use wire::messages::{BrokerId, DescribeQuorumRequest, DescribeQuorumResponse, describe_quorum_request};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::status;
use crate::request::text::text;

/// The name under which the response lists the cluster port.
const CLUSTER: &str = "CLUSTER";

pub(crate) fn guard(request: &mut DescribeQuorumRequest, access: &Access) -> Guard<DescribeQuorumResponse> {
    if matches!(AdminRequest::decode(request), Some(AdminRequest::Management(_) | AdminRequest::Queue(_))) {
        return Guard::Pass; // these check each queue and exchange
    }
    Guard::require(access.cluster(Describe), |error| DescribeQuorumResponse::default().with_error_code(error.code()))
}

/// Answers an admin request. Other topics are unknown.
pub(crate) async fn handle(context: Context, request: DescribeQuorumRequest) -> DescribeQuorumResponse {
    let broker = context.broker.clone();
    let env = &context.broker.env;
    let image = broker.image();
    let shard = |id: &i32| RaftGroupId(id.cast_unsigned());
    let groups: Vec<RaftGroupId> = match AdminRequest::decode(&request) {
        Some(AdminRequest::Controller) => vec![RaftGroupId::CONTROLLER],
        Some(AdminRequest::Shards(ids)) if ids.is_empty() => image.shards().map(|shard| shard.id).collect(),
        Some(AdminRequest::Shards(ids)) if ids.iter().all(|id| image.shard(shard(id)).is_some()) => {
            ids.iter().map(shard).collect()
        }
        Some(AdminRequest::Problems) => {
            return with_partitions(&request, broker.health.problems_of_all().await.into_iter().map(problem).collect());
        }
        // Thousands of connections or partitions take milliseconds, so these two run on a blocking thread.
        Some(AdminRequest::Connections) => {
            let now = Instant::now();
            return env.blocking(move || status::connections(&broker, now).to_response()).await;
        }
        Some(AdminRequest::Storage) => return env.blocking(move || status::storage(&broker).to_response()).await,
        Some(AdminRequest::Management(request)) => {
            let client_id = context.client_id.as_ref().map(ToString::to_string);
            return (context.peer.kafka.management)(context.peer.peer.clone(), client_id, request).await.wrap();
        }
        Some(AdminRequest::Queue(body)) => {
            return wrap_payload(
                context.peer.queue_session.answer(&broker.queues, context.client(), &body).await.into(),
            );
        }
        Some(AdminRequest::Mirror(body)) => {
            return match mirror::answer(&broker.mirrors, context.client(), &body).await {
                Ok(body) => wrap_payload(body.into()),
                Err(error) => DescribeQuorumResponse::default().with_error_code(error.code()),
            };
        }
        Some(AdminRequest::LostRecords(LostRecordsRequest { topic, partition, accepted })) => {
            return match broker.partitions.lost_records(context.client(), &topic, partition, &accepted).await {
                Ok(lost) => wrap_payload(encode_ranges(&lost)),
                Err(rejection) => DescribeQuorumResponse::default()
                    .with_error_code(rejection.code.code())
                    .with_error_message(Some(text(rejection.message))),
            };
        }
        Some(AdminRequest::Shards(_)) | None => return with_topics(request.topics.into_iter().map(unknown).collect()),
    };
    let reports = broker.reports(groups.iter().copied()).await;
    if groups == [RaftGroupId::CONTROLLER] && reports.is_empty() {
        return DescribeQuorumResponse::default().with_error_code(ErrorCode::NotLeaderOrFollower.code());
    }
    let lost = if reports.len() < groups.len() { broker.lost_shards(&image).await } else { BTreeSet::new() };
    let now_ms = env.clock.now_ms();
    let partitions = groups.iter().map(|group| {
        let index = if *group == RaftGroupId::CONTROLLER { 0 } else { group.0.cast_signed() };
        let partition = PartitionData::default().with_partition_index(index);
        match reports.iter().find(|(of, _)| of == group) {
            Some((_, report)) => described(partition, report, now_ms),
            None => leaderless(partition, &broker, &image, *group, lost.contains(group)),
        }
    });
    with_partitions(&request, partitions.collect()).with_nodes(nodes(&context, &image))
}

/// Returns the response for a request with one topic.
fn with_partitions(request: &DescribeQuorumRequest, partitions: Vec<PartitionData>) -> DescribeQuorumResponse {
    let name = request.topics[0].topic_name.clone();
    with_topics(vec![TopicData::default().with_topic_name(name).with_partitions(partitions)])
}

fn with_topics(topics: Vec<TopicData>) -> DescribeQuorumResponse {
    DescribeQuorumResponse::default().with_error_message(Some(text(""))).with_topics(topics)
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

/// Describes a group without a leader. Only its possible members are known then.
fn leaderless(
    partition: PartitionData,
    node: &node::Node,
    image: &ClusterImage,
    group: RaftGroupId,
    is_lost: bool,
) -> PartitionData {
    let members = image.shard(group).map(|shard| node.possible_members(image, shard)).unwrap_or_default();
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
