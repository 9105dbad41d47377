//! Rules between settings. They are checked at start, and after each change while the broker runs.

use crate::broker::{BrokerConfig, Durability, RACK_AWARE_SELECTOR};
use crate::error::ConfigError;

const MIB: i64 = 1024 * 1024;

impl BrokerConfig {
    /// Checks rules between settings whose own values are valid. If Kafka has a rule, this is the same rule.
    pub(crate) fn check_conflicts(&self) -> Result<(), ConfigError> {
        check_ids(self)?;
        check_directories(self)?;
        check_replica_selector(self)?;
        check_logs(self)?;
        check_bucket(self)?;
        check_connections(self)?;
        check_groups(self)
    }
}

fn check_ids(config: &BrokerConfig) -> Result<(), ConfigError> {
    let new = config.at_start.get("node.id").map(|given| given.value.as_str());
    match (config.value("broker.id"), new) {
        (Some("-1"), _) => Ok(()),
        (Some(old), Some(new)) if old != new => {
            Err(bad_value(config, "broker.id", format!("must be the same as node.id, which is {new}; omit it")))
        }
        (Some(old), None) if old.starts_with('-') => {
            Err(bad_value(config, "broker.id", "must be at least 0; use node.id"))
        }
        _ => Ok(()),
    }
}

fn check_directories(config: &BrokerConfig) -> Result<(), ConfigError> {
    let several = |name: &&str| config.value(name).is_some_and(|directories| directories.contains(','));
    match ["log.dirs", "log.dir"].into_iter().find(several) {
        Some(name) => Err(bad_value(config, name, "a broker has only one data directory; specify one")),
        None => Ok(()),
    }
}

fn check_replica_selector(config: &BrokerConfig) -> Result<(), ConfigError> {
    match config.value("replica.selector.class") {
        None | Some(RACK_AWARE_SELECTOR) => Ok(()),
        Some(_) => {
            let reason = format!(
                "Tidelog has no JVM to load other classes; set {RACK_AWARE_SELECTOR}, or omit the setting so that \
                 consumers read from leaders"
            );
            Err(bad_value(config, "replica.selector.class", reason))
        }
    }
}

fn check_bucket(config: &BrokerConfig) -> Result<(), ConfigError> {
    let (has_bucket, waits) = (config.remote_storage_url().is_some(), config.number("remote.sync.ms") == Some(0));
    if config.default_remote_storage_enable() && !has_bucket {
        return Err(bad_value(config, "default.remote.storage.enable", "needs a bucket; set remote.storage.url"));
    }
    if waits && !has_bucket {
        return Err(bad_value(config, "remote.sync.ms", "0 waits for a bucket; set remote.storage.url"));
    }
    if waits && config.cluster_config().is_some() {
        let reason =
            "0 is only for a standalone broker; in a cluster, the replicas protect the newest records: set 5000";
        return Err(bad_value(config, "remote.sync.ms", reason));
    }
    Ok(())
}

fn check_logs(config: &BrokerConfig) -> Result<(), ConfigError> {
    let topic = config.topic_defaults();
    // The setting from which the topics' default comes: the strongest one with a value.
    let source = |names: [&'static str; 3]| names.into_iter().find(|name| config.value(name).is_some());
    if topic.retention_ms == 0 {
        let name = source(["log.retention.ms", "log.retention.minutes", "log.retention.hours"]);
        return Err(bad_value(config, name.unwrap_or("log.retention.ms"), "must be -1 (no limit) or at least 1"));
    }
    if topic.segment_ms < 1 {
        return Err(bad_value(config, "log.roll.ms", "must be at least 1"));
    }
    if topic.segment_jitter_ms < 0 {
        return Err(bad_value(config, "log.roll.jitter.ms", "must be at least 0"));
    }
    if topic.check_compaction_lags().is_err() {
        let reason = "must not be above log.cleaner.max.compaction.lag.ms";
        return Err(bad_value(config, "log.cleaner.min.compaction.lag.ms", reason));
    }
    let flush = ["log.flush.interval.messages", "log.flush.interval.ms", "log.flush.scheduler.interval.ms"];
    let unlimited = |name| config.number(name).is_none_or(|interval| interval == i64::MAX);
    if let Some(name) = flush.into_iter().find(|name| !unlimited(name))
        && config.durability() == Durability::Relaxed
    {
        return Err(bad_value(
            config,
            name,
            "durability = relaxed leaves syncs to the kernel; remove one of the two settings",
        ));
    }
    let per_cleaner = |bytes: i64| bytes / config.number("log.cleaner.threads").unwrap_or(1).max(1);
    if config.number("log.cleaner.dedupe.buffer.size").is_some_and(|bytes| per_cleaner(bytes) <= MIB) {
        return Err(bad_value(
            config,
            "log.cleaner.dedupe.buffer.size",
            "must be above 1 MiB for each of log.cleaner.threads",
        ));
    }
    Ok(())
}

fn check_connections(config: &BrokerConfig) -> Result<(), ConfigError> {
    let queued = config.value("queued.max.request.bytes").and_then(|value| value.parse().ok()).unwrap_or(-1_i64);
    if queued > 0 && queued < i64::from(config.socket_request_max_bytes()) {
        let least = config.socket_request_max_bytes();
        return Err(bad_value(
            config,
            "queued.max.request.bytes",
            format!("must be -1 or at least socket.request.max.bytes, {least}"),
        ));
    }
    let delay_ms = config.number("connection.failed.authentication.delay.ms").unwrap_or(0);
    if (0..=delay_ms).contains(&config.connections_max_idle_ms()) {
        let reason = format!("must be -1 (no limit) or above connection.failed.authentication.delay.ms, {delay_ms}");
        return Err(bad_value(config, "connections.max.idle.ms", reason));
    }
    if config.max_connections_per_ip() == 0 && config.value("max.connections.per.ip.overrides") == Some("") {
        return Err(bad_value(config, "max.connections.per.ip", "can be 0 only with max.connections.per.ip.overrides"));
    }
    Ok(())
}

fn check_groups(config: &BrokerConfig) -> Result<(), ConfigError> {
    if i64::from(config.offsets_topic_segment_bytes()) < MIB {
        return Err(bad_value(
            config,
            "offsets.topic.segment.bytes",
            format!("must be at least {MIB}, as for any topic"),
        ));
    }
    if config.group_min_session_timeout_ms() > config.group_max_session_timeout_ms() {
        let reason = "must not be above group.max.session.timeout.ms";
        return Err(bad_value(config, "group.min.session.timeout.ms", reason));
    }
    for kind in ["consumer", "share", "streams"] {
        for what in ["session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms"] {
            check_within_bounds(config, kind, what)?;
        }
        let (heartbeat, session) =
            (format!("group.{kind}.heartbeat.interval.ms"), format!("group.{kind}.session.timeout.ms"));
        if config.number(&heartbeat) >= config.number(&session) {
            return Err(bad_value(config, &heartbeat, format!("must be less than {session}")));
        }
    }
    for what in ["record.lock.duration.ms", "delivery.count.limit", "partition.max.record.locks"] {
        check_within_bounds(config, "share", what)?;
    }
    if config.number("group.streams.num.standby.replicas") > config.number("group.streams.max.standby.replicas") {
        let reason = "must not be above group.streams.max.standby.replicas";
        return Err(bad_value(config, "group.streams.num.standby.replicas", reason));
    }
    Ok(())
}

/// Checks that `group.KIND.WHAT` lies between `group.KIND.min.WHAT` and `group.KIND.max.WHAT`.
fn check_within_bounds(config: &BrokerConfig, kind: &str, what: &str) -> Result<(), ConfigError> {
    let [name, least, most] =
        [format!("group.{kind}.{what}"), format!("group.{kind}.min.{what}"), format!("group.{kind}.max.{what}")];
    let number = |name: &str| config.number(name);
    if number(&least) > number(&most) {
        return Err(bad_value(config, &least, format!("must not be above {most}")));
    }
    if number(&name) < number(&least) {
        return Err(bad_value(config, &name, format!("must not be below {least}")));
    }
    if number(&name) > number(&most) {
        return Err(bad_value(config, &name, format!("must not be above {most}")));
    }
    Ok(())
}

fn bad_value(config: &BrokerConfig, name: &str, reason: impl Into<String>) -> ConfigError {
    config.layers().bad_value(name, reason)
}
