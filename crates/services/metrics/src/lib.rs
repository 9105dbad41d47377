//! The metrics of a broker, as plain data. Front ends turn them into pages and exported metrics.
//!
//! Most numbers are read from the services' state when a [`Snapshot`] is taken. Only events are counted where they happen,
//! without a lock and without a cache line that two cores write to.
//!
//! | module | job |
//! |---|---|
//! | `service`, `snapshot` | the sources of metrics; collects everything |
//! | `cluster`, `leader_report` | topics and groups of the whole cluster; the part that each broker knows |
//! | `offsets`, `leaders` | the offsets of partitions; the leaders of many partitions at once |
//! | `shares` | share groups, and their records by state |
//! | `amqp` | the AMQP queues and connections of this broker |
//! | `replicas`, `members` | the partitions and the Raft groups on this broker |
//! | `telemetry`, `pushed` | the metrics that clients push (KIP-714); their data points |
//! | `pulse` | the few numbers that the console plots |

mod amqp;
mod cluster;
mod leader_report;
mod leaders;
mod members;
mod offsets;
mod pulse;
mod pushed;
mod replicas;
mod service;
mod shares;
mod snapshot;
mod telemetry;

pub use access::Phase;
pub use amqp::AmqpQueue;
pub use cluster::{Cluster, ClusterPartition, ClusterTopic, Group, GroupPartition, GroupTopic};
pub use leader_report::serve_leader_report;
pub use maintenance::DiskUsage;
pub use members::RaftMember;
pub use mirror::TopicMetrics;
pub use node::Process;
pub use partitions::Traffic;
pub use pulse::Pulse;
pub use pushed::ClientNumber;
pub use replicas::{LedReplica, Replica};
pub use service::Metrics;
pub use shares::ShareGroup;
pub use snapshot::{JournalStats, Snapshot};
pub use telemetry::subscription::Subscription;
pub use telemetry::{Client, Push, Telemetry};
