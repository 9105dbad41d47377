//! Finds the queues and exchanges that get dead letters or unroutable messages from those that stay. They are not pruned.

use admin::Listing;
use amqp_routing::Name;
use serde_json::Value;

use super::bindings::{self, Binding};
use super::{exchanges, name_of};
use crate::Result;
use crate::plan::{Planner, with_referenced};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Kept {
    Queue(Name),
    /// A dead-letter or alternate exchange.
    Exchange(Name),
}

/// Adds them to the needed names. `listed` are the file's bindings.
pub(crate) async fn keep(planner: &mut Planner<'_>, listed: &[Binding]) -> Result<()> {
    let queues = planner.queues().await?;
    let exchanges = exchanges::fetch(planner.client).await?;
    let policies = Listing::POLICIES.fetch(planner.client).await?;
    let all_bindings = Listing::BINDINGS.fetch(planner.client).await?;
    let keeps_bindings = |name: &Name| exchanges.contains_key(name) && !listed.iter().any(|it| it.source() == *name);

    let needed = &mut planner.needed;
    // A queue's own topic is deleted with it, so the queue stays if the file needs that topic.
    let owners = queues.values().filter(|it| it["topic"].as_str().is_some_and(|topic| needed.topics.contains(topic)));
    let mut roots: Vec<Kept> = owners.map(name_of).chain(needed.queues.clone()).map(Kept::Queue).collect();
    roots.extend(needed.fallback_exchanges.iter().cloned().map(Kept::Exchange));
    roots.extend(policies.iter().flat_map(of_policy));
    let all = with_referenced(roots, |kept| match kept {
        Kept::Queue(name) => queues.get(name).map(of_queue).unwrap_or_default(),
        Kept::Exchange(name) => {
            let alternate = exchanges.get(name).and_then(|it| named(it, &it["arguments"]["alternate-exchange"]));
            let bound = all_bindings.iter().filter(|it| bindings::end(it, "source") == *name && keeps_bindings(name));
            bound.map(destination).chain(alternate.map(Kept::Exchange)).collect()
        }
    });
    for kept in all {
        match kept {
            Kept::Queue(name) => needed.queues.insert(name),
            Kept::Exchange(name) => {
                if keeps_bindings(&name) {
                    needed.binding_sources.insert(name.clone());
                }
                needed.exchanges.insert(name)
            }
        };
    }
    Ok(())
}

/// Returns the name in one of an object's fields, in that object's virtual host.
fn named(object: &Value, field: &Value) -> Option<Name> {
    Some(name_of(object).sibling(field.as_str()?))
}

fn of_queue(queue: &Value) -> Vec<Kept> {
    let routed = queue["dead_letter_queues"].as_array().into_iter().flatten();
    let queues = routed.chain([&queue["named_dead_letter_queue"]]).filter_map(|name| named(queue, name));
    let exchange = named(queue, &queue["arguments"]["x-dead-letter-exchange"]);
    queues.map(Kept::Queue).chain(exchange.map(Kept::Exchange)).collect()
}

/// A policy counts even if it applies to nothing, because the plan or a client may create such a queue.
fn of_policy(policy: &Value) -> Vec<Kept> {
    let setting = |key: &str| named(policy, &policy["definition"][key]);
    let dead_letters = match setting("dead-letter-exchange") {
        Some(exchange) if !exchange.name.is_empty() => Some(Kept::Exchange(exchange)),
        _ => setting("dead-letter-routing-key").map(Kept::Queue),
    };
    dead_letters.into_iter().chain(setting("alternate-exchange").map(Kept::Exchange)).collect()
}

fn destination(binding: &Value) -> Kept {
    let name = bindings::end(binding, "destination");
    if binding["destination_type"] == "queue" { Kept::Queue(name) } else { Kept::Exchange(name) }
}
