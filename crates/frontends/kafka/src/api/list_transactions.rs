//! ListTransactions (key 66), versions 0 to 2 (KIP-664).
//!
//! | version | change |
//! |---|---|
//! | 1 | the request can ask for transactions that have been open for some time (KIP-994) |
//! | 2 | the request can ask for ids that match a regular expression (KIP-1152) |

use coordinator::{Transaction, TransactionStatus, compile_pattern};
use model::ErrorCode;
use security::Operation::Describe;
use wire::messages::list_transactions_response::TransactionState;
use wire::messages::{ListTransactionsRequest, ListTransactionsResponse, ProducerId, TransactionalId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

/// States of Kafka's coordinator that no transactional id has here. A filter may name them, and finds nothing.
const ELSEWHERE: [&str; 2] = ["Dead", "PrepareEpochFence"];

pub(crate) fn guard(_: &mut ListTransactionsRequest, access: &Access) -> Guard<ListTransactionsResponse> {
    access.mask(Guard::Pass, |response, access| {
        response.transaction_states.retain(|state| access.transactional_id(Describe, &state.transactional_id).is_ok());
    })
}

/// Lists the transactional ids that this broker coordinates.
pub(crate) async fn handle(context: Context, request: ListTransactionsRequest) -> ListTransactionsResponse {
    let response = ListTransactionsResponse::default();
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let Ok(pattern) = pattern.map(compile_pattern).transpose() else {
        return response.with_error_code(ErrorCode::InvalidRegularExpression.code());
    };
    let is_known =
        |state: &str| TransactionStatus::ALL.iter().any(|status| status.name() == state) || ELSEWHERE.contains(&state);
    let now_ms = context.broker.env.stable_clock.now_ms();
    let is_wanted = |id: &str, transaction: &Transaction| {
        let Transaction { status, producer, started_ms, .. } = transaction;
        let states = &request.state_filters;
        let producers = &request.producer_id_filters;
        (states.is_empty() || states.iter().any(|state| state.as_str() == status.name()))
            && (producers.is_empty() || producers.iter().any(|requested| requested.0 == producer.id))
            // As in Kafka, a finished transaction counts from its start, too, and an id without one since ever.
            && (request.duration_filter < 0 || now_ms - started_ms > request.duration_filter)
            && pattern.as_ref().is_none_or(|pattern| pattern.is_match(id.as_bytes()))
    };
    let mut states = Vec::new();
    for partition in context.broker.transactions.led_transactional_ids() {
        let Some(ids) = partition.transactional_ids() else { continue };
        states.extend(ids.all_ids().filter(|(id, transaction)| is_wanted(id, transaction)).map(|(id, transaction)| {
            TransactionState::default()
                .with_transactional_id(TransactionalId(text(id)))
                .with_producer_id(ProducerId(transaction.producer.id))
                .with_transaction_state(text(transaction.status.name()))
        }));
    }
    let unknown = request.state_filters.iter().filter(|state| !is_known(state)).cloned().collect();
    response.with_unknown_state_filters(unknown).with_transaction_states(states)
}
