//! ElectLeaders (key 43), versions 0 to 2 (KIP-183).
//!
//! | version | change |
//! |---|---|
//! | 1 | the request chooses a preferred or an unclean election (KIP-460) |
//!
//! The leader of a shard leads all its partitions. So an election for one partition changes the leader of all
//! partitions in its shard. A leader always has all acknowledged records. So an unclean election is possible only for a
//! partition whose replicas are all lost. It is then recreated empty.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use controller::{ClusterImage, Rejection, TopicImage};
use futures::future::join_all;
use model::{BrokerId, ErrorCode, PartitionId, RaftGroupId};
use security::Operation::Alter;
use wire::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use wire::messages::{ElectLeadersRequest, ElectLeadersResponse, TopicName};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

/// The election type for the preferred replica.
const PREFERRED: i8 = 0;

/// The election type for any replica, used in Kafka when no in-sync replica is left.
const UNCLEAN: i8 = 1;

/// The maximum time for one transfer of leadership, even if the client would wait longer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);

/// An election that is possible.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Election {
    /// The preferred leader takes over a shard.
    Preferred {
        /// The shard.
        shard: RaftGroupId,
        /// Its preferred leader.
        leader: BrokerId,
    },
    /// A partition begins again without records.
    Unclean(PartitionId),
}

pub(crate) fn guard(_: &mut ElectLeadersRequest, access: &Access) -> Guard<ElectLeadersResponse> {
    Guard::require(access.cluster(Alter), |error| ElectLeadersResponse::default().with_error_code(error.code()))
}

/// Elects the preferred leaders of the requested partitions. A null list asks for all partitions; the response then
/// omits those that needed no election.
pub(crate) async fn handle(context: Context, request: ElectLeadersRequest) -> ElectLeadersResponse {
    let kind = request.election_type;
    if !is_known(kind) && request.topic_partitions.is_none() {
        return answer(kind, Vec::new());
    }
    let image = context.broker.image();
    let is_for_all = request.topic_partitions.is_none();
    let requested: Vec<(TopicName, Vec<i32>)> = match request.topic_partitions {
        Some(topics) => topics.into_iter().map(|topic| (topic.topic, topic.partitions)).collect(),
        None => image.topics().map(|topic| all_of(topic)).collect(),
    };
    let lost = match kind {
        UNCLEAN => context.broker.lost_shards(&image).await,
        _ => BTreeSet::new(),
    };
    let plan_topic = |(name, indexes): &(TopicName, Vec<i32>)| -> Vec<Result<Election, Rejection>> {
        indexes.iter().map(|index| plan(&context, &image, kind, &lost, name, *index)).collect()
    };
    let plans: Vec<Vec<_>> = requested.iter().map(plan_topic).collect();
    let within = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0)).min(TRANSFER_TIMEOUT);
    let elections: BTreeSet<Election> = plans.iter().flatten().flatten().copied().collect();
    let held = hold(&context, elections, &lost, within).await;
    let topics = requested.into_iter().zip(plans).map(|((topic, indexes), elections)| {
        let partitions = indexes.into_iter().zip(elections).map(|(index, election)| result(index, election, &held));
        let is_listed = |it: &PartitionResult| !is_for_all || it.error_code != ErrorCode::ElectionNotNeeded.code();
        let partitions = partitions.filter(is_listed).collect();
        ReplicaElectionResult::default().with_topic(topic).with_partition_result(partitions)
    });
    answer(kind, topics.collect())
}

fn all_of(topic: &TopicImage) -> (TopicName, Vec<i32>) {
    (TopicName(text(topic.name.as_str())), topic.numbered().map(|(index, _)| index).collect())
}

/// Holds elections, and returns their results.
async fn hold(
    context: &Context,
    elections: BTreeSet<Election>,
    lost: &BTreeSet<RaftGroupId>,
    within: Duration,
) -> BTreeMap<Election, Result<(), Rejection>> {
    let broker = &context.broker;
    let preferred = elections.iter().filter_map(|election| match election {
        Election::Preferred { shard, leader } => Some((*election, *shard, *leader)),
        Election::Unclean(_) => None,
    });
    let preferred = preferred.map(async |(election, shard, leader)| {
        let is_elected = broker.metadata.elect(context.client(), shard, leader, within).await;
        (election, if is_elected { Ok(()) } else { Err(not_available()) })
    });
    let mut held: BTreeMap<Election, Result<(), Rejection>> = join_all(preferred).await.into_iter().collect();
    let unclean = elections.iter().filter_map(|election| match election {
        Election::Unclean(partition) => Some(*partition),
        Election::Preferred { .. } => None,
    });
    let unclean: Vec<PartitionId> = unclean.collect();
    if !unclean.is_empty() {
        let results = broker.metadata.accept_loss(context.client(), &unclean, lost, within).await;
        let results = results.unwrap_or_else(|rejection| vec![Err(rejection); unclean.len()]);
        held.extend(unclean.into_iter().map(Election::Unclean).zip(results));
    }
    held
}

fn result(
    index: i32,
    election: Result<Election, Rejection>,
    held: &BTreeMap<Election, Result<(), Rejection>>,
) -> PartitionResult {
    let outcome = election.and_then(|election| held.get(&election).cloned().unwrap_or_else(|| Err(not_available())));
    let (code, message) = match outcome {
        Ok(()) => (ErrorCode::None, None),
        Err(rejection) => (rejection.code, Some(text(rejection.message))),
    };
    PartitionResult::default().with_partition_id(index).with_error_code(code.code()).with_error_message(message)
}

fn not_available() -> Rejection {
    Rejection::new(ErrorCode::PreferredLeaderNotAvailable, "The preferred leader was not available.")
}

fn is_known(kind: i8) -> bool {
    matches!(kind, PREFERRED | UNCLEAN)
}

fn answer(kind: i8, topics: Vec<ReplicaElectionResult>) -> ElectLeadersResponse {
    let error = if is_known(kind) { ErrorCode::None } else { ErrorCode::InvalidRequest };
    ElectLeadersResponse::default().with_error_code(error.code()).with_replica_election_results(topics)
}

/// Returns the election for a partition, or the reason why there is none.
fn plan(
    context: &Context,
    image: &ClusterImage,
    kind: i8,
    lost: &BTreeSet<RaftGroupId>,
    topic: &str,
    index: i32,
) -> Result<Election, Rejection> {
    let unknown = |message: String| Rejection::new(ErrorCode::UnknownTopicOrPartition, message);
    if !is_known(kind) {
        return Err(Rejection::invalid_request(format!("Unknown election type {kind}")));
    }
    let found = image.topic(topic).ok_or_else(|| unknown(format!("No such topic as {topic}")))?;
    let place = found.partition(index).ok_or_else(|| unknown(format!("No such partition as {topic}-{index}")))?;
    if lost.contains(&place.shard) {
        return Ok(Election::Unclean(PartitionId { topic: found.id, index }));
    }
    let leadership = context.broker.leadership(image, found, index);
    let (leader, in_sync) = leadership.map_or((None, Vec::new()), |known| (known.leader, known.in_sync));
    let not_needed = || {
        let message = "Leader election not needed for topic partition.";
        Err(Rejection::new(ErrorCode::ElectionNotNeeded, message))
    };
    match (kind, leader, image.replicas(place).first()) {
        (UNCLEAN, Some(_), _) => not_needed(),
        (UNCLEAN, None, _) => {
            let message = "Eligible topic partition leaders are not available.";
            Err(Rejection::new(ErrorCode::EligibleLeadersNotAvailable, message))
        }
        (_, Some(leader), Some(preferred)) if leader == *preferred => not_needed(),
        (_, Some(_), Some(preferred)) if in_sync.contains(preferred) => {
            Ok(Election::Preferred { shard: place.shard, leader: *preferred })
        }
        _ => Err(not_available()),
    }
}
