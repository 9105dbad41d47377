//! The settings of a topic (`org.apache.kafka.storage.internals.log.LogConfig`).
//!
//! A harmless setting is accepted even if it has no effect, because scripts made for Kafka set it. A setting is
//! rejected if it would promise something that Tidelog does not do.

use super::{COMPRESSION_TYPES, NEVER_UNCLEAN, NOT_PREALLOCATED};
use crate::rule::Rule;
use crate::setting::{Inherit, Setting, boolean, double, int, list, long, string};

const HOUR_MS: i64 = 3_600_000;
const MINUTE_MS: i64 = 60_000;

// `inherits` lists the broker settings that give the default, the strongest first.

const fn from(name: &'static str) -> Inherit {
    Inherit { name, unit: 1 }
}

/// A broker setting in hours or minutes. `unit` converts it to milliseconds.
const fn counted_in(name: &'static str, unit: i64) -> Inherit {
    Inherit { name, unit }
}

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults. A `works` setting must be read in `config/src/topic.rs`, or listed in `READ_AS_TEXT` in `tests.rs`.
/// `internal` ones are described only if they are set.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    list("cleanup.policy").default("delete").one_of(&["compact", "delete"]).inherits(&[from("log.cleanup.policy")])
        .works("Treatment of old records. `delete` deletes whole segments by age and size, and `compact` keeps the last record of each key. Both can be combined. An empty list keeps everything."),
    int("compression.gzip.level").default("-1").rule(Rule::GzipLevel).inherits(&[from("compression.gzip.level")])
        .works("Compression level if the broker compresses with gzip; -1 means the codec's default."),
    int("compression.lz4.level").default("9").between(1, 17).inherits(&[from("compression.lz4.level")])
        .works("Compression level if the broker compresses with lz4."),
    string("compression.type").default("producer").one_of(COMPRESSION_TYPES).inherits(&[from("compression.type")])
        .works("Codec of stored batches. `producer` keeps the producer's codec. With any other value, the broker compresses batches again if their codec differs."),
    int("compression.zstd.level").default("3").between(-131_072, 22).inherits(&[from("compression.zstd.level")])
        .works("Compression level if the broker compresses with zstd."),
    boolean("confluent.key.schema.validation").default("false").internal()
        .works("Rejects records whose key does not begin with the id of a registered schema. Apache Kafka does not have this setting."),
    boolean("confluent.value.schema.validation").default("false").internal()
        .works("Rejects records whose value does not begin with the id of a registered schema. Apache Kafka does not have this setting."),
    long("delete.retention.ms").default("86400000").at_least(0).inherits(&[from("log.cleaner.delete.retention.ms")])
        .works("Time for which a tombstone is kept after the first compaction that reads it."),
    boolean("errors.deadletterqueue.group.enable").default("false")
        .works("Allows share groups to write their dead letters to this topic."),
    long("file.delete.delay.ms").default("60000").at_least(0).inherits(&[from("log.segment.delete.delay.ms")])
        .works("Time after which the files of a deleted segment are removed, unless the disk is low on space or compaction needs their names."),
    long("flush.messages").default("9223372036854775807").at_least(1).inherits(&[from("log.flush.interval.messages")])
        .works("Maximum number of unsynced records. With `durability = fsync` every record is synced before it is acknowledged, so every value is accepted. With `durability = relaxed` a topic can't set it."),
    long("flush.ms").default("9223372036854775807").at_least(0).inherits(&[from("log.flush.interval.ms"), from("log.flush.scheduler.interval.ms")])
        .works("Maximum time that a record may be unsynced. Values are accepted and rejected as for flush.messages."),
    list("follower.replication.throttled.replicas").default("").rule(Rule::ThrottledReplicas)
        .works("Replicas to which the followers' replication throttle applies, as `partition:broker` pairs, or `*` for all. Only partitions that are being reassigned are throttled."),
    int("index.interval.bytes").default("4096").at_least(0).inherits(&[from("log.index.interval.bytes")])
        .works("Number of bytes between two entries of the offset index."),
    int("internal.segment.bytes").internal()
        .works("Segment size below the minimum of segment.bytes, for tests."),
    list("leader.replication.throttled.replicas").default("").rule(Rule::ThrottledReplicas)
        .works("Replicas to which the leaders' replication throttle applies, as `partition:broker` pairs, or `*` for all. Only partitions that are being reassigned are throttled."),
    long("local.retention.bytes").default("-2").at_least(-2).inherits(&[from("log.local.retention.bytes")])
        .works("Size up to which the newest segments of a topic with remote.storage.enable stay on disk; -2 means retention.bytes."),
    long("local.retention.ms").default("-2").at_least(-2).inherits(&[from("log.local.retention.ms")])
        .works("Age up to which segments of a topic with remote.storage.enable stay on disk; -2 means retention.ms."),
    long("max.compaction.lag.ms").default("9223372036854775807").at_least(1).inherits(&[from("log.cleaner.max.compaction.lag.ms")])
        .works("Maximum time that a record of a compacted topic may stay uncompacted."),
    int("max.decompressed.message.bytes").default("104857600").between(1, 2_147_483_639).inherits(&[from("max.decompressed.message.bytes")])
        .works("Maximum size of a record after decompression. The default is that of socket.request.max.bytes, so compression can't be used to exceed that limit. Kafka's default is 2147483639."),
    int("max.message.bytes").default("1048588").at_least(0).inherits(&[from("message.max.bytes")])
        .works("Maximum size of a record batch, as the producer sends it."),
    long("message.timestamp.after.max.ms").default("3600000").at_least(0).inherits(&[from("log.message.timestamp.after.max.ms")])
        .works("Maximum time by which a producer's timestamp may be ahead of the broker's clock."),
    long("message.timestamp.before.max.ms").default("9223372036854775807").at_least(0).inherits(&[from("log.message.timestamp.before.max.ms")])
        .works("Maximum time by which a producer's timestamp may be behind the broker's clock."),
    string("message.timestamp.type").default("CreateTime").one_of(&["CreateTime", "LogAppendTime"]).inherits(&[from("log.message.timestamp.type")])
        .works("Clock that sets the timestamps of records: the producer's (`CreateTime`) or the broker's (`LogAppendTime`)."),
    double("min.cleanable.dirty.ratio").default("0.5").rule(Rule::Fraction(0.0, 1.0)).inherits(&[from("log.cleaner.min.cleanable.ratio")])
        .works("Share of a log that must be uncompacted before compaction starts."),
    long("min.compaction.lag.ms").default("0").at_least(0).inherits(&[from("log.cleaner.min.compaction.lag.ms")])
        .works("Minimum time that a record stays uncompacted."),
    int("min.insync.replicas").default("1").at_least(1).inherits(&[from("min.insync.replicas")])
        .works("Number of replicas that must have a record before it is acknowledged with `acks=all`, at most the number of replicas of the topic. A majority always has it. While fewer replicas are in sync, writes are rejected before they are appended."),
    boolean("preallocate").default("false").inherits(&[from("log.preallocate")])
        .idle(NOT_PREALLOCATED, "Reserves the full disk space of a new segment at once."),
    string("queue.owner").default("").internal()
        .works("The queue for which this topic was created. Retention keeps the records that this queue has not finished, and the topic is deleted with it. `tidelog queue create` sets it. Kafka does not have this setting."),
    int("queue.prefetch").default("1").between(1, 10_000).internal()
        .works("Number of records that a consumer of a queue gets before it must acknowledge one. Kafka does not have this setting."),
    string("queue.topic").default("").internal()
        .works("Makes this topic a queue for the specified source topic: consumers get the source's records, and a committed offset acknowledges them. `tidelog queue create` sets it. Kafka does not have this setting."),
    long("remote.copy.lag.bytes").default("-1").at_least(-1).inherits(&[from("log.remote.copy.lag.bytes")])
        .works("Number of newer bytes after which a closed segment is uploaded; -1 means local.retention.bytes."),
    long("remote.copy.lag.ms").default("0").at_least(-1).inherits(&[from("log.remote.copy.lag.ms")])
        .works("Age at which a closed segment is uploaded; -1 means local.retention.ms."),
    boolean("remote.log.copy.disable").default("false")
        .works("Stops the uploads of a topic with remote.storage.enable. Uploaded segments stay readable."),
    boolean("remote.log.delete.on.disable").default("false")
        .works("Without remote.storage.enable, deletes records that are only in the bucket. Otherwise they can still be read."),
    boolean("remote.storage.enable").default("false")
        .works("Uploads closed segments to the bucket of remote.storage.url. Their local copies are deleted according to local.retention.ms and local.retention.bytes. A compacted topic is compacted in the bucket, and can't disable tiered storage again."),
    long("retention.bytes").default("-1").inherits(&[from("log.retention.bytes")])
        .works("Size of a partition above which its oldest segments are deleted; -1 means no limit."),
    long("retention.ms").default("604800000").at_least(-1)
        .inherits(&[from("log.retention.ms"), counted_in("log.retention.minutes", MINUTE_MS), counted_in("log.retention.hours", HOUR_MS)])
        .works("Age above which segments are deleted; -1 means no limit."),
    int("segment.bytes").default("1073741824").at_least(1_048_576).inherits(&[from("log.segment.bytes")])
        .works("Size at which a new segment is started."),
    int("segment.index.bytes").default("10485760").at_least(4).inherits(&[from("log.index.size.max.bytes")])
        .works("Size of an index file at which a new segment is started."),
    long("segment.jitter.ms").default("0").at_least(0).inherits(&[from("log.roll.jitter.ms"), counted_in("log.roll.jitter.hours", HOUR_MS)])
        .works("Maximum random time by which segment.ms is shortened for each segment, so that partitions don't all roll their segments at the same time."),
    long("segment.ms").default("604800000").at_least(1).inherits(&[from("log.roll.ms"), counted_in("log.roll.hours", HOUR_MS)])
        .works("Age at which a new segment is started."),
    boolean("unclean.leader.election.enable").default("false").inherits(&[from("unclean.leader.election.enable")])
        .idle(NEVER_UNCLEAN, "Allows a replica that lacks acknowledged records to lead."),
];
