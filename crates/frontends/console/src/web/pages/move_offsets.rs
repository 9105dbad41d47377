//! Resetting the offsets of a group, with a preview of how many records it would read again or skip.

use admin::{Reset, Target, move_group, reset_offsets};
use axum::extract::{Path, Query};
use client::{OffsetAt, TopicPartition};
use http_common::{Failure, HttpResult, RequestContext, queue_source};
use maud::{Html, html};
use serde::{Deserialize, Serialize};

use crate::web::form::{Change, field_error, optional, position, position_input};
use crate::web::format::{count, date_time, number, or_dash};
use crate::web::layout::{notice, token};
use crate::web::respond::Respond;
use crate::web::urls::{Name, part};

/// The partitions and the target position of an offset reset.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ResetParams {
    /// One topic, or empty for all topics with committed offsets.
    topic: String,
    /// One partition, or empty for all.
    partition: String,
    /// `start`, `end`, an offset, or a time.
    to: String,
    /// The moves that the user has seen, as JSON. They replace the other fields, since `end` and `2h` keep moving.
    previewed: String,
}

#[derive(Serialize)]
struct Preview {
    group: String,
    partitions: Vec<Move>,
    again: i64,
    skipped: i64,
    /// The target, if it is a time.
    time_ms: Option<i64>,
}

#[derive(Serialize, Deserialize)]
struct Move {
    topic: String,
    partition: i32,
    from: Option<i64>,
    to: i64,
}

pub(crate) async fn form(
    context: RequestContext,
    Path(Name(name)): Path<Name>,
    Query(params): Query<ResetParams>,
) -> HttpResult {
    let mut topics: Vec<String> = context.client.committed(&name).await?.into_keys().map(|(topic, _)| topic).collect();
    topics.dedup(); // they are sorted
    let title = format!("Reset {name}");
    let form = |failure: Option<&Failure>| view_form(&name, &params, &topics, failure);
    if params.to.trim().is_empty() {
        return context.show(&title, &(), |()| form(None));
    }
    let preview = match plan(&context, &name, &params).await {
        Ok(preview) => preview,
        Err(failure) => return context.show_invalid(&title, failure, &|failure| form(Some(failure))),
    };
    let warnings = warnings(&context, &preview, params.to.trim().parse().ok()).await;
    context.show(&title, &preview, |preview| html! { (form(None)) (view_preview(&context, preview, &warnings)) })
}

/// Returns the new offsets.
async fn plan(context: &RequestContext, group: &str, params: &ResetParams) -> Result<Preview, Failure> {
    let (target, partition) = (position(context, "to", &params.to)?, optional("partition", &params.partition)?);
    let committed = context.client.committed(group).await?;
    let no_topic = |reason: &str| Failure::Field("topic", format!("{reason}: specify a topic"));
    let (first, last) = (committed.keys().next().map(|at| &at.0), committed.keys().next_back().map(|at| &at.0));
    let topic = match (params.topic.trim(), first) {
        ("", None) => return Err(no_topic("the group has no offsets yet")),
        ("", _) if partition.is_none() => None,
        ("", Some(only)) if first == last => Some(only.as_str()),
        ("", _) => return Err(no_topic("the group reads several topics")),
        (topic, _) => Some(topic),
    };
    let partitions: Vec<TopicPartition> = match topic {
        None => committed.keys().cloned().collect(),
        // This includes partitions without a committed offset.
        Some(name) => {
            let indexes = context.client.topic(name).await?.choose(partition.as_slice())?;
            indexes.into_iter().map(|index| (name.to_owned(), index)).collect()
        }
    };
    let moves = reset_offsets(&context.client, &committed, &partitions, Reset::To(target)).await?.into_iter();
    let moves: Vec<Move> =
        moves.map(|((topic, partition), it)| Move { topic, partition, from: it.from, to: it.to }).collect();
    let distances = || moves.iter().map(|it| it.to - it.from.unwrap_or(it.to));
    Ok(Preview {
        group: group.to_owned(),
        again: distances().map(|distance| (-distance).max(0)).sum(),
        skipped: distances().map(|distance| distance.max(0)).sum(),
        partitions: moves,
        time_ms: if let Target::Lookup(OffsetAt::Timestamp(ms)) = target { Some(ms) } else { None },
    })
}

async fn warnings(context: &RequestContext, preview: &Preview, offset: Option<i64>) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(offset) = offset.filter(|offset| preview.partitions.iter().any(|it| it.to != *offset)) {
        warnings
            .push(format!("offset {offset} is outside of a partition's range, so its start or end is used instead"));
    }
    if let new @ 1.. = preview.partitions.iter().filter(|it| it.from.is_none()).count() {
        warnings.push(format!("this commits the group's first offset in {}", count(new, "partition")));
    }
    if let members @ 1.. = context.client.group(&preview.group).await.map_or(0, |group| group.members.len()) {
        warnings.push(format!("the group has {}. Stop its consumers before you reset it", count(members, "member")));
    }
    for topic in preview.partitions.chunk_by(|one, other| one.topic == other.topic).map(|moves| &moves[0].topic) {
        if let Ok(Some(_)) = queue_source(&context.client, topic).await {
            warnings.push(format!("the topic {topic} is a queue: skipped jobs are acknowledged, and none is replayed"));
        }
    }
    warnings
}

fn view_form(name: &str, params: &ResetParams, topics: &[String], failure: Option<&Failure>) -> Html {
    html! {
        header { h1 { "Reset the offsets of " a href={ "/groups/" (part(name)) } { (name) } } }
        p { "The preview changes nothing." }
        form.fields {
            label {
                "Topic"
                input name="topic" value=(params.topic) list="read" placeholder="all topics with committed offsets" autocomplete="off";
                (field_error("topic", failure))
            }
            datalist #read { @for topic in topics { option value=(topic) {} } }
            label {
                "Partition"
                input name="partition" value=(params.partition) inputmode="numeric" placeholder="all" autocomplete="off";
                (field_error("partition", failure))
            }
            label { "To" (position_input("to", &params.to, failure)) }
            button { "Preview" }
        }
    }
}

fn view_preview(context: &RequestContext, preview: &Preview, warnings: &[String]) -> Html {
    html! { section #preview {
        h2 { "Preview" }
        @for warning in warnings { (notice(warning)) }
        p {
            @if let Some(ms) = preview.time_ms { "The target is " strong { (date_time(ms)) } ". " }
            @if preview.again > 0 { "The group would read " strong { (count(preview.again, "record")) " again" } ". " }
            @if preview.skipped > 0 { "It would skip " strong { (count(preview.skipped, "record")) } ". " }
            @if preview.partitions.iter().all(|it| it.from == Some(it.to)) { "No committed offset would change." }
        }
        table {
            thead { tr {
                th { "Topic" } th.number { "Partition" } th.number { "From" } th.number { "To" } th.number { "Change" }
            } }
            tbody { @for it in &preview.partitions { tr {
                td { (it.topic) }
                td.number { (it.partition) }
                td.number { (or_dash(it.from, |from| from.to_string())) }
                td.number { (it.to) }
                td.number { (or_dash(it.from, |from| number(it.to - from))) }
            } } }
        }
        form method="post" {
            (token(context))
            input type="hidden" name="previewed" value=(serde_json::to_string(&preview.partitions).unwrap_or_default());
            button.main { "Reset the offsets" }
        }
    } }
}

pub(crate) async fn commit(Path(Name(name)): Path<Name>, Change(context, params): Change<ResetParams>) -> HttpResult {
    let moves: Vec<Move> = match params.previewed.as_str() {
        "" => plan(&context, &name, &params).await?.partitions,
        json => {
            serde_json::from_str(json).map_err(|error| Failure::Invalid(format!("the preview is invalid: {error}")))?
        }
    };
    let committed = context.client.committed(&name).await?;
    let is_outdated = |it: &Move| committed.get(&(it.topic.clone(), it.partition)) != it.from.as_ref();
    if !params.previewed.is_empty() && moves.iter().any(is_outdated) {
        let reason = "the group has committed offsets since this preview: stop its consumers, and preview again";
        return Err(Failure::Conflict(reason.to_owned()));
    }
    let offsets = moves.into_iter().map(|it| ((it.topic, it.partition), it.to)).collect();
    move_group(&context.client, &name, &offsets).await?;
    context.done(&format!("/groups/{}", part(&name)))
}
