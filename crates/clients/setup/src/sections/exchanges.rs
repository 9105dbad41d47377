//! The section `exchanges`.

use admin::Listing;
use amqp_routing::Name;
use client::Client;
use serde_json::{Value, json};

use super::{Objects, check_same, name_of, read_name, shown, unless_default};
use crate::Result;
use crate::plan::{Names, Planner};
use crate::yaml::Node;

pub(crate) struct Exchange {
    line: usize,
    pub(crate) name: Name,
    /// In the terms of the management API.
    declaration: Value,
}

pub(crate) fn read(entry: &Node) -> Result<Exchange> {
    let fields = entry.fields(&["name", "type", "vhost", "durable", "auto-delete", "internal", "arguments"])?;
    let name = read_name(&fields)?;
    let declaration = json!({
        "name": *name.name,
        "vhost": *name.vhost,
        "type": fields.required("type")?,
        "durable": fields.flag("durable")?.unwrap_or(true),
        "auto_delete": fields.flag("auto-delete")?.unwrap_or(false),
        "internal": fields.flag("internal")?.unwrap_or(false),
        "arguments": fields.object("arguments")?,
    });
    Ok(Exchange { line: entry.line, name, declaration })
}

impl Exchange {
    pub(crate) fn add_names(&self, names: &mut Names) {
        let alternate = self.declaration["arguments"]["alternate-exchange"].as_str();
        names.fallback_exchanges.extend(alternate.map(|name| self.name.sibling(name)));
        names.exchanges.insert(self.name.clone());
    }
}

pub(crate) async fn plan(planner: &mut Planner<'_>, wanted: Option<&[Exchange]>) -> Result<()> {
    let Some(wanted) = wanted else { return Ok(()) };
    let mut existing = fetch(planner.client).await?;
    for Exchange { line, name, declaration } in wanted {
        let what = format!("exchange {}", shown(name));
        planner.created.exchanges.insert(name.clone());
        match existing.remove(name) {
            Some(found) => check_same(*line, &what, declaration, &found)?,
            None => planner.declare(*line, what, &Listing::EXCHANGES, declaration.clone()),
        }
    }
    existing.retain(|name, exchange| !is_sns_topic(exchange) && !planner.needed.exchanges.contains(name));
    for name in existing.into_keys() {
        planner.prune_named("exchange", &Listing::EXCHANGES, name);
    }
    Ok(())
}

/// Returns the exchanges that are not built in.
pub(super) async fn fetch(client: &Client) -> Result<Objects> {
    let all = Listing::EXCHANGES.fetch(client).await?.into_iter().map(|exchange| (name_of(&exchange), exchange));
    Ok(all.filter(|(name, _)| !name.name.is_empty() && !name.name.starts_with("amq.")).collect())
}

pub(super) fn is_sns_topic(exchange: &Value) -> bool {
    !exchange["attributes"].is_null()
}

pub(crate) async fn export(client: &Client, omitted: &mut Vec<String>) -> Result<Vec<Node>> {
    let (of_sns, exchanges): (Vec<Value>, Vec<Value>) = fetch(client).await?.into_values().partition(is_sns_topic);
    omitted.extend(of_sns.iter().map(|topic| format!("the SNS topic {} with its subscriptions", name_of(topic).name)));
    let policies = Listing::POLICIES.fetch(client).await?;
    omitted.extend(
        policies.iter().map(|policy| format!("the policy {}, which is in /api/definitions", shown(&name_of(policy)))),
    );
    let entry = |exchange: &Value| {
        Node::map([
            ("name", exchange["name"].clone().into()),
            ("type", exchange["type"].clone().into()),
            ("vhost", unless_default(exchange, "vhost", "/")),
            ("durable", unless_default(exchange, "durable", true)),
            ("auto-delete", unless_default(exchange, "auto_delete", false)),
            ("internal", unless_default(exchange, "internal", false)),
            ("arguments", exchange["arguments"].clone().into()),
        ])
    };
    Ok(exchanges.iter().map(entry).collect())
}
