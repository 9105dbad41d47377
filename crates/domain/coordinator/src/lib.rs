//! The coordinators: the members of groups, their assignments and committed offsets, and the rules of transactions.
//! The records that share groups have in flight are in the crate `share`.
//!
//! The crate has two halves. Both are pure: they do no I/O, and have no clock and no randomness of their own.
//!
//! * [`GroupStore`] is the *replicated* state of one partition of `__consumer_offsets`. On every replica, the state
//!   machine of the shard (the Raft group that replicates the partition) passes the committed records to the store, in
//!   Kafka's formats. So the state is always current, and a failover has nothing to load.
//! * [`Groups`] is the *live* state machine at the partition's leader. It takes requests and the time, and returns
//!   replies and records to write. A reply that promises durability waits until the driver calls [`Groups::written`].
//!
//! The crate does not write to the log: the driver (`crates/services/groups`) proposes the records. It does not check
//! topics and permissions: the broker has done that before a request arrives here.
//!
//! | module | job |
//! |---|---|
//! | `groups` | sends each request to the state machine of its group's type |
//! | `classic` | groups whose members assign partitions among themselves |
//! | `consumer` | groups for which the broker assigns partitions: consumer groups (KIP-848), share groups (KIP-932) and streams groups (KIP-1071) |
//! | `offsets` | the committed offsets of groups of all types |
//! | `group_type`, `request`, `reply`, `context`, `effects`, `outbox`, `timers`, `cluster` | what all types of groups share |
//! | `placement` | chooses the partition that keeps the state of a group or transactional id |
//! | [`transaction`] | the rules of transactions |
//! | `schema`, `store` | the records of `__consumer_offsets` and `__transaction_state`, and the state built from them |
//!
//! ```
//! use std::sync::Arc;
//! use bytes::Bytes;
//! use coordinator::{
//!     CallerId, Cluster, Config, ConsumerConfig, Context, GroupSettings, GroupStore, GroupType, Groups, JoinRequest,
//!     Protocol, Reply, Request,
//! };
//! use model::{ErrorCode, SystemRandom, TopicId};
//!
//! // Classic groups do not ask for topics.
//! struct NoTopics;
//! impl Cluster for NoTopics {
//!     fn version(&self) -> u64 { 0 }
//!     fn topic(&self, _: &str) -> Option<(TopicId, i32)> { None }
//!     fn topic_name(&self, _: TopicId) -> Option<String> { None }
//!     fn each_topic(&self, _: &mut dyn FnMut(&str)) {}
//!     fn group_settings(&self, _: GroupType, _: &str) -> GroupSettings { GroupSettings::default() }
//! }
//!
//! let store = GroupStore::default();
//! let mut groups = Groups::new(Config::default(), ConsumerConfig::default(), Arc::new(SystemRandom));
//! let at = |now_ms| Context { now_ms, store: &store, cluster: &NoTopics };
//! let join = |member_id: String| {
//!     Request::Join(JoinRequest {
//!         group: "orders".into(),
//!         member_id,
//!         client_id: "app".into(),
//!         client_host: "/127.0.0.1".into(),
//!         session_timeout_ms: 45_000,
//!         rebalance_timeout_ms: 300_000,
//!         protocol_type: "consumer".into(),
//!         protocols: vec![Protocol { name: "range".into(), metadata: Bytes::new() }],
//!         member_id_required: true,
//!         ..JoinRequest::default()
//!     })
//! };
//!
//! // A new member is first told its id (KIP-394) ...
//! let effects = groups.handle(at(0), CallerId(1), join(String::new()));
//! let [(CallerId(1), Reply::Join(refused))] = &effects.replies[..] else { panic!() };
//! assert_eq!(refused.error, ErrorCode::MemberIdRequired);
//!
//! // ... and once it joins with it, the first rebalance waits a little for others.
//! assert!(groups.handle(at(5), CallerId(2), join(refused.member_id.clone())).replies.is_empty());
//! let effects = groups.expire(at(groups.next_deadline().unwrap()));
//! assert!(matches!(&effects.replies[..], [(CallerId(2), Reply::Join(joined))] if joined.generation == 1));
//! ```

mod classic;
mod cluster;
mod consumer;
mod context;
mod effects;
mod group_type;
mod groups;
mod offsets;
mod outbox;
mod placement;
mod reply;
mod request;
pub mod schema;
pub mod store;
mod timers;
pub mod transaction;

pub use classic::{Config, DescribedGroup, DescribedMember, GroupState, ListFilter, ListedGroup};
pub use cluster::{Cluster, GroupSettings, StreamsSettings};
pub use consumer::{
    Assignor, ConsumerConfig, ConsumerGroupState, DescribedConsumer, DescribedConsumerGroup, Migration, compile_pattern,
};
pub use context::Context;
pub use effects::{CallerId, Effects, Write, WriteId};
pub use group_type::GroupType;
pub use groups::Groups;
pub use offsets::Reading;
pub use placement::partition_for;
pub use reply::{
    CommitReply, CommittedPartition, CommittedTopic, ConsumerHeartbeatReply, DeleteOffsetsReply, JoinReply,
    JoinedMember, LeaveReply, LeftMember, MemberPartitions, Reply, StreamsReply, StreamsStatus, SyncReply,
};
pub use request::{
    COPIED_COMMIT, CommitPartition, CommitRequest, CommitTopic, ConsumerHeartbeatRequest, DeleteOffsetsRequest,
    HeartbeatRequest, InTransaction, JoinRequest, LeaveRequest, LeavingMember, Protocol, Request, StreamsHeartbeat,
    SyncRequest, TaskOffsets, VisibleTopics,
};
pub use store::{
    CommittedOffset, GroupStore, Producer, StoredGroup, StoredMember, Transaction, TransactionStatus, TransactionStore,
};
