//! The resources that can have settings. They are stored and sent with Kafka's number for their type, and their name.

use std::fmt;

use model::{BrokerId, TopicName};
use serde::{Deserialize, Serialize};

/// A resource with settings. Requests about settings are parsed in the crate `broker`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(try_from = "(i8, String)", into = "(i8, String)")]
pub enum Resource {
    /// A topic.
    Topic(TopicName),
    /// All brokers. Kafka names them as a broker with an empty name.
    ClusterDefault,
    /// One broker.
    Broker(BrokerId),
    /// A subscription to client metrics (KIP-714).
    ClientMetrics(String),
    /// A group, which need not exist yet.
    Group(String),
}

/// The reason why a type and a name are not a valid resource.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidResource {
    /// The type has no settings in the image. Log levels, for example, are not stored.
    #[error("resource type {0} has no settings")]
    Type(i8),
    /// The name is not valid for this type.
    #[error("'{1}' is not the name of a resource of type {0}")]
    Name(i8, String),
}

const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

impl Resource {
    /// Reads a resource as it is stored. What was stored once must stay readable, so no checks may be added.
    fn from_stored(kind: i8, name: &str) -> Result<Resource, InvalidResource> {
        let invalid_name = || InvalidResource::Name(kind, name.to_owned());
        match kind {
            TOPIC => TopicName::parse(name).map(Resource::Topic).map_err(|_| invalid_name()),
            BROKER if name.is_empty() => Ok(Resource::ClusterDefault),
            BROKER => name.parse().map(|id| Resource::Broker(BrokerId(id))).map_err(|_| invalid_name()),
            CLIENT_METRICS | GROUP if name.is_empty() => Err(invalid_name()),
            CLIENT_METRICS => Ok(Resource::ClientMetrics(name.to_owned())),
            GROUP => Ok(Resource::Group(name.to_owned())),
            _ => Err(InvalidResource::Type(kind)),
        }
    }

    /// Returns Kafka's number for the type of this resource.
    pub fn kind(&self) -> i8 {
        match self {
            Resource::Topic(_) => TOPIC,
            Resource::ClusterDefault | Resource::Broker(_) => BROKER,
            Resource::ClientMetrics(_) => CLIENT_METRICS,
            Resource::Group(_) => GROUP,
        }
    }

    /// Returns Kafka's name for this resource.
    pub fn name(&self) -> String {
        match self {
            Resource::Topic(name) => name.as_str().to_owned(),
            Resource::ClusterDefault => String::new(),
            Resource::Broker(id) => id.to_string(),
            Resource::ClientMetrics(name) | Resource::Group(name) => name.clone(),
        }
    }
}

impl TryFrom<(i8, String)> for Resource {
    type Error = InvalidResource;

    fn try_from((kind, name): (i8, String)) -> Result<Self, InvalidResource> {
        Resource::from_stored(kind, &name)
    }
}

impl From<Resource> for (i8, String) {
    fn from(resource: Resource) -> Self {
        (resource.kind(), resource.name())
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Topic(name) => write!(f, "topic {name}"),
            Resource::ClusterDefault => f.write_str("the cluster's default"),
            Resource::Broker(id) => write!(f, "broker {id}"),
            Resource::ClientMetrics(name) => write!(f, "client metrics {name}"),
            Resource::Group(name) => write!(f, "group {name}"),
        }
    }
}
