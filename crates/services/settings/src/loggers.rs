//! The loggers of the process that runs a broker.

use std::collections::BTreeMap;

use tracing::level_filters::LevelFilter;

/// The name of the root logger, whose level applies to all loggers without a level of their own.
pub const ROOT_LOGGER: &str = "root";

/// The log levels of the process that runs a broker.
pub trait Loggers: Send + Sync {
    /// Returns each logger with its current level. [`ROOT_LOGGER`] is one of the loggers.
    fn levels(&self) -> BTreeMap<String, LevelFilter>;

    /// Sets the level of a known logger. `None` resets the logger to the level it was given at startup, or else to the
    /// level of [`ROOT_LOGGER`].
    fn set(&self, logger: &str, level: Option<LevelFilter>);
}
