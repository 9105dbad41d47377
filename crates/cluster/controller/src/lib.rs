//! The controller: the Raft group whose state is the [cluster image](image). The image has the brokers, shards, topics
//! with their partitions, settings, feature levels and producer ids.
//!
//! The controller stores no records. Records are in the shards (the Raft groups that replicate partitions), which
//! follow the image. The controller makes no decisions of its own and reads no clock. The broker that proposes a
//! command plans the change, and [`apply()`] only checks it.
//!
//! | module | job |
//! |---|---|
//! | `image` | the cluster image and its parts |
//! | `command`, `answer`, `format` | commands, the responses between brokers, and their format |
//! | `apply`, `invariants` | the changes that commands make to the image, and the image's invariants |
//! | `features` | feature levels |
//! | `placement` | chooses the shards of new partitions |
//! | `plan` | plans the cluster's automatic changes |
//! | `controller`, `forward`, `error` | a broker's handle on the controller, and forwarding to the leader |
//! | `fsm`, `store` | the Raft state machine, and its checkpoints |
//!
//! ```
//! use controller::{Bootstrap, Command, Draft, Outcome, Registration, apply, initial_levels};
//! # use model::BrokerId;
//! let broker = Registration::new(BrokerId(1), uuid::Uuid::from_u128(7));
//! let first = Bootstrap { cluster_id: "demo".into(), broker, shards: 2, features: initial_levels(), founders: vec![] };
//! let mut draft = Draft::default();
//! assert_eq!(apply(&mut draft, Command::Bootstrap(first), 1), Ok(Outcome::Bootstrapped));
//! assert_eq!(draft.image().shards().count(), 2);
//! ```

mod answer;
mod apply;
#[cfg(test)]
mod arbitrary;
mod command;
mod controller;
mod error;
mod features;
mod format;
mod forward;
mod fsm;
pub mod image;
mod invariants;
pub mod placement;
pub mod plan;
mod shard_health;
mod store;

pub use apply::{DRAINED, MAX_CONTROLLERS, Outcome, Rejection, apply, check_name};
pub use command::{
    AllocateBrokerId, AllocateProducerIds, Arrival, Bootstrap, COMMAND_VERSION, ChangeAcls, ChangeMirror, ChangeQuotas,
    ChangeShardMembers, ChangeTokens, ChangeTopology, ChangeUsers, Command, CreatePartitions, CreateShards,
    CreateTopics, DeleteTopics, DrainBroker, FenceBroker, FinishMoves, MAX_COMMAND_BYTES, MembersChange, MirrorChange,
    MovePartitions, NewPartitions, NewTopic, PartitionMove, Precondition, QuotaChange, Registration, RemoveShards,
    SetControllers, SetFeatures, SetSettings, SettingChange, SettingsChange, ShardRequest, UnregisterBroker,
    UserChange,
};
pub use controller::{Config, Controller, Environment, LostPartition, MirroredSpec, Reassignment, TopicResult};
pub use error::{ControllerError, SubmitError};
pub use features::{
    AMQP_VERSION, FEATURES, Feature, FinalizedFeatures, GROUP_VERSION, METADATA_VERSION, MIRROR_VERSION, QUEUE_VERSION,
    SHARE_VERSION, STREAMS_VERSION, feature, initial_levels, supported,
};
pub use format::FormatError;
pub use forward::{Alone, Forward, ForwardError, Forwarding};
pub use fsm::Machine;
pub use image::{
    BrokerImage, ClusterImage, Credentials, Draft, Key, MirrorImage, Move, PartitionImage, QuotaRates, Quotas,
    Resource, Settings, ShardImage, TopicChanges, TopicImage,
};
/// An advertised address.
pub use placement::{Defaults, Growth, Layout, TopicSpec};
pub use shard_health::{Faults, ShardHealth};
pub use store::{checkpointed, checkpointed_image};
