//! Subscriptions to client metrics (KIP-714): the clients that push metrics, the metrics, and the interval.

use std::collections::BTreeMap;

use regex_lite::{Regex, RegexBuilder};

use crate::error::ConfigError;
use crate::table;

/// Kafka's range for `interval.ms`: a tenth of a second to an hour.
const INTERVAL_MS: std::ops::RangeInclusive<i32> = 100..=3_600_000;

/// The limit for the memory of one compiled expression.
const EXPRESSION_BYTES: usize = 64 * 1024;

/// The properties of a client that a subscription can match, by Kafka's names.
const SELECTORS: [&str; 6] = [
    "client_id",
    "client_instance_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// A subscription with typed values.
#[derive(Clone, Debug)]
pub struct ClientMetricsConfig {
    /// `interval.ms`
    pub interval_ms: i32,
    /// `metrics`: prefixes of the metrics' names. `*` means all.
    pub metrics: Vec<String>,
    /// `match`: an expression for each named property of a client. It must match the whole value.
    pub matches: BTreeMap<String, Regex>,
}

impl ClientMetricsConfig {
    /// Reads a subscription's settings.
    ///
    /// # Errors
    /// Returns INVALID_REQUEST for an unknown name or an interval out of range. Returns INVALID_CONFIG for a malformed
    /// value, or for an expression on an unknown property.
    pub fn from_settings(settings: &BTreeMap<String, String>) -> Result<Self, ConfigError> {
        for name in settings.keys() {
            if table::find_client_metrics(name).is_none() {
                return Err(ConfigError::Request(format!("Unknown client metrics configuration: {name}")));
            }
        }
        let value = |name: &'static str| -> Result<String, ConfigError> {
            let setting = table::find_client_metrics(name).expect("the names read here are in the table");
            setting.normalize(settings.get(name).map_or(setting.default.unwrap_or_default(), String::as_str))
        };
        let interval_ms = value("interval.ms")?.parse().expect("a number was checked to be one");
        if !INTERVAL_MS.contains(&interval_ms) {
            let bounds = "interval must be between 100 and 3600000 (1 hour)";
            return Err(ConfigError::Request(format!("Invalid value {interval_ms} for interval.ms, {bounds}")));
        }
        let metrics = value("metrics")?;
        let patterns = value("match")?;
        let patterns = patterns.split(',').filter(|pattern| !pattern.is_empty());
        Ok(ClientMetricsConfig {
            interval_ms,
            metrics: metrics.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect(),
            matches: patterns.map(parse_match).collect::<Result<_, _>>()?,
        })
    }
}

/// Checks a subscription's settings.
pub(crate) fn validate(settings: &BTreeMap<String, String>) -> Result<(), ConfigError> {
    ClientMetricsConfig::from_settings(settings).map(drop)
}

/// Reads `client_id=expression`. The expression must match the whole value, as in Kafka.
fn parse_match(pattern: &str) -> Result<(String, Regex), ConfigError> {
    let invalid = || ConfigError::Conflict(format!("Illegal client matching pattern: {pattern}"));
    let (name, expression) = pattern.split_once('=').ok_or_else(invalid)?;
    let name = SELECTORS.into_iter().find(|known| *known == name.trim()).ok_or_else(invalid)?;
    let whole = format!("^(?:{})$", expression.trim());
    let compiled = RegexBuilder::new(&whole).size_limit(EXPRESSION_BYTES).build();
    Ok((name.to_owned(), compiled.map_err(|_| invalid())?))
}
