//! The page of one consumer group: its offsets, its members, and the causes of its lag.

use std::collections::BTreeSet;
use std::sync::Arc;

use admin::{PartitionProgress, group_positions};
use axum::Extension;
use axum::extract::{Path, Query};
use client::{OffsetAt, Topic, TopicPartition};
use futures::future::join_all;
use http_common::{HttpResult, RequestContext};
use maud::{Html, html};
use serde::Serialize;

use super::groups::state;
use super::topic::{Confirmed, confirm};
use crate::web::History;
use crate::web::form::Change;
use crate::web::format::{count, live, now_ms, number, or_dash, span};
use crate::web::health::lag::{Unread, beyond_end, causes, is_measured, lost, transactions_ahead};
use crate::web::health::{Ends, NextRecord, Warning};
use crate::web::layout::notice;
use crate::web::listed::Listed;
use crate::web::plot::line_plot;
use crate::web::respond::Respond;
use crate::web::urls::{Name, part, record_url};

/// The plot uses the broker's history once it has more than this many samples (one per minute). Until then, it uses the
/// samples taken while the page was open.
const MIN_BROKER_SAMPLES: usize = 10;

#[derive(Serialize)]
struct Shown {
    group: String,
    state: String,
    assignor: String,
    coordinator: i32,
    members: usize,
    lag: i64,
    /// The age of the oldest record that the group has not read yet.
    lag_ms: Option<i64>,
    /// The number of partitions whose lag is unknown, because no leader responds.
    unavailable: usize,
    /// The number of assigned partitions that have had records, but have no committed offset.
    uncommitted: usize,
    /// The warnings about stuck partitions and invalid offsets.
    warnings: Vec<Warning>,
    /// The checks that are incomplete, with their reasons.
    unchecked: Vec<String>,
    /// The causes of the lag, in words.
    causes: Vec<String>,
    /// True if the page must stay open for longer to tell the rates.
    #[serde(skip)]
    is_measuring: bool,
    read_per_second: Option<f64>,
    written_per_second: Option<f64>,
    /// The lag over the last minutes, as pairs of a sample's age in seconds and the lag in records.
    trend: Vec<(i64, i64)>,
    /// The points of the lag plot, as pairs of a time in ms since 1970 and the lag in records. See `MIN_BROKER_SAMPLES`
    /// for their source.
    past: Vec<(i64, i64)>,
    partitions: Vec<Partition>,
}

#[derive(Serialize)]
struct Partition {
    topic: String,
    partition: i32,
    committed: Option<i64>,
    end: Option<i64>,
    lag: Option<i64>,
    lag_ms: Option<i64>,
    /// The offset of the next record, if it was looked up.
    next_offset: Option<i64>,
    client_id: Option<String>,
    host: Option<String>,
    member: Option<String>,
}

pub(crate) async fn show(
    context: RequestContext,
    Extension(history): Extension<Arc<History>>,
    Path(Name(name)): Path<Name>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let client = &context.client;
    let group = client.group(&name).await?;
    let mut progress = group_positions(client, &group).await?;
    let names: BTreeSet<&String> = progress.keys().map(|(topic, _)| topic).collect();
    let topics = join_all(names.iter().map(|name| client.topic(name))).await;
    let omit = |(name, topic): (_, &Result<_, _>)| Some(format!("the lag omits {name}: {}", topic.as_ref().err()?));
    let omitted: Vec<String> = names.iter().zip(&topics).filter_map(omit).collect();
    let topics: Vec<Topic> = topics.into_iter().flatten().collect();
    let ends = client.known_offsets(&topics, OffsetAt::End).await;
    progress.iter_mut().for_each(|(at, it)| it.end = ends.get(at).copied());
    let is_unavailable = |at: &&TopicPartition| !ends.contains_key(at) && topics.iter().any(|it| it.name == at.0);
    let unavailable = progress.keys().filter(is_unavailable).count();
    let leaderless = (unavailable > 0)
        .then(|| format!("the lag omits {} for which no leader responds", count(unavailable, "partition")));
    let lag: i64 = progress.values().filter_map(PartitionProgress::lag).sum();
    let offsets: Vec<(i64, i64)> = progress.values().filter_map(|it| it.committed.zip(it.end)).collect();
    let speed = history.lags.add(&name, &offsets);
    let lags = history.lags.lags(&name);
    // The broker's samples include the topics that this user may not see.
    let past = history.broker.as_ref().filter(|_| omitted.is_empty() && !progress.is_empty());
    let past = past.map(|past| past.lag_of(&name)).unwrap_or_default();
    let lost = lost(client, &topics, &progress).await;
    let unread = Unread::find(&context, &history, &group, &progress, &Ends::new(&topics, &ends)).await;
    let held_up = if lag > 0 { transactions_ahead(client, &topics, &progress).await } else { Vec::new() };
    let partitions = progress.iter().map(|(at, it)| Partition {
        topic: at.0.clone(),
        partition: at.1,
        committed: it.committed,
        end: it.end,
        lag: it.lag(),
        lag_ms: unread.next.get(at).and_then(NextRecord::age_ms),
        next_offset: unread.next.get(at).map(|next| next.offset),
        client_id: it.member.as_ref().map(|member| member.client_id.clone()),
        host: it.member.as_ref().map(|member| member.host.clone()),
        member: it.member.as_ref().map(|member| member.id.clone()),
    });
    let invalid = progress.iter().find_map(|(at, it)| beyond_end(&name, at, it.committed?, it.end?));
    let shown = Shown {
        uncommitted: progress.values().filter(|it| it.committed.is_none() && it.end > Some(0)).count(),
        unavailable,
        causes: lost.into_iter().chain(causes(&group, &progress, &unread, speed, &held_up)).collect(),
        is_measuring: lag > 0 && !group.members.is_empty() && speed.filter(is_measured).is_none(),
        state: group.state,
        assignor: group.assignor,
        coordinator: group.coordinator.0,
        members: group.members.len(),
        lag,
        lag_ms: unread.next.values().filter_map(NextRecord::age_ms).max(),
        read_per_second: speed.map(|speed| speed.read),
        written_per_second: speed.map(|speed| speed.written),
        trend: lags.iter().map(|(at, lag)| ((now_ms() - at) / 1000, *lag)).collect(),
        past: if past.len() > MIN_BROKER_SAMPLES { past } else { lags },
        partitions: listed.sorted(partitions.collect())?,
        warnings: unread.stuck.into_iter().chain(invalid).collect(),
        unchecked: leaderless.into_iter().chain(omitted).chain(unread.unchecked).collect(),
        group: name,
    };
    context.show(&shown.group, &shown, |shown| view(shown, &listed))
}

fn view(it: &Shown, listed: &Listed) -> Html {
    let base_url = format!("/groups/{}", part(&it.group));
    let doubts = it.uncommitted + it.warnings.len() + it.unchecked.len();
    let lag = Some(it.lag).filter(|lag| *lag > 0 || (doubts == 0 && !it.partitions.is_empty()));
    html! {
        header {
            h1 { (it.group) }
            a.button href={ (base_url) "/move" } { "Reset offsets…" }
        }
        (live("group", 5, &html! {
            @if it.uncommitted > 0 {
                (notice(&format!(
                    "the lag omits {} without a committed offset. If that lasts, the consumers don't commit, or fail on their first record",
                    count(it.uncommitted, "partition")
                )))
            }
            @for warning in &it.warnings { (warning.view("notice")) }
            @for message in &it.unchecked { (notice(message)) }
            dl.numbers {
                div { dt { "Lag" } dd { (or_dash(lag, number)) } }
                div { dt { "Oldest unread record" } dd { @if lag == Some(0) { "none" } @else { (or_dash(it.lag_ms, |ms| format!("{} old", span(ms)))) } } }
                div { dt { "State" } dd { (state(&it.state)) } }
                div { dt { "Members" } dd { (it.members) } }
            }
            @if lag == Some(0) { p { "The group has no lag." } }
            @if it.partitions.is_empty() { p { "The group has no offsets in the topics that you may see." } }
            @for cause in &it.causes { p.cause { (cause) } }
            @if it.is_measuring { p.none { "Measuring the rates of reading and writing. Keep this page open for about 20 s." } }
            (line_plot("Lag", &it.past, number))
            table {
                thead { tr {
                    (listed.text("Topic", "topic")) (listed.number("Partition", "partition")) (listed.number("Committed", "committed"))
                    (listed.number("End", "end")) (listed.number("Lag", "lag")) (listed.number("Next record", "lag_ms"))
                    (listed.text("Consumer", "client_id"))
                } }
                tbody { @for row in &it.partitions { tr {
                    td { a href={ "/topics/" (part(&row.topic)) } { (row.topic) } }
                    td.number { (row.partition) }
                    td.number { (or_dash(row.committed, |offset| offset.to_string())) }
                    td.number { (or_dash(row.end, |offset| offset.to_string())) }
                    td.number { (or_dash(row.lag, number)) }
                    td.number { @if let Some(offset) = row.next_offset {
                        a href=(record_url(&row.topic, row.partition, offset)) {
                            @if let Some(ms) = row.lag_ms { (span(ms)) " old" } @else { (offset) }
                        }
                    } }
                    td title=[row.member.as_ref()] { @if let Some(client) = &row.client_id { (client) " " span.none { (row.host.as_deref().unwrap_or_default()) } } @else { span.none { "unassigned" } } }
                } } }
            }
            p.none { "Coordinated by broker " (it.coordinator) @if !it.assignor.is_empty() { ", partitions assigned by " (it.assignor) } "." }
        }))
        p.danger { a href={ (base_url) "/delete" } { "Delete the group…" } }
    }
}

pub(crate) async fn delete_form(context: RequestContext, Path(Name(name)): Path<Name>) -> HttpResult {
    let committed = context.client.committed(&name).await?;
    context.show("Delete a group", &committed.len(), |partitions| {
        let about = html! { p { "The committed offsets of this group in " strong { (count(*partitions, "partition")) }
            " will be deleted. Consumers that rejoin start according to " code { "auto.offset.reset" } ". The records are not deleted." } };
        confirm(&context, &name, &format!("Delete the group {name}?"), about, "Delete the group")
    })
}

pub(crate) async fn delete(Path(Name(name)): Path<Name>, Change(context, confirmed): Change<Confirmed>) -> HttpResult {
    confirmed.check(&name)?;
    context.client.delete_group(&name).await?;
    context.done("/groups")
}
