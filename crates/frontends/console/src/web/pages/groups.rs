//! The list of consumer groups.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Query;
use client::{GroupListing, OffsetAt, Topic, TopicPartition};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde::Serialize;

use crate::web::format::{count, live, number, or_dash};
use crate::web::health::cluster::missing_coordinators;
use crate::web::layout::{notice, scope};
use crate::web::listed::Listed;
use crate::web::respond::Respond;
use crate::web::urls::part;

#[derive(Serialize)]
struct Groups {
    /// The number of all groups that match.
    count: usize,
    groups: Vec<Row>,
    missing: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Row {
    pub(super) group: String,
    pub(super) state: String,
    kind: String,
    topics: Vec<String>,
    pub(super) lag: Option<i64>,
}

impl Row {
    pub(crate) fn of(group: &GroupListing, offsets: Option<&BTreeMap<TopicPartition, i64>>, lag: Option<i64>) -> Self {
        let topics: BTreeSet<&str> = offsets.into_iter().flatten().map(|((topic, _), _)| topic.as_str()).collect();
        Row {
            group: group.id.clone(),
            state: group.state.clone(),
            kind: group.kind.clone(),
            topics: topics.into_iter().map(str::to_owned).collect(),
            lag,
        }
    }
}

pub(crate) async fn show(context: RequestContext, Query(listed): Query<Listed>) -> HttpResult {
    let all = context.client.groups().await?;
    let chosen: Vec<GroupListing> =
        all.into_iter().filter(|group| !is_share(&group.kind) && listed.matches(&group.id)).collect();
    let rows = listed.arrange(rows(&context, listed.needed(&chosen)?).await?)?;
    let groups = Groups {
        count: chosen.len(),
        groups: rows,
        missing: missing_coordinators(&context.client, "__consumer_offsets").await,
    };
    context.show("Groups", &groups, |groups| html! { (view(groups, &listed)) (scope(&context)) })
}

pub(crate) fn is_share(kind: &str) -> bool {
    kind.eq_ignore_ascii_case("share")
}

/// Looks up the committed offsets of the groups, and computes their lag.
async fn rows(context: &RequestContext, groups: &[GroupListing]) -> Result<Vec<Row>, Failure> {
    let ids: Vec<String> = groups.iter().map(|group| group.id.clone()).collect();
    let committed = context.client.committed_by(&ids, None).await?;
    let names: BTreeSet<&String> =
        committed.values().flat_map(|offsets| offsets.keys().map(|(topic, _)| topic)).collect();
    let topics: Vec<Topic> = if names.is_empty() {
        Vec::new()
    } else {
        context.client.topics().await?.into_iter().filter(|topic| names.contains(&topic.name)).collect()
    };
    let ends = context.client.known_offsets(&topics, OffsetAt::End).await;
    let row = |group: &GroupListing| {
        let offsets = committed.get(&group.id);
        // A deleted topic adds no lag. With an unavailable partition, the lag is unknown.
        let lag = |offsets: &BTreeMap<TopicPartition, i64>| {
            let exists = |name: &String| topics.binary_search_by(|topic| topic.name.cmp(name)).is_ok();
            offsets
                .iter()
                .filter(|(at, _)| exists(&at.0))
                .map(|(at, offset)| Some((ends.get(at)? - offset).max(0)))
                .sum()
        };
        Row::of(group, offsets, offsets.and_then(lag))
    };
    Ok(groups.iter().map(row).collect())
}

fn view(groups: &Groups, listed: &Listed) -> Html {
    html! {
        h1 { "Groups" }
        p.none { "The members of a consumer group share the partitions of its topics, and commit the offsets up to \
                  which they have read." }
        (listed.form("a group"))
        (live("groups", 5, &html! {
            @if let Some(missing) = &groups.missing { (notice(missing)) }
            @if groups.count == 0 {
                p.none hidden[groups.missing.is_some()] { @if listed.find.is_empty() { "There are no consumer groups yet. A consumer with a " code { "group.id" } " creates one." } @else { "No group matches this filter." } }
            } @else {
                table {
                    thead { tr {
                        (listed.text("Group", "group")) (listed.text("State", "state")) (listed.text("Topics", "topics"))
                        (listed.number("Lag", "lag"))
                    } }
                    tbody { @for group in &groups.groups { tr {
                        td { a href={ "/groups/" (part(&group.group)) } { (group.group) } }
                        td { (state(&group.state)) }
                        td { (topics(&group.topics)) }
                        td.number { (or_dash(group.lag.filter(|_| !group.topics.is_empty()), number)) }
                    } } }
                }
            }
            (listed.pages(groups.count))
            p.none { (count(groups.count, "group")) "." }
        }))
    }
}

fn topics(names: &[String]) -> Html {
    const SHOWN: usize = 3;
    html! {
        @for (index, name) in names.iter().take(SHOWN).enumerate() { @if index > 0 { ", " } (name) }
        @if names.len() > SHOWN { " and " (names.len() - SHOWN) " more" }
    }
}

/// Renders a group's state under Kafka's name, styled by severity.
pub(super) fn state(state: &str) -> Html {
    let kind = match state {
        "Stable" => "well",
        "Dead" => "wrong",
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" | "NotReady" => "notice",
        _ => "",
    };
    html! { span.state.(kind) { (state) } }
}
