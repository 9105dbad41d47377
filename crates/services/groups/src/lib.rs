//! The group coordinators on this broker: members, assignments and committed offsets.
//!
//! For each partition of `__consumer_offsets` that this broker leads, one task runs the state machine of that partition's
//! groups, which is in the crate `coordinator`. Heartbeats and some reads bypass the task's queue.
//!
//! | module | job |
//! |---|---|
//! | `service`, `coordinators` | the running coordinators; starts them, and sends requests to them |
//! | `actor`, `state_machine` | the task of one coordinator; the state that it shares with heartbeats |
//! | `cluster` | the cluster's metadata, as coordinators see it |
//! | `topics`, `deletions` | the committed offsets, without those of deleted topics |
//! | `memberships`, `departures` | detect dead members of classic groups early |
//! | `queue_groups` | protects the groups in which queues store their progress |
//! | `assignees` | finds the members that have a partition, in all groups |
//! | `streams` | the internal topics of Kafka Streams |
//! | `progress` | the members and offsets of groups, for metrics |

mod actor;
mod assignees;
mod cluster;
mod coordinators;
mod deletions;
mod departures;
mod memberships;
mod progress;
mod queue_groups;
mod service;
mod state_machine;
mod streams;
mod topics;

pub use assignees::FindAssignees;
pub use coordinators::follow_leadership;
pub use deletions::Topics;
pub use memberships::Memberships;
pub use progress::GroupProgress;
pub use service::Groups;
pub use topics::Committed;
