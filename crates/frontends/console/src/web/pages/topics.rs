//! The list of topics, and creating a topic.

use std::collections::BTreeMap;

use admin::sources_of_queues;
use axum::extract::Query;
use client::{Client, NewTopic, OffsetAt, Topic, TopicPartition};
use http_common::{HttpResult, RequestContext};
use maud::{Html, html};
use serde::{Deserialize, Serialize};

use crate::web::form::{Change, optional};
use crate::web::format::{count, live, now_ms, number, or_dash, rate, size};
use crate::web::layout::{scope, token};
use crate::web::listed::Listed;
use crate::web::respond::Respond;
use crate::web::urls::part;

#[derive(Serialize)]
struct Topics {
    /// The number of all topics that match.
    count: usize,
    /// The topics of this page.
    topics: Vec<Row>,
}

#[derive(Clone, Serialize)]
struct Row {
    name: String,
    is_internal: bool,
    is_queue: bool,
    partitions: usize,
    replicas: usize,
    /// False if a partition has no leader, or a replica that is not in sync.
    is_whole: bool,
    records: Option<i64>,
    records_last_minute: i64,
    /// The size of one replica of each partition.
    bytes: Option<i64>,
}

/// The fields of a new topic.
#[derive(Deserialize)]
pub(crate) struct New {
    name: String,
    #[serde(default)]
    partitions: String,
    #[serde(default)]
    replicas: String,
    #[serde(default)]
    retention: String,
    #[serde(default)]
    compact: Option<String>,
}

pub(crate) async fn show(context: RequestContext, Query(listed): Query<Listed>) -> HttpResult {
    let all = match context.client.topics().await {
        Ok(all) => all,
        // A broker that is cut off from the majority serves no metadata, but still knows the topics.
        Err(error) => context.client.known_topics().await.or(Err(error))?,
    };
    let chosen: Vec<Topic> = all
        .into_iter()
        .filter(|topic| (listed.internal || !topic.is_internal) && listed.matches(&topic.name))
        .filter(|topic| !listed.hide_tools || topic.is_internal || !belongs_to_a_tool(&topic.name))
        .collect();
    let rows = rows(&context.client, listed.needed(&chosen)?).await;
    let topics = Topics { count: chosen.len(), topics: listed.arrange(rows)? };
    context.show("Topics", &topics, |topics| html! { (view(topics, &listed)) (scope(&context)) })
}

/// Returns true for the names that Kafka Streams, Kafka Connect, MirrorMaker and schema registries give to their own topics.
fn belongs_to_a_tool(name: &str) -> bool {
    const SUFFIXES: [&str; 4] =
        ["-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"];
    let dashed = name.replace(['_', '.'], "-");
    let workers = ["-configs", "-offsets", "-status", "-statuses"].iter().find_map(|it| dashed.strip_suffix(it));
    name.starts_with('_')
        || name.contains("-KTABLE-FK-JOIN-")
        || SUFFIXES
            .iter()
            .any(|suffix| name.strip_suffix(suffix).is_some_and(|app_and_store| app_and_store.contains('-')))
        || workers.is_some_and(|name| {
            ["connect", "connect-cluster", "mirrormaker2-cluster"].iter().any(|it| name.ends_with(it))
        })
        || name.strip_suffix(".internal").is_some_and(|it| it.starts_with("mm2-") || it.ends_with(".checkpoints"))
}

/// Looks up the record counts, write rates and sizes of topics.
async fn rows(client: &Client, topics: &[Topic]) -> Vec<Row> {
    let (starts, ends, a_minute_ago, dirs, queues) = tokio::join!(
        client.known_offsets(topics, OffsetAt::Start),
        client.known_offsets(topics, OffsetAt::End),
        client.known_offsets(topics, OffsetAt::Timestamp(now_ms() - 60_000)),
        client.log_dirs(topics),
        sources_of_queues(client, topics),
    );
    let recent = written_since(&a_minute_ago, &ends);
    // The replicas of a partition may differ slightly in size. Use the largest.
    let mut sizes: BTreeMap<&(String, i32), i64> = BTreeMap::new();
    for (partition, bytes) in dirs.iter().flatten().flat_map(|dir| &dir.replicas) {
        let largest = sizes.entry(partition).or_default();
        *largest = (*largest).max(*bytes);
    }
    let row = |topic: &Topic| {
        let keys: Vec<(String, i32)> = topic.partitions.iter().map(|it| (topic.name.clone(), it.index)).collect();
        let records = keys.iter().map(|key| Some(ends.get(key)? - starts.get(key)?)).sum();
        Row {
            name: topic.name.clone(),
            is_internal: topic.is_internal,
            is_queue: queues.contains_key(&topic.name),
            partitions: topic.partitions.len(),
            replicas: topic.min_replicas(),
            is_whole: topic.partitions.iter().all(|it| it.leader.is_some() && it.in_sync.len() >= it.replicas.len()),
            records,
            records_last_minute: recent.get(&topic.name).copied().unwrap_or(0),
            bytes: dirs.is_ok().then(|| keys.iter().filter_map(|key| sizes.get(key)).sum()),
        }
    };
    topics.iter().map(row).collect()
}

/// Returns the number of records that each topic got between two times, by the offsets of its partitions then and now.
pub(super) fn written_since(
    then: &BTreeMap<TopicPartition, i64>,
    ends: &BTreeMap<TopicPartition, i64>,
) -> BTreeMap<String, i64> {
    let mut written = BTreeMap::new();
    for (key, end) in ends {
        // `then` has no offset for a partition that got no record since.
        let records = then.get(key).map_or(0, |then| (end - then).max(0));
        *written.entry(key.0.clone()).or_default() += records;
    }
    written
}

fn view(topics: &Topics, listed: &Listed) -> Html {
    html! {
        header {
            h1 { "Topics" }
            a.button href="/new/topic" { "New topic" }
        }
        (listed.form("a topic"))
        p.choices {
            a href=(listed.url(|it| it.internal ^= true)) { @if listed.internal { "Hide" } @else { "Show" } " internal topics" }
            a href=(listed.url(|it| it.hide_tools ^= true)) { @if listed.hide_tools { "Show" } @else { "Hide" } " the topics of Streams and other tools" }
        }
        (live("topics", 5, &html! {
            @if topics.count == 0 {
                p.none { @if listed.find.is_empty() && !listed.hide_tools { "There are no topics yet. Create one here, with a client, or with " code { "tidelog topic create" } "." } @else { "No topic matches this filter." } }
            } @else {
                table {
                    thead { tr {
                        (listed.text("Topic", "name")) (listed.number("Records", "records"))
                        (listed.number("Records per second", "records_last_minute")) (listed.number("Local size", "bytes"))
                        (listed.number("Partitions", "partitions")) (listed.number("Replicas", "replicas"))
                    } }
                    tbody {
                        @for topic in &topics.topics {
                            tr {
                                td { a href={ "/topics/" (part(&topic.name)) } { (topic.name) }
                                    @if topic.is_queue { " " span.badge { "queue" } }
                                    @if topic.records.is_none() { " " span.state.wrong { "has unavailable partitions" } }
                                    @else if !topic.is_whole { " " span.state.wrong { "under-replicated" } } }
                                td.number { (or_dash(topic.records, number)) }
                                td.number { (rate(topic.records_last_minute as f64 / 60.0)) }
                                td.number { (or_dash(topic.bytes, size)) }
                                td.number { (topic.partitions) }
                                td.number { (topic.replicas) }
                            }
                        }
                    }
                }
            }
            (listed.pages(topics.count))
            p.none { (count(topics.count, "topic")) ". Record counts include transaction markers and compacted records." }
        }))
    }
}

pub(crate) async fn form(context: RequestContext) -> HttpResult {
    context.show("New topic", &(), |()| html! {
        h1 { "New topic" }
        form.fields method="post" action="/topics" {
            (token(&context))
            label { "Name" input name="name" required maxlength="249" pattern="[A-Za-z0-9._\\-]+" autofocus autocomplete="off"; small { "Letters, digits, “.”, “_” and “-”" } }
            label { "Partitions" input name="partitions" type="number" min="1" max="100000" placeholder="cluster default"; small { "This limits the number of active consumers in a consumer group. You can add partitions later, but \
                 not remove them." } }
            label { "Replicas" input name="replicas" type="number" min="1" max="100" placeholder="cluster default"; small { "The number of brokers that store each partition" } }
            label { "Retention" select name="retention" {
                option value="" { "cluster default" }
                @for (ms, name) in RETENTIONS { option value=(ms) { (name) } }
            } }
            label.check { input type="checkbox" name="compact" value="true"; "Compact: keep only the newest record of each key" }
            button.main { "Create" }
        }
    })
}

/// The choices for the time that records are kept, with their values of `retention.ms`.
const RETENTIONS: [(&str, &str); 6] = [
    ("3600000", "an hour"),
    ("86400000", "a day"),
    ("604800000", "a week"),
    ("2592000000", "30 days"),
    ("31536000000", "a year"),
    ("-1", "unlimited"),
];

pub(crate) async fn create(Change(context, new): Change<New>) -> HttpResult {
    let mut settings = Vec::new();
    if !new.retention.is_empty() {
        settings.push(("retention.ms".to_owned(), new.retention));
    }
    if new.compact.is_some() {
        settings.push(("cleanup.policy".to_owned(), "compact".to_owned()));
    }
    let topic = NewTopic {
        name: new.name.trim().to_owned(),
        partitions: optional("partitions", &new.partitions)?,
        replication_factor: optional("replicas", &new.replicas)?,
        settings,
    };
    context.client.create_topic(&topic).await?;
    context.client.created_topic(&topic.name).await.ok(); // the topic's page shows any error
    context.done(&format!("/topics/{}", part(&topic.name)))
}
