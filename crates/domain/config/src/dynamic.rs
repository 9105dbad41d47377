//! Checks for broker settings that change while running (KIP-226).

use std::collections::BTreeMap;

use crate::error::ConfigError;
use crate::listeners::is_of_store;
use crate::setting::{Setting, UpdateMode};
use crate::table;

/// Checks one change of a broker setting: for one broker, or for all if `of_all` is true. `None` removes the setting.
/// Returns the value as Kafka would print it.
///
/// An unknown name passes, so that a setting that another version has stored can be removed.
/// [`Owner::check_change`](crate::Owner) refuses to set unknown names.
///
/// # Errors
/// The error has Kafka's words. [`ConfigError::code`] returns INVALID_REQUEST or INVALID_CONFIG.
pub fn validate_dynamic(name: &str, value: Option<&str>, of_all: bool) -> Result<Option<String>, ConfigError> {
    let Some(setting) = table::find_broker(name) else {
        return Ok(value.map(str::to_owned));
    };
    check_scopes([name], of_all)?;
    check_min_insync_replicas(name, value, of_all)?;
    value
        .map(|value| setting.normalize_supported(value))
        .transpose()
        .map_err(|error| ConfigError::BrokerChange(error.to_string()))
}

/// Checks that the named settings may change while running: for one broker, or for all if `of_all` is true.
pub(crate) fn check_scopes<'a>(names: impl IntoIterator<Item = &'a str>, of_all: bool) -> Result<(), ConfigError> {
    let mut rejected: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for setting in names.into_iter().filter_map(table::find_broker) {
        if let Err(reason) = check_scope(setting, of_all) {
            rejected.entry(reason).or_default().push(setting.name);
        }
    }
    match rejected.first_key_value() {
        Some((reason, names)) => Err(ConfigError::BrokerChange(format!("{reason}: [{}]", names.join(", ")))),
        None => Ok(()),
    }
}

fn check_scope(setting: &Setting, of_all: bool) -> Result<(), &'static str> {
    match setting.mode {
        UpdateMode::ReadOnly => Err("Cannot update these configs dynamically"),
        UpdateMode::PerBroker if is_of_store(setting) => {
            Err("These security configs can be dynamically updated only per-listener using the listener prefix")
        }
        UpdateMode::PerBroker if of_all => {
            Err("Cannot update these configs at default cluster level, broker id must be specified")
        }
        UpdateMode::PerBroker | UpdateMode::ClusterWide => Ok(()),
    }
}

/// Rejects changes of `min.insync.replicas` that Kafka refuses. The cluster has one value, which the controller sets at
/// start (KIP-966).
fn check_min_insync_replicas(name: &str, value: Option<&str>, of_all: bool) -> Result<(), ConfigError> {
    let reason = match (name, of_all, value) {
        ("min.insync.replicas", false, _) => "Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
        ("min.insync.replicas", true, None) => {
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled."
        }
        _ => return Ok(()),
    };
    Err(ConfigError::Conflict(reason.to_owned()))
}
