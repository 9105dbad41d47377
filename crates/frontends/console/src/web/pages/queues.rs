//! The list of all queues, and the tabs that lead from it to AMQP's other objects.

use std::sync::Arc;

use admin::{ConnectedWorkers, Queue, QueueStatus};
use axum::Extension;
use axum::extract::Query;
use client::Client;
use futures::future::join_all;
use http_common::{HttpResult, RequestContext};
use maud::{Html, html};
use serde::Serialize;

use super::queue_figures::Figures;
use crate::web::History;
use crate::web::format::{count, live, number, or_dash, rate, span};
use crate::web::health::cluster::missing_coordinators;
use crate::web::layout::{notice, scope};
use crate::web::listed::Listed;
use crate::web::respond::Respond;

/// The URL and the label of each tab.
const TABS: [(&str, &str); 6] = [
    ("/queues", "Queues"),
    ("/amqp/exchanges", "Exchanges"),
    ("/amqp/bindings", "Bindings"),
    ("/amqp/policies", "Policies"),
    ("/amqp/connections", "Connections"),
    ("/amqp/consumers", "Consumers"),
];

/// The heading and the JSON key of each column with a number.
const FIGURES: [(&str, &str); 8] = [
    ("Workers", "connected_workers"),
    ("Ready", "ready"),
    ("In flight", "in_work"),
    ("Delayed", "delayed"),
    ("Oldest", "oldest_ms"),
    ("Dead letters", "dead_letters"),
    ("New/s", "written_per_second"),
    ("Finished/s", "finished_per_second"),
];

#[derive(Serialize)]
struct Queues {
    count: usize,
    queues: Vec<Row>,
    missing: Option<String>,
}

#[derive(Serialize)]
struct Row {
    queue: String,
    #[serde(flatten)]
    figures: Figures,
    dead_letters: Option<i64>,
}

pub(crate) async fn show(
    context: RequestContext,
    Extension(history): Extension<Arc<History>>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let client = &context.client;
    let (mut all, error) = Queue::list(client).await?;
    all.retain(|queue| listed.matches(queue.name()));
    // Temporary queues come last, because there may be one for each connection.
    all.sort_by(|one, other| (one.is_temporary(), one.name()).cmp(&(other.is_temporary(), other.name())));
    let missing_amqp = error.map(|err| format!("AMQP queues are missing from this list: {err}"));
    let queues = Queues {
        count: all.len(),
        queues: listed.arrange(rows(client, &history, listed.needed(&all)?).await)?,
        missing: missing_coordinators(client, "__consumer_offsets").await.or(missing_amqp),
    };
    context.show("Queues", &queues, |queues| html! { (view(queues, &listed)) (scope(&context)) })
}

async fn rows(client: &Client, history: &History, queues: &[Queue]) -> Vec<Row> {
    let statuses = join_all(queues.iter().map(|queue| queue.status(client))).await;
    let statuses: Vec<QueueStatus> = statuses.into_iter().map(Result::unwrap_or_default).collect();
    // AMQP queues count their own consumers.
    let connected = if queues.iter().any(|queue| matches!(queue, Queue::Share(_))) {
        ConnectedWorkers::fetch(client, &statuses).await
    } else {
        ConnectedWorkers::default()
    };
    join_all(queues.iter().zip(&statuses).map(|(queue, status)| row(client, history, queue, status, &connected))).await
}

async fn row(
    client: &Client,
    history: &History,
    queue: &Queue,
    status: &QueueStatus,
    connected: &ConnectedWorkers,
) -> Row {
    let figures = Figures::of(client, history, queue, status, connected).await;
    Row { queue: queue.name().to_owned(), figures, dead_letters: status.dead_letters }
}

/// Returns the heading and the tabs. `current` is the URL of the selected tab.
pub(super) fn heading(current: &str) -> Html {
    html! {
        header { h1 { "Queues" } a.button href="/new/queue" { "New queue" } }
        nav.tabs aria-label="Queues" { @for (url, label) in TABS {
            a href=(url) aria-current=[(url == current).then_some("page")] { (label) }
        } }
    }
}

fn view(queues: &Queues, listed: &Listed) -> Html {
    let has_vhosts = queues.queues.iter().any(|row| row.figures.vhost.as_ref().is_some_and(|vhost| vhost != "/"));
    html! {
        (heading("/queues"))
        p.none { "A queue delivers each message of a topic to one worker, and waits for its acknowledgement." }
        (listed.form("a queue"))
        (live("queues", 3, &html! {
            @if let Some(missing) = &queues.missing { (notice(missing)) }
            @if queues.count == 0 {
                p.none hidden[queues.missing.is_some()] { @if listed.find.is_empty() { "There are no queues yet." } @else { "No queue matches this filter." } }
            } @else {
                table {
                    thead { tr {
                        (listed.text("Queue", "queue")) @if has_vhosts { (listed.text("Virtual host", "vhost")) }
                        (listed.text("Topic", "topics"))
                        @for (label, key) in FIGURES { (listed.number(label, key)) }
                        th {}
                    } }
                    tbody { @for row in &queues.queues { (view_row(row, has_vhosts)) } }
                }
            }
            (listed.pages(queues.count))
            p.none { (count(queues.count, "queue")) "." }
        }))
    }
}

fn view_row(Row { queue, figures: it, dead_letters }: &Row, has_vhosts: bool) -> Html {
    html! { tr {
        td { a href=(it.url) { (queue) } }
        @if has_vhosts { td { (it.vhost.as_deref().unwrap_or("/")) } }
        td { @if it.vhost.is_some() && it.topics.is_empty() { span.none { "temporary" } } @else { (it.topics.join(", ")) } }
        td.number { (or_dash(it.connected_workers.map(u64::cast_signed), number)) }
        td.number { (or_dash(it.counts.ready.or(it.counts.left), number)) }
        td.number { (or_dash(it.counts.in_work, number)) }
        td.number { (or_dash(it.counts.delayed, number)) }
        td.number { (or_dash(it.oldest_ms, span)) }
        td.number.wrong[*dead_letters > Some(0)] { (or_dash(*dead_letters, number)) }
        td.number { (or_dash(it.written_per_second, rate)) }
        td.number { (or_dash(it.finished_per_second, rate)) }
        td { @if let Some(peek) = &it.peek { a href=(peek) { "Peek" } } }
    } }
}
