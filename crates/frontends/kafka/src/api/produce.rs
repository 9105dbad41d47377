//! Produce (key 0), versions 3 to 13.
//!
//! | version | change |
//! |---|---|
//! | 5 | the response has the log start offset of each partition |
//! | 7 | batches may be compressed with zstd (KIP-110) |
//! | 8 | the response names the records that were rejected, with the reasons (KIP-467) |
//! | 10 | the response names the current leader to a client that asked another broker (KIP-951) |
//! | 11 | TRANSACTION_ABORTABLE for a partition that the client has not added to its transaction (KIP-890) |
//! | 12 | the broker adds partitions to transactions, in place of the client (KIP-890) |
//! | 13 | topics have ids in place of names (KIP-516) |
//!
//! Each batch is checked as a whole. The batches for one shard are copied once into one entry, and proposed in the order
//! in which they arrived.
//!
//! An acknowledgement always means that a majority has the records, also with `acks=1`. With `acks=all` it may take more
//! replicas (`min.insync.replicas`). `acks=0` gets no response. If it fails, the connection is closed.
//!
//! Before the first batch of a transaction is written to a partition, the transaction's coordinator must know of it. From
//! version 12 the broker tells it; clients of earlier versions tell it themselves (KIP-890).

use bytes::Bytes;
use model::{ErrorCode, TopicId};
use partitions::{Admitted, Deadline, Rejected, TopicRef, TransactionOptions, Writable, Write, WriteTurn};
use record::{BatchView, Compression};
use tokio::time::Instant;
use wire::messages::ProduceRequest;
use wire::messages::produce_request::TopicProduceData;
use wire::{Frame, RequestHeader};

use crate::produce::Part;
use crate::produce::response::respond;
use crate::request::context::Context;
use crate::request::distinct::{grouped, last_of_each};
use crate::request::error::Close;
use crate::request::response::{EncodedResponse, PendingResponse, StartedRequest};
use crate::request::traffic::count_produced;

/// The most rejected records that one response names. A small compressed batch can contain millions.
const MAX_RECORDS_NAMED: usize = 1000;

/// The first version whose clients leave it to the broker to add a partition to their transaction.
const ADDS_SINCE: i16 = 12;

/// The first version whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 11;

/// The first version whose clients know zstd (KIP-110).
const ZSTD_SINCE_VERSION: i16 = 7;

/// The first version in which topics are named by id.
const BY_ID_SINCE: i16 = 13;

/// Checks the batches and queues their appends. The returned future waits for the appends.
pub(crate) async fn begin(context: Context, header: &RequestHeader, body: Bytes) -> Result<StartedRequest, Close> {
    let arrived = Instant::now();
    context.peer.stats.mark_active(arrived, context.client_id.as_deref());
    let body_bytes = body.len();
    let mut request: ProduceRequest = wire::decode(header.version, body)?;
    let parts = parts(std::mem::take(&mut request.topic_data));
    let must_wait = context.peer.first_batches.begin(&parts, arrived);
    let correlation_id = header.correlation_id;
    let start = move |now| start(context, correlation_id, (request, body_bytes), parts, now);
    if must_wait {
        return Ok(StartedRequest {
            response: Box::pin(async { start(Instant::now()).await.await }),
            may_overlap: false,
        });
    }
    Ok(StartedRequest { response: start(arrived).await, may_overlap: true })
}

/// Proposes the batches that pass their checks, and returns the future of the response.
async fn start(
    context: Context,
    correlation_id: i32,
    (request, body_bytes): (ProduceRequest, usize),
    mut parts: Vec<Part>,
    arrived: Instant,
) -> PendingResponse {
    let partitions = &context.broker.partitions;
    // The topic of a list has only partition 0.
    let topics: Vec<_> =
        parts.iter().filter(|part| part.data.index == 0).map(|part| topic_ref(context.version, &part.topic)).collect();
    partitions.keep_lists(context.client(), &topics).await;
    let turn = partitions.begin_write(context.client(), body_bytes).await;
    // As in Kafka, the request's timeout limits only the wait for other replicas, so it does not count with `acks=1`.
    let deadline = if request.acks == -1 { Deadline::new(request.timeout_ms) } else { Deadline::without_timeout() };
    let batches = admit_all(&context, &turn, &request, &mut parts);
    let spent = context.broker.access.has_quotas().then(|| arrived.elapsed().saturating_sub(turn.delay));
    let id = request.transactional_id.as_ref().map(|id| id.as_str());
    let transaction = TransactionOptions { id, adds_partitions: context.version >= ADDS_SINCE };
    let mut reject = |position: usize, rejected: Rejected| {
        let Part { topic, data, result } = &mut parts[position];
        let code = producer_error(rejected.code, context.version);
        context.peer.rejected_batches.rejected(topic, data, code);
        *result = Some(Err(Rejected { code, ..rejected }));
    };
    let prepared = partitions.prepare(batches, transaction, &mut reject).await;
    let appends = partitions.propose(prepared).await;
    let proposed = Instant::now();

    let (version, acks) = (context.version, request.acks);
    let awaits_backup = context.broker.backups.are_awaited();
    let response = async move {
        let partitions = &context.broker.partitions;
        let report = |position: usize, outcome: Result<_, Rejected>| {
            let Part { topic, data, result } = &mut parts[position];
            let rejected_batches = &context.peer.rejected_batches;
            let failed = |it: Rejected| Rejected { code: rejected_batches.failed(topic, data, it.code), ..it };
            *result = Some(outcome.map_err(failed));
        };
        let confirmed = if acks == 0 {
            partitions.finish_without_acknowledgement(appends, deadline, report).await;
            Ok(())
        } else {
            partitions.finish(appends, deadline, report).await
        };
        context.peer.first_batches.finish(&parts, arrived);
        count_produced(&context.broker, &parts, arrived, proposed);
        let throttle_time_ms = spent.map_or(0, |spent| context.client().charge_time(spent)).max(turn.throttle_time_ms);
        confirmed?;
        if acks != 0 {
            let response = respond(&context, parts).with_throttle_time_ms(throttle_time_ms);
            let response = wire::encode_response(version, correlation_id, response)?;
            return Ok(EncodedResponse::new(response, throttle_time_ms));
        }
        match parts.into_iter().find_map(|part| part.result?.err()) {
            Some(rejected) => Err(Close::Unacknowledged(rejected.code)),
            None => Ok(EncodedResponse::new(Frame::default(), throttle_time_ms)),
        }
    };
    if !awaits_backup {
        return Box::pin(response);
    }
    // A connection polls only its oldest request. With a task for each request, all of them can share one upload.
    let task = model::spawn(response);
    Box::pin(async { task.await.unwrap_or(Err(Close::Gone)) })
}

/// Lists the partitions of a request, those of a topic one after the other. If a partition is named twice, the last batch
/// counts, as in Kafka.
fn parts(topics: Vec<TopicProduceData>) -> Vec<Part> {
    // In most requests nothing is named twice, and there is nothing to group.
    let is_distinct =
        matches!(&topics[..], [topic] if topic.partition_data.is_sorted_by(|it, next| it.index < next.index));
    let mut parts = Vec::with_capacity(topics.iter().map(|topic| topic.partition_data.len()).sum());
    for mut topic in topics {
        let partitions = std::mem::take(&mut topic.partition_data).into_iter();
        parts.extend(partitions.map(|data| Part { topic: topic.clone(), data, result: None }));
    }
    if is_distinct {
        return parts;
    }
    let key = |part: &Part| ((part.topic.name.clone(), part.topic.topic_id), part.data.index);
    let parts = last_of_each(parts.into_iter().map(|part| (key(&part), part)));
    let topics = grouped(parts.into_iter().map(|((topic, _), part)| (topic, part)));
    topics.into_iter().flat_map(|(_, parts)| parts).collect()
}

/// Checks each part of the request. Returns the batches that passed.
fn admit_all(context: &Context, turn: &WriteTurn, request: &ProduceRequest, parts: &mut [Part]) -> Vec<Admitted> {
    let image = context.broker.image();
    let mut batches = Vec::with_capacity(parts.len());
    let mut max_listed = MAX_RECORDS_NAMED;
    let rejected_batches = &context.peer.rejected_batches;
    rejected_batches.next_request();
    for (position, Part { topic, data, result }) in parts.iter_mut().enumerate() {
        let admit = || {
            let partition = Writable::find(context.client(), &image, topic_ref(context.version, topic), data.index)?;
            let batch = only_batch(context.version, data.records.as_ref())?;
            if !matches!(request.acks, -1..=1) {
                return Err(ErrorCode::InvalidRequiredAcks.into());
            }
            let transactional_id = request.transactional_id.as_ref().map(|id| id.as_str());
            let write =
                Write { position, batch, needs_in_sync_replicas: request.acks == -1, transactional_id, max_listed };
            context.broker.partitions.admit(turn, partition, write)
        };
        // A batch after a rejected one of the same producer is rejected, too, or records would change their order.
        let admitted = match rejected_batches.before(topic, data) {
            Some(code) => Err(Rejected::from(code)),
            None => admit().inspect_err(|rejected| rejected_batches.rejected(topic, data, rejected.code)),
        };
        match admitted {
            Ok(admitted) => batches.push(admitted),
            Err(rejected) => {
                max_listed = max_listed.saturating_sub(rejected.records.len());
                *result = Some(Err(rejected));
            }
        }
    }
    batches
}

fn topic_ref(version: i16, topic: &TopicProduceData) -> TopicRef<'_> {
    if version >= BY_ID_SINCE { TopicRef::Id(TopicId(topic.topic_id)) } else { TopicRef::Name(&topic.name) }
}

/// Returns the one batch that a client sent for a partition, if the request's version allows its codec.
fn only_batch(version: i16, records: Option<&Bytes>) -> Result<Bytes, Rejected> {
    let records = records.filter(|records| !records.is_empty());
    let records =
        records.ok_or_else(|| Rejected::because(ErrorCode::InvalidRecord, "a partition without a record batch"))?;
    let batch = BatchView::only(records)?;
    if batch.attributes().compression() == Ok(Compression::Zstd) && version < ZSTD_SINCE_VERSION {
        return Err(Rejected::because(ErrorCode::UnsupportedCompressionType, "zstd needs produce version 7"));
    }
    Ok(records.slice(..batch.bytes().len()))
}

/// Converts a coordinator's error to one that producers of this version handle well.
fn producer_error(error: ErrorCode, version: i16) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE_SINCE => ErrorCode::InvalidTxnState,
        ErrorCode::ConcurrentTransactions if version >= ADDS_SINCE => error,
        // A producer retries after this error, and does not look for new leaders first.
        ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator => {
            ErrorCode::NotEnoughReplicas
        }
        error => error,
    }
}
