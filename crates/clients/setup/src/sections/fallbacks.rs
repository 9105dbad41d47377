//! Finds the queues and exchanges that get dead letters or unroutable messages from those that stay. They are not pruned.

use admin::Listing;
use amqp_routing::Name;
use serde_json::Value;

use super::{bindings, exchanges, name_of};
use crate::plan::{Planner, with_referenced};
use crate::{Result, Setup};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Kept {
    Queue(Name),
    /// A dead-letter or alternate exchange.
    Exchange(Name),
}

/// Adds them to the needed names.
pub(crate) async fn keep(planner: &mut Planner<'_>, file: &Setup) -> Result<()> {
    let queues = planner.queues().await?;
    let exchanges = exchanges::fetch(planner.client).await?;
    let policies = Listing::POLICIES.fetch(planner.client).await?;
    let all_bindings = Listing::BINDINGS.fetch(planner.client).await?;
    let listed_of = |name: &Name| {
        let listed = file.bindings.iter().flatten().map(|binding| &binding.declaration);
        listed.filter(|binding| bindings::end(binding, "source") == *name).collect::<Vec<_>>()
    };
    let keeps_bindings = |name: &Name| !name.name.is_empty() && listed_of(name).is_empty();

    let needed = &mut planner.needed;
    // A queue's own topic is deleted with it, so the queue stays if the file needs that topic.
    let has_needed_topic = |queue: &Value| queue["topic"].as_str().is_some_and(|topic| needed.topics.contains(topic));
    let staying = queues.values().filter(|queue| file.queues.is_none() || has_needed_topic(queue));
    let mut roots: Vec<Kept> = staying.map(name_of).chain(needed.queues.clone()).map(Kept::Queue).collect();
    let staying = exchanges.iter().filter(|(name, _)| file.exchanges.is_none() || needed.exchanges.contains(name));
    roots.extend(staying.filter_map(|(_, exchange)| alternate(exchange)));
    roots.extend(needed.fallback_exchanges.iter().cloned().map(Kept::Exchange));
    roots.extend(policies.iter().flat_map(of_policy));
    // This follows the bindings that exist after the plan, so that a second run finds nothing more to delete.
    let all = with_referenced(roots, |kept| match kept {
        Kept::Queue(name) => queues.get(name).map(of_queue).unwrap_or_default(),
        Kept::Exchange(name) => {
            let bound = if keeps_bindings(name) {
                all_bindings.iter().filter(|binding| bindings::end(binding, "source") == *name).collect()
            } else {
                listed_of(name)
            };
            bound.into_iter().map(destination).chain(exchanges.get(name).and_then(alternate)).collect()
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
    let direct = named(queue, &queue["named_dead_letter_queue"]).map(Kept::Queue);
    let exchange = named(queue, &queue["arguments"]["x-dead-letter-exchange"]).map(Kept::Exchange);
    direct.into_iter().chain(exchange).collect()
}

fn alternate(exchange: &Value) -> Option<Kept> {
    named(exchange, &exchange["arguments"]["alternate-exchange"]).map(Kept::Exchange)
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
