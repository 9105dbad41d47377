//! EndTxn (key 26), versions 0 to 5: commits or aborts a transaction. The response is sent when the outcome is durable;
//! consumers of committed records see it in a partition once that has its marker.
//!
//! | version | change |
//! |---|---|
//! | 2 | a fenced producer gets PRODUCER_FENCED, no longer INVALID_PRODUCER_EPOCH |
//! | 5 | the producer gets a new epoch with each transaction (KIP-890) |

use coordinator::Producer;
use coordinator::transaction::{EPOCH_PER_TRANSACTION, end, needs_producer_id};
use model::ErrorCode;
use security::Operation::Write;
use wire::messages::{EndTxnRequest, EndTxnResponse, ProducerId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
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
pub(crate) async fn handle(context: Context, request: EndTxnRequest) -> EndTxnResponse {
    let response = EndTxnResponse::default();
    match end_transaction(&context, &request).await {
        Ok(next) => response.with_producer_id(ProducerId(next.id)).with_producer_epoch(next.epoch),
        Err(error) => {
            let error = error_for(error, context.version >= FENCED_SINCE);
            response.with_error_code(error.code()).with_producer_id(ProducerId(-1)).with_producer_epoch(-1)
        }
    }
}

/// Returns the id and epoch with which the producer continues.
async fn end_transaction(context: &Context, request: &EndTxnRequest) -> Result<Producer, ErrorCode> {
    let broker = &context.broker;
    let (id, commits) = (&*request.transactional_id, request.committed);
    let producer = Producer { id: request.producer_id.0, epoch: request.producer_epoch };
    // The `transaction.version` by whose rules the client works.
    let client_version = if context.version >= NEW_EPOCH_SINCE { EPOCH_PER_TRANSACTION } else { 0 };
    // Each transaction has its own epoch. When those of a producer id are used up, the producer continues with a new id.
    let needs_id =
        client_version >= EPOCH_PER_TRANSACTION && needs_producer_id(broker.transactions.transaction(id)?.as_ref());
    let new_id = if needs_id { broker.transactions.new_producer_id().await? } else { -1 };
    let ended = broker
        .transactions
        .change_transaction(id, move |current, now_ms| end(current, producer, commits, client_version, new_id, now_ms));
    let state = ended.await?;
    // The partitions may still have to be told, but the producer need not wait for that: its next id and epoch are
    // certain already.
    Ok(if state.status.is_prepared() { state.completed(state.updated_ms).producer } else { state.producer })
}
