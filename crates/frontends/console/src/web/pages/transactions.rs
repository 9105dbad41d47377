//! The list of open transactions, and aborting one manually.

use client::Transaction;
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde::{Deserialize, Serialize};

use crate::web::form::Change;
use crate::web::format::{live, now_ms, or_dash, span};
use crate::web::health::cluster::missing_coordinators;
use crate::web::layout::{notice, scope, token};
use crate::web::respond::Respond;
use crate::web::urls::part;

/// The maximum number of partitions that are named for each transaction.
const PARTITIONS: usize = 8;

#[derive(Serialize)]
struct Open {
    transactional_id: String,
    state: String,
    producer_id: i64,
    coordinator: i32,
    started_ms: Option<i64>,
    age_ms: Option<i64>,
    timeout_ms: i32,
    partitions: Vec<(String, i32)>,
}

pub(crate) async fn show(context: RequestContext) -> HttpResult {
    let now = now_ms();
    let open = |it: Transaction| Open {
        transactional_id: it.id,
        state: it.state,
        producer_id: it.producer_id,
        coordinator: it.coordinator.0,
        started_ms: it.started_ms,
        age_ms: it.started_ms.map(|ms| (now - ms).max(0)),
        timeout_ms: it.timeout_ms,
        partitions: it.partitions,
    };
    let (all, error) = context.client.known_transactions().await?;
    let missing = missing_coordinators(&context.client, "__transaction_state").await;
    let missing = missing.or(error.map(|error| format!("this list may be incomplete: {error}")));
    let all: Vec<Open> = all.into_iter().map(open).collect();
    context.show("Transactions", &all, |all| view(&context, all, missing))
}

fn view(context: &RequestContext, all: &[Open], missing: Option<String>) -> Html {
    html! {
        h1 { "Open transactions" }
        p.none { "An open transaction blocks read_committed consumers at its first record. Transactions usually end \
                  within a second." }
        (scope(context))
        (live("transactions", 3, &html! {
            @if let Some(missing) = &missing { (notice(missing)) }
            @if all.is_empty() { @if missing.is_none() { p { "No transaction is open." } } } @else {
                table {
                    thead { tr { th { "Transactional id" } th.number { "Open for" } th.number { "Times out after" } th { "Blocks" } th {} } }
                    tbody { @for it in all { tr {
                        td title={ "producer " (it.producer_id) ", coordinated by broker " (it.coordinator) } { (it.transactional_id) @if it.state != "Ongoing" { " " span.state.notice title=(it.state) { "ends" } } }
                        td.number { (or_dash(it.age_ms, span)) }
                        td.number { (span(i64::from(it.timeout_ms))) }
                        td {
                            @for (index, (topic, partition)) in it.partitions.iter().take(PARTITIONS).enumerate() {
                                @if index > 0 { ", " } a href={ "/topics/" (part(topic)) "?partition=" (partition) } { (topic) "-" (partition) }
                            }
                            @if it.partitions.len() > PARTITIONS { " and " (it.partitions.len() - PARTITIONS) " more" }
                        }
                        td { details { summary { "Abort…" } form method="post" action="/transactions/abort" {
                            (token(context))
                            input type="hidden" name="id" value=(it.transactional_id);
                            @if let Some(ms) = it.started_ms { input type="hidden" name="started_ms" value=(ms); }
                            p { "Its records will never be read as committed. Its producer is fenced, and must restart." }
                            button.danger { "Abort the transaction" }
                        } } }
                    } } }
                }
            }
        }))
    }
}

#[derive(Deserialize)]
pub(crate) struct Id {
    id: String,
    /// The start of the transaction that the user has seen. The producer may have begun another one since.
    started_ms: Option<i64>,
}

pub(crate) async fn abort(Change(context, Id { id, started_ms }): Change<Id>) -> HttpResult {
    let open = context.client.open_transactions().await?;
    let one = open.into_iter().find(|it| it.id == id && (started_ms.is_none() || it.started_ms == started_ms));
    let one = one.ok_or_else(|| Failure::Missing(format!("this transaction of {id} has already ended")))?;
    context.client.abort_transaction(&one).await?;
    context.done("/transactions")
}
