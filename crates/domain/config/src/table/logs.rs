//! The broker's settings for logs: their location on disk, and the defaults of topic settings.

use super::{
    CHECKPOINTS, COMPRESSION_TYPES, NEVER_UNCLEAN, NO_POOLS, NOT_PREALLOCATED, ONE_DIRECTORY, ONE_REPLAY, OWN_COMPACTOR,
};
use crate::rule::Rule;
use crate::setting::{Setting, boolean, double, int, list, long, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    int("background.threads").default("10").at_least(1).cluster_wide()
        .idle(NO_POOLS, "Threads for work in the background."),
    int("compression.gzip.level").default("-1").rule(Rule::GzipLevel).cluster_wide()
        .works("Default of the topic setting of the same name."),
    int("compression.lz4.level").default("9").between(1, 17).cluster_wide()
        .works("Default of the topic setting of the same name."),
    string("compression.type").default("producer").one_of(COMPRESSION_TYPES).cluster_wide()
        .works("Default of the topic setting of the same name."),
    int("compression.zstd.level").default("3").between(-131_072, 22).cluster_wide()
        .works("Default of the topic setting of the same name."),
    list("cordoned.log.dirs").default("").per_broker()
        .rejected(ONE_DIRECTORY, "Data directories that take no new replicas."),
    long("log.cleaner.backoff.ms").default("15000").at_least(0).cluster_wide()
        .works("Time that the compactor sleeps when no log needs compaction."),
    long("log.cleaner.dedupe.buffer.size").default("134217728").cluster_wide()
        .works("Memory for the compactor's maps of keys, for all threads together. A key takes 24 bytes. A log with more new keys is compacted in several passes. If unset, it shrinks in proportion with a memory limit below 4 GiB."),
    long("log.cleaner.delete.retention.ms").default("86400000").at_least(0).cluster_wide()
        .works("Default of the topic setting delete.retention.ms."),
    boolean("log.cleaner.enable").default("true")
        .works("Runs the compactor. Without the compactor, compacted topics grow without limit."),
    double("log.cleaner.io.buffer.load.factor").default("0.9").cluster_wide()
        .works("Maximum load factor of the compactor's key map."),
    int("log.cleaner.io.buffer.size").default("524288").at_least(0).cluster_wide()
        .idle(OWN_COMPACTOR, "Memory for the compactor's reads and writes."),
    double("log.cleaner.io.max.bytes.per.second").default("1.7976931348623157E308").cluster_wide()
        .works("Maximum number of bytes per second that the compactor reads and writes, for all threads together."),
    long("log.cleaner.max.compaction.lag.ms").default("9223372036854775807").at_least(1).cluster_wide()
        .works("Default of the topic setting max.compaction.lag.ms."),
    double("log.cleaner.min.cleanable.ratio").default("0.5").rule(Rule::Fraction(0.0, 1.0)).cluster_wide()
        .works("Default of the topic setting min.cleanable.dirty.ratio."),
    long("log.cleaner.min.compaction.lag.ms").default("0").at_least(0).cluster_wide()
        .works("Default of the topic setting min.compaction.lag.ms."),
    int("log.cleaner.threads").default("1").at_least(0).cluster_wide()
        .works("Number of logs that are compacted concurrently."),
    list("log.cleanup.policy").default("delete").one_of(&["compact", "delete"]).cluster_wide()
        .works("Default of the topic setting cleanup.policy."),
    list("log.dir")
        .works("The data directory, if neither `data-dir` nor `log.dirs` is set."),
    long("log.dir.failure.timeout.ms").default("30000").at_least(1)
        .idle(ONE_DIRECTORY, "Time after which a broker stops if it cannot report a failed directory."),
    list("log.dirs").rule(Rule::NotEmpty)
        .works("Kafka's name for the data directory, used if `data-dir` is not set. It must name a single directory."),
    long("log.flush.interval.messages").default("9223372036854775807").at_least(1).cluster_wide()
        .works("Default of the topic setting flush.messages."),
    long("log.flush.interval.ms").cluster_wide()
        .works("Default of the topic setting flush.ms. If unset, log.flush.scheduler.interval.ms is used."),
    int("log.flush.offset.checkpoint.interval.ms").default("60000").at_least(0)
        .idle(CHECKPOINTS, "Interval at which the recovery point is written."),
    long("log.flush.scheduler.interval.ms").default("9223372036854775807")
        .works("Default of log.flush.interval.ms."),
    int("log.flush.start.offset.checkpoint.interval.ms").default("60000").at_least(0)
        .idle(CHECKPOINTS, "Interval at which log start offsets are written."),
    int("log.index.interval.bytes").default("4096").at_least(0).cluster_wide()
        .works("Default of the topic setting index.interval.bytes."),
    int("log.index.size.max.bytes").default("10485760").at_least(4).cluster_wide()
        .works("Default of the topic setting segment.index.bytes."),
    long("log.message.timestamp.after.max.ms").default("3600000").at_least(0).cluster_wide()
        .works("Default of the topic setting message.timestamp.after.max.ms."),
    long("log.message.timestamp.before.max.ms").default("9223372036854775807").at_least(0).cluster_wide()
        .works("Default of the topic setting message.timestamp.before.max.ms."),
    string("log.message.timestamp.type").default("CreateTime").one_of(&["CreateTime", "LogAppendTime"]).cluster_wide()
        .works("Default of the topic setting message.timestamp.type."),
    boolean("log.preallocate").default("false").cluster_wide()
        .idle(NOT_PREALLOCATED, "Default of the topic setting preallocate."),
    long("log.retention.bytes").default("-1").cluster_wide()
        .works("Default of the topic setting retention.bytes."),
    long("log.retention.check.interval.ms").default("300000").at_least(1)
        .works("Interval at which old segments are deleted."),
    int("log.retention.hours").default("168")
        .works("Default of the topic setting retention.ms, in hours."),
    int("log.retention.minutes")
        .works("Default of the topic setting retention.ms, in minutes. It takes precedence over log.retention.hours."),
    long("log.retention.ms").cluster_wide()
        .works("Default of the topic setting retention.ms. It takes precedence over log.retention.minutes and log.retention.hours."),
    int("log.roll.hours").default("168").at_least(1)
        .works("Default of the topic setting segment.ms, in hours."),
    int("log.roll.jitter.hours").default("0").at_least(0)
        .works("Default of the topic setting segment.jitter.ms, in hours."),
    long("log.roll.jitter.ms").cluster_wide()
        .works("Default of the topic setting segment.jitter.ms. It takes precedence over log.roll.jitter.hours."),
    long("log.roll.ms").cluster_wide()
        .works("Default of the topic setting segment.ms. It takes precedence over log.roll.hours."),
    int("log.segment.bytes").default("1073741824").at_least(1_048_576).cluster_wide()
        .works("Default of the topic setting segment.bytes."),
    long("log.segment.delete.delay.ms").default("60000").at_least(0).cluster_wide()
        .works("Default of the topic setting file.delete.delay.ms."),
    int("max.decompressed.message.bytes").default("104857600").between(1, 2_147_483_639).cluster_wide()
        .works("Default of the topic setting of the same name (Kafka's default is 2147483639)."),
    int("message.max.bytes").default("1048588").at_least(0).cluster_wide()
        .works("Default of the topic setting max.message.bytes."),
    int("min.insync.replicas").default("1").at_least(1).cluster_wide()
        .works("Default of the topic setting of the same name."),
    int("num.recovery.threads.per.data.dir").default("2").at_least(1).cluster_wide()
        .idle(ONE_REPLAY, "Threads that recover logs at start."),
    int("num.replica.alter.log.dirs.threads")
        .idle(ONE_DIRECTORY, "Threads that move replicas between directories."),
    boolean("unclean.leader.election.enable").default("false").cluster_wide()
        .idle(NEVER_UNCLEAN, "Default of the topic setting of the same name."),
];
