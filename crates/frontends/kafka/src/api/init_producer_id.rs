//! InitProducerId (key 22), versions 0 to 5: gives a producer its id and epoch, for idempotence (KIP-98). With a
//! transactional id, the producer before it is fenced, and its open transaction is aborted.
//!
//! | version | change |
//! |---|---|
//! | 3 | a producer may ask for a new epoch after an error (KIP-360) |
//! | 4 | a fenced producer gets PRODUCER_FENCED, no longer INVALID_PRODUCER_EPOCH |

use coordinator::Producer;
use coordinator::transaction::{init, needs_producer_id};
use model::ErrorCode;
use security::Operation::{IdempotentWrite, Write};
use wire::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::producer_errors::error_for;
use crate::request::text::string;

/// The first version whose clients know PRODUCER_FENCED.
const FENCED_SINCE: i16 = 4;

/// A producer without a transactional id needs the right to write to any topic.
pub(crate) fn guard(request: &mut InitProducerIdRequest, access: &Access) -> Guard<InitProducerIdResponse> {
    let right = match &request.transactional_id {
        Some(id) => access.transactional_id(Write, id),
        None => {
            access.cluster(IdempotentWrite).or_else(|error| if access.any_topic(Write) { Ok(()) } else { Err(error) })
        }
    };
    Guard::require(right, rejected)
}

/// Returns the producer's id and epoch. A producer without a transactional id always gets a new id.
pub(crate) async fn handle(context: Context, request: InitProducerIdRequest) -> InitProducerIdResponse {
    let expected = Producer { id: request.producer_id.0, epoch: request.producer_epoch };
    let initialized = match &request.transactional_id {
        // A producer that keeps its id must send its epoch, too.
        _ if (expected.id == -1) != (expected.epoch == -1) => Err(ErrorCode::InvalidRequest),
        Some(id) => {
            let expected = Some(expected).filter(|expected| expected.id != -1);
            transactional(&context, string(id), request.transaction_timeout_ms, expected).await
        }
        None => new_producer_id(&context).await.map(|id| Producer { id, epoch: 0 }),
    };
    if initialized.is_err() && context.broker.is_stale(&context.broker.image()) {
        context.peer.redirects.add_stale_response(); // producers retry on the same connection
    }
    match initialized {
        Ok(Producer { id, epoch }) => {
            InitProducerIdResponse::default().with_producer_id(ProducerId(id)).with_producer_epoch(epoch)
        }
        Err(error) => rejected(error_for(error, context.version >= FENCED_SINCE)),
    }
}

/// Allocates a producer id. A broker that is cut off does not wait for the controller, so that the producer soon asks
/// another broker. The error is Kafka's for a broker that has run out of ids.
async fn new_producer_id(context: &Context) -> Result<i64, ErrorCode> {
    tokio::select! {
        biased;
        id = context.broker.transactions.new_producer_id() => id,
        () = context.broker.until_stale() => Err(ErrorCode::CoordinatorLoadInProgress),
    }
}

fn rejected(error: ErrorCode) -> InitProducerIdResponse {
    let rejected = InitProducerIdResponse::default().with_error_code(error.code());
    rejected.with_producer_id(ProducerId(-1)).with_producer_epoch(-1)
}

async fn transactional(
    context: &Context,
    id: String,
    timeout_ms: i32,
    mut expected: Option<Producer>,
) -> Result<Producer, ErrorCode> {
    let broker = &context.broker;
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    if !(1..=broker.config().transaction_max_timeout_ms()).contains(&timeout_ms) {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    loop {
        let new_id = if needs_producer_id(broker.transactions.transaction(&id)?.as_ref()) {
            Some(new_producer_id(context).await?)
        } else {
            None
        };
        let state = broker.transactions.change_transaction(&id, move |current, now_ms| {
            // Another producer may have been here since, and have used up the epochs.
            let new_id = if needs_producer_id(current) { new_id.ok_or(ErrorCode::ConcurrentTransactions)? } else { -1 };
            init(current, expected, timeout_ms, new_id, now_ms).map(Some)
        });
        let state = state.await?;
        if !state.status.is_prepared() {
            return Ok(state.producer);
        }
        // The open transaction is being aborted. The next try waits until that is done.
        expected = expected.map(|_| state.producer);
    }
}
