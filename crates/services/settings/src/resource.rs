//! Reads the resources that AlterConfigs and IncrementalAlterConfigs name. The rules and the messages are Kafka's.

use config::Owner;
use controller::{Rejection, Resource};
use model::{BrokerId, ErrorCode, TopicName};

use crate::resource_type::{BROKER, CLIENT_METRICS, GROUP, TOPIC};

/// Reads a resource. `kind` is the number of its type. `me` is this broker, the only one whose own settings and log levels
/// can be changed here.
pub(crate) fn read(kind: i8, name: &str, me: BrokerId) -> Result<Resource, Rejection> {
    let invalid = |message: String| Err(Rejection::invalid_request(message));
    match kind {
        TOPIC if name.is_empty() => invalid("Default topic resources are not allowed.".to_owned()),
        TOPIC => match TopicName::parse(name) {
            Ok(name) => Ok(Resource::Topic(name)),
            Err(err) => Err(Rejection::new(ErrorCode::InvalidTopicException, err.to_string())),
        },
        BROKER if name.is_empty() => Ok(Resource::ClusterDefault),
        BROKER => match name.parse() {
            Ok(id) if BrokerId(id) == me => Ok(Resource::Broker(me)),
            Ok(id) => invalid(format!("Unexpected broker id, expected {me}, but received {id}")),
            Err(_) => invalid(format!("Node id must be an integer, but it is: {name}")),
        },
        CLIENT_METRICS if name.is_empty() => invalid("Subscription name can't be empty".to_owned()),
        CLIENT_METRICS => Ok(Resource::ClientMetrics(name.to_owned())),
        GROUP if name.is_empty() => invalid("Default group resources are not allowed.".to_owned()),
        GROUP => Ok(Resource::Group(name.to_owned())),
        _ => invalid(format!("Unknown resource type {kind}")),
    }
}

/// Returns the kind of settings that a resource has.
pub(crate) fn owner(resource: &Resource) -> Owner {
    match resource {
        Resource::Topic(_) => Owner::Topic,
        Resource::ClusterDefault => Owner::AllBrokers,
        Resource::Broker(_) => Owner::Broker,
        Resource::ClientMetrics(_) => Owner::ClientMetrics,
        Resource::Group(_) => Owner::Group,
    }
}
