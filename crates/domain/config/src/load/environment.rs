//! Settings in environment variables: `TIDELOG_LOG_RETENTION_MS` is log.retention.ms.

use std::collections::BTreeMap;

use super::check_and_insert;
use crate::error::ConfigError;
use crate::layers::Given;
use crate::origin::Origin;
use crate::table;

const PREFIX: &str = "TIDELOG_";

/// Variables with this prefix that are not settings: the command line, its log and the fixtures read them.
const RESERVED: &[&str] = &[
    "TIDELOG_ADMIN_PASSWORD",
    "TIDELOG_BINARY",
    "TIDELOG_BOOTSTRAP",
    "TIDELOG_CA",
    "TIDELOG_CERTIFICATE",
    "TIDELOG_CONFIG",
    "TIDELOG_LOG",
    "TIDELOG_OUTPUT",
    "TIDELOG_PASSWORD",
    "TIDELOG_RABBITMQ",
    "TIDELOG_USER",
];

/// Returns the name of a setting's environment variable.
pub fn environment_name(setting: &str) -> String {
    format!("{PREFIX}{}", setting.replace(['.', '-'], "_").to_uppercase())
}

/// Returns true for a variable with Tidelog's prefix that is not a setting. The command line reads some. Others come
/// from Kubernetes, which sets variables such as `TIDELOG_PORT_9092_TCP_ADDR` in every container if a service is called
/// `tidelog...`.
pub fn is_reserved(variable: &str) -> bool {
    if RESERVED.contains(&variable) || variable.ends_with("_SERVICE_HOST") || variable.contains("_SERVICE_PORT") {
        return true;
    }
    let of_a_port = |rest: &str| {
        let mut parts = rest.splitn(3, '_');
        let number = parts.next().is_some_and(|part| part.parse::<u16>().is_ok());
        number && parts.next().is_some_and(|part| matches!(part, "TCP" | "UDP" | "SCTP"))
    };
    variable.ends_with("_PORT") || variable.split("_PORT_").skip(1).any(of_a_port)
}

/// Returns true if a broker takes a variable for a setting.
pub fn is_for_setting(variable: &str) -> bool {
    variable.starts_with(PREFIX) && !is_reserved(variable)
}

/// Adds the settings in environment variables to `given`.
pub(super) fn add_to(environment: &[(String, String)], given: &mut BTreeMap<String, Given>) -> Result<(), ConfigError> {
    let mut ours: Vec<_> = environment.iter().filter(|(variable, _)| variable.starts_with(PREFIX)).collect();
    // If several variables are wrong, the same one is always reported.
    ours.sort();
    for (variable, value) in ours {
        let known = table::broker().iter().find(|setting| environment_name(setting.name) == *variable);
        let name = match known {
            Some(setting) => setting.name.to_owned(),
            None if is_reserved(variable) => continue,
            None => variable[PREFIX.len()..].replace('_', ".").to_lowercase(),
        };
        check_and_insert(given, &name, value, Origin::Environment(variable.clone()))?;
    }
    Ok(())
}
