//! An exchange, a queue, a binding and a virtual host. They are stored in the cluster image, so fields and variants must keep their
//! names, and a new field needs a default.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use model::{BrokerId, PartitionId, TopicId};
use push_queue::{Options, QueueId};
use serde::{Deserialize, Serialize};

use crate::policy::Policy;
use crate::table::{Table, Value};

/// Texts by their names. Each front end has a prefix for its names.
pub type Attributes = BTreeMap<String, String>;

/// The name of an exchange or a queue.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Name {
    /// The virtual host.
    pub vhost: Arc<str>,
    /// The name within the virtual host.
    pub name: Arc<str>,
}

/// Returns the virtual host that is a database for Redis clients. As in Redis, there are the numbers 0 to 15.
pub fn vhost_of_database(number: i64) -> Option<Arc<str>> {
    match number {
        0 => Some("/".into()),
        1..16 => Some(format!("db{number}").into()),
        _ => None,
    }
}

impl Name {
    /// Returns a name in the virtual host `/`.
    pub fn in_default_vhost(name: &str) -> Name {
        Name { vhost: "/".into(), name: name.into() }
    }

    /// Returns another name in the same virtual host.
    #[must_use]
    pub fn sibling(&self, name: impl Into<Arc<str>>) -> Name {
        Name { vhost: self.vhost.clone(), name: name.into() }
    }
}

impl fmt::Display for Name {
    /// Writes the name as RabbitMQ's errors do, since some clients parse them.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "'{}' in vhost '{}'", self.name, self.vhost)
    }
}

/// An exchange, without its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// The routing rule.
    pub kind: ExchangeKind,
    /// The flag of the declaration. All exchanges survive a restart.
    pub is_durable: bool,
    /// True if the exchange is deleted when its last binding is removed.
    pub is_auto_delete: bool,
    /// True if only other exchanges may route messages to it.
    pub is_internal: bool,
    /// The exchange that gets the messages for which no binding matches.
    pub alternate: Option<Arc<str>>,
    /// The queue in which delayed messages wait, if this is an `x-delayed-message` exchange.
    pub delay_queue: Option<QueueId>,
    /// The arguments of the declaration.
    pub arguments: Table,
    /// Settings and labels that only a front end interprets. They need `queue.version` 3.
    #[serde(default, skip_serializing_if = "Attributes::is_empty")]
    pub attributes: Attributes,
}

impl Exchange {
    /// Returns true if a front end routes by rules of its own, which no other publisher may bypass.
    pub fn has_own_routing(&self) -> bool {
        !self.attributes.is_empty()
    }

    /// Returns a durable exchange without options.
    pub const fn plain(kind: ExchangeKind) -> Self {
        Exchange {
            kind,
            is_durable: true,
            is_auto_delete: false,
            is_internal: false,
            alternate: None,
            delay_queue: None,
            attributes: Attributes::new(),
            arguments: Table::EMPTY,
        }
    }
}

/// The routing rule of an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExchangeKind {
    /// A binding matches if its key is the routing key.
    Direct,
    /// Every binding matches.
    Fanout,
    /// A binding's key is a pattern of words, in which `*` matches one word and `#` any number.
    Topic,
    /// A binding's arguments are compared with the message's headers.
    Headers,
    /// One binding matches, which a hash of the message chooses. Needs `amqp.version` 2.
    ConsistentHash,
}

/// A virtual host that was declared, without its name. Needs `amqp.version` 2.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vhost {
    /// True if a durable queue that is declared without a type becomes a quorum queue.
    pub has_quorum_default: bool,
    /// A text for operators.
    pub description: String,
}

/// A queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueDefinition {
    /// The index of the controller's command that has created the queue.
    pub id: QueueId,
    /// The queue's name.
    pub name: Name,
    /// The location of its messages.
    pub storage: Storage,
    /// The flag of the declaration. Only [`storage`](Self::storage) decides what survives a restart.
    pub is_durable: bool,
    /// The number of the only connection that may use the queue, at the broker that stores it.
    pub exclusive_to: Option<u64>,
    /// The settings that the arguments ask for.
    pub options: Options,
    /// The exchange for dead letters.
    pub dead_letter_exchange: Option<Arc<str>>,
    /// The routing key of dead letters. Without one they keep their own.
    pub dead_letter_key: Option<Arc<str>>,
    /// The arguments of the declaration.
    pub arguments: Table,
    /// Settings and labels that only a front end interprets. They need `queue.version` 3.
    #[serde(default, skip_serializing_if = "Attributes::is_empty")]
    pub attributes: Attributes,
}

impl QueueDefinition {
    /// Returns a durable queue without options. The controller assigns its id.
    pub fn plain(name: Name, storage: Storage) -> Self {
        QueueDefinition {
            id: QueueId(0),
            name,
            storage,
            is_durable: true,
            exclusive_to: None,
            options: Options::default(),
            dead_letter_exchange: None,
            dead_letter_key: None,
            attributes: Attributes::new(),
            arguments: Table::EMPTY,
        }
    }

    /// Returns a durable queue without options that has no topic yet.
    pub fn durable(name: Name) -> Self {
        Self::plain(name, Storage::Topic { id: TopicId::NIL, is_owned: true })
    }

    /// Returns this queue with the options, the dead-letter route, the arguments and the attributes of another.
    pub fn with_settings_of(&self, other: &QueueDefinition) -> Self {
        let QueueDefinition { options, dead_letter_exchange, dead_letter_key, arguments, attributes, .. } =
            other.clone();
        QueueDefinition { options, dead_letter_exchange, dead_letter_key, arguments, attributes, ..self.clone() }
    }

    /// Returns true if it was declared as one of RabbitMQ's quorum queues.
    pub fn is_quorum(&self) -> bool {
        self.arguments.fields().get(crate::QUEUE_TYPE) == Some(Value::Text(b"quorum"))
    }

    /// Returns the queue that gets the dead letters, if they pass no exchange.
    pub fn dead_letter_queue(&self) -> Option<Name> {
        let key = self.dead_letter_key.clone().filter(|_| self.dead_letter_exchange.as_deref() == Some(""))?;
        Some(self.name.sibling(key))
    }

    /// Returns the partition with the queue's messages, or `None` if they are in memory.
    pub fn partition(&self) -> Option<PartitionId> {
        match self.storage {
            Storage::Topic { id, .. } => Some(PartitionId { topic: id, index: 0 }),
            Storage::Memory { .. } => None,
        }
    }
}

/// The location of a queue's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Storage {
    /// A topic with one partition.
    Topic {
        /// The topic's id.
        id: TopicId,
        /// True if the topic was created for the queue, and is deleted with it.
        is_owned: bool,
    },
    /// The memory of a broker. The queue is deleted when that process ends.
    Memory {
        /// The broker.
        broker: BrokerId,
        /// A random number that identifies the broker's process.
        process: u64,
    },
}

/// A rule by which an exchange routes messages.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Binding {
    /// The exchange.
    pub source: Name,
    /// The binding key.
    pub key: Arc<str>,
    /// The queue or exchange that gets the matching messages.
    pub destination: Destination,
    /// The arguments, sorted by name.
    pub arguments: Table,
}

/// The destination of a binding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Destination {
    /// A queue.
    Queue(QueueId),
    /// An exchange.
    Exchange(Name),
}

/// A part of a topology that is stored separately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Definition {
    /// An exchange.
    Exchange(Name, Arc<Exchange>),
    /// A queue.
    Queue(Arc<QueueDefinition>),
    /// A binding.
    Binding(Binding),
    /// A policy. Needs `amqp.version` 2.
    Policy(Name, Arc<Policy>),
    /// A virtual host.
    Vhost(Arc<str>, Vhost),
    /// A name for which [dead letters wait](crate::Topology::is_awaited). Needs `queue.version` 6.
    Awaited(Name),
}

impl Definition {
    /// Returns the definition's identity.
    pub fn key(&self) -> Key {
        match self {
            Definition::Exchange(name, _) => Key::Exchange(name.clone()),
            Definition::Queue(queue) => Key::Queue(queue.id),
            Definition::Binding(binding) => Key::Binding(binding.clone()),
            Definition::Policy(name, _) => Key::Policy(name.clone()),
            Definition::Vhost(name, _) => Key::Vhost(name.clone()),
            Definition::Awaited(name) => Key::Awaited(name.clone()),
        }
    }

    /// Returns the exchanges to which it passes messages.
    pub(crate) fn next_exchanges(&self) -> Vec<Name> {
        match self {
            Definition::Exchange(name, exchange) => {
                exchange.alternate.iter().map(|it| name.sibling(it.clone())).collect()
            }
            Definition::Queue(queue) => {
                queue.dead_letter_exchange.iter().map(|it| queue.name.sibling(it.clone())).collect()
            }
            Definition::Binding(Binding { destination: Destination::Exchange(name), .. }) => vec![name.clone()],
            Definition::Policy(name, policy) => policy.next_exchanges().map(|it| name.sibling(it)).collect(),
            Definition::Binding(_) | Definition::Vhost(..) | Definition::Awaited(_) => Vec::new(),
        }
    }
}

/// The identity of a [`Definition`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Key {
    /// An exchange.
    Exchange(Name),
    /// A queue.
    Queue(QueueId),
    /// A binding.
    Binding(Binding),
    /// A policy.
    Policy(Name),
    /// A virtual host.
    Vhost(Arc<str>),
    /// An awaited name.
    Awaited(Name),
}
