//! TxnOffsetCommit (key 28), versions 0 to 6: commits a group's offsets in a transaction. They count when the
//! transaction is committed.
//!
//! | version | change |
//! |---|---|
//! | 2 | a committed offset may have the leader epoch of the record before it (KIP-320) |
//! | 3 | the request has the member's id and generation, which are checked (KIP-447) |
//! | 5 | the client need not send AddOffsetsToTxn before (KIP-890) |
//! | 6 | topics have ids in place of names; unknown groups and old member epochs have their own errors (KIP-1319) |

use backup_sync::Confirmed;
use coordinator::{InTransaction, Producer};
use model::ErrorCode;
use security::Operation::{Read, Write};
use wire::messages::{OffsetCommitRequest, TxnOffsetCommitRequest, TxnOffsetCommitResponse};

use crate::api::offset_commit::{CommitOptions, commit, reject_all, remove_topics};
use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;

/// The first version with which the group's coordinator adds its partition to the transaction.
const ADDS_SINCE: i16 = 5;

/// The first version with topic ids, which also tells an unknown group from a fenced member.
const BY_ID_SINCE: i16 = 6;

pub(crate) fn guard(request: &mut TxnOffsetCommitRequest, access: &Access) -> Guard<TxnOffsetCommitResponse> {
    let right = access.transactional_id(Write, &request.transactional_id);
    match right.and_then(|()| access.group(Read, &request.group_id)) {
        Ok(()) => remove_topics(access, &mut request.topics, |response| &mut response.topics),
        Err(error) => Guard::Reject(TxnOffsetCommitResponse {
            topics: reject_all(&request.topics, error),
            ..TxnOffsetCommitResponse::default()
        }),
    }
}

/// Commits offsets as part of a transaction.
pub(crate) async fn handle(
    context: Context,
    request: TxnOffsetCommitRequest,
) -> Result<TxnOffsetCommitResponse, Close> {
    let enlisted = enlist(&context, &request).await?;
    let offsets = OffsetCommitRequest::default()
        .with_group_id(request.group_id)
        .with_generation_id_or_member_epoch(request.generation_id)
        .with_member_id(request.member_id)
        .with_group_instance_id(request.group_instance_id)
        .with_topics(request.topics);
    let topics = match enlisted {
        Ok(transaction) => {
            let options = CommitOptions {
                by_id: context.version >= BY_ID_SINCE,
                knows_group_id_not_found: true,
                retention_ms: None,
                transaction: Some(transaction),
            };
            commit(&context, offsets, options).await?.topics
        }
        Err(error) => reject_all(&offsets.topics, error),
    };
    let mut response = TxnOffsetCommitResponse { throttle_time_ms: 0, topics };
    if context.version < BY_ID_SINCE {
        for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.error_code = before_kip_848(ErrorCode::from_code(partition.error_code)).code();
        }
    }
    Ok(response)
}

async fn enlist(context: &Context, request: &TxnOffsetCommitRequest) -> Confirmed<Result<InTransaction, ErrorCode>> {
    let (id, group, adds) = (&request.transactional_id, &request.group_id, context.version >= ADDS_SINCE);
    let producer = Producer { id: request.producer_id.0, epoch: request.producer_epoch };
    let found = context.broker.transactions.transaction_for_offsets(context.client(), id, producer, group, adds);
    Ok(found.await?.map_err(|error| match error {
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if !adds => ErrorCode::InvalidTxnState,
        ErrorCode::ConcurrentTransactions if !adds => ErrorCode::CoordinatorLoadInProgress,
        error => error,
    }))
}

/// Converts the errors that came with KIP-848 to the one error that older clients know.
fn before_kip_848(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::GroupIdNotFound | ErrorCode::StaleMemberEpoch => ErrorCode::IllegalGeneration,
        other => other,
    }
}
