//! The part of a broker that does not deal with clients: its data directory, its replicas, and its cluster membership.
//!
//! The crates in `crates/services` are built on it.
//!
//! | module | job |
//! |---|---|
//! | `node`, `shard_replica` | the state that all parts share |
//! | `open`, `error` | starts a node on its data directory; the errors of a start |
//! | `problem` | a problem of a running broker, with its fix |
//! | `host` | the machine: threads, open files, sockets |
//! | `directory` | the data directory: its lock, its identity, its repair |
//! | `bucket_access` | checks that the bucket is the right one, and can be written |
//! | `joining` | discovering, bootstrapping and joining the cluster; the cluster port |
//! | `calls` | the calls between brokers |
//! | `leadership` | who leads each partition |
//! | `changes` | creates topics, drains this broker, raises the replication factor |
//! | `members` | membership changes, and replicas that must be replaced |
//! | `copies` | state and batches that are copied from other brokers |
//! | `moves` | moving partitions from one shard to another |
//! | `live_config`, `topics` | settings that change while the broker runs; topic settings |
//! | `dead_letter_topics` | topics that may receive the dead letters of share groups |
//! | `topic_kinds` | topics that clients may not write to: queues, and the copies of mirrors |
//! | `image_sync`, `presence`, `interruptions` | bringing the newest image to all brokers, also after a pause |

mod bucket_access;
mod calls;
mod changes;
mod copies;
mod dead_letter_topics;
mod directory;
mod error;
mod host;
mod image_sync;
mod interruptions;
mod joining;
mod leadership;
mod live_config;
mod members;
mod moves;
mod node;
mod open;
mod pause_lease;
mod presence;
mod problem;
mod shard_replica;
mod topic_kinds;
mod topics;

pub use bucket_access::BucketAccess;
pub use calls::kinds;
pub use calls::links::{AnswerCall, CLOSE_BEHIND, Links};
pub use calls::request::{Outcome, PeerRequest, encode};
pub use changes::reserved_names::ReservedNames;
pub use copies::repair_requests::{RepairError, RepairRequests, RepairState};
pub use dead_letter_topics::{accepts_dead_letters, check_dead_letter_topic, check_keeps_dead_letters};
pub use directory::journal_dir::folder as journal_folder;
pub use directory::meta::{FORMAT, Meta};
pub use directory::permissions::{first_denied, hint as hint_for_denied};
pub use directory::repair::{Finding, repair};
pub use directory::restore::{RestoreEvent, RestoreOptions, Restored, restore};
pub use directory::sizes::Sizes;
pub use directory::watch::LOST_DIRECTORY_FIX;
pub use directory::{LOCK_FILE, Lock};
pub use error::StartError;
pub use host::authorities::public_authorities;
pub use host::bucket::open_bucket;
pub use host::descriptors::{Descriptors, raise_descriptor_limit};
pub use host::env::Env;
pub use host::log_limit::LogLimit;
pub use host::memory::Memory;
pub use host::process::{Process, machine_idle_seconds};
pub use host::read_mostly::ReadMostly;
pub use host::sockets::bind_sockets;
pub use host::stable_clock::StableClock;
pub use host::striped::Striped;
pub use host::workers::{Workers, thread};
pub use joining::certificates::read as read_certificate;
pub use joining::founding::OtherBrokers;
pub use joining::port::{Incoming, Port};
pub use leadership::leaders::{Lead, Leaders};
pub use leadership::led_partition::{LedPartition, PartitionBatch};
pub use leadership::report::{MemberReport, Report};
pub use leadership::{ByLeader, Leadership, Replica};
pub use live_config::LiveConfig;
pub use node::{Node, Stop};
pub use pause_lease::LeaseEpoch;
pub use presence::ISOLATED_AFTER;
pub use problem::{Effect, Problem};
pub use shard_replica::{ShardReplica, Shards};
pub use topic_kinds::{check_not_rolling_back, is_queue, prefetch_of, read_only_reason};
pub use topics::{TopicSettings, Topics};
