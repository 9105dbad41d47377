//! The broker's settings for idempotent producers and transactions.

use super::{ALWAYS_VERIFIED, MAJORITY, NO_LOADING, OWN_TRANSACTIONS, TWO_PHASE_COMMIT};
use crate::setting::{Setting, boolean, int, short};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    int("add.partitions.to.txn.retry.backoff.max.ms").default("100").at_least(0)
        .idle(OWN_TRANSACTIONS, "Maximum backoff before a retry of adding a partition to a transaction."),
    int("add.partitions.to.txn.retry.backoff.ms").default("20").at_least(1)
        .idle(OWN_TRANSACTIONS, "Initial backoff before a retry of adding a partition to a transaction."),
    int("producer.id.expiration.ms").default("86400000").at_least(1).cluster_wide()
        .works("Time for which the broker remembers the sequence numbers of an inactive idempotent producer."),
    int("transaction.abort.timed.out.transaction.cleanup.interval.ms").default("10000").at_least(1)
        .works("Interval at which transactions are checked for their timeout."),
    int("transaction.max.timeout.ms").default("900000").at_least(1)
        .works("Maximum timeout that a transactional producer may request."),
    boolean("transaction.partition.verification.enable").default("true").cluster_wide()
        .idle(ALWAYS_VERIFIED, "Checks that a transactional write belongs to an open transaction."),
    int("transaction.remove.expired.transaction.cleanup.interval.ms").default("3600000").at_least(1)
        .works("Interval at which expired transactional ids are removed."),
    int("transaction.state.log.load.buffer.size").default("5242880").at_least(1)
        .idle(NO_LOADING, "Bytes read at a time when transactions are loaded."),
    int("transaction.state.log.min.isr").default("2").at_least(1)
        .idle(MAJORITY, "min.insync.replicas of `__transaction_state`."),
    int("transaction.state.log.num.partitions").default("50").at_least(1)
        .works("Number of partitions of `__transaction_state`. It has an effect only when the topic is created."),
    short("transaction.state.log.replication.factor").default("3").at_least(1)
        .works("Replicas of `__transaction_state`."),
    int("transaction.state.log.segment.bytes").default("104857600").at_least(1)
        .works("Segment size of `__transaction_state`."),
    boolean("transaction.two.phase.commit.enable").default("false")
        .later(TWO_PHASE_COMMIT, "Allows producers to take part in two-phase commits (KIP-939)."),
    int("transactional.id.expiration.ms").default("604800000").at_least(1)
        .works("Time for which an inactive transactional id is remembered."),
];
