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

use std::ops::Range;

use bytes::Bytes;
use model::ErrorCode;
use node::Node;
use raft::Proposal;
use security::QuotaKind;
use shard::entry::AppendEntry;
use shard::{Outcome, Shard};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;
use wire::messages::ProduceRequest;
use wire::messages::produce_request::TopicProduceData;
use wire::{Frame, RequestHeader};

use crate::clients::budget::Share;
use crate::produce::admission::{Admitted, admit};
use crate::produce::backpressure::wait_for_disk;
use crate::produce::deadline::Deadline;
use crate::produce::produced::{Part, Rejected};
use crate::produce::response::respond;
use crate::request::context::Context;
use crate::request::distinct::{grouped, last_of_each};
use crate::request::error::Close;
use crate::request::response::{EncodedResponse, StartedRequest};
use crate::request::text::string;
use crate::transactions::Enlisted;

/// The most rejected records that one response names. A small compressed batch can contain millions.
const MAX_RECORDS_NAMED: usize = 1000;

/// The first version whose clients leave it to the broker to add a partition to their transaction.
const ADDS_SINCE: i16 = 12;

/// The first version whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 11;

/// Checks the batches and queues their appends. The returned future waits for the appends.
pub(crate) async fn begin(context: Context, header: &RequestHeader, body: Bytes) -> Result<StartedRequest, Close> {
    let arrived = Instant::now();
    context.peer.stats.mark_active(arrived, context.client_id.as_ref());
    let body_bytes = body.len();
    let mut request: ProduceRequest = wire::decode(header.version, body)?;
    let mut parts = parts(std::mem::take(&mut request.topic_data));
    let delay = wait_for_disk(&context.broker).await;
    // As in Kafka, the request's timeout limits only the wait for other replicas, so it does not count with `acks=1`.
    let deadline = if request.acks == -1 { Deadline::new(request.timeout_ms) } else { Deadline::without_timeout() };
    let mut batches = check(&context, &request, &mut parts);
    let used = context.broker.quotas.are_set().then(|| (body_bytes, arrived.elapsed().saturating_sub(delay)));
    let (mut recompressing, mut transaction) = (None, None);
    if batches.iter().any(|batch| batch.admitted.needs_preparation()) {
        let prepare = async {
            check_schemas(&context, &mut batches, &mut parts).await;
            recompressing = recompress(&context, &mut batches, &mut parts).await;
            transaction = enlist(&context, &request, &mut batches, &mut parts).await;
        };
        Box::pin(prepare).await; // boxed, so that other requests have a small future
    }
    let appends = propose_appends(&context, &mut batches, transaction, &mut parts).await;
    drop(recompressing);
    let proposed = Instant::now();

    let (version, correlation_id, acks) = (header.version, header.correlation_id, request.acks);
    let response = async move {
        for append in appends {
            append.collect(&context.broker, &batches, &mut parts, deadline).await;
        }
        context.broker.count_produced(&parts, arrived, proposed);
        let throttle_time_ms = used.map_or(0, |(bytes, spent)| {
            context.charge(QuotaKind::Produced, bytes as f64).max(context.charge_time(spent))
        });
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
    Ok(StartedRequest { response: Box::pin(response), may_overlap: true })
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

/// A batch that passed all checks, and its shard.
struct Batch {
    /// The position of its part in the request.
    part: usize,
    shard: Shard,
    admitted: Admitted,
}

/// Checks each part of the request. Returns the batches that passed.
fn check(context: &Context, request: &ProduceRequest, parts: &mut [Part]) -> Vec<Batch> {
    let image = context.broker.controller.image();
    let mut batches = Vec::with_capacity(parts.len());
    let mut records_to_name = MAX_RECORDS_NAMED;
    let rejected_batches = &context.peer.rejected_batches;
    rejected_batches.next_request();
    for (position, Part { topic, data, result }) in parts.iter_mut().enumerate() {
        // A batch after a rejected one of the same producer is rejected, too, or records would change their order.
        let admitted = match rejected_batches.before(topic, data) {
            Some(code) => Err(Rejected::from(code)),
            None => admit(context, &image, request, topic, data, records_to_name)
                .inspect_err(|rejected| rejected_batches.rejected(topic, data, rejected.code)),
        };
        match admitted {
            Ok((shard, admitted)) => batches.push(Batch { part: position, shard, admitted }),
            Err(rejected) => {
                records_to_name = records_to_name.saturating_sub(rejected.records.len());
                *result = Some(Err(rejected));
            }
        }
    }
    batches
}

/// Rejects the batches whose records lack a schema that their topic asks for.
async fn check_schemas(context: &Context, batches: &mut Vec<Batch>, parts: &mut [Part]) {
    let mut rejected = Vec::new();
    for Batch { part, admitted, .. } in &*batches {
        let Some(needs) = admitted.needs_schema else { continue };
        if let Err(err) = context.broker.check_schemas(&admitted.batch, needs).await {
            let Part { topic, data, result } = &mut parts[*part];
            context.peer.rejected_batches.rejected(topic, data, err.code);
            *result = Some(Err(err));
            rejected.push(*part);
        }
    }
    batches.retain(|batch| !rejected.contains(&batch.part));
}

/// The resources that a request holds while its batches are recompressed, besides those that it got when it arrived.
struct Recompressing {
    _permit: Option<OwnedSemaphorePermit>,
    _share: Share,
}

/// Recompresses the batches whose topics ask for another codec. The caller drops the returned value after the batches
/// are queued, which frees the resources.
async fn recompress(context: &Context, batches: &mut Vec<Batch>, parts: &mut [Part]) -> Option<Recompressing> {
    let batches_to_recompress =
        batches.iter().filter_map(|Batch { admitted, .. }| Some((admitted.batch.clone(), admitted.recompression?)));
    let batches_to_recompress: Vec<_> = batches_to_recompress.collect();
    if batches_to_recompress.is_empty() {
        return None;
    }
    let broker = &context.broker;
    // The recompressed batches together must not be larger than the largest request.
    let max_bytes = usize::try_from(broker.config().socket_request_max_bytes()).unwrap_or(0);
    let (permit, done) = broker.recompressions.run(&broker.env, batches_to_recompress, max_bytes).await;
    let mut done = done.into_iter();
    batches.retain_mut(|Batch { part, shard, admitted }| {
        if admitted.recompression.is_none() {
            return true;
        }
        let recompressed = done.next().expect("there is one for each that was to be done");
        let more_bytes = |recompressed: &Bytes| recompressed.len().saturating_sub(admitted.batch.len());
        let check_space = |recompressed: &Bytes| {
            broker.disk_space.admit(shard.health(), broker.journal.live_bytes(), more_bytes(recompressed))
        };
        match recompressed.and_then(|recompressed| check_space(&recompressed).map(|()| recompressed)) {
            Ok(recompressed) => admitted.batch = recompressed,
            Err(rejected) => {
                parts[*part].result = Some(Err(rejected));
                return false;
            }
        }
        true
    });
    let bytes =
        batches.iter().filter(|batch| batch.admitted.recompression.is_some()).map(|batch| batch.admitted.batch.len());
    Some(Recompressing { _permit: permit, _share: broker.budget.take(bytes.sum()) })
}

/// Makes the partitions part of the producer's transaction, and returns the transaction's number. Returns `None` if the
/// request has no transactional batches. If the batches must not be written, none is left.
async fn enlist(
    context: &Context,
    request: &ProduceRequest,
    batches: &mut Vec<Batch>,
    parts: &mut [Part],
) -> Option<i64> {
    let producer = batches.iter().find_map(|batch| batch.admitted.transactional)?;
    // A transaction's number is the same in all its partitions, and greater than those of earlier ones.
    let mut number = -1;
    let mut new = Vec::new();
    for Batch { admitted: Admitted { partition, .. }, .. } in &*batches {
        match partition.open_transaction(producer.id).filter(|open| open.epoch == producer.epoch) {
            Some(open) => number = open.number.max(number),
            None => new.push((partition.topic.to_string(), partition.id.index)),
        }
    }
    if new.is_empty() {
        return Some(number);
    }
    let wanted = Enlisted {
        transactional_id: request.transactional_id.as_ref().map(|id| string(id)).unwrap_or_default(),
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        partitions: new,
        adds: context.version >= ADDS_SINCE,
    };
    match context.broker.enlist(wanted).await {
        Ok(transaction) => Some(transaction.number.max(number)),
        Err(error) => {
            let rejected = Rejected::from(producer_error(error, context.version));
            for Batch { part, .. } in batches.drain(..) {
                let Part { topic, data, result } = &mut parts[part];
                context.peer.rejected_batches.rejected(topic, data, rejected.code);
                *result = Some(Err(rejected.clone()));
            }
            None
        }
    }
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

/// Proposes one entry for each shard. Waits while a shard has too many bytes in flight.
async fn propose_appends(
    context: &Context,
    batches: &mut [Batch],
    transaction: Option<i64>,
    parts: &mut [Part],
) -> Vec<Append> {
    batches.sort_by_key(|batch| batch.shard.id());
    let mut appends = Vec::with_capacity(1);
    let mut end = 0;
    for batches in batches.chunk_by_mut(|it, next| it.shard.id() == next.shard.id()) {
        let range = end..end + batches.len();
        end = range.end;
        let entry = take_entry(batches, transaction, context.broker.env.stable_clock.now_ms());
        match batches[0].shard.propose(entry).await {
            Ok(proposal) => appends.push(Append { batches: range, proposal }),
            Err(err) => store_error(parts, batches, err.code()),
        }
    }
    appends
}

/// Copies the batches into an entry, and frees their own bytes.
fn take_entry(batches: &mut [Batch], transaction: Option<i64>, now_ms: i64) -> Bytes {
    let mut entry = AppendEntry::default();
    batches.iter().for_each(|Batch { admitted, .. }| entry.push(admitted.partition.id, &admitted.batch));
    if let Some(number) = transaction {
        entry.in_transaction(number);
    }
    let entry = entry.encode(now_ms);
    batches.iter_mut().for_each(|batch| batch.admitted.batch = Bytes::new());
    entry
}

/// An entry that is being committed by a shard.
struct Append {
    /// The positions of its batches among those of the request.
    batches: Range<usize>,
    proposal: Proposal<Outcome>,
}

impl Append {
    /// Waits for the entry, and stores the results of its batches.
    async fn collect(self, node: &Node, batches: &[Batch], parts: &mut [Part], deadline: Deadline) {
        let batches = &batches[self.batches];
        let shard = &batches[0].shard;
        let (id, results) = match deadline.wait(node, shard, self.proposal).await {
            Some(Ok((id, Outcome::Appended(results)))) => (id, results),
            Some(Ok((_, Outcome::Rejected(code)))) => return store_error(parts, batches, code),
            Some(Ok(_)) => return store_error(parts, batches, ErrorCode::UnknownServerError),
            Some(Err(err)) => return store_error(parts, batches, err.code()),
            None => return store_error(parts, batches, ErrorCode::RequestTimedOut),
        };
        if let Some(count) = batches.iter().filter_map(|batch| batch.admitted.min_replicas).max() {
            // A majority has the entry, so it stays. The error says only that fewer replicas have it than requested.
            let held = deadline.wait(node, shard, shard.group().replicated_to(id.index, count)).await;
            if !matches!(held, Some(Ok(()))) {
                return store_error(parts, batches, ErrorCode::NotEnoughReplicasAfterAppend);
            }
        }
        for (Batch { part, admitted, .. }, result) in batches.iter().zip(results) {
            let rejected = |code| Rejected::from(code).with_log_start(admitted.partition.log.log_start());
            parts[*part].result = Some(result.map_err(rejected));
        }
    }
}

fn store_error(parts: &mut [Part], batches: &[Batch], code: ErrorCode) {
    for batch in batches {
        parts[batch.part].result = Some(Err(code.into()));
    }
}
