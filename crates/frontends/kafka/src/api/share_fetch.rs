//! ShareFetch (key 78), versions 1 and 2 (KIP-932): a member of a share group acknowledges records and gets more.
//!
//! | version | change |
//! |---|---|
//! | 2 | the member may ask for an exact number of records (KIP-1206), or renew its locks (KIP-1222) |

use std::collections::BTreeMap;
use std::time::Duration;

use model::{ErrorCode, PartitionId, TopicId};
use queues::{Acknowledgements, FINAL_EPOCH, INITIAL_EPOCH, ShareFetch, ShareSettings, Taken, Worker, acknowledged};
use security::Operation::Read;
use share::Acquired;
use tokio::time::{Instant, timeout};
use wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use wire::messages::share_fetch_response::{AcquiredRecords, LeaderIdAndEpoch, PartitionData};
use wire::messages::{ShareFetchPartition, ShareFetchRequest, ShareFetchResponse, ShareFetchTopic};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::current_leaders::CurrentLeaders;
use crate::request::distinct::grouped;
use crate::request::shares::member_of;

/// The `share_acquire_mode` that takes no more records than `max_records`.
const RECORD_LIMIT: i8 = 1;

/// The results for one partition.
#[derive(Default)]
struct Answer {
    acknowledged: Option<Result<(), ErrorCode>>,
    taken: Option<Result<Taken, ErrorCode>>,
}

/// The topics are checked by the handler, since the member's session knows more of them than the request names.
pub(crate) fn guard(request: &mut ShareFetchRequest, access: &Access) -> Guard<ShareFetchResponse> {
    Guard::require(access.group(Read, request.group_id.as_deref().unwrap_or_default()), failed)
}

/// Acknowledges records, and then gives the member others.
pub(crate) async fn handle(context: Context, request: ShareFetchRequest) -> ShareFetchResponse {
    answer(&context, request).await.unwrap_or_else(failed)
}

fn failed(error: ErrorCode) -> ShareFetchResponse {
    ShareFetchResponse { error_code: error.code(), ..ShareFetchResponse::default() }
}

async fn answer(context: &Context, request: ShareFetchRequest) -> Result<ShareFetchResponse, ErrorCode> {
    let broker = &context.broker;
    let member = member_of(context, request.group_id.as_ref(), request.member_id.as_ref())?;
    let settings = broker.queues.shares.settings_of(broker, &member.group);
    let acknowledgements = context.only_readable(acknowledgements(&request));
    let fetches_nothing =
        [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records].iter().all(|&it| it == 0);
    let epoch = request.share_session_epoch;
    if (epoch == INITIAL_EPOCH && !acknowledgements.is_empty()) || (request.is_renew_ack && !fetches_nothing) {
        return Err(ErrorCode::InvalidRequest);
    }
    let max_sessions = usize::try_from(broker.config().group_share_max_share_sessions()).unwrap_or(usize::MAX);
    let wanted = wanted(&request);
    let forgotten = forgotten(&request);
    let session = broker.queues.shares.session(&member, &context.peer, epoch, &wanted, &forgotten, max_sessions);
    if session == Err(ErrorCode::ShareSessionLimitReached) {
        // The client asks again at once.
        let wait = Duration::from_millis(request.max_wait_ms.max(0) as u64);
        timeout(wait, context.peer.disconnected.requested()).await.ok();
    }
    let mut partitions = session?;
    let mut answers: BTreeMap<PartitionId, Answer> = BTreeMap::new();
    for id in partitions.extract_if(.., |id| context.check_read(id.topic).is_err()) {
        answers.entry(id).or_default().taken = Some(Err(ErrorCode::TopicAuthorizationFailed));
    }
    for (id, result) in broker.queues.acknowledge(&member, &settings, acknowledgements).await {
        answers.entry(id).or_default().acknowledged = Some(result);
    }
    let mut throttle_time_ms = 0;
    if epoch == FINAL_EPOCH {
        broker.queues.close_share_session(&member);
    } else if let Err(wait_ms) = context.client().may_lock() {
        throttle_time_ms = wait_ms;
    } else if !request.is_renew_ack {
        let may_wait = answers.values().all(|answer| answer.acknowledged.is_none());
        let wait_ms = if may_wait { request.max_wait_ms.max(0) as u64 } else { 0 };
        let max_bytes = usize::try_from(request.max_bytes.min(broker.config().fetch_max_bytes()));
        let fetch = ShareFetch {
            partitions,
            max_bytes: max_bytes.unwrap_or(0).min(context.client().max_fetched()),
            max_records: i64::from(request.max_records),
            whole_batches: request.share_acquire_mode != RECORD_LIMIT,
            deadline: Instant::now() + Duration::from_millis(wait_ms),
            worker: Worker::new(context.client_id.as_deref(), context.peer.address.ip()),
            disconnected: Some(context.peer.disconnected.clone()),
        };
        let min_bytes = usize::try_from(request.min_bytes).unwrap_or(0).min(fetch.max_bytes);
        if min_bytes > 1 && wait_ms > 0 {
            broker.queues.wait_for_share_bytes(&member, &settings, &fetch, min_bytes).await;
        }
        let taken = broker.queues.share_fetch(&member, &settings, &fetch).await;
        let bytes: usize = taken.iter().filter_map(|(_, taken)| taken.as_ref().ok()).map(Taken::bytes).sum();
        throttle_time_ms = context.client().charge_locked(bytes);
        for (id, taken) in taken {
            answers.entry(id).or_default().taken = Some(taken);
        }
    }
    for answer in answers.values_mut() {
        if let Some(Ok(taken)) = &mut answer.taken {
            taken.acquired = joined(&taken.acquired, i64::from(request.batch_size));
        }
    }
    Ok(ShareFetchResponse { throttle_time_ms, ..respond(context, &settings, answers, epoch == INITIAL_EPOCH) })
}

fn partitions(topics: &[FetchTopic]) -> impl Iterator<Item = (PartitionId, &FetchPartition)> {
    topics.iter().flat_map(|topic| {
        let id = |index| PartitionId { topic: TopicId(topic.topic_id), index };
        topic.partitions.iter().map(move |partition| (id(partition.partition_index), partition))
    })
}

fn wanted(request: &ShareFetchRequest) -> Vec<PartitionId> {
    partitions(&request.topics).map(|(id, _)| id).collect()
}

fn forgotten(request: &ShareFetchRequest) -> Vec<PartitionId> {
    let topics = request.forgotten_topics_data.iter();
    let id = |topic: uuid::Uuid, index: i32| PartitionId { topic: TopicId(topic), index };
    topics.flat_map(|topic| topic.partitions.iter().map(move |index| id(topic.topic_id, *index))).collect()
}

fn acknowledgements(request: &ShareFetchRequest) -> Acknowledgements {
    let non_empty = partitions(&request.topics).filter(|(_, partition)| !partition.acknowledgement_batches.is_empty());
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
        .with_error_code(error.unwrap_or(ErrorCode::None).code())
        .with_acknowledge_error_code(acknowledged.unwrap_or(ErrorCode::None).code())
        .with_current_leader(LeaderIdAndEpoch::default().with_leader_id(leader_id).with_leader_epoch(leader_epoch))
        .with_acquired_records(taken.acquired.into_iter().map(range).collect());
    ShareFetchPartition { data, records: taken.records }
}
