//! The tabs with AMQP's exchanges, bindings, connections and consumers.

use std::sync::Arc;

use admin::Listing;
use axum::Extension;
use axum::extract::{Path, Query};
use http_common::{Failure, HttpResult, RequestContext};
use maud::{Html, html};
use serde_json::{Value, json};

use super::queues;
use crate::web::History;
use crate::web::format::{dash, live, number};
use crate::web::layout::{scope, sentence};
use crate::web::listed::Listed;
use crate::web::respond::Respond;
use crate::web::urls::amqp_queue_url;

const LISTINGS: [Listing; 6] = [
    Listing::QUEUES,
    Listing::EXCHANGES,
    Listing::BINDINGS,
    Listing::POLICIES,
    Listing::CONNECTIONS,
    Listing::CONSUMERS,
];

pub(crate) async fn list(
    context: RequestContext,
    history: Extension<Arc<History>>,
    name: Option<Path<String>>,
    Query(listed): Query<Listed>,
) -> HttpResult {
    let name = name.as_ref().map_or(Listing::QUEUES.name, |Path(name)| name);
    // Scripts get only the AMQP queues here, with RabbitMQ's keys. Browsers get the list of all queues.
    if name == Listing::QUEUES.name && !context.wants_json() {
        return queues::show(context, history, Query(listed)).await;
    }
    let listing = LISTINGS.into_iter().find(|listing| listing.name == name);
    show(context, &listing.ok_or_else(|| Failure::Missing("there is no page at this URL".to_owned()))?, listed).await
}

async fn show(context: RequestContext, listing: &Listing, listed: Listed) -> HttpResult {
    let mut all = listing.fetch(&context.client).await?;
    all.retain(|object| listing.row(object).iter().filter_map(Value::as_str).any(|text| listed.matches(text)));
    let shown = listed.cut(&all)?;
    context.show(&label(listing.name), &json!({ "count": all.len(), listing.name: shown }), |_| html! {
        (queues::heading(&format!("/amqp/{}", listing.name)))
        (listed.form(listing.name))
        (live("amqp", 3, &html! {
            @if all.is_empty() {
                p.none { "There are no AMQP " (listing.name) @if !listed.find.is_empty() { " that match this filter" } ". " @if listing.name == Listing::POLICIES.name { code { "tidelog queue policy set" } " creates one." } @else { "RabbitMQ's clients create them." } }
            } @else { (table(listing, &shown, Some(&listed))) }
            (listed.pages(all.len()))
        }))
        (scope(&context))
    })
}

/// Shows objects in the columns of their list. With `listed`, the headings sort it.
pub(super) fn table(listing: &Listing, objects: &[Value], listed: Option<&Listed>) -> Html {
    let rows: Vec<Vec<Value>> = objects.iter().map(|object| listing.row(object)).collect();
    let is_number = |column: usize| rows.iter().any(|row| row[column].is_number());
    html! {
        table {
            thead { tr { @for (column, (heading, pointer)) in listing.columns.iter().enumerate() {
                @if let Some(listed) = listed { (listed.heading(&label(heading), &pointer[1..], is_number(column))) }
                @else { th.number[is_number(column)] { (label(heading)) } }
            } } }
            tbody { @for row in &rows { tr { @for (column, value) in row.iter().enumerate() {
                td.number[is_number(column)] { @match (listing.columns[column].0, value.as_str(), row[1].as_str()) {
                    ("queue", Some(name), Some(vhost)) => a href=(amqp_queue_url(vhost, name)) { (name) },
                    ("exchange", Some(""), _) => span.none { "(default)" },
                    _ => (cell(value)),
                } }
            } } } }
        }
    }
}

pub(super) fn cell(value: &Value) -> Html {
    html! { @match value {
        Value::Null => (dash()),
        Value::String(text) => (text),
        Value::Bool(value) => (if *value { "yes" } else { "no" }),
        Value::Object(fields) => @for (name, value) in fields { code { (name) ": " (value) } br; },
        other => (other.as_i64().map_or_else(|| other.to_string(), number)),
    } }
}

fn label(name: &str) -> String {
    sentence(name).trim_end_matches('.').to_owned()
}
