//! Mirrors of Apache Kafka and of other Tidelog clusters, with real clients and killed processes.

mod acls;
mod common;
mod compaction;
mod from_kafka;
mod logins;
mod metadata;
mod names;
mod plans;
mod proxy;
mod recovery;
mod rollback;
mod schemas;
mod security;
mod stops;
