//! The list of queues, and creating a queue.

use std::sync::Arc;
use std::time::Duration;

use admin::{NewQueue, create_queue, own_topic_name, parse_duration, workers};
use axum::Extension;
use axum::extract::Query;
use client::{Client, OffsetAt, ShareFigures, SharePartition};
use futures::future::join_all;
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Markup, html};
use serde::{Deserialize, Serialize};

use super::groups::is_share;
use crate::web::History;
use crate::web::form::{Change, optional};
use crate::web::format::{Listed, count, live, number, or_dash, rate};
use crate::web::health::cluster::missing_coordinators;
use crate::web::health::queues::dead_letter_count;
use crate::web::layout::{notice, scope, token};
use crate::web::respond::Respond;
use crate::web::urls::part;

#[derive(Serialize)]
struct Queues {
    count: usize,
    queues: Vec<Row>,
    missing: Option<String>,
}

#[derive(Serialize)]
struct Row {
    queue: String,
    topics: Vec<String>,
    /// The maximum number of concurrent workers. `None` for a share group that has no topic of its own.
    workers: Option<usize>,
    #[serde(flatten)]
    records: Records,
    dead_letters: Option<i64>,
    /// The rates since the list was opened, over up to ten minutes. `None` during the first seconds.
    written_per_second: Option<f64>,
    finished_per_second: Option<f64>,
}

/// The number of records of a queue in each state. Apache Kafka reports only their sum.
#[derive(Clone, Copy, Default, Serialize)]
pub(super) struct Records {
    /// The number of unacknowledged records.
    pub(super) left: Option<i64>,
    pub(super) ready: Option<i64>,
    pub(super) in_work: Option<i64>,
    pub(super) delayed: Option<i64>,
    pub(super) failed: Option<i64>,
}

impl Records {
    pub(super) fn of(partitions: &[SharePartition]) -> Self {
        let sum = |figure: fn(&ShareFigures) -> i64| partitions.iter().map(|it| it.figures.as_ref().map(figure)).sum();
        Records {
            left: partitions.iter().map(|it| it.lag).sum(),
            ready: sum(|it| it.ready),
            in_work: sum(|it| it.acquired),
            delayed: sum(|it| it.later),
            failed: sum(|it| it.failed),
        }
    }
}

pub(crate) async fn show(
    context: RequestContext,
    Extension(history): Extension<Arc<History>>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let client = &context.client;
    let all = client.groups().await?.into_iter().filter(|group| is_share(&group.kind) && listed.matches(&group.id));
    let all: Vec<String> = all.map(|group| group.id).collect();
    let rows = join_all(listed.cut(&all).into_iter().map(|queue| row(client, &history, queue))).await;
    let queues = Queues {
        count: all.len(),
        queues: rows,
        missing: missing_coordinators(&context.client, "__consumer_offsets").await,
    };
    context.show("Queues", &queues, |queues| html! { (view(queues, &listed)) (scope(&context)) })
}

async fn row(client: &Client, history: &History, queue: String) -> Row {
    let (partitions, workers, dead_letters) =
        tokio::join!(client.share_group(&queue), workers(client, &queue), dead_letter_count(client, &queue));
    let records = partitions.as_deref().map(Records::of).unwrap_or_default();
    let partitions = partitions.unwrap_or_default();
    let mut topics: Vec<String> = partitions.iter().map(|it| it.topic.clone()).collect();
    topics.dedup(); // they are sorted
    let sources: Vec<_> = join_all(topics.iter().map(|name| client.topic(name))).await.into_iter().flatten().collect();
    let ends = client.known_offsets(&sources, OffsetAt::End).await;
    let end: Option<i64> = partitions.iter().map(|it| ends.get(&(it.topic.clone(), it.partition))).sum();
    let speed = records.left.zip(end).and_then(|(unfinished, end)| history.lags.add_queue(&queue, unfinished, end));
    Row {
        queue,
        topics,
        workers: workers.ok().flatten(),
        records,
        dead_letters: dead_letters.ok().flatten(),
        written_per_second: speed.map(|speed| speed.written),
        finished_per_second: speed.map(|speed| speed.read),
    }
}

fn view(queues: &Queues, listed: &Listed) -> Markup {
    html! {
        header { h1 { "Queues" } a.button href="/new/queue" { "New queue" } }
        p.none { "A queue delivers the records of a topic to workers, which acknowledge each record individually. A \
                  failed record is delivered again, and becomes a dead letter after the last attempt." }
        (listed.form("a queue"))
        (live("queues", 3, &html! {
            @if let Some(missing) = &queues.missing { (notice(missing)) }
            @if queues.count == 0 {
                p.none hidden[queues.missing.is_some()] { @if listed.find.is_empty() { "There are no queues yet." } @else { "No queue matches this filter." } }
            } @else {
                table {
                    thead { tr {
                        th { "Queue" } th { "Source topic" } th.number { "Ready" } th.number { "In flight" }
                        th.number { "Delayed" } th.number { "Dead letters" } th.number { "New/s" } th.number { "Finished/s" }
                    } }
                    tbody { @for it in &queues.queues { tr {
                        td { a href={ "/queues/" (part(&it.queue)) } { (it.queue) } }
                        td { (it.topics.join(", ")) }
                        td.number { (or_dash(it.records.ready.or(it.records.left), number)) }
                        td.number { (or_dash(it.records.in_work, number)) }
                        td.number { (or_dash(it.records.delayed, number)) }
                        td.number.wrong[it.dead_letters > Some(0)] { (or_dash(it.dead_letters, number)) }
                        td.number { (or_dash(it.written_per_second, rate)) }
                        td.number { (or_dash(it.finished_per_second, rate)) }
                    } } }
                }
            }
            (listed.pages(queues.count))
            p.none { (count(queues.count, "queue")) "." }
        }))
    }
}

/// The fields of a new queue.
#[derive(Deserialize)]
pub(crate) struct New {
    name: String,
    #[serde(default)]
    topic: String,
    #[serde(default)]
    workers: String,
    #[serde(default)]
    attempts: String,
    #[serde(default)]
    pause: String,
    #[serde(default)]
    lock: String,
    #[serde(default)]
    order: String,
    #[serde(default)]
    drop: Option<String>,
    #[serde(default)]
    from_beginning: Option<String>,
}

pub(crate) async fn form(context: RequestContext) -> HttpResult {
    let topics = context.client.topics().await?;
    let topics: Vec<&str> = topics.iter().filter(|topic| !topic.is_internal).map(|topic| topic.name.as_str()).collect();
    context.show("New queue", &(), |()| html! {
        h1 { "New queue" }
        form.fields method="post" action="/queues" {
            (token(&context))
            label { "Name" input name="name" required maxlength="200" pattern="[A-Za-z0-9._\\-]+" autofocus autocomplete="off"; small { "Workers subscribe to this name as if it were a topic. Any Kafka client works." } }
            label { "Source topic" input name="topic" list="topics" autocomplete="off"; small { "The topic that your producers write to. Leave it empty to create one for the queue." } }
            datalist #topics { @for topic in topics.iter().take(1_000) { option value=(topic) {} } }
            label { "Maximum workers" input name="workers" type="number" min="1" max="10000" value="10"; }
            label { "Attempts" input name="attempts" type="number" min="2" max="10" value="5"; small { "After the last attempt, a record becomes a dead letter." } }
            label { "Retry backoff" input name="pause" value="5s"; small { "It doubles with each attempt." } }
            label { "Lock duration" input name="lock" placeholder="30s"; small { "When the lock expires, another worker gets the record." } }
            label { "Order" select name="order" { option value="" { "as written" } option value="key" { "in order per key" } option value="priority" { "by the header queue.priority" } } }
            label.check { input type="checkbox" name="from_beginning" value="true"; "Also deliver the records that are already in the topic" }
            label.check { input type="checkbox" name="drop" value="true"; "Drop records that fail, instead of keeping them as dead letters" }
            button.main { "Create" }
        }
    })
}

pub(crate) async fn create(Change(context, new): Change<New>) -> HttpResult {
    let time = |field: &'static str, text: &str| match text.trim() {
        "" => Ok(None),
        text => parse_duration(text).map(Some).map_err(|reason| Failure::Field(field, reason)),
    };
    let name = new.name.trim().to_owned();
    let topic = new.topic.trim();
    let queue = NewQueue {
        topic: if topic.is_empty() { own_topic_name(&name) } else { topic.to_owned() },
        is_own_topic: topic.is_empty(),
        workers: optional("workers", &new.workers)?.unwrap_or(10),
        attempts: optional("attempts", &new.attempts)?.unwrap_or(5),
        dead_letters: new.drop.is_none().then(|| format!("{name}-dead")),
        pause: time("pause", &new.pause)?.unwrap_or(Duration::from_secs(5)),
        lock: time("lock", &new.lock)?,
        order: ["key", "priority"].into_iter().find(|order| *order == new.order),
        prefetch: 1,
        from_beginning: new.from_beginning.is_some(),
        name,
    };
    create_queue(&context.client, &queue, false).await?;
    context.done(&format!("/queues/{}", part(&queue.name)))
}
