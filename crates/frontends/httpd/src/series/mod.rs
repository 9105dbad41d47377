//! The tables of all metrics: name, type, help text, and how to get the values from a snapshot. Dashboards and alerts
//! depend on the names and labels, so these must not change.
//!
//! `docs/reference/metrics.md` is generated from the tables. After a change, regenerate it; "Add a metric" in
//! `docs/contributing.md` explains how.

mod amqp;
mod definition;
mod exporter;
mod kafka;
mod mirrors;
mod own;
mod reference;
mod shares;

pub(crate) use definition::Series;
pub use reference::reference_page;

/// The metrics by their origin.
pub(crate) const TABLES: &[(&str, &[Series])] = &[
    ("Topics and groups, named as by kafka_exporter", exporter::SERIES),
    ("Share groups and queues", shares::SERIES),
    ("AMQP, named as by RabbitMQ", amqp::SERIES),
    ("Mirrors", mirrors::SERIES),
    ("The broker, named as by Kafka's JMX exporter", kafka::SERIES),
    ("Tidelog's own", own::SERIES),
];

/// Returns all metrics, in the order in which they are served.
pub(crate) fn all() -> impl Iterator<Item = &'static Series> {
    TABLES.iter().flat_map(|(_, series)| *series)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::samples::{COUNTER_ENDING, Kind};

    #[test]
    fn each_metric_has_a_name_of_its_own_that_fits_its_kind() {
        let mut names = BTreeSet::new();
        for series in all() {
            assert!(names.insert(series.name), "{} is there twice", series.name);
            assert_eq!(series.name.ends_with(COUNTER_ENDING), series.kind == Kind::Counter, "{}", series.name);
            assert!(series.help.ends_with('.') && !series.help.contains(['\n', '\\']), "{}", series.name);
        }
    }
}
