//! The list of connected clients.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use axum::extract::Query;
use client::ClientConnection;
use futures::future::join_all;
use http_common::{HttpResult, RequestContext};
use maud::{Html, html};
use serde::Serialize;

use crate::web::format::{count, live, number, size, span};
use crate::web::layout::notice;
use crate::web::listed::Listed;
use crate::web::respond::Respond;

#[derive(Serialize)]
struct Clients {
    /// The number of all clients that match.
    count: usize,
    clients: Vec<Row>,
    /// A message for each broker whose connections are not all listed.
    missing: Vec<String>,
}

/// The open connections with the same client id, user, library and host.
#[derive(Clone, Default, Serialize)]
struct Row {
    client_id: String,
    user: String,
    software: String,
    host: String,
    connections: usize,
    /// The age of the oldest connection.
    age_ms: i64,
    requests: u64,
    /// The bytes that the brokers have received.
    bytes_in: u64,
    bytes_out: u64,
}

pub(crate) async fn show(context: RequestContext, Query(listed): Query<Listed>) -> HttpResult {
    let brokers = context.client.describe_cluster().await?.brokers;
    let responses = join_all(brokers.iter().map(|broker| context.client.connections(broker.id))).await;
    if let Some(Err(error)) = responses.first().filter(|_| responses.iter().all(Result::is_err)) {
        return Err(error.clone().into());
    }
    let (mut connections, mut missing) = (Vec::new(), Vec::new());
    for (id, response) in brokers.iter().map(|broker| broker.id).zip(responses) {
        match response {
            Ok(Some(it)) => {
                if it.total > it.listed.len() {
                    missing
                        .push(format!("broker {id} lists only the busiest of its {}", count(it.total, "connection")));
                }
                connections.extend(it.listed);
            }
            Ok(None) => {
                missing.push(format!("broker {id} can't list its clients: it is Apache Kafka, or an older Tidelog"))
            }
            Err(error) => missing.push(format!("the clients of broker {id} are missing: {error}")),
        }
    }
    connections.retain(|it| [&it.client_id, &it.user, &it.software, &it.host].iter().any(|text| listed.matches(text)));
    let rows = rows(connections);
    let clients = Clients { count: rows.len(), clients: listed.cut(&rows)?, missing };
    context.show("Clients", &clients, |clients| view(clients, &listed))
}

/// Groups connections by client, the busiest first.
fn rows(connections: Vec<ClientConnection>) -> Vec<Row> {
    let mut clients: BTreeMap<[String; 4], Row> = BTreeMap::new();
    for it in connections {
        let row = clients.entry([it.client_id, it.user, it.software, it.host]).or_default();
        row.connections += 1;
        row.age_ms = row.age_ms.max(it.age_ms);
        row.requests += it.requests;
        row.bytes_in += it.bytes_in;
        row.bytes_out += it.bytes_out;
    }
    let named =
        |([client_id, user, software, host], row): ([String; 4], Row)| Row { client_id, user, software, host, ..row };
    let mut rows: Vec<Row> = clients.into_iter().map(named).collect();
    rows.sort_by_key(|row| Reverse(row.bytes_in + row.bytes_out));
    rows
}

fn view(clients: &Clients, listed: &Listed) -> Html {
    let or_unknown = |text: &str| html! { @if text.is_empty() { span.none { "not reported" } } @else { (text) } };
    html! {
        h1 { "Clients" }
        p.none { "The clients that are connected to the Kafka port, with the total traffic of their open connections." }
        (listed.form("a client, user or host"))
        (live("clients", 5, &html! {
            @for message in &clients.missing { (notice(message)) }
            @if clients.count > 0 { table {
                thead { tr {
                    (listed.text("Client and library", "client_id")) (listed.text("User and host", "user"))
                    (listed.number("Connections", "connections")) (listed.number("Age", "age_ms"))
                    (listed.number("Requests", "requests")) (listed.number("Sent", "bytes_in")) (listed.number("Received", "bytes_out"))
                } }
                tbody { @for it in &clients.clients { tr {
                    td { (or_unknown(&it.client_id)) small { (or_unknown(&it.software)) } }
                    td { (security::user_of(&it.user).unwrap_or(&it.user)) small { (it.host) } }
                    td.number { (it.connections) }
                    td.number { (span(it.age_ms)) }
                    td.number { (number(it.requests.cast_signed())) }
                    td.number { (size(it.bytes_in.cast_signed())) }
                    td.number { (size(it.bytes_out.cast_signed())) }
                } } }
            } }
            (listed.pages(clients.count))
            @if clients.missing.is_empty() { p.none { (count(clients.count, "client")) "." } }
        }))
    }
}
