//! The broker's settings for fetching records.

use super::NO_PURGATORY;
use crate::setting::{Setting, int};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    int("delete.records.purgatory.purge.interval.requests").default("1")
        .idle(NO_PURGATORY, "Number of requests between two sweeps of waiting DeleteRecords requests."),
    int("fetch.max.bytes").default("57671680").at_least(1024)
        .works("Maximum size of a Fetch response, in bytes. A first batch that is larger is still returned."),
    int("fetch.purgatory.purge.interval.requests").default("1000")
        .idle(NO_PURGATORY, "Number of requests between two sweeps of waiting Fetch requests."),
    int("max.incremental.fetch.session.cache.slots").default("1000").at_least(0)
        .works("Maximum number of open fetch sessions (KIP-227)."),
    int("producer.purgatory.purge.interval.requests").default("1000")
        .idle(NO_PURGATORY, "Number of requests between two sweeps of waiting Produce requests."),
    int("share.fetch.purgatory.purge.interval.requests").default("1000")
        .idle(NO_PURGATORY, "Number of requests between two sweeps of waiting ShareFetch requests."),
];
