//! A queue: its records by their state, and the workers that hold them.

use admin::{ATTEMPTS, delete_queue, workers};
use axum::extract::Path;
use client::{Resource, SharePartition};
use http_common::{HttpResult, RequestContext};
use maud::{Markup, html};
use serde::Serialize;

use super::dead_letters::{self, DeadLetters};
use super::queues::{self, Records};
use super::topic::{Confirmed, confirm};
use crate::web::form::Change;
use crate::web::format::{count, live, now_ms, number, or_dash, span};
use crate::web::health::queues::problem;
use crate::web::layout::{notice, sentence};
use crate::web::respond::Respond;
use crate::web::urls::{Name, part, record_url};

/// The maximum number of entries of records in flight on the page.
const LOCKS: usize = 100;

#[derive(Serialize)]
struct Queue {
    queue: String,
    workers: Option<usize>,
    attempts: Option<String>,
    #[serde(flatten)]
    records: Records,
    /// The age of the oldest record that is not acknowledged.
    oldest_ms: Option<i64>,
    problem: Option<String>,
    partitions: Vec<Partition>,
    /// The records that are in flight at workers, ordered by the expiry of their locks.
    locked: Vec<Locked>,
    dead_letters: Option<DeadLetters>,
    /// A message if the dead letters can't be read.
    missing: Option<String>,
}

#[derive(Serialize)]
struct Partition {
    topic: String,
    partition: i32,
    #[serde(flatten)]
    records: Records,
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

pub(crate) async fn show(context: RequestContext, Path(Name(name)): Path<Name>) -> HttpResult {
    let client = &context.client;
    let partitions = match client.share_group(&name).await {
        // This URL is also an alias of the form for a new queue.
        Err(_) if name == "new" => return queues::form(context).await,
        partitions => partitions?,
    };
    let group = Resource::Group(name.clone());
    let (workers, attempts, dead_letters) =
        tokio::join!(workers(client, &name), client.setting(&group, ATTEMPTS), dead_letters::read(&context, &name));
    let oldest =
        partitions.iter().filter_map(|it| it.figures.as_ref().map(|it| it.oldest_ms)).filter(|ms| *ms >= 0).min();
    let partition = |it: &SharePartition| Partition {
        topic: it.topic.clone(),
        partition: it.partition,
        records: Records::of(std::slice::from_ref(it)),
    };
    let queue = Queue {
        workers: workers.ok().flatten(),
        attempts: attempts.ok().flatten().and_then(|setting| setting.value),
        records: Records::of(&partitions),
        oldest_ms: oldest.map(|ms| (now_ms() - ms).max(0)),
        problem: problem(client, &name, &partitions).await?,
        partitions: partitions.iter().map(partition).collect(),
        locked: locked(&partitions),
        missing: dead_letters.as_ref().err().map(|it| format!("the dead letters can't be shown: {}", it.message())),
        dead_letters: dead_letters.ok().flatten(),
        queue: name,
    };
    context.show(&queue.queue, &queue, |queue| view(&context, queue))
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
    all.truncate(LOCKS);
    all
}

fn view(context: &RequestContext, it: &Queue) -> Markup {
    let base_url = format!("/queues/{}", part(&it.queue));
    html! {
        header { h1 { (it.queue) } }
        (live("queue", 3, &html! {
            @if let Some(problem) = &it.problem { div.problem.wrong { p { (sentence(problem)) } } }
            @if let Some(missing) = &it.missing { (notice(missing)) }
            dl.numbers {
                @match it.records.ready {
                    Some(ready) => div { dt { "Ready" } dd { (number(ready)) } }
                    None => div { dt { "Unacknowledged" } dd { (or_dash(it.records.left, number)) } }
                }
                div { dt { "In flight" } dd { (or_dash(it.records.in_work, number)) } }
                div { dt { "Delayed" } dd { (or_dash(it.records.delayed, number)) } }
                div { dt { "Dead letters" } dd { (or_dash(it.dead_letters.as_ref().map(|it| it.count), number)) } }
            }
            p.none {
                @if let Some(ms) = it.oldest_ms { "The oldest record has waited for " (span(ms)) ". " }
                @if let Some(workers) = it.workers { "For up to " (count(workers, "worker")) ". " }
                @if let Some(attempts) = &it.attempts { "A record is delivered up to " (attempts) " times." }
            }
            table {
                thead { tr { th { "Topic" } th.number { "Partition" } th.number { "Ready" } th.number { "In flight" } th.number { "Delayed" } th.number { "Failed" } } }
                tbody { @for row in &it.partitions { tr {
                    td { a href={ "/topics/" (part(&row.topic)) } { (row.topic) } }
                    td.number { (row.partition) }
                    td.number { (or_dash(row.records.ready.or(row.records.left), number)) }
                    td.number { (or_dash(row.records.in_work, number)) }
                    td.number { (or_dash(row.records.delayed, number)) }
                    td.number { (or_dash(row.records.failed, number)) }
                } } }
            }
            (in_flight(&it.locked))
            @if let Some(dead) = &it.dead_letters { (dead_letters::view(context, &base_url, dead)) }
        }))
        p.danger { a href={ (base_url) "/delete" } { "Delete the queue…" } }
    }
}

fn in_flight(locked: &[Locked]) -> Markup {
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

pub(crate) async fn delete_form(context: RequestContext, Path(Name(name)): Path<Name>) -> HttpResult {
    let partitions = context.client.share_group(&name).await?;
    let left = Records::of(&partitions).left;
    context.show("Delete a queue", &left, |left| {
        let about = html! { p { "The queue's progress will be deleted. Its unacknowledged records (" (or_dash(*left, number)) ") stay in the source topic, unless that was created for the queue and is deleted with it. Workers that read the queue will get \
             errors." } };
        confirm(&context, &name, &format!("Delete the queue {name}?"), about, "Delete the queue")
    })
}

pub(crate) async fn delete(Path(Name(name)): Path<Name>, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    confirmed.check(&name)?;
    delete_queue(&context.client, &name).await?;
    context.done("/queues")
}
