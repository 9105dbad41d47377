//! The content of a DescribeConfigs response: each setting with its value, its source, and the weaker values below it.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::broker::BrokerConfig;
use crate::group;
use crate::listeners::changes_while_running;
use crate::setting::{Kind, Setting, UpdateMode};
use crate::table;

/// The source of a value, with DescribeConfigs' numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum Source {
    /// Set on the topic.
    Topic = 1,
    /// Set on this broker while running.
    Broker = 2,
    /// Set for all brokers while running.
    ClusterDefault = 3,
    /// Given when the broker started.
    Static = 4,
    /// The built-in default.
    Default = 5,
    /// The level of a logger.
    BrokerLogger = 6,
    /// Set on the subscription to client metrics.
    ClientMetrics = 7,
    /// Set on the group.
    Group = 8,
}

/// One setting in a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// The setting's name.
    pub name: String,
    /// The value. `None` is null: the setting has no value, or a value that must not be shown.
    pub value: Option<String>,
    /// The source of the value.
    pub source: Source,
    /// All values given for the setting, the strongest first.
    pub synonyms: Vec<Synonym>,
    /// The type. `None` is DescribeConfigs' UNKNOWN (0).
    pub kind: Option<Kind>,
    /// The documentation. It also says if the setting has no effect here.
    pub documentation: Option<Cow<'static, str>>,
    /// True if the value can only change at start.
    pub read_only: bool,
    /// True if the value is hidden.
    pub sensitive: bool,
}

/// A value given for a setting, perhaps under another name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synonym {
    /// The name under which the value was given.
    pub name: String,
    /// The value. `None` if it must not be shown.
    pub value: Option<String>,
    /// The source of the value.
    pub source: Source,
}

/// Describes all settings of a topic, in the order of their names.
pub fn describe_topic(overrides: &BTreeMap<String, String>, broker: &BrokerConfig) -> Vec<Described> {
    let shown = table::TOPIC.iter().filter(|setting| !setting.internal || overrides.contains_key(setting.name));
    let describe = |setting: &'static Setting| {
        let mut synonyms = setting.inherits.first().map_or_else(Vec::new, |from| broker_synonyms(from.name, broker));
        let own = overrides.get(setting.name).and_then(|value| setting.normalize(value).ok());
        if let Some(value) = &own {
            synonyms.insert(
                0,
                Synonym { name: setting.name.to_owned(), value: Some(value.clone()), source: Source::Topic },
            );
        }
        let value = own.or_else(|| broker.layers().inherited(setting));
        described(setting, value, synonyms, false)
    };
    shown.map(describe).collect()
}

/// Describes all settings of a group, in the order of their names.
pub fn describe_group(overrides: &BTreeMap<String, String>, broker: &BrokerConfig) -> Vec<Described> {
    let shown = table::GROUP.iter().filter(|setting| !setting.internal || overrides.contains_key(setting.name));
    let describe = |setting: &'static Setting| {
        let synonym = |value: String, source| Synonym { name: setting.name.to_owned(), value: Some(value), source };
        let mut synonyms = match (setting.inherits.first(), setting.default) {
            (Some(from), _) => broker_synonyms(from.name, broker),
            (None, Some(default)) => vec![synonym(default.to_owned(), Source::Default)],
            (None, None) => Vec::new(),
        };
        let own = overrides.get(setting.name).and_then(|value| setting.normalize(value).ok());
        if let Some(value) = &own {
            synonyms.insert(0, synonym(value.clone(), Source::Group));
        }
        described(setting, own.or_else(|| group::default_of(setting, broker)), synonyms, false)
    };
    shown.map(describe).collect()
}

/// Describes all settings of a subscription to client metrics, in the order of their names.
pub fn describe_client_metrics(overrides: &BTreeMap<String, String>) -> Vec<Described> {
    let describe = |setting: &'static Setting| {
        let own = overrides.get(setting.name).and_then(|value| setting.normalize(value).ok());
        let synonym = own.clone().map(|value| Synonym {
            name: setting.name.to_owned(),
            value: Some(value),
            source: Source::ClientMetrics,
        });
        let value = own.or_else(|| setting.default.map(str::to_owned));
        described(setting, value, synonym.into_iter().collect(), false)
    };
    table::CLIENT_METRICS.iter().map(describe).collect()
}

/// Describes all settings of this broker, in the order of their names. This includes unknown names that were set while
/// running.
pub fn describe_broker(broker: &BrokerConfig) -> Vec<Described> {
    let known = table::broker().iter().map(|setting| {
        let value = broker.value(setting.name).map(str::to_owned);
        described(setting, value, broker_synonyms(setting.name, broker), setting.mode == UpdateMode::ReadOnly)
    });
    let of_listeners = broker.of_listeners();
    let unknown = broker
        .for_this_broker
        .keys()
        .chain(broker.for_all_brokers.keys())
        .filter(|name| table::find_broker(name).is_none() && !of_listeners.contains_key(name.as_str()));
    let unknown = unknown.map(|name| describe_unknown(name, broker_synonyms(name, broker)));
    let of_listeners = of_listeners.iter().map(|(name, setting)| {
        let value = broker.value(name).map(str::to_owned);
        let read_only = !changes_while_running(setting);
        Described { name: (*name).to_owned(), ..described(setting, value, broker_synonyms(name, broker), read_only) }
    });
    let mut all: Vec<Described> = known.chain(unknown).chain(of_listeners).collect();
    all.sort_by(|one, other| one.name.cmp(&other.name));
    // An unknown name may be set for all brokers and for this one.
    all.dedup_by(|one, other| one.name == other.name);
    all
}

/// Describes the settings that were set for all brokers while running. In DescribeConfigs this is the resource with the
/// empty name.
pub fn describe_cluster_default(broker: &BrokerConfig) -> Vec<Described> {
    let describe = |(name, value): (&String, &String)| {
        let mut synonyms = broker_synonyms(name, broker);
        synonyms.retain(|synonym| synonym.source == Source::ClusterDefault);
        match table::find_broker(name) {
            Some(setting) => described(setting, Some(value.clone()), synonyms, setting.mode == UpdateMode::ReadOnly),
            None => describe_unknown(name, synonyms),
        }
    };
    broker.for_all_brokers.iter().map(describe).collect()
}

fn described(
    setting: &'static Setting,
    value: Option<String>,
    mut synonyms: Vec<Synonym>,
    read_only: bool,
) -> Described {
    let sensitive = setting.kind == Kind::Password;
    if sensitive {
        synonyms.iter_mut().for_each(|synonym| synonym.value = None);
    }
    Described {
        name: setting.name.to_owned(),
        value: value.filter(|_| !sensitive),
        source: synonyms.first().map_or(Source::Default, |strongest| strongest.source),
        synonyms,
        kind: Some(setting.kind),
        documentation: Some(setting.documentation()),
        read_only,
        sensitive,
    }
}

/// Describes an unknown setting. Its value is hidden, because it may be a secret.
fn describe_unknown(name: &str, mut synonyms: Vec<Synonym>) -> Described {
    synonyms.iter_mut().for_each(|synonym| synonym.value = None);
    Described {
        name: name.to_owned(),
        value: None,
        source: synonyms.first().map_or(Source::Default, |strongest| strongest.source),
        synonyms,
        kind: None,
        documentation: None,
        read_only: true,
        sensitive: true,
    }
}

/// Returns the settings that Kafka treats as synonyms, the strongest first.
fn synonym_names(name: &str) -> Vec<&str> {
    const FAMILIES: &[&[&str]] = &[
        &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
        &["log.roll.ms", "log.roll.hours"],
        &["log.roll.jitter.ms", "log.roll.jitter.hours"],
    ];
    // In Kafka this is a synonym in one direction only.
    if name == "log.flush.interval.ms" {
        return vec![name, "log.flush.scheduler.interval.ms"];
    }
    FAMILIES.iter().find(|family| family.contains(&name)).map_or_else(|| vec![name], |family| family.to_vec())
}

/// Returns all values given for a broker setting: layer by layer, and within a layer name by name. As in Kafka, the
/// list begins with the first value given under `name` itself.
fn broker_synonyms(name: &str, broker: &BrokerConfig) -> Vec<Synonym> {
    let mut synonyms = Vec::new();
    let names = synonym_names(name);
    let mut layer = |source: Source, value: &dyn Fn(&str) -> Option<String>| {
        for name in &names {
            if let Some(value) = value(name) {
                synonyms.push(Synonym { name: (*name).to_owned(), value: Some(value), source });
            }
        }
    };
    layer(Source::Broker, &|name| broker.for_this_broker.get(name).cloned());
    layer(Source::ClusterDefault, &|name| broker.for_all_brokers.get(name).cloned());
    layer(Source::Static, &|name| broker.at_start.get(name).map(|given| given.value.clone()));
    layer(Source::Default, &|name| broker.layers().default(name).map(str::to_owned));
    let before = synonyms.iter().take_while(|synonym| synonym.name != name).count();
    synonyms.split_off(before)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layers::Given;
    use crate::origin::Origin;

    #[test]
    fn a_password_that_is_set_is_not_shown() {
        let given = Given { value: "hush".to_owned(), origin: Origin::Set };
        let fixed = BTreeMap::from([("ssl.keystore.password".to_owned(), given)]);
        let broker = BrokerConfig::build(fixed, BTreeMap::new(), BTreeMap::new(), String::new()).unwrap();
        let shown = format!("{:?} {:?}", describe_broker(&broker), broker.effective());
        assert!(shown.contains("ssl.keystore.password") && !shown.contains("hush"));
    }
}
