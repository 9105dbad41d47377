//! Lists a broker's settings for operators: the values in effect, and the settings that have no effect.

use std::collections::BTreeMap;

use crate::broker::BrokerConfig;
use crate::layers::LISTENER_PREFIX;
use crate::load::suggest::OF_ONE_LISTENER;
use crate::origin::Origin;
use crate::setting::{Setting, Support};
use crate::table;

/// One row of [`BrokerConfig::effective`].
#[derive(Clone, Debug)]
pub struct EffectiveValue {
    /// The name. It includes the listener's prefix if this is a per-listener override.
    pub name: String,
    /// The setting's definition.
    pub setting: &'static Setting,
    /// The value. A password is shown as stars, and `None` is Kafka's null.
    pub value: Option<String>,
    /// The origin of the value.
    pub origin: Origin,
}

impl BrokerConfig {
    /// All settings in the order of their names, as `tidelog config effective` shows them.
    pub fn effective(&self) -> Vec<EffectiveValue> {
        let row = |(name, setting): (&str, &'static Setting)| EffectiveValue {
            name: name.to_owned(),
            setting,
            value: self.value(name).map(|value| setting.masked(value)),
            origin: self.origin(name),
        };
        let mut rows: Vec<_> = table::broker().iter().map(|setting| row((setting.name, setting))).collect();
        rows.extend(self.of_listeners().into_iter().map(row));
        rows.sort_by(|one, other| one.name.cmp(&other.name));
        rows
    }

    /// Returns the settings given at start that have no effect in this version, by reason. They are accepted so that a
    /// configuration made for Kafka works.
    pub fn without_effect(&self) -> BTreeMap<String, Vec<&str>> {
        let mut by_reason: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (name, given) in &self.at_start {
            let Some(setting) = table::find_broker(name).filter(|one| one.default != Some(&given.value)) else {
                continue;
            };
            let reason = match setting.support {
                Support::Later(with) => format!("this version lacks {with}"),
                Support::Idle(reason) => reason.to_owned(),
                Support::Works | Support::Rejected(_) => continue,
            };
            by_reason.entry(reason).or_default().push(name);
        }
        let has_tls = self.listeners().iter().any(|listener| listener.security.protocol.has_tls());
        if !has_tls
            && let Some((name, _)) = self.at_start.get_key_value("ssl.client.auth").filter(|(_, it)| it.value != "none")
        {
            by_reason.entry("no listener uses TLS: see `listeners` and --listen".to_owned()).or_default().push(name);
        }
        for (name, meant) in &self.unknown {
            let reason = if name.starts_with(LISTENER_PREFIX) {
                OF_ONE_LISTENER.to_owned()
            } else {
                format!("Apache Kafka 4.4 has no such setting{meant}")
            };
            by_reason.entry(reason).or_default().push(name);
        }
        by_reason
    }
}
