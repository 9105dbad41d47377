//! EndTxn (key 26), versions 0 to 5: commits or aborts a transaction. The response is sent when the outcome is durable;
//! consumers of committed records see it in a partition once that has its marker.
//!
//! | version | change |
//! |---|---|
//! | 2 | a fenced producer gets PRODUCER_FENCED, no longer INVALID_PRODUCER_EPOCH |
//! | 5 | the producer gets a new epoch with each transaction (KIP-890) |

use std::sync::atomic::Ordering;

use coordinator::Producer;
use model::ErrorCode;
use security::Operation::Write;
use wire::messages::{EndTxnRequest, EndTxnResponse, ProducerId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::producer_errors::error_for;

/// The first version whose clients know PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;

/// The first version that tells the producer its next id and epoch.
const NEW_EPOCH_SINCE: i16 = 5;

pub(crate) fn guard(request: &mut EndTxnRequest, access: &Access) -> Guard<EndTxnResponse> {
    Guard::require(access.transactional_id(Write, &request.transactional_id), |error| {
        EndTxnResponse::default().with_error_code(error.code())
    })
}

/// Ends a transaction.
pub(crate) async fn handle(context: Context, request: EndTxnRequest) -> Result<EndTxnResponse, Close> {
    let (id, commits) = (&request.transactional_id, request.committed);
    let producer = Producer { id: request.producer_id.0, epoch: request.producer_epoch };
    let has_own_epoch = context.version >= NEW_EPOCH_SINCE;
    let response = EndTxnResponse::default();
    let mut ended = context.broker.transactions.end(context.client(), id, producer, commits, has_own_epoch).await?;
    // On a busy machine, Java's producer can send a commit before the transaction's first batch. INVALID_TXN_STATE would be
    // fatal to it. If it must retry, it sends its batches first.
    let is_java = context.peer.stats.software.get().is_some_and(|(name, _)| name == "apache-kafka-java");
    let is_early = is_java && has_own_epoch && commits && ended == Err(ErrorCode::InvalidTxnState);
    let was_early = context.peer.has_committed_early.swap(is_early, Ordering::Relaxed);
    if is_early && !was_early {
        ended = Err(ErrorCode::ConcurrentTransactions);
    }
    Ok(match ended {
        Ok(next) => response.with_producer_id(ProducerId(next.id)).with_producer_epoch(next.epoch),
        Err(error) => {
            let error = error_for(error, context.version >= FENCED_SINCE);
            response.with_error_code(error.code()).with_producer_id(ProducerId(-1)).with_producer_epoch(-1)
        }
    })
}
