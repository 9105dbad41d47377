//! The pages of one topic: their common heading, its partitions, its consumer groups, and deleting its records or the
//! topic.

use std::collections::BTreeMap;
use std::sync::Arc;

use admin::{AmqpQueue, sources_of_queues};
use axum::Extension;
use axum::extract::{Path, Query};
use client::{GroupListing, OffsetAt, Topic};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde::{Deserialize, Serialize};

use crate::web::History;
use crate::web::form::Change;
use crate::web::format::{count, id_list, live, now_ms, number, or_dash};
use crate::web::layout::{scope, token};
use crate::web::listed::Listed;
use crate::web::respond::Respond;
use crate::web::urls::{amqp_queue_url, part};
use crate::web::written::Written;

/// The maximum number of groups whose offsets are looked up to find the readers of a topic.
const MAX_GROUPS: usize = 10_000;

/// The tabs of a topic: the suffix of the path, and the label.
const PARTS: [(&str, &str); 4] =
    [("", "Records"), ("/partitions", "Partitions"), ("/readers", "Consumers"), ("/settings", "Settings")];

/// Returns the heading that all pages of a topic share.
pub(super) fn heading(topic: &Topic, action: Html) -> Html {
    html! {
        header {
            h1 { a href={ "/topics/" (part(&topic.name)) } { (topic.name) } }
            (action)
        }
    }
}

pub(super) fn tabs(topic: &Topic, here: &str) -> Html {
    html! {
        nav.tabs aria-label="Topic sections" {
            @for (suffix, name) in PARTS {
                a href={ "/topics/" (part(&topic.name)) (suffix) } aria-current=[(suffix == here).then_some("page")] { (name) }
            }
            a.delete href={ "/topics/" (part(&topic.name)) "/delete" } { "Delete the topic…" }
        }
    }
}

#[derive(Serialize)]
struct Partitions {
    topic: String,
    partitions: Vec<Partition>,
    written: Option<Written>,
}

#[derive(Serialize)]
struct Partition {
    partition: i32,
    leader: Option<i32>,
    replicas: Vec<i32>,
    in_sync: Vec<i32>,
    start: Option<i64>,
    end: Option<i64>,
    records: Option<i64>,
    bytes: Option<i64>,
}

pub(crate) async fn partitions(
    context: RequestContext,
    Extension(history): Extension<Arc<History>>,
    Path(name): Path<String>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let topic = context.client.topic(&name).await?;
    let topics = std::slice::from_ref(&topic);
    let (starts, ends, dirs) = tokio::join!(
        context.client.known_offsets(topics, OffsetAt::Start),
        context.client.known_offsets(topics, OffsetAt::End),
        context.client.log_dirs(topics),
    );
    let written = Written::count(&context.client, &history, topics, &ends, now_ms()).await;
    let ids = |brokers: &[model::BrokerId]| brokers.iter().map(|id| id.0).collect();
    let partition = |it: &client::Partition| {
        let key = (name.clone(), it.index);
        Partition {
            partition: it.index,
            leader: it.leader.map(|id| id.0),
            replicas: ids(&it.replicas),
            in_sync: ids(&it.in_sync),
            start: starts.get(&key).copied(),
            end: ends.get(&key).copied(),
            records: ends.get(&key).zip(starts.get(&key)).map(|(end, start)| end - start),
            bytes: dirs.iter().flatten().filter_map(|dir| dir.replicas.get(&key)).copied().max(),
        }
    };
    let found = Partitions {
        topic: name.clone(),
        partitions: listed.sorted(topic.partitions.iter().map(partition).collect())?,
        written,
    };
    context.show(&name, &found, |found| view_partitions(&context, &topic, found, &listed))
}

fn view_partitions(context: &RequestContext, topic: &Topic, found: &Partitions, listed: &Listed) -> Html {
    html! {
        (heading(topic, html! {}))
        (tabs(topic, "/partitions"))
        (live("partitions", 5, &html! {
            @if let Some(written) = &found.written { (written.plot()) }
            table {
                thead { tr {
                    (listed.number("Partition", "partition")) (listed.number("First offset", "start")) (listed.number("End", "end"))
                    (listed.number("Records", "records")) (listed.number("Local size", "bytes"))
                    (listed.text("Leader", "leader")) (listed.text("Replicas", "replicas"))
                } }
                tbody { @for it in &found.partitions { tr {
                    td.number { a href={ "/topics/" (part(&topic.name)) "?partition=" (it.partition) } { (it.partition) } }
                    td.number { (or_dash(it.start, |offset| offset.to_string())) }
                    td.number { (or_dash(it.end, |offset| offset.to_string())) }
                    td.number { (or_dash(it.records, number)) }
                    td.number { (or_dash(it.bytes, crate::web::format::size)) }
                    td { @if let Some(leader) = it.leader { "broker " (leader) } @else { span.state.wrong { "none" } } }
                    td { (id_list(&it.replicas)) @if it.in_sync.len() < it.replicas.len() { " " span.state.wrong { "in sync: " (id_list(&it.in_sync)) } } }
                } } }
            }
        }))
        details {
            summary { "Add partitions" }
            form.fields method="post" {
                (token(context))
                label { "Total partitions" input name="count" type="number" min=(topic.partitions.len() + 1) max="100000" required;
                    small { "Keys may then map to different partitions, so new records of a key may be read before \
                             its older ones. This can't be undone." } }
                button { "Add" }
            }
        }
        p.danger {
            a href={ "/topics/" (part(&topic.name)) "/empty" } { "Delete all records…" }
        }
    }
}

#[derive(Deserialize)]
pub(crate) struct Count {
    count: i32,
}

pub(crate) async fn add_partitions(
    Path(name): Path<String>,
    Change(context, Count { count }): Change<Count>,
) -> HttpResult {
    context.client.add_partitions(&name, count).await?;
    context.done(&format!("/topics/{}/partitions", part(&name)))
}

#[derive(Serialize)]
struct Reader {
    group: String,
    state: String,
    kind: String,
    /// The group's lag in this topic. `None` if the end offset of a partition is unknown.
    lag: Option<i64>,
}

/// Shows the groups that have committed offsets of this topic.
pub(crate) async fn readers(
    context: RequestContext,
    Path(name): Path<String>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let client = &context.client;
    let topic = client.topic(&name).await?;
    let all = client.groups().await?;
    let ids: Vec<String> =
        all.iter().filter(|it| it.kind != "share").take(MAX_GROUPS).map(|it| it.id.clone()).collect();
    let (ends, committed) = tokio::join!(
        client.known_offsets(std::slice::from_ref(&topic), OffsetAt::End),
        client.committed_by(&ids, Some(&topic))
    );
    let committed = committed?;
    let reader = |group: &GroupListing| {
        let offsets = committed.get(&group.id).filter(|offsets| !offsets.is_empty())?;
        let lag = offsets.iter().map(|(at, offset)| Some((ends.get(at)? - offset).max(0))).sum();
        Some(Reader { group: group.id.clone(), state: group.state.clone(), kind: group.kind.clone(), lag })
    };
    let mut readers: Vec<Reader> = all.iter().filter_map(reader).collect();
    readers.sort_by_key(|reader| -reader.lag.unwrap_or(i64::MAX));
    let readers = listed.sorted(readers)?;
    let queues = dependents(&context, &name).await?;
    context.show(&name, &readers, |readers| {
        html! {
            (heading(&topic, html! {}))
            (tabs(&topic, "/readers"))
            (scope(&context))
            (queues)
            @if readers.is_empty() {
                p.none { "No consumer group has committed an offset for this topic." }
            } @else {
                table {
                    thead { tr {
                        (listed.text("Group", "group")) (listed.text("State", "state")) (listed.text("Type", "kind")) (listed.number("Lag", "lag"))
                    } }
                    tbody { @for reader in readers { tr {
                        td { a href={ "/groups/" (part(&reader.group)) } { (reader.group) } }
                        td { (reader.state) } td { (reader.kind) }
                        td.number { (or_dash(reader.lag, number)) }
                    } } }
                }
            }
        }
    })
}

/// Names the queues and the registry that depend on a topic. They commit no offsets in it, so it would otherwise look unused.
async fn dependents(context: &RequestContext, topic: &str) -> Result<Html, Failure> {
    let sources = sources_of_queues(&context.client, &context.client.topics().await?).await;
    let link = |queue: &str| html! { a href={ "/queues/" (part(queue)) } { (queue) } };
    let of_amqp = AmqpQueue::of_topic(&context.client, topic).await.unwrap_or_default();
    Ok(html! { @if topic == schemas::TOPIC { p.cause {
        "This topic holds all schemas. Without them, records can't be decoded, or are decoded with a later schema that gets the same id."
    } } @if let Some(queue) = of_amqp { p.cause {
        "This topic holds the messages of the queue " a href=(amqp_queue_url(&queue.vhost, &queue.name)) { (queue.name) }
        @if queue.vhost != "/" { " in the virtual host " (queue.vhost) }
        ". Deleting records deletes their messages, and deleting the topic deletes the queue."
    } } @for (queue, source) in &sources {
        @if source == topic { p.cause { "The records of this topic are the jobs of the queue " (link(queue)) "." } }
        @if queue == topic { p.cause {
            "This topic is the queue " (link(queue)) ", and its workers need it. The jobs are stored in " (source) "."
        } }
    } })
}

/// The name that a user types to confirm what can't be undone.
#[derive(Deserialize)]
pub(crate) struct Confirmed {
    #[serde(default)]
    pub(crate) name: String,
}

impl Confirmed {
    pub(crate) fn check(&self, name: &str) -> Result<(), Failure> {
        if self.name.trim() == name.trim() {
            Ok(())
        } else {
            Err(Failure::Field("name", format!("nothing was deleted: type the name '{name}' to confirm")))
        }
    }
}

/// Returns the confirmation form for an action that can't be undone.
pub(super) fn confirm(context: &RequestContext, name: &str, what: &str, about: Html, button: &str) -> Html {
    html! {
        h1 { (what) }
        (about)
        form.fields method="post" {
            (token(context))
            label { span { "Type " code { (name) } " to confirm" } input name="name" required autocomplete="off" autofocus; }
            button.danger { (button) }
        }
    }
}

/// Returns the number of records in a topic, or `None` if a partition is unavailable.
async fn records(context: &RequestContext, topic: &Topic) -> Option<i64> {
    let topics = std::slice::from_ref(topic);
    let (starts, ends) = tokio::join!(
        context.client.known_offsets(topics, OffsetAt::Start),
        context.client.known_offsets(topics, OffsetAt::End)
    );
    let partitions = topic.partitions.iter().map(|it| (topic.name.clone(), it.index));
    partitions.map(|at| Some(ends.get(&at)? - starts.get(&at)?)).sum()
}

pub(crate) async fn delete_form(context: RequestContext, Path(name): Path<String>) -> HttpResult {
    let topic = context.client.topic(&name).await?;
    let records = records(&context, &topic).await;
    let queues = dependents(&context, &name).await?;
    context.show("Delete a topic", &BTreeMap::from([("records", records)]), |_| {
        let about = html! { (queues) p { "The topic, its settings and its " strong { (records.map_or("records".to_owned(), |it| count(it, "record"))) } " in "
        (count(topic.partitions.len(), "partition")) " will be deleted. This can't be undone." }
        p { "To keep the topic, " a href={ "/topics/" (part(&name)) "/empty" } { "delete only its records" } "." } };
        confirm(&context, &name, &format!("Delete the topic {name}?"), about, "Delete the topic")
    })
}

pub(crate) async fn delete(Path(name): Path<String>, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    confirmed.check(&name)?;
    context.client.delete_topic(&name).await?;
    context.done("/topics")
}

pub(crate) async fn empty_form(context: RequestContext, Path(name): Path<String>) -> HttpResult {
    let topic = context.client.topic(&name).await?;
    let records = records(&context, &topic).await;
    let queues = dependents(&context, &name).await?;
    context.show("Delete all records", &BTreeMap::from([("records", records)]), |_| {
        let about = html! { (queues) p { "The topic and its settings are kept, and it still accepts new records. The " strong { (records.map_or("records".to_owned(), |it| count(it, "record"))) }
            " that it has now will be deleted. This can't be undone." } };
        confirm(&context, &name, &format!("Delete all records of {name}?"), about, "Delete the records")
    })
}

pub(crate) async fn empty(Path(name): Path<String>, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    confirmed.check(&name)?;
    let topic = context.client.topic(&name).await?;
    let ends = context.client.list_offsets(&topic, &topic.choose(&[])?, OffsetAt::End).await?;
    context.client.delete_records(&topic, &ends).await?;
    context.done(&format!("/topics/{}/partitions", part(&name)))
}
