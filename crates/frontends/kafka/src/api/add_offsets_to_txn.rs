//! AddOffsetsToTxn (key 25), versions 0 to 4. Clients before KIP-890 send it before they commit a group's offsets in a
//! transaction.
//!
//! | version | change |
//! |---|---|
//! | 2 | a fenced producer gets PRODUCER_FENCED, no longer INVALID_PRODUCER_EPOCH |

use coordinator::Producer;
use coordinator::transaction::add;
use model::{ErrorCode, TopicName};
use security::Operation::{Read, Write};
use wire::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::producer_errors::error_for;

/// The first version whose clients know PRODUCER_FENCED.
const FENCED_SINCE: i16 = 2;

/// The `transaction.version` of clients that send this request.
const CLIENT_VERSION: i16 = 0;

pub(crate) fn guard(request: &mut AddOffsetsToTxnRequest, access: &Access) -> Guard<AddOffsetsToTxnResponse> {
    let right = access.transactional_id(Write, &request.transactional_id);
    let right = right.and_then(|()| access.group(Read, &request.group_id));
    Guard::require(right, |error| AddOffsetsToTxnResponse::default().with_error_code(error.code()))
}

/// Adds the partition with the group's offsets to the transaction.
pub(crate) async fn handle(context: Context, request: AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse {
    let producer = Producer { id: request.producer_id.0, epoch: request.producer_epoch };
    // The producer may come before any member of the group, which would create the topic.
    context.broker.ensure_internal(TopicName::CONSUMER_OFFSETS).await;
    let added = match context.broker.transactions.offsets_partition(&request.group_id) {
        Ok(partition) => {
            let added =
                context.broker.transactions.change_transaction(&request.transactional_id, move |current, now_ms| {
                    add(current, producer, &[partition], CLIENT_VERSION, now_ms)
                });
            added.await.map(drop)
        }
        Err(error) => Err(error),
    };
    let error = added.err().map_or(ErrorCode::None, |error| error_for(error, context.version >= FENCED_SINCE));
    AddOffsetsToTxnResponse::default().with_error_code(error.code())
}
