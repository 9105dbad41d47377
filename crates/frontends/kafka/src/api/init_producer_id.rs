//! InitProducerId (key 22), versions 0 to 5: gives a producer its id and epoch, for idempotence (KIP-98). With a
//! transactional id, the producer before it is fenced, and its open transaction is aborted.
//!
//! | version | change |
//! |---|---|
//! | 3 | a producer may ask for a new epoch after an error (KIP-360) |
//! | 4 | a fenced producer gets PRODUCER_FENCED, no longer INVALID_PRODUCER_EPOCH |

use coordinator::Producer;
use model::ErrorCode;
use security::Operation::{IdempotentWrite, Write};
use wire::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::error::Close;
use crate::request::producer_errors::error_for;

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
pub(crate) async fn handle(context: Context, request: InitProducerIdRequest) -> Result<InitProducerIdResponse, Close> {
    let transactions = &context.broker.transactions;
    let expected = Producer { id: request.producer_id.0, epoch: request.producer_epoch };
    let initialized = match &request.transactional_id {
        // A producer that keeps its id must send its epoch, too.
        _ if (expected.id == -1) != (expected.epoch == -1) => Err(ErrorCode::InvalidRequest),
        Some(id) => {
            let expected = Some(expected).filter(|expected| expected.id != -1);
            transactions.init_transactional(context.client(), id, request.transaction_timeout_ms, expected).await?
        }
        None => transactions.init_idempotent(context.client()).await?,
    };
    if initialized.is_err() && context.broker.is_stale(&context.broker.image()) {
        context.peer.redirects.add_stale_response(); // producers retry on the same connection
    }
    Ok(match initialized {
        Ok(Producer { id, epoch }) => {
            InitProducerIdResponse::default().with_producer_id(ProducerId(id)).with_producer_epoch(epoch)
        }
        Err(error) => rejected(error_for(error, context.version >= FENCED_SINCE)),
    })
}

fn rejected(error: ErrorCode) -> InitProducerIdResponse {
    let rejected = InitProducerIdResponse::default().with_error_code(error.code());
    rejected.with_producer_id(ProducerId(-1)).with_producer_epoch(-1)
}
