//! AddOffsetsToTxn (key 25), versions 0 to 4. Clients before KIP-890 send it before they commit a group's offsets in a
//! transaction.
//!
//! | version | change |
//! |---|---|
//! | 2 | a fenced producer gets PRODUCER_FENCED, no longer INVALID_PRODUCER_EPOCH |

use coordinator::Producer;
use model::ErrorCode;
use security::Operation::{Read, Write};
use wire::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::producer_errors::error_for;

/// The first version whose clients know PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;

pub(crate) fn guard(request: &mut AddOffsetsToTxnRequest, access: &Access) -> Guard<AddOffsetsToTxnResponse> {
    let right = access.transactional_id(Write, &request.transactional_id);
    let right = right.and_then(|()| access.group(Read, &request.group_id));
    Guard::require(right, |error| AddOffsetsToTxnResponse::default().with_error_code(error.code()))
}

/// Adds the partition with the group's offsets to the transaction.
pub(crate) async fn handle(context: Context, request: AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse {
    let producer = Producer { id: request.producer_id.0, epoch: request.producer_epoch };
    let (id, group) = (&request.transactional_id, &request.group_id);
    let added = context.broker.transactions.add_offsets(context.client(), id, producer, group).await;
    let error = added.err().map_or(ErrorCode::None, |error| error_for(error, context.version >= FENCED_SINCE));
    AddOffsetsToTxnResponse::default().with_error_code(error.code())
}
