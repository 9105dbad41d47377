//! The broker's settings for tiered storage: old segments in a bucket.

use super::NO_TIERS;
use crate::rule::Rule;
use crate::setting::{Setting, boolean, int, long, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    long("log.local.retention.bytes").default("-2").at_least(-2).cluster_wide()
        .works("Default of the topic setting local.retention.bytes."),
    long("log.local.retention.ms").default("-2").at_least(-2).cluster_wide()
        .works("Default of the topic setting local.retention.ms."),
    long("log.remote.copy.lag.bytes").default("-1").at_least(-1).cluster_wide()
        .works("Default of the topic setting remote.copy.lag.bytes."),
    long("log.remote.copy.lag.ms").default("0").at_least(-1).cluster_wide()
        .works("Default of the topic setting remote.copy.lag.ms."),
    int("remote.fetch.max.wait.ms").default("500").at_least(1).cluster_wide()
        .works("Minimum time that a fetch waits for tiered segments if it has no other records, even if its own limit is shorter. The read continues in the background."),
    long("remote.list.offsets.request.timeout.ms").default("30000").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Maximum time that a lookup of offsets waits for remote storage."),
    long("remote.log.index.file.cache.total.size.bytes").default("1073741824").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Disk space for indexes fetched from remote storage."),
    int("remote.log.manager.copier.thread.pool.size").default("10").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Threads that upload segments."),
    long("remote.log.manager.copy.max.bytes.per.second").default("9223372036854775807").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Maximum number of bytes uploaded per second."),
    int("remote.log.manager.copy.quota.window.num").default("11").at_least(1)
        .idle(NO_TIERS, "Number of samples that measure uploads."),
    int("remote.log.manager.copy.quota.window.size.seconds").default("1").at_least(1)
        .idle(NO_TIERS, "Length of a sample that measures uploads."),
    int("remote.log.manager.expiration.thread.pool.size").default("10").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Threads that remove old remote segments."),
    long("remote.log.manager.fetch.max.bytes.per.second").default("9223372036854775807").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Maximum number of bytes read from remote storage per second."),
    int("remote.log.manager.fetch.quota.window.num").default("11").at_least(1)
        .idle(NO_TIERS, "Number of samples that measure remote reads."),
    int("remote.log.manager.fetch.quota.window.size.seconds").default("1").at_least(1)
        .idle(NO_TIERS, "Length of a sample that measures remote reads."),
    int("remote.log.manager.follower.thread.pool.size").default("2").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Threads that work for followers."),
    long("remote.log.manager.task.interval.ms").default("30000").at_least(1)
        .works("Interval at which segments are checked for upload or removal."),
    int("remote.log.manager.thread.pool.size").default("2").at_least(1)
        .idle(NO_TIERS, "Threads of the remote log manager."),
    int("remote.log.metadata.custom.metadata.max.bytes").default("128").at_least(0)
        .idle(NO_TIERS, "Maximum size of the metadata that a plug-in may add to a remote segment."),
    string("remote.log.metadata.manager.class.name").default("org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager").rule(Rule::NotEmpty)
        .idle(NO_TIERS, "Java class that keeps remote metadata."),
    string("remote.log.metadata.manager.class.path")
        .idle(NO_TIERS, "Class path of remote.log.metadata.manager.class.name."),
    string("remote.log.metadata.manager.impl.prefix").default("rlmm.config.").rule(Rule::NotEmpty)
        .idle(NO_TIERS, "Prefix of the settings for remote.log.metadata.manager.class.name."),
    string("remote.log.metadata.manager.listener.name").rule(Rule::NotEmpty)
        .idle(NO_TIERS, "Listener that remote.log.metadata.manager.class.name connects to."),
    int("remote.log.reader.max.pending.tasks").default("100").at_least(1)
        .idle(NO_TIERS, "Maximum number of waiting remote reads."),
    int("remote.log.reader.threads").default("10").at_least(1).cluster_wide()
        .idle(NO_TIERS, "Threads that read from remote storage."),
    string("remote.log.storage.manager.class.name").rule(Rule::NotEmpty)
        .idle(NO_TIERS, "Java class that stores remote segments."),
    string("remote.log.storage.manager.class.path")
        .idle(NO_TIERS, "Class path of remote.log.storage.manager.class.name."),
    string("remote.log.storage.manager.impl.prefix").default("rsm.config.").rule(Rule::NotEmpty)
        .idle(NO_TIERS, "Prefix of the settings for remote.log.storage.manager.class.name."),
    boolean("remote.log.storage.system.enable").default("false")
        .idle("remote.storage.url allows it", "Allows topics to use remote storage."),
];
