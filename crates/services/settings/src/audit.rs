//! Writes changes of settings to the audit log.

use access::Client;

use crate::alter::ConfigChange;
use crate::resource_type::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};

/// Logs the names of changed settings. The values may be secret.
pub(crate) fn log_change(client: Client<'_>, change: &ConfigChange) {
    if change.settings.is_empty() && !change.replace {
        return;
    }
    client.log_change(|| {
        let resource = resource_name(change.kind);
        let settings: Vec<&str> = change.settings.iter().map(|(name, _)| name.as_str()).collect();
        format!("set {} of {resource} {}", settings.join(", "), change.name)
    });
}

/// Returns Kafka's name for a type of resource with settings.
fn resource_name(kind: i8) -> &'static str {
    match kind {
        TOPIC => "topic",
        BROKER => "broker",
        BROKER_LOGGER => "broker-logger",
        CLIENT_METRICS => "client-metrics",
        GROUP => "group",
        _ => "unknown",
    }
}
