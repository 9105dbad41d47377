//! AddPartitionsToTxn (key 24), versions 0 to 5. Clients before KIP-890 send it before they write to a partition.
//!
//! | version | change |
//! |---|---|
//! | 2 | a fenced producer gets PRODUCER_FENCED, no longer INVALID_PRODUCER_EPOCH |
//! | 4 | several transactions in one request; `verify_only` asks if the partitions were added |

use coordinator::Producer;
use model::ErrorCode;
use security::Operation::{ClusterAction, Write};
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use wire::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::producer_errors::error_for;
use crate::request::text::string;

/// The first version whose clients know PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;

/// The first version with several transactions. In Kafka, only brokers send it, to each other.
const BATCHED_SINCE: i16 = 4;

/// Either all partitions are added or none, so a client that lacks one right is rejected as a whole.
pub(crate) fn guard(request: &mut AddPartitionsToTxnRequest, access: &Access) -> Guard<AddPartitionsToTxnResponse> {
    let response = AddPartitionsToTxnResponse::default();
    if access.version >= BATCHED_SINCE {
        return Guard::require(access.cluster(ClusterAction), |error| response.with_error_code(error.code()));
    }
    let is_own = |it: &AddPartitionsToTxnTransaction| access.transactional_id(Write, &it.transactional_id);
    let may_write = |topic: &AddPartitionsToTxnTopic| access.topic(Write, &topic.name);
    let mut transactions = request.transactions.iter();
    if transactions.all(|it| is_own(it).is_ok() && it.topics.iter().all(|topic| may_write(topic).is_ok())) {
        return Guard::Pass;
    }
    let rejected = request.transactions.iter().map(|transaction| {
        let is_own = is_own(transaction);
        results(transaction, |topic, _| is_own.and(may_write(topic)).err().unwrap_or(ErrorCode::OperationNotAttempted))
    });
    Guard::Reject(response.with_results_by_transaction(rejected.collect()))
}

/// Adds partitions to transactions, all of a transaction or none.
pub(crate) async fn handle(context: Context, request: AddPartitionsToTxnRequest) -> AddPartitionsToTxnResponse {
    let mut results = Vec::with_capacity(request.transactions.len());
    for transaction in request.transactions {
        results.push(enlist(&context, transaction).await);
    }
    AddPartitionsToTxnResponse::default().with_results_by_transaction(results)
}

async fn enlist(context: &Context, requested: AddPartitionsToTxnTransaction) -> AddPartitionsToTxnResult {
    let image = context.broker.image();
    let exists = |topic: &str, index: i32| image.topic(topic).is_some_and(|topic| topic.partition(index).is_some());
    let partitions =
        requested.topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| (string(&topic.name), *index)));
    let partitions: Vec<(String, i32)> = partitions.collect();
    let all_exist = partitions.iter().all(|(topic, index)| exists(topic, *index));
    let error =
        if all_exist { add_or_verify(context, &requested, partitions).await } else { ErrorCode::OperationNotAttempted };
    results(
        &requested,
        |topic, index| if exists(&topic.name, index) { error } else { ErrorCode::UnknownTopicOrPartition },
    )
}

/// Builds the results of a transaction from the error of each partition.
fn results(
    requested: &AddPartitionsToTxnTransaction,
    error: impl Fn(&AddPartitionsToTxnTopic, i32) -> ErrorCode,
) -> AddPartitionsToTxnResult {
    let topics = requested.topics.iter().map(|topic| {
        let results = topic.partitions.iter().map(|&index| {
            let result = AddPartitionsToTxnPartitionResult::default().with_partition_index(index);
            result.with_partition_error_code(error(topic, index).code())
        });
        let results = results.collect();
        AddPartitionsToTxnTopicResult::default().with_name(topic.name.clone()).with_results_by_partition(results)
    });
    AddPartitionsToTxnResult::default()
        .with_transactional_id(requested.transactional_id.clone())
        .with_topic_results(topics.collect())
}

async fn add_or_verify(
    context: &Context,
    requested: &AddPartitionsToTxnTransaction,
    partitions: Vec<(String, i32)>,
) -> ErrorCode {
    let producer = Producer { id: requested.producer_id.0, epoch: requested.producer_epoch };
    let (id, only_verifies) = (&requested.transactional_id, requested.verify_only);
    let added = context.broker.transactions.add_partitions(context.client(), id, producer, partitions, only_verifies);
    let error = added.await.err();
    error.map_or(ErrorCode::None, |error| error_for(error, context.version >= FENCED_SINCE))
}
