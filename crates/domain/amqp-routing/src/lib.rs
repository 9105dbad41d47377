//! The exchanges, queues and bindings of AMQP 0-9-1, and the routing of messages through them.
//!
//! A [`Topology`] is a part of the cluster image. The crate is pure: it does no I/O, and has no clock.
//!
//! | module | job |
//! |---|---|
//! | `table` | field tables, the format of arguments and headers |
//! | `definitions` | an exchange, a queue and a binding |
//! | `topology` | all definitions, and the changes to them |
//! | `policy`, `pattern` | settings for all queues and exchanges whose names match |
//! | `routing`, `consistent_hash` | finds the queues for a message |
//! | `properties`, `record` | the properties of a message; its form as a Kafka record |
//! | `dead_letter`, `redrive` | routes discarded and delayed messages; finds and restores dead letters |
//! | `awaited` | the names of deleted queues for which dead letters wait |
//! | `identity` | the id, the key and the history that a dead letter keeps |
//! | `topic_names` | the name of a queue's topic, and its names in ACLs |

mod awaited;
mod consistent_hash;
mod dead_letter;
mod definitions;
mod identity;
mod keys;
mod pattern;
mod policy;
mod properties;
mod record;
mod redrive;
mod routing;
mod table;
#[cfg(test)]
mod tests;
mod topic_names;
mod topology;

pub use consistent_hash::{HASH_HEADER, HASH_PROPERTY, HASHED_PROPERTIES};
pub use dead_letter::{name_of_reason, route_dead_letter};
pub use definitions::{
    Attributes, Binding, Definition, Destination, Exchange, ExchangeKind, Key, Name, QueueDefinition, Storage, Vhost,
    vhost_of_database,
};
pub use identity::{History, is_broker_header, resent, transfer_id};
pub use pattern::Pattern;
pub use policy::{ApplyTo, OVERFLOWS, Policy};
pub use properties::{MalformedProperties, Properties, Property};
pub use record::{
    Content, Route, Stored, is_encoded_header, is_from_broker, keys_in, to_json, to_text, typed_headers, without,
};
pub use redrive::restore_dead_letter;
pub use routing::{DELAY_HEADER, Target};
pub use table::{Field, Fields, MalformedTable, Table, TableBuilder, Value, Values};
pub use topic_names::{DEFAULT_EXCHANGE, topic_prefix};
pub use topology::{BUILT_IN_EXCHANGES, Change, ChangeError, Effects, Policies, Topology};

/// The prefix of the queue names that the server generates.
pub const GENERATED_PREFIX: &str = "amq.gen-";

/// The argument with the type of a queue.
pub const QUEUE_TYPE: &str = "x-queue-type";
