//! The mirrors of a cluster, with their lag and their problems.

use admin::print_size;
use http_common::{HttpResult, RequestContext};
use maud::{Html, html};
use mirror_api::{Status, TopicStatus};
use serde::Serialize;

use crate::web::format::{live, number, or_dash, span};
use crate::web::layout::notice;
use crate::web::respond::Respond;
use crate::web::urls::part;

/// The maximum number of topics that are listed for a mirror.
const MAX_TOPICS: usize = 200;

#[derive(Serialize)]
struct Mirror {
    name: String,
    source: String,
    is_paused: bool,
    bytes_per_second: u64,
    remaining_ms: Option<i64>,
    problems: Vec<String>,
    topics: Vec<Topic>,
}

#[derive(Serialize)]
struct Topic {
    name: String,
    state: &'static str,
    partitions: usize,
    percent_copied: Option<i64>,
    lag: Option<i64>,
    lag_ms: Option<i64>,
}

pub(crate) async fn show(context: RequestContext) -> HttpResult {
    let topic = |it: &TopicStatus| Topic {
        name: it.name.clone(),
        state: it.state_name(),
        partitions: it.partitions.len(),
        percent_copied: it.percent(),
        lag: it.lag(),
        lag_ms: it.lag_ms(),
    };
    let mirror = |Status { name, source, is_paused, bytes_per_second, remaining_ms, problems, topics, .. }| Mirror {
        name,
        source,
        is_paused,
        bytes_per_second,
        remaining_ms,
        problems,
        topics: topics.iter().map(topic).collect(),
    };
    let all: Vec<Mirror> = context.client.mirrors(None).await?.into_iter().map(mirror).collect();
    context.show("Mirrors", &all, |all| view(all))
}

fn view(all: &[Mirror]) -> Html {
    html! {
        h1 { "Mirrors" }
        p.none { "A mirror copies topics from another cluster, with their offsets. They are read-only until they are promoted." }
        (live("mirrors", 3, &html! {
            @if all.is_empty() { p { "There are no mirrors. Create one with " code { "tidelog mirror create" } "." } }
            @for mirror in all { (view_mirror(mirror)) }
        }))
    }
}

fn view_mirror(mirror: &Mirror) -> Html {
    // The topics that need attention come first.
    let mut topics: Vec<&Topic> = mirror.topics.iter().collect();
    topics.sort_by_key(|topic| (topic.state != "stopped", topic.lag_ms.is_none_or(|ms| ms < 5_000)));
    html! {
        h2 { (mirror.name) @if mirror.is_paused { " " span.state.notice { "paused" } } }
        p {
            "From " code { (mirror.source) } ", at " (print_size(mirror.bytes_per_second.try_into().unwrap_or(i64::MAX))) "/s."
            @if let Some(ms) = mirror.remaining_ms { " About " (span(ms)) " remaining." }
        }
        @for problem in &mirror.problems { (notice(problem)) }
        table {
            thead { tr {
                th { "Topic" } th { "State" } th.number { "Partitions" } th.number { "Copied" } th.number { "Lag" } th.number { "Time lag" }
            } }
            tbody { @for it in topics.iter().take(MAX_TOPICS) { tr {
                td { a href={ "/topics/" (part(&it.name)) } { (it.name) } }
                td { (it.state) }
                td.number { (it.partitions) }
                td.number { (or_dash(it.percent_copied, |percent| format!("{percent} %"))) }
                td.number { (or_dash(it.lag, number)) }
                td.number { (or_dash(it.lag_ms, span)) }
            } } }
        }
        @if topics.len() > MAX_TOPICS { p.none { code { "tidelog mirror status" } " lists all " (topics.len()) " topics." } }
    }
}
