//! The settings of a subscription to client metrics (`org.apache.kafka.server.metrics.ClientMetricsConfigs`).

use crate::setting::{Setting, int, list};

/// Sorted by name. Names, types and defaults are Kafka's.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    int("interval.ms").default("300000")
        .works("Interval at which clients push their metrics, in milliseconds: 100 to 3600000."),
    list("match").default("")
        .works("Clients that push metrics: `name=expression` pairs that must all match, where a name is client_id, client_instance_id, client_software_name, client_software_version, client_source_address or client_source_port. An empty list means every client."),
    list("metrics").default("")
        .works("Prefixes of the names of metrics to push; `*` means all metrics, an empty list none."),
];
