//! The JSON that declares a queue, an exchange or a binding.

use amqp_routing::{Name, QUEUE_TYPE, TableBuilder};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::codec::{DeclareExchange, DeclareQueue, DefinitionMethod};
use crate::management::bindings::Ends;
use crate::management::json::{Arguments, lenient};
use crate::management::request::{Error, name, short};

/// A method, with the queue or exchange that it is about.
pub(super) type Step = (Name, DefinitionMethod);

/// A queue or an exchange.
#[derive(Deserialize)]
pub(super) struct Declaration {
    #[serde(default)]
    pub(super) name: String,
    pub(super) vhost: Option<String>,
    #[serde(rename = "type")]
    kind: Option<String>,
    #[serde(default, deserialize_with = "lenient")]
    durable: Option<bool>,
    #[serde(default, deserialize_with = "lenient")]
    auto_delete: bool,
    #[serde(default, deserialize_with = "lenient")]
    internal: bool,
    #[serde(default)]
    arguments: Arguments,
    /// An export has these for the queues and topics of SQS's clients.
    pub(super) attributes: Option<IgnoredAny>,
}

/// A binding.
#[derive(Deserialize)]
pub(super) struct Binding {
    pub(super) source: String,
    pub(super) vhost: Option<String>,
    pub(super) destination: String,
    pub(super) destination_type: DestinationType,
    #[serde(default)]
    routing_key: String,
    #[serde(default)]
    arguments: Arguments,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
pub(super) enum DestinationType {
    Queue,
    Exchange,
}

impl Declaration {
    /// The type `classic` becomes an argument only where it is not the default.
    pub(super) fn queue(&self, name: Name, has_quorum_default: bool) -> Result<Step, Error> {
        let mut arguments = self.arguments.table()?;
        if let Some(kind) = self
            .kind
            .as_deref()
            .filter(|kind| (*kind != "classic" || has_quorum_default) && self.arguments.0.get(QUEUE_TYPE).is_none())
        {
            arguments =
                arguments.fields().fold(TableBuilder::default(), TableBuilder::copy).text(QUEUE_TYPE, kind).build();
        }
        let declare = DeclareQueue {
            name: name.name.clone(),
            is_passive: false,
            is_durable: self.durable.unwrap_or(true),
            is_exclusive: false,
            is_auto_delete: self.auto_delete,
            arguments,
        };
        Ok((name, DefinitionMethod::DeclareQueue(declare)))
    }

    pub(super) fn exchange(&self, name: Name) -> Result<Step, Error> {
        let declare = DeclareExchange {
            name: name.name.clone(),
            kind: short(self.kind.as_deref().unwrap_or_default())?.into(),
            is_passive: false,
            is_durable: self.durable.unwrap_or(true),
            is_auto_delete: self.auto_delete,
            is_internal: self.internal,
            arguments: self.arguments.table()?,
        };
        Ok((name, DefinitionMethod::DeclareExchange(declare)))
    }
}

impl Binding {
    pub(super) fn removal(&self) -> Result<Step, Error> {
        self.step(name(self.vhost.as_deref().unwrap_or("/"), &self.source)?, true)
    }

    pub(super) fn step(&self, source: Name, is_removal: bool) -> Result<Step, Error> {
        let destination = name(&source.vhost, &self.destination)?;
        let ends = Ends { source, destination, is_to_queue: self.destination_type == DestinationType::Queue };
        let method = ends.method(short(&self.routing_key)?, self.arguments.table()?, is_removal);
        Ok((ends.source, method))
    }
}
