//! The values of a broker's settings, in the layers in which they were given.

use std::collections::BTreeMap;

use crate::error::ConfigError;
use crate::origin::Origin;
use crate::setting::Setting;
use crate::table;
use crate::value::shown_value;

/// The beginning of the names of settings that one listener has for itself.
pub(crate) const LISTENER_PREFIX: &str = "listener.name.";

/// The number of brokers from which on new topics have three replicas by default.
const REPLICATED_FROM: usize = 3;

/// Returns the name of a setting that a listener has for itself.
fn listener_setting_name(listener: &str, name: &str) -> String {
    format!("{LISTENER_PREFIX}{}.{name}", listener.to_lowercase())
}

/// A value that was given at start, and its origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Given {
    pub(crate) value: String,
    pub(crate) origin: Origin,
}

/// All given values of a broker's settings. If several layers have a value, the last one wins.
#[derive(Clone, Copy)]
pub(crate) struct Layers<'a> {
    pub(crate) at_start: &'a BTreeMap<String, Given>,
    pub(crate) for_all_brokers: &'a BTreeMap<String, String>,
    pub(crate) for_this_broker: &'a BTreeMap<String, String>,
    /// The number of brokers in the cluster.
    pub(crate) brokers: usize,
}

impl<'a> Layers<'a> {
    /// Returns the layers of a single broker before any dynamic change.
    pub(crate) fn at_start(given: &'a BTreeMap<String, Given>) -> Self {
        static NO_CHANGES: BTreeMap<String, String> = BTreeMap::new();
        Layers { at_start: given, for_all_brokers: &NO_CHANGES, for_this_broker: &NO_CHANGES, brokers: 1 }
    }

    /// Returns the strongest value, or else the built-in default. `None` is Kafka's null.
    pub(crate) fn value(&self, name: &str) -> Option<&'a str> {
        let given = || self.at_start.get(name).map(|given| &given.value);
        let set = self.for_this_broker.get(name).or_else(|| self.for_all_brokers.get(name)).or_else(given);
        set.map(String::as_str).or_else(|| self.default(name))
    }

    /// Returns the built-in default.
    pub(crate) fn default(&self, name: &str) -> Option<&'static str> {
        match name {
            // With Kafka's default of 1, a topic would be lost with a disk.
            "default.replication.factor" if self.brokers >= REPLICATED_FROM => Some("3"),
            _ => table::find_broker(name)?.default,
        }
    }

    /// Returns the value of a setting for one listener: its own, or that of all.
    pub(crate) fn of_listener(&self, listener: &str, name: &str) -> Option<&'a str> {
        self.of_listener_alone(listener, name).or_else(|| self.value(name))
    }

    /// Returns the value that a listener has for itself (`listener.name.NAME.setting`).
    pub(crate) fn of_listener_alone(&self, listener: &str, name: &str) -> Option<&'a str> {
        let [changed, given, _] = self.by_layer(listener, name);
        changed.or(given)
    }

    /// Returns the values of a setting for one listener, the strongest first: changed while running, given at start, and
    /// that of all listeners.
    pub(crate) fn by_layer(&self, listener: &str, name: &str) -> [Option<&'a str>; 3] {
        let own = listener_setting_name(listener, name);
        let given = self.at_start.get(&own).map(|given| given.value.as_str());
        [self.for_this_broker.get(&own).map(String::as_str), given, self.value(name)]
    }

    pub(crate) fn origin(&self, name: &str) -> Origin {
        if self.for_this_broker.contains_key(name) {
            return Origin::Dynamic;
        }
        if self.for_all_brokers.contains_key(name) {
            return Origin::ClusterDefault;
        }
        self.at_start.get(name).map_or(Origin::Default, |given| given.origin.clone())
    }

    /// Returns the broker's default of a topic setting.
    pub(crate) fn topic_default(&self, name: &str) -> String {
        let setting = table::find_topic(name).expect("a setting that is read is in the table");
        self.inherited(setting).expect("a setting that is read has a default")
    }

    /// Returns the value for a topic that does not set this setting. It is the strongest of the broker's settings that
    /// has a value, converted to the topic's unit, or else the built-in default.
    pub(crate) fn inherited(&self, setting: &Setting) -> Option<String> {
        let strongest = setting.inherits.iter().find_map(|from| Some((from, self.value(from.name)?)));
        let Some((from, value)) = strongest else {
            return setting.default.map(str::to_owned);
        };
        match value.parse::<i64>() {
            // Kafka reads any negative age as "no limit", and a topic writes -1 for that.
            Ok(number) if number < 0 && setting.name == "retention.ms" => Some("-1".to_owned()),
            Ok(number) => Some(number.saturating_mul(from.unit).to_string()),
            Err(_) => Some(value.to_owned()),
        }
    }

    /// Like [`Layers::bad_value`], for a setting that the listener may have for itself.
    pub(crate) fn bad_value_of(&self, listener: &str, name: &str, reason: impl Into<String>) -> ConfigError {
        match self.of_listener_alone(listener, name) {
            Some(_) => self.bad_value(&listener_setting_name(listener, name), reason),
            None => self.bad_value(name, reason),
        }
    }

    /// Builds the error for a value that passes its own rule but is wrong here.
    pub(crate) fn bad_value(&self, name: &str, reason: impl Into<String>) -> ConfigError {
        ConfigError::BadValue {
            name: name.to_owned(),
            value: shown_value(name, self.value(name).unwrap_or("null")),
            origin: self.origin(name),
            reason: reason.into(),
        }
    }
}
