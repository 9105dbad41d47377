//! Log levels (KIP-412). A change takes effect immediately, and lasts until the process ends. The error messages are
//! Kafka's.

use std::collections::BTreeMap;

use config::{Described, Source};
use controller::Rejection;
use model::ErrorCode;
use tracing::level_filters::{LevelFilter, STATIC_MAX_LEVEL};

use crate::alter::{ConfigChange, Operation};
use crate::loggers::ROOT_LOGGER;
use crate::service::SettingsService;

/// Kafka's levels, in the order in which Kafka lists them. FATAL shows nothing, because no message here has that level.
const LEVELS: [(&str, LevelFilter); 6] = [
    ("DEBUG", LevelFilter::DEBUG),
    ("ERROR", LevelFilter::ERROR),
    ("FATAL", LevelFilter::OFF),
    ("INFO", LevelFilter::INFO),
    ("TRACE", LevelFilter::TRACE),
    ("WARN", LevelFilter::WARN),
];

impl SettingsService {
    /// Returns all loggers, for DescribeConfigs.
    pub fn describe_loggers(&self) -> Vec<Described> {
        let levels = self.loggers.get().map(|loggers| loggers.levels()).unwrap_or_default();
        let described = |(name, level): (String, LevelFilter)| Described {
            name,
            value: LEVELS.iter().find(|(_, known)| *known == level).map(|(word, _)| (*word).to_owned()),
            source: Source::BrokerLogger,
            synonyms: Vec::new(),
            kind: None,
            documentation: None,
            read_only: false,
            sensitive: false,
        };
        levels.into_iter().map(described).collect()
    }

    /// Changes log levels. If any change in the request is rejected, none is applied.
    pub(crate) fn alter_loggers(&self, request: &ConfigChange, validate_only: bool) -> Result<(), Rejection> {
        let me = self.id();
        match request.name.parse::<i32>() {
            Err(_) => {
                return Err(Rejection::invalid_request(format!(
                    "Node id must be an integer, but it is: {}",
                    request.name
                )));
            }
            Ok(id) if id != me.0 => {
                return Err(Rejection::invalid_request(format!(
                    "Unexpected node id. Expected {me}, but received {id}"
                )));
            }
            Ok(_) => {}
        }
        let levels = self.loggers.get().map(|loggers| loggers.levels()).unwrap_or_default();
        let changes = request
            .settings
            .iter()
            .map(|(logger, operation)| Ok((logger.as_str(), level(&levels, logger, operation)?)));
        let changes: Vec<_> = changes.collect::<Result<_, Rejection>>()?;
        if let Some(loggers) = self.loggers.get()
            && !validate_only
        {
            changes.into_iter().for_each(|(logger, level)| loggers.set(logger, level));
        }
        Ok(())
    }
}

fn level(
    known: &BTreeMap<String, LevelFilter>,
    logger: &str,
    operation: &Operation,
) -> Result<Option<LevelFilter>, Rejection> {
    let invalid = |message: String| Err(Rejection::new(ErrorCode::InvalidConfig, message));
    let not_allowed = |verb| format!("{verb} operation is not allowed for the BROKER_LOGGER resource");
    if matches!(operation, Operation::Set(_) | Operation::Delete) && !known.contains_key(logger) {
        return invalid(format!("Logger {logger} does not exist!"));
    }
    match operation {
        Operation::Delete if logger == ROOT_LOGGER => {
            Err(Rejection::invalid_request("Removing the log level of the root logger is not allowed"))
        }
        Operation::Delete => Ok(None),
        Operation::Set(word) => {
            let word = word.as_deref().unwrap_or_default();
            match LEVELS.iter().find(|(known, _)| *known == word) {
                Some((_, level)) if *level <= STATIC_MAX_LEVEL => Ok(Some(*level)),
                Some(_) => invalid(format!("This build holds no messages of level {word}.")),
                None => {
                    let words = LEVELS.map(|(known, _)| known).join(", ");
                    invalid(format!(
                        "Cannot set the log level of {logger} to {word} as it is not a supported log level. Valid log \
                         levels are {words}"
                    ))
                }
            }
        }
        Operation::Append(_) => Err(Rejection::invalid_request(not_allowed("APPEND"))),
        Operation::Subtract(_) | Operation::Unknown(_) => Err(Rejection::invalid_request(not_allowed("SUBTRACT"))),
    }
}
