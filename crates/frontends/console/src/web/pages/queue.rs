//! A queue of any kind: its messages by their state, its workers and its dead letters.

use std::sync::Arc;

use admin::{ATTEMPTS_SETTING, ConnectedWorkers, Listing, MessageCounts, Queue, QueueStatus, Worker};
use axum::Extension;
use axum::extract::Path;
use client::{Resource, SharePartition};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde::Serialize;
use serde_json::Value;

use super::dead_letters::{self, DeadLetters};
use super::queue_actions::{self, QueuePath, find};
use super::queue_figures::{Figures, peek_url};
use super::{amqp, new_queue};
use crate::web::History;
use crate::web::format::{count, live, now_ms, number, or_dash, rate, span};
use crate::web::health::queues::problem;
use crate::web::layout::{notice, sentence};
use crate::web::respond::Respond;
use crate::web::urls::{part, record_url};

/// The maximum number of workers, and of entries of records in flight, on the page.
const MAX_ROWS: usize = 100;

#[derive(Serialize)]
struct Page {
    #[serde(flatten)]
    figures: Figures,
    #[serde(flatten)]
    details: Details,
    dead_letter_count: Option<i64>,
    partitions: Vec<Partition>,
    /// The workers of all protocols.
    connected: Vec<Worker>,
    /// The AMQP consumers among them, as in the management API.
    consumers: Vec<Value>,
    /// The records that are in flight at workers, ordered by the expiry of their locks.
    locked: Vec<Locked>,
}

/// The data that depends on the kind of queue.
#[derive(Default, Serialize)]
struct Details {
    /// The name of a share group, or an AMQP queue as in the management API.
    queue: Value,
    problem: Option<String>,
    attempts: Option<String>,
    /// The content of the dead-letter topic.
    dead_letters: Option<DeadLetters>,
    bindings: Vec<Value>,
    /// A message if the dead letters of a share group, or the consumers of an AMQP queue, can't be read.
    missing: Option<String>,
}

#[derive(Serialize)]
struct Partition {
    topic: String,
    partition: i32,
    #[serde(flatten)]
    counts: MessageCounts,
    peek: String,
}

/// A range of consecutive records that one worker has locked.
#[derive(Serialize)]
struct Locked {
    topic: String,
    partition: i32,
    first_offset: i64,
    last_offset: i64,
    attempt: i16,
    until_ms: i64,
    client_id: String,
    host: String,
    member: String,
}

pub(crate) async fn show(
    context: RequestContext,
    Extension(history): Extension<Arc<History>>,
    path: Path<QueuePath>,
) -> HttpResult {
    let client = &context.client;
    let queue = find(&context, path).await?;
    let status = match queue.status(client).await {
        // This URL is also an alias of the form for a new queue.
        Err(_) if queue.name() == "new" => return new_queue::form(context).await,
        status => status?,
    };
    let connected = ConnectedWorkers::fetch(client, [&status]).await;
    let (figures, details) = tokio::join!(
        Figures::of(client, &history, &queue, &status, &connected),
        details(&context, &queue, &status, &connected)
    );
    let partition = |it: &SharePartition| Partition {
        topic: it.topic.clone(),
        partition: it.partition,
        counts: MessageCounts::of(std::slice::from_ref(it)),
        peek: peek_url(it),
    };
    let page = Page {
        figures,
        details: details?,
        dead_letter_count: status.dead_letters,
        partitions: status.partitions.iter().map(partition).collect(),
        connected: connected.of(&queue, &status),
        consumers: connected.consumers_of(&queue).cloned().collect(),
        locked: locked(&status.partitions),
    };
    context.show(queue.name(), &page, |page| view(&context, &queue, page))
}

async fn details(
    context: &RequestContext,
    queue: &Queue,
    status: &QueueStatus,
    connected: &ConnectedWorkers,
) -> Result<Details, Failure> {
    let client = &context.client;
    match queue {
        Queue::Share(name) => {
            let group = Resource::Group(name.clone());
            let (attempts, letters) =
                tokio::join!(client.setting(&group, ATTEMPTS_SETTING), dead_letters::read(context, name));
            Ok(Details {
                queue: name.as_str().into(),
                problem: problem(client, name, &status.partitions).await?,
                attempts: attempts.ok().flatten().and_then(|setting| setting.value),
                missing: letters.as_ref().err().map(|it| format!("the dead letters can't be shown: {}", it.message())),
                dead_letters: letters.ok().flatten(),
                ..Details::default()
            })
        }
        Queue::Amqp(queue) => Ok(Details {
            queue: queue.details.clone(),
            problem: queue.problem(),
            bindings: queue.bindings(client).await?,
            missing: connected.error.as_ref().map(ToString::to_string),
            ..Details::default()
        }),
    }
}

fn locked(partitions: &[SharePartition]) -> Vec<Locked> {
    let all = partitions.iter().flat_map(|partition| partition.locks.iter().map(move |lock| (partition, lock)));
    let mut all: Vec<Locked> = all
        .map(|(partition, lock)| Locked {
            topic: partition.topic.clone(),
            partition: partition.partition,
            first_offset: lock.first,
            last_offset: lock.last,
            attempt: lock.attempt,
            until_ms: lock.until_ms,
            client_id: lock.client_id.to_string(),
            host: lock.host.to_string(),
            member: lock.member.to_string(),
        })
        .collect();
    all.sort_by_key(|lock| lock.until_ms);
    all.truncate(MAX_ROWS);
    all
}

fn view(context: &RequestContext, queue: &Queue, page: &Page) -> Html {
    let Page { figures, details, .. } = page;
    html! {
        header { h1 { (queue.name()) } }
        (live("queue", 3, &html! {
            @if let Some(problem) = &details.problem { div.problem.wrong { p { (sentence(problem)) } } }
            @if let Some(missing) = &details.missing { (notice(missing)) }
            (numbers(figures, page.dead_letter_count))
            p.none {
                @if let Some(vhost) = queue.vhost() { "An AMQP queue in the virtual host " (vhost) ". " }
                @if queue.is_temporary() { "It is temporary: its messages are in no topic, so they can't be browsed or replayed. " }
                @if let Some(workers) = figures.workers { "For up to " (count(workers, "worker")) ". " }
                @if let Some(attempts) = &details.attempts { "A message is delivered up to " (attempts) " times." }
            }
            @if let Queue::Amqp(queue) = queue { p { (amqp::cell(&queue.details["arguments"])) } }
            div.actions {
                @if let Some(peek) = &figures.peek { a.button href=(peek) { "Peek" } }
                @for topic in &figures.topics { a href={ "/topics/" (part(topic)) } { "All messages of " (topic) } }
            }
            @if page.partitions.len() > 1 { (partitions(&page.partitions)) }
            (workers(&page.connected))
            (in_flight(&page.locked))
            @if let Some(dead) = &details.dead_letters { (dead_letters::view(context, &figures.url, dead)) }
            @if let Queue::Amqp(queue) = queue { (dead_letters::view_amqp(queue, &figures.url, page.dead_letter_count)) }
            @if !details.bindings.is_empty() { h2 { "Bindings" } (amqp::table(&Listing::BINDINGS, &details.bindings, None)) }
        }))
        (queue_actions::view(context, queue))
    }
}

fn numbers(it: &Figures, dead_letters: Option<i64>) -> Html {
    html! {
        dl.numbers {
            @match it.counts.ready {
                Some(ready) => div { dt { "Ready" } dd { (number(ready)) } }
                None => div { dt { "Unacknowledged" } dd { (or_dash(it.counts.left, number)) } }
            }
            div { dt { "In flight" } dd { (or_dash(it.counts.in_work, number)) } }
            div { dt { "Delayed" } dd { (or_dash(it.counts.delayed, number)) } }
            div { dt { "Dead letters" } dd { (or_dash(dead_letters, number)) } }
            div { dt { "Oldest message" } dd { (or_dash(it.oldest_ms, span)) } }
            div { dt { "Workers" } dd { (or_dash(it.connected_workers.map(u64::cast_signed), number)) } }
            div { dt { "New/s" } dd { (or_dash(it.written_per_second, rate)) } }
            div { dt { "Finished/s" } dd { (or_dash(it.finished_per_second, rate)) } }
        }
        @if let Some(failed @ 1..) = it.counts.failed { p { "Dead letters that wait for their destination: " (number(failed)) } }
    }
}

fn partitions(partitions: &[Partition]) -> Html {
    html! {
        table {
            thead { tr { th { "Topic" } th.number { "Partition" } th.number { "Ready" } th.number { "In flight" } th.number { "Delayed" } th.number { "Failed" } th {} } }
            tbody { @for row in partitions { tr {
                td { (row.topic) }
                td.number { (row.partition) }
                td.number { (or_dash(row.counts.ready.or(row.counts.left), number)) }
                td.number { (or_dash(row.counts.in_work, number)) }
                td.number { (or_dash(row.counts.delayed, number)) }
                td.number { (or_dash(row.counts.failed, number)) }
                td { @if row.counts.left > Some(0) { a href=(row.peek) { "Peek" } } }
            } } }
        }
    }
}

fn workers(workers: &[Worker]) -> Html {
    html! {
        @if !workers.is_empty() {
            h2 { "Workers" }
            table {
                thead { tr { th { "Client" } th { "Host" } th { "Protocol" } th { "Member or consumer tag" } } }
                tbody { @for it in workers.iter().take(MAX_ROWS) { tr {
                    td { (it.client) } td { (it.host) } td { (or_dash(it.protocol, str::to_owned)) } td { (it.member) }
                } } }
            }
        }
    }
}

fn in_flight(locked: &[Locked]) -> Html {
    html! {
        @if !locked.is_empty() {
            h2 { "In flight" }
            table {
                thead { tr { th { "Worker" } th { "Record" } th.number { "Attempt" } th.number { "Lock expires in" } } }
                tbody { @for it in locked { tr {
                    td title=(it.member) {
                        @if it.client_id.is_empty() { (it.member) } @else { (it.client_id) }
                        " " span.none { (it.host) }
                    }
                    td {
                        a href=(record_url(&it.topic, it.partition, it.first_offset)) { (it.topic) "-" (it.partition) " at " (it.first_offset) }
                        @if it.last_offset > it.first_offset { " and " (number(it.last_offset - it.first_offset)) " more" }
                    }
                    td.number { (it.attempt) }
                    td.number { (span(it.until_ms - now_ms())) }
                } } }
            }
            p.none { "If a worker does not acknowledge its record before the lock expires, another worker gets the record." }
        }
    }
}
