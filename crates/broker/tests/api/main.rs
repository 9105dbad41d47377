//! Tests each API on the wire, against a broker in this process. The broker has a disk in memory and one thread. Timers
//! and the wall clock are simulated, so a test does not really wait.
//!
//! There is one file for each API. Its functions are scenarios: they send requests to a broker, and check the
//! responses. A scenario must not depend on anything that only Tidelog has. `tests/like_kafka` runs the same scenarios
//! on Apache Kafka and compares all responses, even those that the scenario does not check. A new file must be listed
//! there, too. `own` starts the brokers, and has the tests that need their own broker.
#![allow(clippy::unwrap_used, reason = "a step that fails is the test's failure")]

/// Creates a test for each scenario.
macro_rules! scenarios {
    ($($scenario:ident)*) => {
        mod tests {$(
            #[tokio::test(start_paused = true)]
            async fn $scenario() {
                crate::own::play(concat!(module_path!(), "::", stringify!($scenario)), super::$scenario).await;
            }
        )*}
    };
}

mod access;
mod alter_configs;
mod api_versions;
mod client_quotas;
mod connections;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_groups;
mod delete_records;
mod delete_topics;
mod describe_cluster;
mod describe_configs;
mod describe_groups;
mod describe_log_dirs;
mod describe_producers;
mod describe_quorum;
mod describe_topic_partitions;
mod elect_leaders;
mod fetch;
mod fetch_sessions;
mod find_coordinator;
mod heartbeat;
mod idempotent_produce;
mod incremental_alter_configs;
mod init_producer_id;
mod join_group;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_offsets;
mod logins;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod own;
mod produce;
mod reassignments;
mod recompressed_produce;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
mod share_group_offsets;
mod streams_group_describe;
mod streams_group_heartbeat;
mod support;
mod sync_group;
mod transactions;
mod unregister_broker;
mod update_features;

// These tests are not run on Kafka, because they need their own broker or depend on Tidelog.
#[path = "own/audit.rs"]
mod audit;
#[path = "own/client.rs"]
mod client;
#[path = "own/cluster.rs"]
mod cluster;
#[path = "own/compaction.rs"]
mod compaction;
#[path = "own/dead_letters.rs"]
mod dead_letters;
#[path = "own/departures.rs"]
mod departures;
#[path = "own/expiring_logins.rs"]
mod expiring_logins;
#[path = "own/lanes.rs"]
mod lanes;
#[path = "own/loggers.rs"]
mod loggers;
#[path = "own/long_jobs.rs"]
mod long_jobs;
#[path = "own/markers.rs"]
mod markers;
#[path = "own/memory.rs"]
mod memory;
#[path = "own/queue_specs.rs"]
mod queue_specs;
#[path = "own/queues.rs"]
mod queues;
#[path = "own/racing.rs"]
mod racing;
#[path = "own/rights.rs"]
mod rights;
#[path = "own/scrub.rs"]
mod scrub;
#[path = "own/services.rs"]
mod services;
#[path = "own/settings.rs"]
mod settings;
#[path = "own/telemetry.rs"]
mod telemetry;
#[path = "own/users.rs"]
mod users;
