//! The settings of one consumer group, share group or streams group. They are checked when they are set, and clamped to
//! the broker's bounds when they are used.

use std::collections::{BTreeMap, BTreeSet};

use crate::broker::BrokerConfig;
use crate::error::ConfigError;
use crate::setting::Setting;
use crate::table;

/// The broker settings that bound a group's setting.
struct Bounds {
    name: &'static str,
    min: Bound,
    max: Bound,
}

#[derive(Clone, Copy)]
enum Bound {
    None,
    /// The value of a broker setting.
    Of(&'static str),
    /// The default of a broker setting that is internal in Kafka and does not exist in Tidelog.
    Fixed(i64),
}

impl Bound {
    fn name(self) -> Option<&'static str> {
        if let Bound::Of(name) = self { Some(name) } else { None }
    }
}

const fn between(name: &'static str, min: &'static str, max: &'static str) -> Bounds {
    Bounds { name, min: Bound::Of(min), max: Bound::Of(max) }
}

/// The group settings whose values the broker bounds, as in Kafka's `GroupConfig`.
#[rustfmt::skip]
const BOUNDS: &[Bounds] = &[
    between("consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms"),
    between("consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms"),
    between("consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms", "group.consumer.max.assignment.interval.ms"),
    between("share.session.timeout.ms", "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms"),
    between("share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms"),
    between("share.assignment.interval.ms", "group.share.min.assignment.interval.ms", "group.share.max.assignment.interval.ms"),
    between("share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms", "group.share.max.record.lock.duration.ms"),
    between("share.delivery.count.limit", "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"),
    between("share.partition.max.record.locks", "group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks"),
    between("streams.session.timeout.ms", "group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms"),
    between("streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms"),
    between("streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms", "group.streams.max.assignment.interval.ms"),
    Bounds { name: "streams.num.standby.replicas", min: Bound::None, max: Bound::Of("group.streams.max.standby.replicas") },
    Bounds { name: "streams.num.warmup.replicas", min: Bound::None, max: Bound::Fixed(20) },
    Bounds { name: "streams.task.offset.interval.ms", min: Bound::Fixed(15_000), max: Bound::None },
];

/// Checks the settings of a group that is created or altered.
///
/// # Errors
/// Returns the first unknown name, bad value, value outside the broker's bounds, or conflict, in Kafka's words. All are
/// INVALID_CONFIG (40).
pub fn validate_group_overrides(
    overrides: &BTreeMap<String, String>,
    broker: &BrokerConfig,
) -> Result<(), ConfigError> {
    if let Some(unknown) = overrides.keys().find(|name| table::find_group(name).is_none()) {
        return Err(ConfigError::UnknownGroupSetting(unknown.clone()));
    }
    for (name, value) in overrides {
        let plain = find_setting(name)?.normalize_supported(value)?;
        check_bounds(name, &plain, broker)?;
        check_text(name, value, broker)?;
    }
    for kind in ["consumer", "share", "streams"] {
        let (session, heartbeat) = (format!("{kind}.session.timeout.ms"), format!("{kind}.heartbeat.interval.ms"));
        let number = |name: &str| group_value(name, overrides, broker).and_then(|value| value.parse::<i64>().ok());
        if number(&session) <= number(&heartbeat) {
            return Err(ConfigError::Conflict(format!("{session} must be greater than {heartbeat}")));
        }
    }
    Ok(())
}

/// Returns a group's setting as it is used: the group's own value clamped to the broker's bounds, or the broker's
/// default. `None` is Kafka's null, or an unknown name.
pub fn group_value(name: &str, overrides: &BTreeMap<String, String>, broker: &BrokerConfig) -> Option<String> {
    let setting = table::find_group(name)?;
    match overrides.get(name).and_then(|value| setting.normalize_supported(value).ok()) {
        Some(value) => Some(clamped(setting, value, broker)),
        None => default_of(setting, broker),
    }
}

/// Returns each of a group's settings whose value is outside the broker's bounds, in words.
pub fn group_values_out_of_bounds(overrides: &BTreeMap<String, String>, broker: &BrokerConfig) -> Vec<String> {
    let differs = |(name, stored): (&String, &String)| {
        let setting = table::find_group(name)?;
        let stored = setting.normalize_supported(stored).ok()?;
        let used = clamped(setting, stored.clone(), broker);
        let bounds = BOUNDS.iter().find(|bounds| bounds.name == name)?;
        let limits: Vec<&str> = [bounds.min, bounds.max].into_iter().filter_map(Bound::name).collect();
        (used != stored).then(|| format!("{name} is {stored}, but {used} is used: see {}", limits.join(" and ")))
    };
    overrides.iter().filter_map(differs).collect()
}

/// Returns the broker's value for groups that have no value of their own.
pub(crate) fn default_of(setting: &Setting, broker: &BrokerConfig) -> Option<String> {
    let inherited = setting.inherits.iter().find_map(|from| broker.value(from.name));
    match setting.name {
        "streams.assignor.name" => inherited.and_then(|names| names.split(',').next()).map(str::to_owned),
        _ => inherited.or(setting.default).map(str::to_owned),
    }
}

fn find_setting(name: &str) -> Result<&'static Setting, ConfigError> {
    table::find_group(name).ok_or_else(|| ConfigError::UnknownGroupSetting(name.to_owned()))
}

fn bounds_of(name: &str, broker: &BrokerConfig) -> Option<(Option<i64>, Option<i64>)> {
    let bounds = BOUNDS.iter().find(|bounds| bounds.name == name)?;
    let number = |bound: Bound| match bound {
        Bound::None => None,
        Bound::Of(setting) => broker.number(setting),
        Bound::Fixed(number) => Some(number),
    };
    Some((number(bounds.min), number(bounds.max)))
}

fn clamped(setting: &Setting, value: String, broker: &BrokerConfig) -> String {
    let (Some((min, max)), Ok(number)) = (bounds_of(setting.name, broker), value.parse::<i64>()) else {
        return value;
    };
    number.max(min.unwrap_or(i64::MIN)).min(max.unwrap_or(i64::MAX)).to_string()
}

fn check_bounds(name: &str, value: &str, broker: &BrokerConfig) -> Result<(), ConfigError> {
    let (Some((min, max)), Ok(number)) = (bounds_of(name, broker), value.parse::<i64>()) else {
        return Ok(());
    };
    match (min, max) {
        (Some(min), Some(max)) if !(min..=max).contains(&number) => {
            Err(ConfigError::Conflict(format!("{name} must be in the range {min} to {max} inclusive.")))
        }
        (None, Some(max)) if number > max => {
            Err(ConfigError::Conflict(format!("{name} must be less than or equal to {max}")))
        }
        (Some(min), None) if number < min => {
            Err(ConfigError::Conflict(format!("{name} must be greater than or equal to {min}")))
        }
        _ => Ok(()),
    }
}

/// Checks the settings whose values are texts.
fn check_text(name: &str, value: &str, broker: &BrokerConfig) -> Result<(), ConfigError> {
    match name {
        "errors.deadletterqueue.topic.name" if value.starts_with("__") => {
            Err(ConfigError::Conflict(format!("{name}: DLQ topic name must not start with '__'")))
        }
        "streams.rack.aware.assignment.tags" if has_duplicates(value) => {
            Err(ConfigError::Conflict(format!("{name} must not contain duplicate tag keys.")))
        }
        "streams.assignor.name" => {
            let registered = broker.value("group.streams.assignors").unwrap_or_default();
            if registered.split(',').any(|known| known == value) {
                return Ok(());
            }
            Err(ConfigError::Conflict(format!(
                "{name} '{value}' is not a registered task assignor. Registered assignors are: [{}].",
                registered.replace(',', ", ")
            )))
        }
        _ => Ok(()),
    }
}

fn has_duplicates(list: &str) -> bool {
    let mut seen = BTreeSet::new();
    list.split(',').any(|element| !seen.insert(element.trim()))
}
