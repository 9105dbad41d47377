//! The section `bindings`.

use admin::Listing;
use amqp_routing::Name;
use client::Client;
use serde_json::{Value, json};

use super::{Objects, exchanges, queues, shown, unless_default};
use crate::plan::{Names, Planner};
use crate::yaml::Node;
use crate::{Result, SetupError};

pub(crate) struct Binding {
    line: usize,
    /// In the terms of the management API.
    pub(super) declaration: Value,
}

pub(crate) fn read(entry: &Node) -> Result<Binding> {
    let fields = entry.fields(&["exchange", "queue", "to-exchange", "key", "arguments", "vhost"])?;
    let (destination, kind) = match (fields.text("queue")?, fields.text("to-exchange")?) {
        (Some(queue), None) => (queue, "queue"),
        (None, Some(exchange)) => (exchange, "exchange"),
        _ => return Err(entry.error("this entry needs either the key queue or the key to-exchange")),
    };
    if let Some(key) = entry.entries()?.iter().find(|(name, node)| name == "key" && node.is_null()) {
        return Err(key.1.error("the key is missing; one that begins with # needs quotes"));
    }
    let declaration = json!({
        "source": fields.required("exchange")?,
        "vhost": fields.text("vhost")?.unwrap_or("/"),
        "destination": destination,
        "destination_type": kind,
        "routing_key": fields.text("key")?.unwrap_or_default(),
        "arguments": fields.object("arguments")?,
    });
    Ok(Binding { line: entry.line, declaration })
}

impl Binding {
    pub(crate) fn add_names(&self, names: &mut Names) {
        names.exchanges.insert(end(&self.declaration, "source"));
        let of_kind =
            if self.declaration["destination_type"] == "queue" { &mut names.queues } else { &mut names.exchanges };
        of_kind.insert(end(&self.declaration, "destination"));
    }

    /// Fails if one of its ends is neither in the cluster nor in the plan.
    fn check_ends(&self, known: &Names) -> Result<()> {
        let mut ends = Names::default();
        self.add_names(&mut ends);
        let exchange = ends.exchanges.difference(&known.exchanges).find(|it| !it.name.starts_with("amq."));
        let queue = ends.queues.difference(&known.queues).next();
        let Some((kind, name)) = exchange.map(|it| ("exchange", it)).or(queue.map(|it| ("queue", it))) else {
            return Ok(());
        };
        Err(SetupError::at(self.line, format!("there is no {kind} {}; add it to the section {kind}s", shown(name))))
    }
}

pub(crate) async fn plan(planner: &mut Planner<'_>, wanted: Option<&[Binding]>) -> Result<()> {
    let Some(wanted) = wanted else { return Ok(()) };
    let mut existing = Listing::BINDINGS.fetch(planner.client).await?;
    existing.iter_mut().filter_map(Value::as_object_mut).for_each(|binding| drop(binding.remove("properties_key")));
    let mut known = planner.created.clone();
    let (exchanges, queues) = (exchanges::fetch(planner.client).await?, planner.queues().await?);
    known.exchanges.extend(exchanges.keys().cloned());
    known.queues.extend(queues.keys().cloned());
    for binding @ Binding { line, declaration } in wanted.iter().filter(|it| !existing.contains(&it.declaration)) {
        binding.check_ends(&known)?;
        planner.declare(*line, describe(declaration), &Listing::BINDINGS, declaration.clone());
    }
    if planner.prunes {
        existing.retain(|binding| !planner.needed.binding_sources.contains(&end(binding, "source")));
        let permanent = only_permanent(existing, &exchanges, &queues).into_iter();
        for binding in permanent.filter(|binding| wanted.iter().all(|it| it.declaration != *binding)) {
            planner.prune(describe(&binding), |client| async move {
                Ok(admin::manage(&client, "deleting a binding", "DELETE", &["bindings"], &binding).await?)
            });
        }
    }
    Ok(())
}

/// Returns the name of a binding's source or destination.
pub(super) fn end(binding: &Value, key: &str) -> Name {
    let text = |key: &str| binding[key].as_str().unwrap_or_default().into();
    Name { vhost: text("vhost"), name: text(key) }
}

fn describe(binding: &Value) -> String {
    let (source, destination) = (end(binding, "source").name, shown(&end(binding, "destination")));
    format!("binding from {source} to {destination} with the key {}", binding["routing_key"])
}

/// Omits the bindings of the default exchange, those of temporary queues, and the subscriptions of SNS.
fn only_permanent(mut bindings: Vec<Value>, exchanges: &Objects, queues: &Objects) -> Vec<Value> {
    bindings.retain(|binding| {
        let is_to_permanent = queues.get(&end(binding, "destination")).is_some_and(queues::is_permanent);
        binding["source"] != ""
            && !exchanges.get(&end(binding, "source")).is_some_and(exchanges::is_sns_topic)
            && (binding["destination_type"] == "exchange" || is_to_permanent)
    });
    bindings
}

pub(crate) async fn export(client: &Client, omitted: &mut Vec<String>) -> Result<Vec<Node>> {
    let entry = |binding: &Value| {
        let destination = if binding["destination_type"] == "queue" { "queue" } else { "to-exchange" };
        Node::map([
            ("exchange", binding["source"].clone().into()),
            (destination, binding["destination"].clone().into()),
            ("key", unless_default(binding, "routing_key", "")),
            ("vhost", unless_default(binding, "vhost", "/")),
            ("arguments", binding["arguments"].clone().into()),
        ])
    };
    let (exchanges, queues) = (exchanges::fetch(client).await?, queues::fetch(client).await?);
    let bindings = only_permanent(Listing::BINDINGS.fetch(client).await?, &exchanges, &queues);
    let is_binary = |binding: &&Value| binding["arguments"].to_string().contains(char::REPLACEMENT_CHARACTER);
    let (binary, others): (Vec<_>, Vec<_>) = bindings.iter().partition(is_binary);
    omitted
        .extend(binary.into_iter().map(|binding| format!("the {}, whose arguments are not text", describe(binding))));
    Ok(others.into_iter().map(entry).collect())
}
