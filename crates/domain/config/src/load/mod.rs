//! Merges flags, `--set`, the environment and the configuration file into a [`BrokerConfig`].
//!
//! | module | job |
//! |---|---|
//! | `environment` | settings in environment variables |
//! | `file` | settings in `tidelog.toml` |
//! | `properties` | settings in Kafka's `server.properties` |
//! | `suggest` | the setting that an unknown name probably means |

mod environment;
mod file;
mod properties;
pub(crate) mod suggest;

use std::collections::BTreeMap;

pub use environment::{environment_name, is_for_setting, is_reserved};
pub use properties::{Property, parse_properties};

use crate::broker::BrokerConfig;
use crate::cluster;
use crate::error::ConfigError;
use crate::layers::{Given, LISTENER_PREFIX, Layers};
use crate::listeners;
use crate::origin::Origin;
use crate::rule::Rule;
use crate::security::SECURE_DEFAULTS;
use crate::setting::{Kind, Setting};
use crate::table;

/// The sources of settings, the strongest first: flags, `--set`, the environment, Kafka's settings, the file.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// Flags that each set one setting, such as `--node-id` for `node.id`.
    pub flags: Flags,
    /// The arguments of `--set`, as `key=value`. If a key is given twice, the last value wins.
    pub set: Vec<String>,
    /// The process's environment. Only names that begin with `TIDELOG_` are read.
    pub environment: Vec<(String, String)>,
    /// Settings that were written for Kafka, such as its container images' variables, by name. As in Kafka, an unknown
    /// name is no error.
    pub of_kafka: BTreeMap<String, (String, Origin)>,
    /// Path and text of the configuration file. A name that ends in `.properties` means Java's properties, any other
    /// name TOML.
    pub file: Option<(String, String)>,
    /// This machine's name. A listener without a host, such as `:9092`, advertises it. A broker without an id finds itself by
    /// it in `cluster.nodes`.
    pub host_name: String,
}

/// The values of flags that each set one setting.
#[derive(Clone, Debug, Default)]
pub struct Flags {
    /// `--data-dir`
    pub data_dir: Option<String>,
    /// `--durability`
    pub durability: Option<String>,
    /// `--node-id`
    pub node_id: Option<String>,
    /// `--cluster`, as `cluster.nodes`
    pub cluster: Option<String>,
    /// `--join`, as `cluster.join`
    pub join: Option<String>,
    /// `--cluster-listen`
    pub cluster_listen: Option<String>,
    /// `--listen`, each `HOST:PORT`
    pub listen: Vec<String>,
    /// `--advertise`, each `HOST:PORT`
    pub advertise: Vec<String>,
    /// `--http`
    pub http: Option<String>,
    /// `--amqp`
    pub amqp: Option<String>,
    /// `--sqs`
    pub sqs: Option<String>,
    /// `--redis`
    pub redis: Option<String>,
    /// `--secure`
    pub secure: bool,
    /// `--ephemeral`. It is no setting, so that no file and no variable can allow the reset of a broker.
    pub ephemeral: bool,
}

/// The origin of an argument that is wrong as a whole, so that no single setting can be named.
const COMMAND_LINE: Origin = Origin::Flag("command line");

impl BrokerConfig {
    /// Merges the sources. Each value is checked, even if a stronger source overrides it.
    ///
    /// # Errors
    /// Returns the first problem, with the setting's name, value, origin and fix.
    pub fn load(sources: &Sources) -> Result<BrokerConfig, ConfigError> {
        let mut given = BTreeMap::new();
        // The weakest source comes first, since each one overwrites the values of those before. Unknown names in Kafka's
        // own file are only reported, while they are errors in TOML.
        let mut unknown = match &sources.file {
            Some((path, text)) if path.to_ascii_lowercase().ends_with(properties::ENDING) => {
                properties::add_to(path, text, &mut given)?
            }
            Some((path, text)) => file::add_to(path, text, &mut given).map(|()| Vec::new())?,
            None => Vec::new(),
        };
        for (name, (value, origin)) in &sources.of_kafka {
            unknown.extend(properties::add_if_known(&mut given, name, value, origin.clone())?);
        }
        environment::add_to(&sources.environment, &mut given)?;
        for argument in &sources.set {
            let (name, value) = argument.split_once('=').ok_or_else(|| ConfigError::BadValue {
                name: "--set".to_owned(),
                // The rest may be a password.
                value: argument.split([' ', ':']).next().unwrap_or_default().to_owned(),
                origin: COMMAND_LINE,
                reason: "must be KEY=VALUE, e.g. --set num.partitions=3".to_owned(),
            })?;
            check_and_insert(&mut given, name.trim(), value, Origin::Set)?;
        }
        if sources.flags.secure {
            check_and_insert(&mut given, "secure", "true", Origin::Flag("--secure"))?;
        }
        let is_secure = given.get("secure").is_some_and(|secure| secure.value == "true");
        sources.flags.add_to(&mut given, is_secure)?;
        if let Some(id) = cluster::id_of_host(&given, &sources.host_name)? {
            given.insert("node.id".to_owned(), Given { value: id.to_string(), origin: Origin::HostName });
        }
        if is_secure {
            for (name, value) in SECURE_DEFAULTS {
                given.entry(name.to_owned()).or_insert(Given { value: value.to_owned(), origin: Origin::Secure });
            }
        }
        let mut config = BrokerConfig::build(given, BTreeMap::new(), BTreeMap::new(), sources.host_name.clone())?;
        config.unknown = unknown;
        config.is_ephemeral = sources.flags.ephemeral;
        Ok(config)
    }
}

impl Flags {
    /// Adds the flags to `given`. All weaker sources must be in it already, since `--advertise` needs the listeners.
    fn add_to(&self, given: &mut BTreeMap<String, Given>, is_secure: bool) -> Result<(), ConfigError> {
        let plain = [
            ("data-dir", "--data-dir", &self.data_dir),
            ("durability", "--durability", &self.durability),
            ("node.id", "--node-id", &self.node_id),
            ("cluster.nodes", "--cluster", &self.cluster),
            ("cluster.join", "--join", &self.join),
            ("cluster.listen", "--cluster-listen", &self.cluster_listen),
            ("http", "--http", &self.http),
            ("amqp", "--amqp", &self.amqp),
            ("sqs", "--sqs", &self.sqs),
            ("redis", "--redis", &self.redis),
        ];
        for (name, flag, value) in plain {
            if let Some(value) = value {
                check_and_insert(given, name, value, Origin::Flag(flag))?;
            }
        }
        if !self.listen.is_empty() {
            let layers = Layers::at_start(given);
            let value = listeners::from_flags(&self.listen, if is_secure { "SASL_SSL" } else { "PLAINTEXT" }, &layers)
                .map_err(|reason| flag_error("--listen", &self.listen, reason))?;
            check_and_insert(given, "listeners", &value, Origin::Flag("--listen"))?;
        }
        if !self.advertise.is_empty() {
            let layers = Layers::at_start(given);
            let given_or_default = layers.value("listeners");
            // The secure defaults are not in `given` yet.
            let by_default = SECURE_DEFAULTS.iter().find(|(name, _)| is_secure && *name == "listeners");
            let listeners = match (given.contains_key("listeners"), by_default) {
                (false, Some((_, listeners))) => *listeners,
                _ => given_or_default.unwrap_or_default(),
            };
            let one_for_all = !self.listen.is_empty();
            let value = listeners::advertised_from_flags(&self.advertise, listeners, one_for_all)
                .map_err(|reason| flag_error("--advertise", &self.advertise, reason))?;
            check_and_insert(given, "advertised.listeners", &value, Origin::Flag("--advertise"))?;
        }
        Ok(())
    }
}

fn flag_error(flag: &'static str, values: &[String], reason: String) -> ConfigError {
    ConfigError::BadValue { name: flag.to_owned(), value: values.join(", "), origin: COMMAND_LINE, reason }
}

/// Checks one value, and puts it into `given` in place of a weaker one.
fn check_and_insert(
    given: &mut BTreeMap<String, Given>,
    name: &str,
    value: &str,
    origin: Origin,
) -> Result<(), ConfigError> {
    let name = if name.starts_with(LISTENER_PREFIX) { &name.to_lowercase() } else { name };
    let Some(setting) = table::find_broker(name).or_else(|| listeners::listener_setting(name)) else {
        return Err(ConfigError::UnknownSetting { name: name.to_owned(), hint: suggest::hint(name), origin });
    };
    match setting.normalize_supported(value) {
        Ok(value) => {
            given.insert(name.to_owned(), Given { value, origin });
            Ok(())
        }
        Err(error) => {
            let reason = match error {
                ConfigError::Unsupported { reason, .. } => match setting.default {
                    Some(default) => format!("{reason}; leave it at {default:?}"),
                    None => format!("{reason}; remove it"),
                },
                _ => format!("must be {}", allowed_values(setting)),
            };
            Err(ConfigError::BadValue { name: name.to_owned(), value: setting.masked(value), origin, reason })
        }
    }
}

/// Describes the allowed values of a setting, as the words after "must be".
fn allowed_values(setting: &Setting) -> String {
    let (least, most) = match setting.kind {
        Kind::Int => (i64::from(i32::MIN), i64::from(i32::MAX)),
        Kind::Short => (i64::from(i16::MIN), i64::from(i16::MAX)),
        _ => (i64::MIN, i64::MAX),
    };
    match (setting.kind, setting.rule) {
        (Kind::Boolean, _) => "true or false".to_owned(),
        (Kind::Int | Kind::Short | Kind::Long, Rule::AtLeast(least)) => {
            format!("a whole number from {least} to {most}")
        }
        (Kind::Int | Kind::Short | Kind::Long, Rule::Between(least, most)) => {
            format!("a whole number from {least} to {most}")
        }
        (Kind::Int | Kind::Short | Kind::Long, Rule::GzipLevel) => "a whole number from 1 to 9, or -1".to_owned(),
        (Kind::Int | Kind::Short | Kind::Long, _) => format!("a whole number from {least} to {most}"),
        (Kind::Double, Rule::Fraction(least, most)) => format!("a number from {least} to {most}"),
        (Kind::Double, _) => "a number".to_owned(),
        (Kind::List, Rule::OneOf(words)) => format!("a list, separated by commas, of: {}", words.join(", ")),
        (Kind::List, Rule::Origins) => format!("a list of {}", crate::rule::ORIGINS),
        (Kind::List, _) => "a list without empty elements, separated by commas".to_owned(),
        (_, Rule::OneOf(words) | Rule::OneOfAnyCase(words)) => format!("one of: {}", words.join(", ")),
        (_, Rule::NotEmpty) => "at least one character".to_owned(),
        (_, rule) => rule.to_string(),
    }
}
