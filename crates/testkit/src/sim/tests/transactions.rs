//! Brokers that break a promise about transactions, as clients see them. The checks must find it.

use bytes::Bytes;
use model::ErrorCode;
use wire::messages::{EndTxnRequest, FetchRequest, ProduceRequest};
use wire::{ApiKey, RequestHeader};

use super::intercepted::{answer, is_chosen, produce_response, replace};
use super::{assert_found_among_all, interceptor};
use crate::history::Check;
use crate::sim::fault::Fault;
use crate::sim::promises::Rule;
use crate::sim::tampering::Interception;

/// Ends transactions in the other way than their producers request.
fn reversed(commits: bool) -> impl Fn(&RequestHeader, Bytes) -> Interception + Send + Sync + 'static {
    move |header, body| {
        if header.api != ApiKey::EndTxn {
            return Interception::Pass;
        }
        let request: EndTxnRequest = wire::decode(header.version, body).unwrap();
        if request.committed == commits {
            replace(header, &request.with_committed(!commits))
        } else {
            Interception::Pass
        }
    }
}

#[test]
fn an_aborted_transaction_that_is_committed_is_noticed() {
    assert_found_among_all(
        interceptor(reversed(false), &[Fault::CutConnections]),
        &[Rule::History(Check::AbortedRead)],
    );
}

#[test]
fn a_committed_transaction_that_is_aborted_is_noticed() {
    assert_found_among_all(
        interceptor(reversed(true), &[Fault::CutConnections]),
        &[Rule::History(Check::LostTransaction)],
    );
}

#[test]
fn a_broker_that_shows_open_transactions_is_noticed() {
    let shows_all = |header: &RequestHeader, body: Bytes| match header.api {
        ApiKey::Fetch => {
            let request: FetchRequest = wire::decode(header.version, body).unwrap();
            replace(header, &request.with_isolation_level(0))
        }
        _ => Interception::Pass,
    };
    assert_found_among_all(interceptor(shows_all, &[Fault::CutConnections]), &[Rule::History(Check::PrecommittedRead)]);
}

#[test]
fn a_transaction_that_lacks_an_acknowledged_batch_is_noticed() {
    let drops = |header: &RequestHeader, body: Bytes| {
        if !is_chosen(header, ApiKey::Produce) {
            return Interception::Pass;
        }
        let request: ProduceRequest = wire::decode(header.version, body).unwrap();
        match request.transactional_id {
            Some(_) => answer(header, produce_response(request, ErrorCode::None, 0)),
            None => Interception::Pass,
        }
    };
    assert_found_among_all(interceptor(drops, &[Fault::CutConnections]), &[Rule::History(Check::TornTransaction)]);
}
