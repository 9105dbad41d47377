//! The records of a topic: the newest, those from an offset or a time, and search results.

use std::time::Duration;

use axum::extract::{Path, Query};
use client::{Outcome, Topic};
use http_common::{Failure, HttpResult, RequestContext, queue_source};
use maud::{Html, html};
use serde::Serialize;

use super::topic::{heading, tabs};
use super::topics;
use crate::web::browse::query::{RecordQuery, Selection};
use crate::web::browse::reading::Reading;
use crate::web::browse::row::{Part, Row};
use crate::web::browse::scan::Scan;
use crate::web::browse::summary::Summarizer;
use crate::web::form::{field_error, position_input};
use crate::web::format::{ROWS, date_time, live, number};
use crate::web::layout::notice;
use crate::web::respond::Respond;
use crate::web::urls::part;

/// The maximum number of bytes of a key or a value in a list, and in the same list as JSON.
const LINE_BYTES: usize = 300;
const JSON_BYTES: usize = 64 * 1024;

/// The time after which a page shows what a search has found so far.
const TIME: Duration = Duration::from_millis(400);

#[derive(Serialize)]
struct Records {
    topic: String,
    records: Vec<Row>,
    /// The number of offsets scanned so far. `of` is the number of offsets in the whole search.
    looked_at: i64,
    of: i64,
    /// The URL that continues the scan. `None` if the scan has ended.
    next: Option<String>,
    /// A message for everything that could not be read: corrupt batches, partitions and schemas.
    #[serde(rename = "damage")]
    corruption: Vec<String>,
    /// The partitions that could not be read.
    unavailable: Vec<i32>,
    omits_late: bool,
    /// The names of the fields in each record's `columns`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    columns: Vec<String>,
    /// For each column, true if the filter tests its field.
    #[serde(skip)]
    is_tested: Vec<bool>,
    /// The names of further fields.
    #[serde(skip)]
    offered: Vec<String>,
    #[serde(skip)]
    is_search: bool,
}

pub(crate) async fn show(
    context: RequestContext,
    Path(name): Path<String>,
    Query(query): Query<RecordQuery>,
) -> HttpResult {
    let topic = match context.client.topic(&name).await {
        // This URL is also an alias of the form for a new topic.
        Err(_) if name == "new" => return topics::form(context).await,
        topic => topic?,
    };
    if !context.wants_json()
        && let Some(source) = queue_source(&context.client, &name).await?
    {
        return context.show(&name, &(), |()| view_queue(&topic, &source));
    }
    match search(&context, &name, &query).await {
        Ok(found) => context.show(&name, &found, |found| html! { (form(&topic, &query, None)) (view(&query, found)) }),
        Err(failure) if failure.status() == 403 && context.is_browser => context.show(&name, &(), |()| {
            html! { (heading(&topic, html! {})) (tabs(&topic, "")) (notice("you may not read the records of this topic")) }
        }),
        Err(failure) => context.show_invalid(&name, failure, &|failure| form(&topic, &query, Some(failure))),
    }
}

async fn search(context: &RequestContext, name: &str, query: &RecordQuery) -> Result<Records, Failure> {
    let mut reader = query.open(context, name).await?;
    let Selection { filter, ranges, unavailable, omits_late } = query.select(context, &reader).await?;
    let of = ranges.count().max(if query.left.is_empty() { 0 } else { query.of });
    let max_bytes = if context.wants_json() { JSON_BYTES } else { LINE_BYTES };
    let newest_first = query.order != "oldest";
    let summarizer = Summarizer::new(&filter, &query.columns, max_bytes)?;
    let mut scan = Scan {
        reader: &mut reader,
        filter: &filter,
        newest_first,
        limit: ROWS,
        to_row: &|it| summarizer.row(it),
        time: TIME,
    };
    let mut found = scan.run(ranges).await?;
    let is_tested = summarizer.tested_columns();
    let (columns, offered) = summarizer.into_names();
    if !unavailable.is_empty() {
        found.corruption.push(format!("records are missing from this list: {}", reader.unavailable(&unavailable)));
    }
    if let Some(error) = reader.schema_error {
        let hint = "if they are numbers, choose that under More filters";
        found.corruption.push(format!("records with a schema are not decoded: {error}; {hint}"));
    }
    if query.incomplete && found.corruption.is_empty() {
        found
            .corruption
            .push("an earlier page could not read everything; start again for a complete result".to_owned());
    }
    let incomplete = ("incomplete", if found.corruption.is_empty() { "" } else { "true" });
    let remaining = found.left.count();
    let next = query.url(
        &format!("/topics/{}", part(name)),
        &[("left", &found.left.to_string()), ("of", &of.to_string()), incomplete],
    );
    Ok(Records {
        topic: name.to_owned(),
        records: found.rows,
        looked_at: of - remaining,
        of,
        next: (remaining > 0).then_some(next),
        corruption: found.corruption,
        unavailable,
        omits_late,
        columns,
        is_tested,
        offered,
        is_search: !filter.is_empty(),
    })
}

fn view_queue(topic: &Topic, source: &str) -> Html {
    html! {
        (heading(topic, html! {}))
        (tabs(topic, ""))
        p { "This topic is a queue. Reading it would take jobs from its workers, so its records are not shown here." }
        div.actions {
            a.button href={ "/queues/" (part(&topic.name)) } { "View the queue" }
            a href={ "/topics/" (part(source)) } { "Browse its source topic, " (source) }
        }
    }
}

fn form(topic: &Topic, query: &RecordQuery, failure: Option<&Failure>) -> Html {
    let hint = "Search keys, values and headers";
    let fields = [
        ("JSON fields", "filter", &query.filter, "amount > 100 and customer.id = 7"),
        ("Key is exactly", "exact_key", &query.exact_key, ""),
        ("Key contains", "key", &query.key, ""),
        ("Value contains", "value", &query.value, ""),
        ("Header", "header", &query.header, "name=text"),
        ("Partition", "partition", &query.partition, "all"),
        ("Columns", "columns", &query.columns, "amount, customer.city"),
    ];
    html! {
        (heading(topic, html! { a.button href={ "/topics/" (part(&topic.name)) "/send" } { "Send a record" } }))
        (tabs(topic, ""))
        form.search role="search" {
            input type="search" name="find" value=(query.find) placeholder=(hint) aria-label=(hint) autocomplete="off";
            button { "Find" }
            details open[failure.is_some()] {
                summary {
                    "More filters"
                    @for (name, value) in query.advanced_fields() {
                        @if !value.is_empty() { span.badge { (name.replace('_', " ")) ": " (value) } }
                    }
                }
                div.fields {
                    @for (label, name, value, example) in fields { label {
                        (label)
                        input name=(name) value=(value) placeholder=(example) autocomplete="off";
                        (field_error(name, failure))
                    } }
                    label { "From" (position_input("from", &query.from, failure)) }
                    label { "Until (exclusive)" (position_input("until", &query.until, failure)) }
                    label { "Sort order" select name="order" {
                        option value="" { "newest first" }
                        option value="oldest" selected[query.order == "oldest"] { "oldest first" }
                    } }
                    @for (label, name, chosen) in [("Read keys as", "key_as", query.key_as), ("Read values as", "value_as", query.value_as)] {
                        label { (label) select name=(name) { @for (reading, value, label) in Reading::ALL {
                            option value=(value) selected[reading == chosen] { (label) }
                        } } }
                    }
                }
            }
        }
    }
}

fn view(query: &RecordQuery, found: &Records) -> Html {
    // A list of the newest records shows new ones as they come. A search and its further pages stay as they are.
    let is_live = !found.is_search && query.left.is_empty() && query.until.is_empty() && query.order.is_empty();
    let with_columns = |names: Vec<&String>| {
        query.url("", &[("columns", &names.into_iter().map(String::as_str).collect::<Vec<_>>().join(","))])
    };
    let results = html! {
        div #missing { @for message in &found.corruption { (notice(message)) } }
        @if found.records.is_empty() && found.next.is_none() && found.corruption.is_empty() {
            p.none { @if found.is_search { "No record matches." } @else { "There are no records here." } }
        }
        @if !found.offered.is_empty() { p.offered { "Add a column:" @for name in &found.offered {
            " " a.badge href=(with_columns(found.columns.iter().chain([name]).collect())) { (name) }
        } } }
        div.scroll { table.records #records hidden[found.records.is_empty()] {
            thead { tr {
                th { "Time" } th.number { "Partition" } th.number { "Offset" } th.key { "Key" }
                @for name in &found.columns { th.field title=(name) {
                    @if !query.columns.is_empty() {
                        a.remove href=(with_columns(found.columns.iter().filter(|it| *it != name).collect())) aria-label={ "Remove the column " (name) } {}
                    }
                    (name)
                } }
                th { "Value" }
            } }
            tbody { @for row in &found.records { (line(found, query, row)) } }
        } }
        p.progress #progress data-search[found.is_search] {
            @if found.is_search {
                span { "Searched " (number(found.looked_at)) " of " (number(found.of)) " offsets." }
                progress max=(found.of) value=(found.looked_at) aria-label="Progress" {}
            }
            @if let Some(next) = &found.next {
                a #more href=(next) {
                    @if found.is_search { "Continue" }
                    @else if query.order == "oldest" { "Newer records" } @else { "Older records" }
                }
            } @else if found.is_search && found.corruption.is_empty() { span #complete { "The search is complete." } }
        }
    };
    let download = format!("/topics/{}/download", part(&found.topic));
    html! {
        @if found.omits_late { p.cause {
            "This list and its download end at the first record after the time range, so they omit records that "
            "arrived late. " a href=(query.url("", &[("late", "true")])) { "Search to the end of the topic" }
        } }
        @if is_live { (live("live", 2, &results)) } @else { (results) }
        @if found.of > 0 {
            p.none {
                a href=(query.url(&download, &[])) { "Download as JSON lines" } ", which "
                code { "tidelog produce --input json --keep-partitions" } " reads. "
                "Records of aborted and open transactions are omitted ("
                a href=(query.url(&download, &[("uncommitted", "true")])) { "include them" } ")."
            }
        }
    }
}

fn line(found: &Records, query: &RecordQuery, row: &Row) -> Html {
    html! {
        tr {
            td { (date_time(row.timestamp)) }
            td.number { (row.partition) }
            td.number { a.open href=(query.record_url(&found.topic, row.partition, row.offset)) { (row.offset) } }
            td.text { (row.line(Part::Key)) }
            @for column in row.summary.columns.iter().zip(&found.is_tested) { td.text { @match column {
                (Some(field), true) => mark { (field.line()) },
                (Some(field), false) => (field.line()),
                (None, _) => span.none { "none" },
            } } }
            td.text {
                @if row.transaction == Some(Outcome::Aborted) { span.badge.wrong { "aborted" } " " }
                @if row.transaction == Some(Outcome::Open) { span.badge.notice { "open transaction" } " " }
                (row.line(Part::Value))
                @if let Some(header) = &row.summary.header { small { span.badge { "header" } " " (header.view()) } }
            }
        }
    }
}
