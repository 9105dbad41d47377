//! DescribeTransactions (key 65), version 0 (KIP-664).

use coordinator::Transaction;
use model::ErrorCode;
use security::Operation::Describe;
use wire::messages::describe_transactions_response::{TopicData, TransactionState};
use wire::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse, ProducerId};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(_: &mut DescribeTransactionsRequest, access: &Access) -> Guard<DescribeTransactionsResponse> {
    access.mask(Guard::Pass, |response, access| {
        for state in &mut response.transaction_states {
            let id = state.transactional_id.clone();
            match access.transactional_id(Describe, &id) {
                Ok(()) => state.topics.retain(|topic| access.sees_topic(&topic.topic)),
                Err(error) => {
                    access.log_rejection();
                    *state = rejected(error).with_transactional_id(id);
                }
            }
        }
    })
}

/// Describes the transactional ids that this broker coordinates.
pub(crate) async fn handle(context: Context, request: DescribeTransactionsRequest) -> DescribeTransactionsResponse {
    let states = request.transactional_ids.into_iter().map(|id| {
        let found = context.broker.transactions.transaction(&id);
        let state = match found.and_then(|found| found.ok_or(ErrorCode::TransactionalIdNotFound)) {
            Ok(transaction) => state(transaction),
            Err(error) => rejected(error),
        };
        state.with_transactional_id(id)
    });
    DescribeTransactionsResponse::default().with_transaction_states(states.collect())
}

fn rejected(error: ErrorCode) -> TransactionState {
    TransactionState::default().with_error_code(error.code())
}

fn state(transaction: Transaction) -> TransactionState {
    let topics = transaction.partitions.into_iter().map(|(topic, partitions)| {
        let topic = wire::messages::TopicName(text(topic));
        TopicData::default().with_topic(topic).with_partitions(partitions.into_iter().collect())
    });
    TransactionState::default()
        .with_transaction_state(text(transaction.status.name()))
        .with_transaction_timeout_ms(transaction.timeout_ms)
        .with_transaction_start_time_ms(transaction.started_ms)
        .with_producer_id(ProducerId(transaction.producer.id))
        .with_producer_epoch(transaction.producer.epoch)
        .with_topics(topics.collect())
}
