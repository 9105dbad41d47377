//! The broker's settings for metrics, quotas, and plug-ins around them.

use super::{NO_JVM, OWN_METRICS};
use crate::setting::{Setting, class, int, list, long, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    class("client.quota.callback.class")
        .rejected(NO_JVM, "Java class that decides quotas."),
    list("config.providers").default("").cluster_wide()
        .rejected(NO_JVM, "Java classes that resolve `${...}` in values."),
    int("controller.quota.window.num").default("11").at_least(1)
        .works("Number of samples that measure a client's changes of topics for its quota."),
    int("controller.quota.window.size.seconds").default("1").at_least(1)
        .works("Length of a sample that measures a client's changes of topics."),
    int("kafka.metrics.polling.interval.secs").default("10").at_least(1)
        .idle(OWN_METRICS, "Interval at which Kafka's old reporters read metrics."),
    list("kafka.metrics.reporters").default("")
        .rejected(NO_JVM, "Java classes that report metrics, with Kafka's old interface."),
    list("metric.reporters").default("org.apache.kafka.common.metrics.JmxReporter").cluster_wide()
        .rejected(NO_JVM, "Java classes that report metrics."),
    int("metrics.num.samples").default("2").at_least(1)
        .idle(OWN_METRICS, "Number of samples of a metric."),
    string("metrics.recording.level").default("INFO")
        .idle(OWN_METRICS, "Level of detail of the recorded metrics."),
    long("metrics.sample.window.ms").default("30000").at_least(1)
        .idle(OWN_METRICS, "Length of a metric's sample."),
    int("quota.window.num").default("11").at_least(1)
        .works("Number of samples that measure a client's use for its quota."),
    int("quota.window.size.seconds").default("1").at_least(1)
        .works("Length of a sample that measures a client's use."),
    int("telemetry.max.bytes").default("1048576").at_least(1)
        .works("Maximum size of the metrics that a client may push in one request."),
];
