//! The lists of `rabbitmqctl`, in its format, for the stand-in in RabbitMQ's image (`deploy/image/rabbitmq-tool`).

use clap::Args;
use client::Client;
use serde_json::{Map, Value};

use crate::Failure;
use crate::connect::Connect;
use crate::output::print_text;

/// A list of the management API. A column is a key of its objects, or `COLUMN=PATH` for another one.
struct Kind {
    name: &'static str,
    default_columns: &'static str,
    other_columns: &'static str,
}

const KINDS: [Kind; 10] = [
    Kind {
        name: "queues",
        default_columns: "name messages",
        other_columns: "durable auto_delete exclusive arguments type state policy effective_policy_definition consumers \
                        messages_ready messages_unacknowledged",
    },
    Kind {
        name: "exchanges",
        default_columns: "name type",
        other_columns: "durable auto_delete internal arguments policy",
    },
    Kind {
        name: "bindings",
        default_columns: "source_name=source source_kind destination_name=destination destination_kind=destination_type \
                          routing_key arguments",
        other_columns: "",
    },
    Kind {
        name: "connections",
        default_columns: "user peer_host peer_port state",
        other_columns: "name vhost node protocol connected_at client_properties",
    },
    Kind {
        name: "consumers",
        default_columns: "queue_name=queue/name channel_pid=channel_details/name consumer_tag ack_required prefetch_count \
                          active arguments",
        other_columns: "",
    },
    Kind { name: "policies", default_columns: "vhost name pattern apply-to definition priority", other_columns: "" },
    Kind { name: "vhosts", default_columns: "name", other_columns: "description default_queue_type" },
    Kind { name: "users", default_columns: "user=name tags", other_columns: "" },
    Kind { name: "permissions", default_columns: "user configure write read", other_columns: "" },
    Kind { name: "user_permissions", default_columns: "vhost configure write read", other_columns: "" },
];

/// Arguments of `tidelog queue rabbitmqctl-list`.
#[derive(Args)]
pub struct List {
    /// The list
    #[arg(value_parser = KINDS.map(|kind| kind.name))]
    kind: String,
    /// Its columns
    columns: Vec<String>,
    /// The virtual host, or the user for `user_permissions`
    #[arg(long, allow_hyphen_values = true)]
    of: String,
    /// The format
    #[arg(long, default_value = "table", value_parser = ["table", "json"])]
    formatter: String,
    /// Omit the names of the columns
    #[arg(long, overrides_with = "no_table_headers")]
    no_table_headers: bool,
    #[command(flatten)]
    pub(super) connect: Connect,
}

impl List {
    pub(super) async fn print(&self, client: Client) -> Result<(), Failure> {
        let kind = KINDS.iter().find(|kind| kind.name == self.kind).ok_or("there is no such list")?;
        let columns = kind.select(&self.columns)?;
        let path = match kind.name {
            "connections" | "users" | "vhosts" => vec![kind.name],
            "permissions" => vec!["vhosts", &self.of, "permissions"],
            "user_permissions" => vec!["users", &self.of, "permissions"],
            _ => vec![kind.name, &self.of],
        };
        let objects = admin::list_objects(&client, &path).await?;
        let rows = objects.iter().map(|object| columns.iter().map(|(name, path)| (*name, cell(object, path))));
        if self.formatter == "json" {
            let object =
                |row| Iterator::map(row, |(name, cell): (&str, Value)| (name.to_owned(), cell)).collect::<Map<_, _>>();
            return Ok(print_text(&format!("{}\n", rows.map(object).collect::<Value>()))?);
        }
        let headings = columns.iter().map(|(name, _)| (*name).to_owned()).collect::<Vec<_>>();
        let headings = (!self.no_table_headers && !objects.is_empty()).then_some(headings);
        let rows = rows.map(|row| row.map(|(_, cell)| text_of(&cell)).collect());
        Ok(print_text(&headings.into_iter().chain(rows).map(|row| row.join("\t") + "\n").collect::<String>())?)
    }
}

impl Kind {
    /// Returns the name and the path of each wanted column.
    fn select(&self, wanted: &[String]) -> Result<Vec<(&'static str, &'static str)>, String> {
        let parse = |columns: &'static str| columns.split_whitespace().map(|it| it.split_once('=').unwrap_or((it, it)));
        if wanted.is_empty() {
            return Ok(parse(self.default_columns).collect());
        }
        let all = || parse(self.default_columns).chain(parse(self.other_columns));
        let find = |name: &str| {
            let known = || all().map(|(name, _)| name).collect::<Vec<_>>().join(", ");
            all()
                .find(|it| it.0 == name)
                .ok_or_else(|| format!("{} have no column {name} here; use {}", self.name, known()))
        };
        wanted.iter().flat_map(|it| it.split(',')).filter(|it| !it.is_empty()).map(find).collect()
    }
}

fn cell(object: &Value, path: &str) -> Value {
    if path == "source_kind" {
        "exchange".into()
    } else {
        object.pointer(&format!("/{path}")).cloned().unwrap_or_default()
    }
}

/// Tables are printed as JSON, where RabbitMQ prints Erlang's terms.
fn text_of(cell: &Value) -> String {
    match cell {
        Value::Null => String::new(),
        Value::String(text) => text.replace('\t', "\\t").replace('\n', "\\n"),
        Value::Array(items) => format!("[{}]", items.iter().map(text_of).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) if fields.is_empty() => "[]".to_owned(),
        other => other.to_string(),
    }
}
