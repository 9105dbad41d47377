//! The page that documents the console's JSON API, and its OpenAPI document.

use axum::Json;
use axum::response::IntoResponse;
use http_common::{HttpResult, RequestContext};
use maud::html;
use serde_json::{Map, Value, json};

use crate::web::respond::Respond;

/// An endpoint that returns JSON.
struct Address {
    path: &'static str,
    what: &'static str,
    /// The query parameters, with their descriptions.
    fields: &'static [(&'static str, &'static str)],
}

/// The query parameters of list pages.
const LISTED: &[(&str, &str)] = &[("find", "a string to find in the name"), ("page", "the page number, from 0")];
const SORTED: &[(&str, &str)] =
    &[LISTED[0], LISTED[1], ("sort", "a key of the rows; with - before it, the highest comes first")];

const RECORDS: &[(&str, &str)] = &[
    ("find", "a string to find in the key, the value or a header"),
    ("key", "a string to find in the key"),
    ("exact_key", "the whole key"),
    ("filter", "conditions on JSON fields: amount > 100 and customer.id = 7"),
    ("value", "a string to find in the value"),
    ("header", "the name of a header, or NAME=TEXT"),
    ("partition", "one partition"),
    ("from", "start, an offset, or a time: 2h, 2026-05-01T12:30"),
    ("until", "the exclusive end: an offset, or a time"),
    ("late", "true to search a time range up to the end of the topic, for records that arrived late"),
    ("order", "set to oldest to list the oldest records first"),
    ("columns", "JSON fields to extract: amount, customer.city"),
    ("key_as", "text, json, hex, int32, int64, float or double"),
    ("value_as", "the same for values"),
];

const ADDRESSES: &[Address] = &[
    Address { path: "/", what: "Problems, brokers, and write throughput", fields: &[] },
    Address { path: "/topics", what: "Topics with their record counts, sizes and write rates", fields: SORTED },
    Address {
        path: "/topics/{topic}",
        what: "Records, the newest first. If a search is not finished, `next` has the URL that continues it",
        fields: RECORDS,
    },
    Address {
        path: "/topics/{topic}/records",
        what: "Records as JSON lines, or as server-sent events. POST writes the body as a record",
        fields: &[
            ("from", "start, end, an offset, an event id, or a time such as 2h, 2026-05-01T12:30 or @1777638600000"),
            ("partition", "one partition"),
            ("limit", "the maximum number of records"),
            ("follow", "true to wait for new records"),
        ],
    },
    Address { path: "/topics/{topic}/{partition}/{offset}", what: "One record", fields: &[] },
    Address { path: "/topics/{topic}/partitions", what: "Partitions with their offsets and replicas", fields: &[] },
    Address { path: "/topics/{topic}/readers", what: "Consumer groups that read the topic", fields: &[] },
    Address { path: "/topics/{topic}/settings", what: "Settings of the topic", fields: LISTED },
    Address { path: "/groups", what: "Consumer groups and their lag", fields: SORTED },
    Address {
        path: "/groups/{group}",
        what: "A consumer group: its lag, the causes of the lag, and its members",
        fields: &[],
    },
    Address {
        path: "/groups/{group}/move",
        what: "A preview of an offset reset",
        fields: &[("to", "start, end, an offset, or a time"), ("topic", "one topic"), ("partition", "one partition")],
    },
    Address {
        path: "/queues",
        what: "All queues, with their messages by state, rates, workers and dead letters. `url` is the page of each",
        fields: SORTED,
    },
    Address {
        path: "/queues/{queue}",
        what: "A queue or a share group, with its workers and dead letters. POST to its `/purge`, `/redrive`, `/replay` or `/delete` to change it",
        fields: &[],
    },
    Address { path: "/amqp", what: "Only the AMQP queues, with RabbitMQ's keys", fields: SORTED },
    Address {
        path: "/amqp/{list}",
        what: "AMQP's queues, exchanges, bindings, connections or consumers",
        fields: SORTED,
    },
    Address {
        path: "/amqp/queues/{vhost}/{queue}",
        what: "An AMQP queue, with the same keys and actions as any other queue. `queue` has RabbitMQ's keys",
        fields: &[],
    },
    Address { path: "/registry", what: "Subjects of the schema registry", fields: SORTED },
    Address {
        path: "/registry/{subject}",
        what: "A version of a subject, and its differences from another version. POST to its `/delete` to delete it, and to `/new/schema` to register or check one",
        fields: &[("version", "the version; by default the latest"), ("compare", "the version to compare it with")],
    },
    Address { path: "/clients", what: "Connected clients, with their user, library and traffic", fields: SORTED },
    Address { path: "/transactions", what: "Open transactions", fields: &[] },
    Address { path: "/mirrors", what: "Mirrors, with their lag", fields: &[] },
    Address { path: "/users", what: "Users and their ACLs", fields: LISTED },
    Address {
        path: "/cluster",
        what: "Brokers, shards, under-replicated partitions, backups and tiered storage",
        fields: &[],
    },
    Address { path: "/settings", what: "Settings of all brokers", fields: LISTED },
    Address { path: "/settings/{broker}", what: "Settings of one broker", fields: LISTED },
];

pub(crate) async fn show(context: RequestContext) -> HttpResult {
    context.show("HTTP API", &document(), |_| html! {
        h1 { "HTTP API" }
        p { "Every page is also available as JSON at the same URL:" }
        pre { "curl -H 'Accept: application/json' http://localhost:9644/topics\ncurl -u USER:PASSWORD -H 'Accept: application/json' ..." }
        p { "A script can also submit a form, with the same fields as the page: " code { "curl -d value=hello http://localhost:9644/topics/greetings/send" } }
        table.prose {
            thead { tr { th { "Path" } th { "Response" } th { "Parameters" } } }
            tbody { @for address in ADDRESSES { tr {
                td { code { (address.path) } }
                td { (address.what) }
                td { @for (name, what) in address.fields { code { (name) } ": " (what) br; } }
            } } }
        }
        p { a href="/api/openapi.json" { "OpenAPI document" } }
    })
}

pub(crate) async fn openapi() -> impl IntoResponse {
    Json(document())
}

fn document() -> Value {
    let parameter = |name: &str, location: &str, what: &str| json!({ "name": name, "in": location, "required": location == "path", "description": what, "schema": { "type": "string" } });
    let operation = |address: &Address| {
        let parts = address.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
        let parts = parts.map(|name| parameter(name, "path", name));
        let fields = address.fields.iter().map(|(name, what)| parameter(name, "query", what));
        let response = json!({ "description": address.what, "content": { "application/json": {} } });
        let operation = json!({
            "summary": address.what,
            "parameters": parts.chain(fields).collect::<Vec<_>>(),
            "responses": { "200": response },
        });
        (address.path.to_owned(), json!({ "get": operation }))
    };
    json!({
        "openapi": "3.1.0",
        "info": { "title": "Tidelog's console", "version": env!("CARGO_PKG_VERSION") },
        "paths": ADDRESSES.iter().map(operation).collect::<Map<_, _>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_page_with_data_is_described() {
        // Forms, files and the way in have no data of their own.
        const OTHERS: [&str; 23] = [
            "/amqp/queues/{vhost}/{queue}/redrive",
            "/amqp/queues/{vhost}/{queue}/purge",
            "/amqp/queues/{vhost}/{queue}/delete",
            "/login",
            "/new/topic",
            "/topics/{topic}/download",
            "/topics/{topic}/send",
            "/topics/{topic}/delete",
            "/topics/{topic}/empty",
            "/topics/{topic}/{partition}/{offset}/value",
            "/groups/{group}/delete",
            "/new/queue",
            "/queues/{queue}/redrive",
            "/tidelog-ca.pem",
            "/queues/{queue}/drop",
            "/queues/{queue}/purge",
            "/queues/{queue}/delete",
            "/users/new",
            "/new/schema",
            "/registry/{subject}/delete",
            "/users/{user}/remove",
            "/api",
            "/api/openapi.json",
        ];
        let source = include_str!("../../router.rs").split(".route(").skip(1);
        let served: Vec<&str> =
            source.filter(|route| route.contains("get(")).filter_map(|it| it.split('"').nth(1)).collect();
        assert!(served.len() > ADDRESSES.len(), "{served:?}");
        for path in served.into_iter().filter(|path| !path.starts_with("/assets/") && !OTHERS.contains(path)) {
            assert!(ADDRESSES.iter().any(|address| address.path == path), "{path} is not described");
        }
    }
}
