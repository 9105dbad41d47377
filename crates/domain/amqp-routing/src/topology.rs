//! All exchanges, queues, bindings, policies and virtual hosts of a cluster, and the changes to them.
//!
//! [`Topology::apply`] runs in the controller's state machine. Every replica must get the same result, so its rules and
//! limits can't change between versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use model::TopicId;
use push_queue::QueueId;
use serde::{Deserialize, Serialize};

use crate::definitions::{
    Binding, Definition, Destination, Exchange, ExchangeKind, Key, Name, QueueDefinition, Storage, Vhost,
};
use crate::policy::Policy;
use crate::table::Table;

/// The limits of a cluster. Each broker keeps all definitions in memory, at a few hundred bytes each.
const MAX_QUEUES: usize = 100_000;
const MAX_EXCHANGES: usize = 100_000;
const MAX_BINDINGS: usize = 250_000;
const MAX_POLICIES: usize = 10_000;
const MAX_VHOSTS: usize = 100_000;

/// The exchanges that exist in every virtual host. The first is the default exchange.
pub static BUILT_IN_EXCHANGES: [(&str, Exchange); 6] = [
    ("", Exchange::plain(ExchangeKind::Direct)),
    ("amq.direct", Exchange::plain(ExchangeKind::Direct)),
    ("amq.fanout", Exchange::plain(ExchangeKind::Fanout)),
    ("amq.headers", Exchange::plain(ExchangeKind::Headers)),
    ("amq.match", Exchange::plain(ExchangeKind::Headers)),
    ("amq.topic", Exchange::plain(ExchangeKind::Topic)),
];

/// A group of bindings: their source, whether their key has a wildcard, and the key.
pub(crate) type RouteKey = (Name, bool, Arc<str>);

/// Policies by their names.
pub type Policies = OrdMap<Name, Arc<Policy>>;

type Bindings = Arc<BTreeSet<Arc<Binding>>>;

/// All exchanges, queues and bindings. A clone only copies a few pointers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Topology {
    exchanges: OrdMap<Name, Arc<Exchange>>,
    queues: OrdMap<QueueId, Arc<QueueDefinition>>,
    queue_ids: OrdMap<Name, QueueId>,
    by_topic: OrdMap<TopicId, QueueId>,
    pub(crate) routes: OrdMap<RouteKey, Bindings>,
    by_destination: OrdMap<Destination, Bindings>,
    binding_count: usize,
    pub(crate) policies: Policies,
    vhosts: OrdMap<Arc<str>, Vhost>,
    pub(crate) awaited: OrdSet<Name>,
}

/// A change to a topology. Declaring what exists, and deleting what does not, succeeds and changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Creates a definition. A policy or a virtual host replaces the one with its name.
    Declare(Definition),
    /// Deletes an exchange with its bindings.
    DeleteExchange {
        /// The exchange.
        name: Name,
        /// True if the exchange must not be the source of a binding.
        if_unused: bool,
    },
    /// Deletes queues with their bindings.
    DeleteQueues(Vec<QueueId>),
    /// Removes a binding.
    Unbind(Binding),
    /// Gives the queue with this id other options, dead-letter route and arguments. Needs `queue.version` 1.
    AlterQueue(Arc<QueueDefinition>),
    /// Makes a queue's own topic stay when the queue is deleted. Needs `queue.version` 1.
    KeepTopic(QueueId),
    /// Replaces the first definition by the second, unless it has changed. Only the settings and arguments may differ. Needs
    /// `queue.version` 3.
    Replace(Box<[Definition; 2]>),
    /// Deletes a policy.
    DeletePolicy(Name),
    /// Deletes the declaration of a virtual host, but nothing in it.
    DeleteVhost(Arc<str>),
    /// Forgets the [awaited](Topology::is_awaited) names that no queue or policy routes to. Needs `queue.version` 6.
    PruneAwaited,
}

/// The reason why a change was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum ChangeError {
    /// An exchange does not exist.
    #[error("no exchange {0}")]
    NoExchange(Name),
    /// A queue does not exist.
    #[error("the queue was deleted")]
    NoQueue,
    /// An exchange has bindings.
    #[error("exchange {0} in use")]
    InUse(Name),
    /// The definition to replace has changed.
    #[error("other clients keep changing the same definition; try again")]
    Conflict,
    /// The cluster has reached the limit of these things.
    #[error("the cluster has its maximum of {1} {0}; delete some")]
    TooMany(String, usize),
    /// Messages would bypass the [own routing](Exchange::has_own_routing) of an exchange.
    #[error("exchange {0} takes messages only from its own protocol; choose another exchange")]
    OwnRouting(Name),
    /// The name of a new exchange with its own routing is the destination of other messages.
    #[error("{0} is the dead-letter or alternate exchange of AMQP clients; choose another name")]
    IsDestination(Name),
}

/// The effects of a change.
#[derive(Debug, Default)]
pub struct Effects {
    /// The definitions that were created, changed or deleted.
    pub changed: Vec<Key>,
    /// The queues that were deleted.
    pub deleted_queues: Vec<Arc<QueueDefinition>>,
}

impl Topology {
    /// Returns an exchange, which may be one of [`BUILT_IN_EXCHANGES`].
    pub fn exchange(&self, name: &Name) -> Option<&Exchange> {
        let built_in = BUILT_IN_EXCHANGES.iter().find(|(built_in, _)| *built_in == &*name.name);
        built_in.map(|(_, exchange)| exchange).or_else(|| self.exchanges.get(name).map(Arc::as_ref))
    }

    /// Returns the exchanges that clients have declared.
    pub fn exchanges(&self) -> impl Iterator<Item = (&Name, &Exchange)> {
        self.exchanges.iter().map(|(name, exchange)| (name, exchange.as_ref()))
    }

    /// Returns the queue with this name.
    pub fn queue(&self, name: &Name) -> Option<&Arc<QueueDefinition>> {
        self.queue_by_id(self.queue_id(name)?)
    }

    pub(crate) fn queue_id(&self, name: &Name) -> Option<QueueId> {
        self.queue_ids.get(name).copied()
    }

    /// Returns the queue with this id.
    pub fn queue_by_id(&self, id: QueueId) -> Option<&Arc<QueueDefinition>> {
        self.queues.get(&id)
    }

    /// Returns the queue whose messages are in a topic.
    pub fn queue_of_topic(&self, topic: TopicId) -> Option<&Arc<QueueDefinition>> {
        self.queue_by_id(*self.by_topic.get(&topic)?)
    }

    /// Returns all queues, the oldest first.
    pub fn queues(&self) -> impl Iterator<Item = &Arc<QueueDefinition>> {
        self.queues.values()
    }

    /// Returns the queues from an id on.
    pub fn queues_from(&self, id: QueueId) -> impl Iterator<Item = &Arc<QueueDefinition>> {
        self.queues.range(id..).map(|(_, queue)| queue)
    }

    /// Returns all bindings.
    pub fn bindings(&self) -> impl Iterator<Item = &Binding> {
        self.routes.values().flat_map(|bindings| bindings.iter().map(Arc::as_ref))
    }

    /// Returns the exchanges that have bindings to a destination, without visiting each binding.
    pub fn sources_of(&self, destination: Destination) -> impl Iterator<Item = &Name> {
        let bindings = self.by_destination.get(&destination);
        std::iter::successors(bindings.and_then(|all| all.first()), move |last| {
            let source = last.source.sibling(format!("{}\0", last.source.name));
            let after =
                Binding { source, key: Arc::default(), destination: destination.clone(), arguments: Table::EMPTY };
            bindings?.range(Arc::new(after)..).next()
        })
        .map(|binding| &binding.source)
    }

    /// Returns the bindings of an exchange.
    pub fn bindings_of<'a>(&'a self, source: &'a Name) -> impl Iterator<Item = &'a Binding> {
        self.routes_of(source, false).flat_map(|(_, bindings)| bindings.iter().map(Arc::as_ref))
    }

    /// Returns the bindings to a destination.
    pub(crate) fn bindings_to(&self, destination: &Destination) -> impl Iterator<Item = &Binding> + use<'_> {
        self.by_destination.get(destination).into_iter().flat_map(|bindings| bindings.iter().map(Arc::as_ref))
    }

    /// Returns the name of a binding's destination.
    pub fn destination_of<'a>(&'a self, binding: &'a Binding) -> Option<&'a Name> {
        match &binding.destination {
            Destination::Queue(id) => self.queue_by_id(*id).map(|queue| &queue.name),
            Destination::Exchange(name) => Some(name),
        }
    }

    /// Returns true if a binding exists.
    pub fn has_binding(&self, binding: &Binding) -> bool {
        self.routes.get(&route_key(&binding.source, &binding.key)).is_some_and(|bindings| bindings.contains(binding))
    }

    /// Returns the groups of bindings of an exchange: all of them, or only those with wildcards.
    pub(crate) fn routes_of<'a>(
        &'a self,
        source: &'a Name,
        only_wildcards: bool,
    ) -> impl Iterator<Item = (&'a str, &'a Bindings)> {
        let routes = self.routes.range((source.clone(), only_wildcards, Arc::default())..);
        routes.take_while(move |((of, _, _), _)| of == source).map(|((_, _, key), bindings)| (&**key, bindings))
    }

    /// Returns all policies. Comparing a clone is quick while they are unchanged.
    pub fn policies(&self) -> &Policies {
        &self.policies
    }

    /// Returns the virtual hosts that were declared.
    pub fn vhosts(&self) -> &OrdMap<Arc<str>, Vhost> {
        &self.vhosts
    }

    /// Returns true if a virtual host is `/`, was declared, or has a queue or an exchange.
    pub fn has_vhost(&self, vhost: &str) -> bool {
        let first = Name { vhost: vhost.into(), name: Arc::default() };
        let mut next = self
            .queue_ids
            .get_next(&first)
            .map(|it| it.0)
            .into_iter()
            .chain(self.exchanges.get_next(&first).map(|it| it.0));
        vhost == "/" || self.vhosts.contains_key(vhost) || next.any(|name| name.vhost == first.vhost)
    }

    /// Returns the keys of all definitions.
    pub fn keys(&self) -> Vec<Key> {
        let exchanges = self.exchanges.keys().cloned().map(Key::Exchange);
        let queues = self.queues.keys().copied().map(Key::Queue);
        let policies = self.policies.keys().cloned().map(Key::Policy);
        let vhosts = self.vhosts.keys().cloned().map(Key::Vhost);
        exchanges
            .chain(queues)
            .chain(self.bindings().cloned().map(Key::Binding))
            .chain(policies)
            .chain(vhosts)
            .chain(self.awaited.iter().cloned().map(Key::Awaited))
            .collect()
    }

    /// Returns the definition with this key, in the form that is stored.
    pub fn definition(&self, key: &Key) -> Option<Definition> {
        match key {
            Key::Exchange(name) => self.exchanges.get(name).map(|it| Definition::Exchange(name.clone(), it.clone())),
            Key::Queue(id) => self.queue_by_id(*id).cloned().map(Definition::Queue),
            Key::Binding(binding) => self.has_binding(binding).then(|| Definition::Binding(binding.clone())),
            Key::Policy(name) => self.policies.get(name).map(|it| Definition::Policy(name.clone(), it.clone())),
            Key::Vhost(name) => self.vhosts.get(name).map(|it| Definition::Vhost(name.clone(), it.clone())),
            Key::Awaited(name) => self.is_awaited(name).then(|| Definition::Awaited(name.clone())),
        }
    }

    /// Adds a new definition without any check, such as one that was stored. Returns its key.
    pub fn insert(&mut self, definition: Definition) -> Key {
        let key = definition.key();
        match definition {
            Definition::Exchange(name, exchange) => {
                self.exchanges.insert(name, exchange);
            }
            Definition::Queue(queue) => {
                let id = queue.id;
                self.queue_ids.insert(queue.name.clone(), id);
                self.by_topic.extend(queue.partition().map(|partition| (partition.topic, id)));
                self.queues.insert(id, queue);
            }
            Definition::Binding(binding) => {
                let shared = Arc::new(binding.clone());
                let route = self.routes.entry(route_key(&binding.source, &binding.key)).or_default();
                Arc::make_mut(route).insert(shared.clone());
                Arc::make_mut(self.by_destination.entry(binding.destination.clone()).or_default()).insert(shared);
                self.binding_count += 1;
            }
            Definition::Policy(name, policy) => drop(self.policies.insert(name, policy)),
            Definition::Vhost(name, vhost) => drop(self.vhosts.insert(name, vhost)),
            Definition::Awaited(name) => drop(self.awaited.insert(name)),
        }
        key
    }

    /// Applies a change, or changes nothing.
    pub fn apply(&mut self, change: Change) -> Result<Effects, ChangeError> {
        let mut effects = Effects::default();
        let deleted = match change {
            Change::Declare(definition) => {
                if !self.is_new(&definition)? {
                    return Ok(effects);
                }
                let displaced = self.awaited_displaced_by(&definition);
                effects.changed.push(self.insert(definition));
                displaced
            }
            Change::DeleteExchange { name, if_unused: true } if self.routes_of(&name, false).next().is_some() => {
                return Err(ChangeError::InUse(name));
            }
            Change::DeleteExchange { name, .. } => vec![Key::Exchange(name)],
            Change::DeleteQueues(ids) => ids.into_iter().map(Key::Queue).collect(),
            Change::Unbind(binding) => vec![Key::Binding(binding)],
            Change::DeletePolicy(name) => vec![Key::Policy(name)],
            Change::DeleteVhost(name) => vec![Key::Vhost(name)],
            Change::PruneAwaited => self.unused_awaited(),
            Change::Replace(both) => {
                let [old, new] = *both;
                if self.definition(&old.key()).as_ref() != Some(&old) {
                    return Err(ChangeError::Conflict);
                }
                // The arguments of a binding are a part of its key.
                let replaced = if old.key() == new.key() { Vec::new() } else { vec![old.key()] };
                if self.definition(&new.key()).as_ref() != Some(&new) {
                    effects.changed.push(self.insert(new));
                }
                replaced
            }
            Change::KeepTopic(id) => {
                let mut queue = QueueDefinition::clone(self.queue_by_id(id).ok_or(ChangeError::NoQueue)?);
                if let Storage::Topic { is_owned, .. } = &mut queue.storage {
                    *is_owned = false;
                }
                effects.changed.push(self.insert(Definition::Queue(Arc::new(queue))));
                Vec::new()
            }
            Change::AlterQueue(wanted) => {
                let altered = self.queue_by_id(wanted.id).ok_or(ChangeError::NoQueue)?.with_settings_of(&wanted);
                effects.changed.push(self.insert(Definition::Queue(Arc::new(altered))));
                Vec::new()
            }
        };
        self.delete(deleted, &mut effects);
        Ok(effects)
    }

    /// Returns true if a definition does not exist yet, or an error if it can't be created.
    pub fn is_new(&self, definition: &Definition) -> Result<bool, ChangeError> {
        let needs_queue = |id: QueueId| self.queue_by_id(id).map(drop).ok_or(ChangeError::NoQueue);
        let needs_exchange = |name: &Name| self.exchange(name).map(drop).ok_or(ChangeError::NoExchange(name.clone()));
        let (exists, what, count, max) = match definition {
            Definition::Exchange(name, exchange) => {
                exchange.delay_queue.map_or(Ok(()), needs_queue)?;
                (self.exchange(name).is_some(), "exchanges", self.exchanges.len(), MAX_EXCHANGES)
            }
            Definition::Queue(queue) => (self.queue(&queue.name).is_some(), "queues", self.queues.len(), MAX_QUEUES),
            Definition::Binding(binding) => {
                needs_exchange(&binding.source)?;
                match &binding.destination {
                    Destination::Queue(id) => needs_queue(*id)?,
                    Destination::Exchange(name) => needs_exchange(name)?,
                }
                (self.has_binding(binding), "bindings", self.binding_count, MAX_BINDINGS)
            }
            Definition::Policy(name, _) => {
                (self.policies.contains_key(name), "policies", self.policies.len(), MAX_POLICIES)
            }
            Definition::Vhost(name, _) => {
                (self.vhosts.contains_key(name), "virtual hosts", self.vhosts.len(), MAX_VHOSTS)
            }
            Definition::Awaited(name) => return Ok(!self.is_awaited(name) && self.queue(name).is_none()),
        };
        if !exists && count >= max {
            return Err(ChangeError::TooMany(what.to_owned(), max));
        }
        let is_replaceable = matches!(definition, Definition::Policy(..) | Definition::Vhost(..));
        Ok(!exists || (is_replaceable && self.definition(&definition.key()).as_ref() != Some(definition)))
    }

    /// Checks that a change lets no queue or exchange pass messages to an exchange with its own routing, which would drop them.
    pub fn check_routes(&self, change: &Change) -> Result<(), ChangeError> {
        let new = match change {
            Change::Declare(new) if self.is_new(new) == Ok(true) => new,
            Change::Replace(both) if both[0].next_exchanges() != both[1].next_exchanges() => &both[1],
            _ => return Ok(()),
        };
        if let Some(next) =
            new.next_exchanges().into_iter().find(|it| self.exchange(it).is_some_and(Exchange::has_own_routing))
        {
            return Err(ChangeError::OwnRouting(next));
        }
        match new {
            Definition::Exchange(name, exchange) if exchange.has_own_routing() && self.is_destination(name) => {
                Err(ChangeError::IsDestination(name.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Returns true if a name is the dead-letter exchange of a queue, or the alternate of an exchange.
    fn is_destination(&self, name: &Name) -> bool {
        let of_queues = self.queues().map(|queue| (&queue.name, &queue.dead_letter_exchange));
        let mut routes = of_queues.chain(self.exchanges().map(|(name, exchange)| (name, &exchange.alternate)));
        let mut of_policies =
            self.policies.iter().flat_map(|(from, policy)| policy.next_exchanges().map(|to| from.sibling(to)));
        routes.any(|(from, to)| from.vhost == name.vhost && to.as_ref() == Some(&name.name))
            || of_policies.any(|to| to == *name)
    }

    /// Deletes definitions, and all those that depend on them.
    fn delete(&mut self, mut keys: Vec<Key>, effects: &mut Effects) {
        let as_keys =
            |bindings: &Bindings| bindings.iter().map(|it| Key::Binding(Binding::clone(it))).collect::<Vec<_>>();
        while let Some(key) = keys.pop() {
            let destination = match &key {
                Key::Exchange(name) => {
                    let Some(exchange) = self.exchanges.remove(name) else { continue };
                    keys.extend(exchange.delay_queue.map(Key::Queue));
                    keys.extend(self.routes_of(name, false).flat_map(|(_, bindings)| as_keys(bindings)));
                    Some(Destination::Exchange(name.clone()))
                }
                Key::Queue(id) => {
                    let Some(queue) = self.queues.remove(id) else { continue };
                    self.queue_ids.remove(&queue.name);
                    if let Some(partition) = queue.partition() {
                        self.by_topic.remove(&partition.topic);
                    }
                    keys.extend(self.exchange_delayed_by(&queue).map(Key::Exchange));
                    effects.deleted_queues.push(queue);
                    Some(Destination::Queue(*id))
                }
                Key::Binding(binding) if self.has_binding(binding) => {
                    remove_from(&mut self.routes, &route_key(&binding.source, &binding.key), binding);
                    remove_from(&mut self.by_destination, &binding.destination, binding);
                    self.binding_count -= 1;
                    let source = &binding.source;
                    let is_auto_delete = self.exchange(source).is_some_and(|exchange| exchange.is_auto_delete);
                    if is_auto_delete && self.routes_of(source, false).next().is_none() {
                        keys.push(Key::Exchange(source.clone()));
                    }
                    None
                }
                Key::Policy(name) if self.policies.remove(name).is_some() => None,
                Key::Vhost(name) if self.vhosts.remove(name).is_some() => None,
                Key::Awaited(name) if self.awaited.remove(name).is_some() => None,
                Key::Binding(_) | Key::Policy(_) | Key::Vhost(_) | Key::Awaited(_) => continue,
            };
            keys.extend(destination.and_then(|it| self.by_destination.get(&it)).into_iter().flat_map(as_keys));
            effects.changed.push(key);
        }
    }

    /// Returns the exchange whose delayed messages wait in this queue.
    pub fn exchange_delayed_by(&self, queue: &QueueDefinition) -> Option<Name> {
        let name = queue.name.sibling(queue.dead_letter_exchange.clone()?);
        (self.exchange(&name)?.delay_queue == Some(queue.id)).then_some(name)
    }
}

pub(crate) fn route_key(source: &Name, key: &Arc<str>) -> RouteKey {
    (source.clone(), key.contains(['*', '#']), key.clone())
}

fn remove_from<K: Ord + Clone>(index: &mut OrdMap<K, Bindings>, key: &K, binding: &Binding) {
    let Some(bindings) = index.get_mut(key) else { return };
    Arc::make_mut(bindings).remove(binding);
    if bindings.is_empty() {
        index.remove(key);
    }
}
