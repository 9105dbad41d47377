//! The page that shows one record in full. The script also shows its `article` inside a list of records.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::IntoResponse;
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};

use super::topic::heading;
use crate::web::browse::content::{Content, hex};
use crate::web::browse::filter::Filter;
use crate::web::browse::query::RecordQuery;
use crate::web::browse::reader::TopicReader;
use crate::web::browse::row::{Part, Row, format_label, outcome_name};
use crate::web::browse::scan::{RemainingRanges, Scan};
use crate::web::format::date_time;
use crate::web::layout::{notice, sentence};
use crate::web::respond::Respond;
use crate::web::urls::{part, record_url};

/// The maximum number of bytes of a key or a value on a page. There is a link to the rest.
const MAX_BYTES: usize = 256 * 1024;

/// The timeout of the search for the previous or the next record.
const NEIGHBOR_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn show(
    context: RequestContext,
    Path((name, partition, offset)): Path<(String, i32, i64)>,
    Query(query): Query<RecordQuery>,
) -> HttpResult {
    let mut reader = query.open(&context, &name).await?;
    let (start, end) = reader.bounds_of(partition)?;
    let title = format!("{name}-{partition} at {offset}");
    let mut row = reader.record(partition, offset).await;
    row.iter_mut().for_each(|row| row.truncate(MAX_BYTES));
    let content = match row {
        row if context.wants_json() => return context.show(&title, &row?, |_| html! {}),
        Ok(row) => view(&name, &query, &row),
        // A committed offset, or the link to an old record, may lead here.
        Err(Failure::Missing(reason)) if context.is_browser && (0..=end).contains(&offset) => {
            html! { p.message { (sentence(&reason)) } }
        }
        Err(failure) => return Err(failure),
    };
    let schema_error = reader.schema_error.clone();
    let previous = neighbor(&mut reader, partition, (start, offset), true).await;
    let next = neighbor(&mut reader, partition, (start.max(offset + 1), end), false).await;
    context.show(&title, &(), |()| html! {
        (heading(&reader.topic, html! { a href={ "/topics/" (part(&name)) } { "All records" } }))
        @if let Some(error) = schema_error { (notice(&format!("schemas could not be loaded: {error}"))) }
        article.record { (content) }
        p.pages {
            @if let Some(at) = previous { a href=(query.record_url(&name, partition, at)) rel="prev" { "← Offset " (at) } }
            @if let Some(at) = next { a href=(query.record_url(&name, partition, at)) rel="next" { "Offset " (at) " →" } }
        }
    })
}

/// Returns the offset of the first or the last record in a range.
async fn neighbor(reader: &mut TopicReader, partition: i32, range: (i64, i64), newest_first: bool) -> Option<i64> {
    let filter = &Filter::default();
    let mut scan = Scan { reader, filter, newest_first, limit: 1, to_row: &|it| it.to_row(0), time: NEIGHBOR_TIMEOUT };
    Some(scan.run(RemainingRanges(BTreeMap::from([(partition, range)]))).await.ok()?.rows.first()?.offset)
}

fn view(topic: &str, query: &RecordQuery, row: &Row) -> Html {
    let url = record_url(topic, row.partition, row.offset);
    let header = |content: &Content| {
        html! {
            @if content.text().is_some() { (content.line()) } @else { span.badge { "hex" } " " (hex(&content.bytes)) }
        }
    };
    html! {
        @if let Some(warning) = row.transaction_warning() { (notice(warning)) }
        dl.facts {
            div { dt { "Partition" } dd { (row.partition) } }
            div { dt { "Offset" } dd { (row.offset) } }
            div { dt { "Time" } dd { (date_time(row.timestamp)) } }
            @if let Some(outcome) = row.transaction { div { dt { "Transaction" } dd { (outcome_name(outcome)) } } }
        }
        (view_part(row, Part::Key))
        (view_part(row, Part::Value))
        @if !row.headers.is_empty() {
            h2 { "Headers" }
            dl.headers { @for it in &row.headers {
                dt { (header(&it.key)) }
                dd { @if let Some(value) = &it.value { (header(value)) } @else { span.none { "none" } } }
            } }
        }
        div.actions {
            a.button href=(query.copy_url(topic, row.partition, row.offset)) { "Send again…" }
            @if row.value.is_some() { a href={ (url) "/value" } download { "Download the value" } }
            a href=(query.record_url(topic, row.partition, row.offset)) { "Link to this record" }
        }
    }
}

fn view_part(row: &Row, which: Part) -> Html {
    let Some((shown, raw)) = row.shown(which).zip(row.raw(which)) else {
        let tombstone = ". This record is a tombstone: it removes its key from a compacted topic.";
        return html! { h2 { (which.label()) } p.none { "none" @if which == Part::Value { (tombstone) } } };
    };
    let is_whole = shown.size == shown.bytes.len();
    // As a JSON string, the text keeps its carriage returns in an attribute.
    let copied = serde_json::Value::from(shown.text().map_or_else(|| hex(&shown.bytes), str::to_owned));
    html! {
        div.part {
            h2 { (which.label()) }
            span.none {
                @if let Some(it) = row.schema(which) {
                    (format_label(it.format)) ", "
                    a href={ "/registry/" (part(&it.subject)) "?version=" (it.version) } { "schema id " (it.id) }
                } @else if let Some(reading) = row.reading(which) { (reading.label()) }
                @else if shown.json().is_some() { "JSON" } @else if shown.text().is_some() { "text" } @else { "binary" }
                ", " (raw.readable_size()) @if !is_whole { "; only the beginning is shown" }
            }
            @if is_whole { button.quiet.copy type="button" data-text=(copied) hidden { "Copy" } }
        }
        (shown.whole())
        @if raw.size > 0 && shown.text().is_some() {
            details.raw {
                summary { "Raw" }
                @if let Some(text) = shown.json().and(shown.text()) { pre tabindex="0" { code { (text) } } }
                (raw.hex_dump())
            }
        }
    }
}

/// Sends the bytes of a value as a download. The browser must not render them as a page.
pub(crate) async fn value(
    context: RequestContext,
    Path((name, partition, offset)): Path<(String, i32, i64)>,
) -> HttpResult {
    let row = TopicReader::open(&context, &name).await?.record(partition, offset).await?;
    let file = format!("attachment; filename=\"{}-{partition}-{offset}\"", part(&name));
    let headers = [(CONTENT_TYPE, "application/octet-stream".to_owned()), (CONTENT_DISPOSITION, file)];
    Ok((headers, row.raw(Part::Value).map(|value| value.bytes.clone()).unwrap_or_default()).into_response())
}
