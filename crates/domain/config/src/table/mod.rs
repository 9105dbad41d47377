//! All settings as constants. Names, types, defaults and bounds are those of Kafka 4.4.0, except where the
//! documentation says otherwise. After a change, regenerate `docs/reference/configuration.md`; `reference.rs` explains
//! how.

mod client_metrics;
mod cluster;
mod fetching;
mod group;
mod groups;
mod logs;
mod network;
mod observability;
mod own;
mod security;
mod shares;
mod tiers;
mod topic;
mod topics;
mod transactions;

#[cfg(test)]
mod tests;

use std::sync::LazyLock;

use crate::setting::Setting;

/// The broker's settings by subject, Tidelog's own first.
pub const BROKER_BY_SUBJECT: &[(&str, &[Setting])] = &[
    ("Tidelog's own", own::SETTINGS),
    ("Network", network::SETTINGS),
    ("Topics", topics::SETTINGS),
    ("Logs", logs::SETTINGS),
    ("Fetching", fetching::SETTINGS),
    ("Groups", groups::SETTINGS),
    ("Share groups", shares::SETTINGS),
    ("Producers and transactions", transactions::SETTINGS),
    ("Cluster", cluster::SETTINGS),
    ("Security", security::SETTINGS),
    ("Tiered storage", tiers::SETTINGS),
    ("Metrics and quotas", observability::SETTINGS),
];

/// The settings of topics, in the order of their names.
pub const TOPIC: &[Setting] = topic::SETTINGS;

/// The settings of groups, in the order of their names.
pub const GROUP: &[Setting] = group::SETTINGS;

/// The settings of subscriptions to client metrics, in the order of their names.
pub const CLIENT_METRICS: &[Setting] = client_metrics::SETTINGS;

static BROKER: LazyLock<Vec<&'static Setting>> = LazyLock::new(|| {
    let mut all: Vec<_> = BROKER_BY_SUBJECT.iter().flat_map(|(_, settings)| *settings).collect();
    all.sort_unstable_by_key(|setting| setting.name);
    all
});

/// Returns all broker settings, in the order of their names.
pub fn broker() -> &'static [&'static Setting] {
    &BROKER
}

/// Returns the broker setting of this name.
pub fn find_broker(name: &str) -> Option<&'static Setting> {
    BROKER.binary_search_by_key(&name, |setting| setting.name).ok().map(|at| BROKER[at])
}

/// Returns the topic setting of this name.
pub fn find_topic(name: &str) -> Option<&'static Setting> {
    TOPIC.binary_search_by_key(&name, |setting| setting.name).ok().map(|at| &TOPIC[at])
}

/// Returns the group setting of this name.
pub fn find_group(name: &str) -> Option<&'static Setting> {
    GROUP.binary_search_by_key(&name, |setting| setting.name).ok().map(|at| &GROUP[at])
}

/// Returns the setting of this name of a subscription to client metrics.
pub(crate) fn find_client_metrics(name: &str) -> Option<&'static Setting> {
    CLIENT_METRICS.iter().find(|setting| setting.name == name)
}

/// Codecs, in the order in which Kafka's error message lists them.
const COMPRESSION_TYPES: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];

// Missing features. Each text ends the sentence "takes effect with ...".
const BROKER_CONNECTIONS: &str = "configurable connections between brokers";
const TWO_PHASE_COMMIT: &str = "two-phase commits";
const WARM_UPS: &str = "warm-up tasks";

// Reasons for settings that have nothing to control here.
const ALWAYS_VERIFIED: &str = "every transactional write is checked";
const ANY_NEW_NAME: &str = "a new certificate may have any name";
const BOTH_ROLES: &str = "every node is a broker, and the cluster chooses its controllers";
const BY_FEATURE: &str = "the feature group.version controls it; see `kafka-features`";
const CHECKPOINTS: &str = "one checkpoint covers all logs; see journal.checkpoint.bytes";
const COUNTED_IN_BYTES: &str =
    "each connection has one request in flight, or 16 produce requests, and queued.max.request.bytes limits their size";
const FEW_FETCHES: &str = "keys are fetched when a client needs them, at most every ten seconds";
const NOT_PREALLOCATED: &str = "segments grow with their records, which is as fast in Tidelog";
const KERNEL_BUFFERS: &str = "the kernel sizes the buffers of each socket automatically";
const MAJORITY: &str = "a majority of the replicas has each change before it is acknowledged";
const NEVER_UNCLEAN: &str = "a leader always has all acknowledged records";
const NO_EARLY_START: &str = "listeners open when the broker is ready";
const NO_LOADING: &str = "a coordinator's state is always current, so nothing is loaded";
const NO_OFFLOAD: &str = "assignors are fast enough to run in the coordinator";
const NO_POOLS: &str = "connections and requests are tasks spread over the cores, not threads of a pool";
const NO_PURGATORY: &str = "a waiting request continues as soon as it can, without sweeps";
const NO_SCOPES: &str = "ACLs decide what a user may do, not the scopes of a token";
const NO_TIERS: &str = "Tidelog's tiered storage has no such part";
const ONE_ASSIGNOR: &str = "share groups have one assignor";
const ONE_TASK_ASSIGNOR: &str = "streams groups have one assignor";
const ONE_DIRECTORY: &str = "a broker has one data directory";
const ONE_REPLAY: &str = "a start replays one journal of limited length";
const ONLY_SNAPSHOTS: &str = "every change of share state is written as a snapshot";
const OWN_COMPACTOR: &str = "the compactor chooses the size of its buffers itself";
const OWN_CONTROLLER: &str = "the controller is a Raft group like the shards, without a log of Kafka's format";
const OWN_COORDINATOR: &str = "coordinators write through the shard, which gathers writes by itself";
const OWN_METRICS: &str = "metrics are counters, which are read on request";
const OWN_PORT: &str = "brokers talk to each other over the cluster port, which has its own settings";
const OWN_TRANSACTIONS: &str = "a request waits until the previous transaction has ended, without retries";
const PLAIN_INTERNAL: &str = "internal topics are stored without compression";
const RAFT_COPIES: &str = "records are copied by Raft, so followers do not fetch";
const FORMAT_DETECTED: &str = "the format is detected from the file";

// Reasons for rejecting a value.
const NO_CLIENT_LOGIN: &str = "a broker never authenticates to other servers";
const NO_JVM: &str = "it is a Java class, and Tidelog has no JVM to load it";
const NO_KERBEROS: &str = "Kerberos is not supported";
const TLS_LIBRARY_DECIDES: &str = "the TLS library chooses automatically";
