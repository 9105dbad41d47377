//! Checks for changes of settings while running, and for settings of new topics.

use std::collections::BTreeMap;

use crate::broker::BrokerConfig;
use crate::client_metrics;
use crate::dynamic::{check_scopes, validate_dynamic};
use crate::error::ConfigError;
use crate::group::validate_group_overrides;
use crate::layers::LISTENER_PREFIX;
use crate::listeners::{changes_while_running, listener_setting};
use crate::load::suggest::OF_ONE_LISTENER;
use crate::setting::{Kind, Setting};
use crate::table;
use crate::topic::TopicConfig;
use crate::value::MASK;

/// Settings by name, as stored.
type Settings = BTreeMap<String, String>;

/// The limit for the settings of one topic, broker, group or subscription, in bytes, names included. Each broker holds
/// all of them in memory. The longest useful value lists the replicas of ten thousand partitions.
pub const MAX_SETTINGS_BYTES: usize = 256 * 1024;

/// The kind of resource whose settings change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// A topic.
    Topic,
    /// All brokers.
    AllBrokers,
    /// One broker.
    Broker,
    /// A group.
    Group,
    /// A subscription to client metrics (KIP-714).
    ClientMetrics,
}

impl Owner {
    /// Returns the default of a list. AlterConfigs' APPEND and SUBTRACT start from this default if the list is not set.
    /// Returns `None` if the setting is not a list. As in Kafka, the lists of client metrics do not count as lists.
    pub fn list_default(self, name: &str) -> Option<&'static str> {
        let setting = match self {
            Owner::Topic => table::find_topic(name),
            Owner::AllBrokers | Owner::Broker => table::find_broker(name),
            Owner::Group => table::find_group(name),
            Owner::ClientMetrics => None,
        };
        setting.filter(|setting| setting.kind == Kind::List).map(|setting| setting.default.unwrap_or_default())
    }

    /// Checks a change. `after` has the settings after the change. `named` has the settings that the change names, with
    /// `None` for each removed one.
    ///
    /// # Errors
    /// If Kafka rejects the change too, the error has Kafka's words. [`ConfigError::code`] returns the error code.
    pub fn check_change(
        self,
        after: &Settings,
        named: &BTreeMap<String, Option<String>>,
        broker: &BrokerConfig,
    ) -> Result<(), ConfigError> {
        let bytes = after.iter().map(|(name, value)| name.len() + value.len()).sum();
        if bytes > MAX_SETTINGS_BYTES {
            return Err(ConfigError::TooMuch { bytes, most: MAX_SETTINGS_BYTES });
        }
        match self {
            Owner::Topic => TopicConfig::from_overrides(after, broker).map(drop),
            Owner::Group => validate_group_overrides(after, broker),
            Owner::ClientMetrics => client_metrics::validate(after),
            Owner::AllBrokers | Owner::Broker => {
                let of_all = self == Owner::AllBrokers;
                check_scopes(named.keys().map(String::as_str), of_all)?;
                for (name, value) in named {
                    if name.starts_with(LISTENER_PREFIX) {
                        check_own_setting(name, value.as_deref(), of_all, broker)?;
                        continue;
                    }
                    validate_dynamic(name, value.as_deref(), of_all)?;
                    check_listener(name, value.as_deref(), broker)?;
                    check_name(name, value.as_deref())?;
                }
                Ok(())
            }
        }
    }

    /// Checks the settings of a new resource.
    ///
    /// # Errors
    /// Those of [`check_change`](Self::check_change).
    pub fn check_new(self, settings: &Settings, broker: &BrokerConfig) -> Result<(), ConfigError> {
        let named = settings.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        self.check_change(settings, &named, broker)
    }
}

/// Limits for copying replicas, in bytes a second. They can only be set while running, and they limit partitions that
/// are being reassigned.
const COPYING_RATES: [&str; 3] = [
    "follower.replication.throttled.rate",
    "leader.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

/// Refuses to set an unknown name, and allows to remove it. Kafka keeps unknown names, because a plug-in might read
/// them, but Tidelog has no plug-ins.
fn check_name(name: &str, value: Option<&str>) -> Result<(), ConfigError> {
    match (table::find_broker(name), value) {
        (None, Some(rate)) if COPYING_RATES.contains(&name) => match rate.trim().parse::<i64>() {
            Ok(0..) => Ok(()),
            _ => Err(ConfigError::BrokerChange(format!(
                "Invalid value {rate} for configuration {name}: Value must be a whole number of at least 0"
            ))),
        },
        (None, Some(_)) => {
            let hint = crate::load::suggest::hint(name);
            Err(ConfigError::UnknownDynamicSetting { name: name.to_owned(), hint })
        }
        _ => Ok(()),
    }
}

const OPENED_AT_START: &str =
    "listeners are opened at start: change the broker's configuration, and restart the broker";

/// Rejects changes of listeners.
fn check_listener(name: &str, value: Option<&str>, broker: &BrokerConfig) -> Result<(), ConfigError> {
    match value {
        Some(new) if is_fixed_at_start(name) && value != broker.value(name) => {
            Err(rejected(name, new, table::find_broker(name), OPENED_AT_START))
        }
        _ => Ok(()),
    }
}

/// Returns true for a setting of all listeners that Kafka can change while it runs, but Tidelog only at start.
pub(crate) fn is_fixed_at_start(name: &str) -> bool {
    matches!(name, "listeners" | "listener.security.protocol.map")
        || name.starts_with("ssl.")
        || name.starts_with("sasl.")
}

/// Checks a setting that one listener has for itself. Each can be removed, since another version may have stored it.
fn check_own_setting(name: &str, value: Option<&str>, of_all: bool, broker: &BrokerConfig) -> Result<(), ConfigError> {
    let Some(value) = value else { return Ok(()) };
    let setting = listener_setting(name);
    if of_all {
        let cause = "Cannot update these configs at default cluster level, broker id must be specified";
        return Err(ConfigError::BrokerChange(format!("{cause}: [{name}]")));
    }
    let listener = name[LISTENER_PREFIX.len()..].split('.').next().unwrap_or_default();
    if !broker.listeners().iter().any(|known| known.name.to_lowercase() == listener) {
        let known: Vec<_> = broker.listeners().iter().map(|known| known.name.to_lowercase()).collect();
        let reason = format!("the broker has no listener {listener}; it has {}", known.join(", "));
        return Err(rejected(name, value, setting, &reason));
    }
    match setting {
        Some(setting) if changes_while_running(setting) => setting.normalize_supported(value).map(drop),
        Some(_) => Err(rejected(name, value, setting, OPENED_AT_START)),
        None => Err(rejected(name, value, setting, OF_ONE_LISTENER)),
    }
}

/// Builds an error in Kafka's words. It only shows the value of a known setting that is no password.
fn rejected(name: &str, value: &str, setting: Option<&Setting>, reason: &str) -> ConfigError {
    let value = setting.map_or_else(|| MASK.to_owned(), |setting| setting.masked(value));
    ConfigError::Conflict(format!("Invalid value {value} for configuration {name}: {reason}"))
}
