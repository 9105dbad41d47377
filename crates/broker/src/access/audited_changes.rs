//! Writes the changes that clients make to the audit log.

use controller::Rejection;

use crate::request::context::Context;
use crate::settings::ConfigChange;
use crate::settings::resource_type::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};

impl Context {
    /// Logs a change that the client has made. Does nothing, and does not call `what`, on a broker without ACLs, where
    /// the user is unknown.
    pub(crate) fn log_change(&self, what: impl FnOnce() -> String) {
        if self.broker.authorizer.is_some() {
            self.broker.audit.changed(&self.peer, &what());
        }
    }

    /// Changes settings as [`Broker::alter_settings`](crate::Broker) does, and logs those that are changed.
    pub(crate) async fn alter_settings(
        &self,
        changes: &[ConfigChange],
        validate_only: bool,
    ) -> Vec<Result<(), Rejection>> {
        let results = self.broker.alter_settings(changes, validate_only).await;
        let done = changes.iter().zip(&results).filter(|(_, result)| !validate_only && result.is_ok());
        done.for_each(|(change, _)| self.changed_settings(change));
        results
    }

    /// Logs the names of changed settings. The values may be secret.
    fn changed_settings(&self, change: &ConfigChange) {
        self.log_change(|| {
            let resource = resource_name(change.kind);
            let settings: Vec<&str> = change.settings.iter().map(|(name, _)| name.as_str()).collect();
            format!("set {} of {resource} {}", settings.join(", "), change.name)
        });
    }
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
