//! ShareFetch (key 78), versions 1 and 2 (KIP-932): a member of a share group acknowledges records and gets more.
//!
//! | version | change |
//! |---|---|
//! | 2 | the member may ask for an exact number of records (KIP-1206), or renew its locks (KIP-1222) |

use std::collections::BTreeMap;
use std::time::Duration;

use model::{ErrorCode, PartitionId, TopicId};
use queues::{
    Acknowledgements, FINAL_EPOCH, INITIAL_EPOCH, NextStep, ShareFetch, ShareMember, ShareSettings, Taken, Worker,
    acknowledged,
};
use security::Operation::Read;
use share::Acquired;
use tokio::time::{Instant, timeout};
use wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use wire::messages::share_fetch_response::{AcquiredRecords, LeaderIdAndEpoch, PartitionData};
use wire::messages::{ShareFetchPartition, ShareFetchRequest, ShareFetchResponse, ShareFetchTopic};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::consumer_errors::code_for_consumer;
use crate::request::context::Context;
use crate::request::current_leaders::CurrentLeaders;
use crate::request::distinct::grouped;
use crate::request::error::Close;
use crate::request::shares::member_of;

/// The `share_acquire_mode` that takes no more records than `max_records`.
const RECORD_LIMIT: i8 = 1;

/// The results for one partition.
#[derive(Default)]
struct Answer {
    acknowledged: Option<Result<(), ErrorCode>>,
    taken: Option<Result<Taken, ErrorCode>>,
}

/// The topics are checked by the service, since the member's session knows more of them than the request names.
pub(crate) fn guard(request: &mut ShareFetchRequest, access: &Access) -> Guard<ShareFetchResponse> {
    Guard::require(access.group(Read, request.group_id.as_deref().unwrap_or_default()), failed)
}

/// Acknowledges records, and then gives the member others.
pub(crate) async fn handle(context: Context, request: ShareFetchRequest) -> Result<ShareFetchResponse, Close> {
    let acknowledgements = acknowledgements(&request);
    let epoch = request.share_session_epoch;
    let max_wait = Duration::from_millis(request.max_wait_ms.max(0) as u64);
    let (member, partitions) = match member_in_session(&context, &request, &acknowledgements) {
        Ok(session) => session,
        Err(error) => {
            if error == ErrorCode::ShareSessionLimitReached {
                // The client retries immediately, so without this wait it would spin.
                timeout(max_wait, context.peer.disconnected.requested()).await.ok();
            }
            return Ok(failed(error));
        }
    };
    let next = if epoch == FINAL_EPOCH {
        NextStep::Close
    } else if request.is_renew_ack {
        NextStep::Nothing
    } else {
        let wait = if acknowledgements.is_empty() { max_wait } else { Duration::ZERO };
        let fetch = ShareFetch {
            partitions,
            max_bytes: usize::try_from(request.max_bytes.min(context.broker.config().fetch_max_bytes())).unwrap_or(0),
            min_bytes: if wait.is_zero() { 0 } else { usize::try_from(request.min_bytes).unwrap_or(0) },
            max_records: i64::from(request.max_records),
            whole_batches: request.share_acquire_mode != RECORD_LIMIT,
            deadline: Instant::now() + wait,
            worker: Worker::new(context.client_id.as_deref(), context.peer.address.ip()),
            disconnected: Some(context.peer.disconnected.clone()),
        };
        NextStep::Fetch(fetch)
    };
    let results = member.request(acknowledgements, next).await?;
    let mut answers: BTreeMap<PartitionId, Answer> = BTreeMap::new();
    for (id, result) in results.acknowledged {
        answers.entry(id).or_default().acknowledged = Some(result);
    }
    for (id, taken) in results.taken {
        let join = |taken: Taken| Taken { acquired: joined(&taken.acquired, request.batch_size.into()), ..taken };
        answers.entry(id).or_default().taken = Some(taken.map(join));
    }
    let response = respond(&context, &member.settings, answers, epoch == INITIAL_EPOCH);
    Ok(ShareFetchResponse { throttle_time_ms: results.throttle_time_ms, ..response })
}

fn failed(error: ErrorCode) -> ShareFetchResponse {
    ShareFetchResponse { error_code: error.code(), ..ShareFetchResponse::default() }
}

/// Checks a request, and returns its member with the partitions of its session.
fn member_in_session<'a>(
    context: &'a Context,
    request: &ShareFetchRequest,
    acknowledgements: &Acknowledgements,
) -> Result<(ShareMember<'a>, Vec<PartitionId>), ErrorCode> {
    let member = member_of(context, request.group_id.as_ref(), request.member_id.as_ref())?;
    let fetches_nothing =
        [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records].iter().all(|&it| it == 0);
    let epoch = request.share_session_epoch;
    if (epoch == INITIAL_EPOCH && !acknowledgements.is_empty()) || (request.is_renew_ack && !fetches_nothing) {
        return Err(ErrorCode::InvalidRequest);
    }
    let added: Vec<PartitionId> = listed_partitions(&request.topics).map(|(id, _)| id).collect();
    member.session(epoch, &added, &forgotten(request)).map(|partitions| (member, partitions))
}

fn listed_partitions(topics: &[FetchTopic]) -> impl Iterator<Item = (PartitionId, &FetchPartition)> {
    topics.iter().flat_map(|topic| {
        let id = |index| PartitionId { topic: TopicId(topic.topic_id), index };
        topic.partitions.iter().map(move |partition| (id(partition.partition_index), partition))
    })
}

fn forgotten(request: &ShareFetchRequest) -> Vec<PartitionId> {
    let topics = request.forgotten_topics_data.iter();
    let id = |topic: uuid::Uuid, index: i32| PartitionId { topic: TopicId(topic), index };
    topics.flat_map(|topic| topic.partitions.iter().map(move |index| id(topic.topic_id, *index))).collect()
}

fn acknowledgements(request: &ShareFetchRequest) -> Acknowledgements {
    let non_empty =
        listed_partitions(&request.topics).filter(|(_, partition)| !partition.acknowledgement_batches.is_empty());
    let batches = non_empty.map(|(id, partition)| {
        let batches = partition.acknowledgement_batches.iter();
        let batches = batches.map(|batch| {
            acknowledged(batch.first_offset, batch.last_offset, &batch.acknowledge_types, request.is_renew_ack)
        });
        (id, batches.collect())
    });
    batches.collect()
}

/// Joins neighbouring runs up to the size that the client prefers, since it acknowledges run by run.
fn joined(acquired: &[Acquired], batch_size: i64) -> Vec<Acquired> {
    let mut runs: Vec<Acquired> = Vec::with_capacity(acquired.len());
    for &next in acquired {
        match runs.last_mut() {
            Some(run)
                if run.last + 1 == next.first
                    && run.deliveries == next.deliveries
                    && run.last - run.first + 1 < batch_size =>
            {
                run.last = next.last;
            }
            _ => runs.push(next),
        }
    }
    runs
}

/// Builds the response. The first one of a session names all partitions. Later ones omit partitions without records,
/// errors or acknowledgements.
fn respond(
    context: &Context,
    settings: &ShareSettings,
    answers: BTreeMap<PartitionId, Answer>,
    is_first: bool,
) -> ShareFetchResponse {
    let mut leaders = CurrentLeaders::new(context, 0);
    let must_be_named = |answer: &Answer| {
        let has_records_or_error =
            |taken: &Result<Taken, ErrorCode>| taken.as_ref().map_or(true, |it| !it.acquired.is_empty());
        is_first || answer.acknowledged.is_some() || answer.taken.as_ref().is_some_and(has_records_or_error)
    };
    let named = answers.into_iter().filter(|(_, answer)| must_be_named(answer));
    let partitions: Vec<(TopicId, ShareFetchPartition)> =
        named.map(|(id, answer)| (id.topic, partition(&mut leaders, id, answer))).collect();
    let topic = |(id, partitions): (TopicId, Vec<ShareFetchPartition>)| ShareFetchTopic { topic_id: id.0, partitions };
    let responses = grouped(partitions).into_iter().map(topic).collect();
    ShareFetchResponse {
        acquisition_lock_timeout_ms: i32::try_from(settings.limits.lock_ms).unwrap_or(i32::MAX),
        responses,
        node_endpoints: leaders.nodes(),
        ..ShareFetchResponse::default()
    }
}

fn partition(leaders: &mut CurrentLeaders<'_>, id: PartitionId, answer: Answer) -> ShareFetchPartition {
    let acknowledged = answer.acknowledged.unwrap_or(Ok(())).err();
    let (taken, error) = match answer.taken.unwrap_or_else(|| Ok(Taken::default())) {
        Ok(taken) => (taken, None),
        Err(error) => (Taken::default(), Some(error)),
    };
    let (leader_id, leader_epoch) = leaders.id_and_epoch(error.or(acknowledged), id);
    let range = |run: Acquired| {
        AcquiredRecords::default()
            .with_first_offset(run.first)
            .with_last_offset(run.last)
            .with_delivery_count(run.deliveries)
    };
    let data = PartitionData::default()
        .with_partition_index(id.index)
        .with_error_code(code_for_consumer(error))
        .with_acknowledge_error_code(acknowledged.unwrap_or(ErrorCode::None).code())
        .with_current_leader(LeaderIdAndEpoch::default().with_leader_id(leader_id).with_leader_epoch(leader_epoch))
        .with_acquired_records(taken.acquired.into_iter().map(range).collect());
    ShareFetchPartition { data, records: taken.records }
}
