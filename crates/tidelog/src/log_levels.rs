//! The log of the process on standard error, with levels that can change while it runs.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::sync::Arc;

use model::Mutex;
use settings::{Loggers, ROOT_LOGGER};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;
use tracing_subscriber::reload::{self, Handle};
use tracing_subscriber::{Registry, fmt};

use crate::log_writer::LogWriter;

/// The log levels without `TIDELOG_LOG`. If that only has levels of single loggers, the others keep these. The audit
/// log is silent without logins and ACLs. openraft is off because it logs the end of a Raft group as an error, even in
/// an orderly stop. The crate `raft` logs the errors that an operator must act on.
const DEFAULT_LEVELS: &str = "warn,audit=info,openraft=off";

/// The loggers that can have their own level: crates with log lines, the audit log, and the metrics that clients push
/// (KIP-714).
const LOGGERS: &[&str] = &[
    "admin",
    "audit",
    "backup",
    "broker",
    "client_metrics",
    "console",
    "controller",
    "httpd",
    "journal",
    "log",
    "mirror",
    "node",
    "openraft",
    "peer",
    "raft",
    "shard",
    "tidelog",
];

/// The loggers that stand for several crates, with these crates. Their names are public, so they stay when code moves.
const SHARED_LOGGERS: [(&str, &[&str]); 3] = [
    (
        "broker",
        &[
            "access",
            "amqp",
            "backup_sync",
            "cli",
            "groups",
            "health",
            "kafka",
            "maintenance",
            "metrics",
            "partitions",
            "queues",
            "redis",
            "settings",
            "sqs",
            "stateful_set",
            "transactions",
            "broker_core",
        ],
    ),
    ("console", &["http_common", "http_records", "schema_registry"]),
    ("tidelog", &["container"]),
];

/// The current levels.
pub(crate) struct LogLevels {
    /// The level of all loggers, and the levels of those that have their own.
    current: Mutex<(LevelFilter, BTreeMap<String, LevelFilter>)>,
    /// The levels that loggers had of their own at start. A level that is taken back returns to these.
    at_start: BTreeMap<String, LevelFilter>,
    filter: Handle<Targets, Registry>,
}

impl LogLevels {
    /// Starts logging to standard error: warnings and errors, or more with `TIDELOG_LOG=info`.
    pub(crate) fn log_to_stderr(writer: Arc<LogWriter>) -> Arc<Self> {
        let (levels, filter) = LogLevels::new(parse_levels(&std::env::var("TIDELOG_LOG").unwrap_or_default()));
        let lines = fmt::layer().with_writer(writer).with_ansi(io::stderr().is_terminal());
        tracing_subscriber::registry().with(lines.with_filter(filter)).init();
        Arc::new(levels)
    }

    /// Also returns the filter that applies the levels.
    fn new(targets: Targets) -> (Self, reload::Layer<Targets, Registry>) {
        let root = targets.default_level().unwrap_or(LevelFilter::OFF);
        let own: BTreeMap<_, _> = targets.iter().map(|(name, level)| (name.to_owned(), level)).collect();
        let (layer, handle) = reload::Layer::new(filter(root, &own));
        (LogLevels { current: Mutex::new((root, own.clone())), at_start: own, filter: handle }, layer)
    }
}

/// Returns the filter for the level of the root logger and those of other loggers.
fn filter(root: LevelFilter, own: &BTreeMap<String, LevelFilter>) -> Targets {
    let mut targets = Targets::new().with_default(root);
    for (logger, crates) in SHARED_LOGGERS {
        let level = own.get(logger).copied().unwrap_or(root);
        targets = targets.with_targets(crates.iter().map(|name| (*name, level)));
    }
    targets.with_targets(own.clone())
}

/// Parses a value of `TIDELOG_LOG`. An invalid value falls back to the default levels, so that the broker still starts.
fn parse_levels(requested: &str) -> Targets {
    let defaults: Targets = DEFAULT_LEVELS.parse().expect("the default levels are well-formed");
    if requested.trim().is_empty() {
        return defaults;
    }
    match requested.parse::<Targets>() {
        Ok(levels) if levels.default_level().is_some() => levels,
        Ok(levels) => defaults.with_targets(levels),
        Err(_) => defaults,
    }
}

impl Loggers for LogLevels {
    fn levels(&self) -> BTreeMap<String, LevelFilter> {
        let (root, own) = &*self.current.lock();
        let mut levels: BTreeMap<String, LevelFilter> =
            LOGGERS.iter().map(|name| ((*name).to_owned(), *root)).collect();
        levels.extend(own.clone());
        levels.insert(ROOT_LOGGER.to_owned(), *root);
        levels
    }

    fn set(&self, logger: &str, level: Option<LevelFilter>) {
        let mut current = self.current.lock();
        let (root, own) = &mut *current;
        match level {
            Some(level) if logger == ROOT_LOGGER => *root = level,
            Some(level) => drop(own.insert(logger.to_owned(), level)),
            None => match self.at_start.get(logger) {
                Some(level) => drop(own.insert(logger.to_owned(), *level)),
                None => drop(own.remove(logger)),
            },
        }
        if let Err(err) = self.filter.reload(filter(*root, own)) {
            eprintln!("log levels can't be changed: {err}");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    /// Returns true if a folder has a source file with log lines.
    fn has_log_lines(folder: &Path) -> bool {
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).any(|path| match path.is_dir() {
            true => has_log_lines(&path),
            false if path.extension().is_none_or(|extension| extension != "rs") => false,
            false => ["error", "warn", "info", "debug"]
                .iter()
                .any(|level| fs::read_to_string(&path).unwrap().contains(&format!("tracing::{level}!"))),
        })
    }

    #[test]
    fn the_level_of_one_logger_leaves_the_others_at_their_defaults() {
        let levels = |requested: &str| {
            let targets = parse_levels(requested);
            let level = |name: &str| {
                let own = targets.iter().find(|(target, _)| *target == name);
                own.map(|(_, level)| level).or(targets.default_level())
            };
            ["audit", "broker", "shard"].map(|name| level(name).unwrap())
        };
        use LevelFilter as Level;
        assert_eq!(levels(""), [Level::INFO, Level::WARN, Level::WARN]);
        assert_eq!(levels("no such level"), [Level::INFO, Level::WARN, Level::WARN]);
        assert_eq!(levels("broker=info"), [Level::INFO, Level::INFO, Level::WARN]);
        assert_eq!(levels("error,broker=info"), [Level::ERROR, Level::INFO, Level::ERROR]);
    }

    #[test]
    fn a_level_that_is_taken_back_is_the_one_from_the_start() {
        let (levels, _filter) = LogLevels::new(parse_levels(""));
        for (logger, expected) in [("audit", LevelFilter::INFO), ("broker", LevelFilter::WARN)] {
            levels.set(logger, Some(LevelFilter::ERROR));
            assert_eq!(levels.levels()[logger], LevelFilter::ERROR);
            levels.set(logger, None);
            assert_eq!(levels.levels()[logger], expected);
        }
    }

    #[test]
    fn each_crate_with_log_lines_can_have_its_own_level() {
        let children =
            |folder: &Path| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
        let top = children(&Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
        let folders = top.iter().flat_map(|folder| children(folder)).chain(top.clone());
        for folder in folders.filter(|folder| folder.join("Cargo.toml").exists()) {
            let name = folder.file_name().unwrap().to_str().unwrap().replace('-', "_");
            let is_shared = SHARED_LOGGERS.iter().any(|(_, crates)| crates.contains(&&*name));
            if name != "testkit" && has_log_lines(&folder.join("src")) {
                assert!(LOGGERS.contains(&&*name) || is_shared, "{name} is missing in LOGGERS");
            }
        }
    }

    #[test]
    fn a_shared_logger_sets_the_level_of_its_crates() {
        let own = [("broker".to_owned(), LevelFilter::INFO), ("backup".to_owned(), LevelFilter::OFF)];
        let filter = filter(LevelFilter::WARN, &own.into());
        let targets = ["kafka::api", "backup_sync::upload", "backup::plan", "http_common::guard"];
        assert_eq!(
            targets.map(|target| filter.would_enable(target, &tracing::Level::INFO)),
            [true, true, false, false]
        );
    }
}
