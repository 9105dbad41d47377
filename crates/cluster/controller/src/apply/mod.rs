//! `apply`: the pure function from a cluster image (a snapshot of the cluster's metadata) and a command to the next
//! image.
//!
//! The function reads only the image and the command: no clock, no randomness, no configuration. So every replica
//! computes the same result. Any state that the proposer relied on is included in the command as a precondition, which
//! is checked here. If a precondition no longer holds, the command is rejected as [stale](Rejection::is_stale), and the
//! proposer plans again.

mod bootstrap;
mod brokers;
mod controllers;
mod features;
mod mirrors;
mod moves;
#[cfg(test)]
mod properties;
mod rejection;
mod settings;
mod shards;
#[cfg(test)]
mod tests;
mod topics;
mod topology;
mod users;

use std::ops::Range;
use std::sync::Arc;

use model::{BrokerId, RaftGroupId};
use serde::{Deserialize, Serialize};

use crate::command::{AllocateProducerIds, Command};
use crate::image::{Draft, TopicImage};

pub use brokers::DRAINED;
pub use controllers::MAX_CONTROLLERS;
pub use rejection::Rejection;
pub use topics::check_name;

/// The result of a command. The names are part of the format of responses between brokers: never rename one.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The cluster was created.
    Bootstrapped,
    /// The broker was registered.
    BrokerRegistered {
        /// The epoch of this registration.
        epoch: u64,
    },
    /// The broker was fenced or unfenced.
    BrokerFenced,
    /// For each `ShardRequest` of the command, the matching shards, both existing and new, sorted by id.
    Shards(Vec<Vec<RaftGroupId>>),
    /// The created topics, in the order of the command.
    TopicsCreated(Vec<Result<Arc<TopicImage>, Rejection>>),
    /// The deleted topics in their last state, in the order of the command.
    TopicsDeleted(Vec<Result<Arc<TopicImage>, Rejection>>),
    /// The topics with their new partitions, in the order of the command.
    PartitionsCreated(Vec<Result<Arc<TopicImage>, Rejection>>),
    /// The result for the settings of each resource, in the order of the command.
    Settings(Vec<Result<(), Rejection>>),
    /// The allocated producer ids.
    ProducerIds(Range<i64>),
    /// The feature levels were set.
    FeaturesSet {
        /// The new epoch of the finalized features.
        epoch: u64,
    },
    /// The broker was removed.
    BrokerUnregistered,
    /// The broker was drained or undrained.
    BrokerDrained,
    /// The result for each shard's new members, in the order of the command.
    MembersChanged(Vec<Result<(), Rejection>>),
    /// The voters of the controller's group were set.
    ControllersSet,
    /// The result for each move that was to start or to be cancelled, in the order of the command.
    PartitionsMoving(Vec<Result<(), Rejection>>),
    /// The result for each finished move, in the order of the command.
    PartitionsMoved(Vec<Result<(), Rejection>>),
    /// The id for a new broker.
    BrokerId(BrokerId),
    /// The result for each shard to be removed, in the order of the command.
    ShardsRemoved(Vec<Result<(), Rejection>>),
    /// The result for each change of a password, in the order of the command.
    UsersChanged(Vec<Result<(), Rejection>>),
    /// The ACLs were changed.
    AclsChanged,
    /// The quotas were changed.
    QuotasChanged,
    /// The delegation tokens were changed.
    TokensChanged,
    /// The result of a change to exchanges, queues or bindings.
    TopologyChanged(Result<(), amqp_routing::ChangeError>),
    /// A mirror was changed.
    MirrorChanged,
}

/// Applies a command. `index` is its position in the controller's log.
///
/// A rejected command changes only the version of the image. In a command about several topics or resources, each item
/// succeeds or fails independently, and has its own result.
pub fn apply(draft: &mut Draft, command: Command, index: u64) -> Result<Outcome, Rejection> {
    draft.set_version(index);
    match command {
        Command::Bootstrap(command) => bootstrap::bootstrap(draft, command, index),
        Command::RegisterBroker(command) => brokers::register(draft, command, index),
        Command::FenceBroker(command) => brokers::fence(draft, &command),
        Command::CreateShards(command) => shards::create(draft, command),
        Command::CreateTopics(command) => Ok(topics::create(draft, command)),
        Command::DeleteTopics(command) => Ok(topics::delete(draft, &command)),
        Command::CreatePartitions(command) => Ok(topics::grow(draft, command)),
        Command::SetSettings(command) => Ok(settings::set(draft, command)),
        Command::AllocateProducerIds(command) => allocate_producer_ids(draft, &command),
        Command::SetFeatures(command) => features::set(draft, command, index),
        Command::UnregisterBroker(command) => brokers::unregister(draft, &command),
        Command::DrainBroker(command) => brokers::drain(draft, &command),
        Command::ChangeShardMembers(command) => Ok(shards::change_members(draft, command)),
        Command::SetControllers(command) => controllers::set(draft, command),
        Command::MovePartitions(command) => Ok(moves::begin(draft, &command, index)),
        Command::FinishMoves(command) => Ok(moves::finish(draft, &command)),
        Command::AllocateBrokerId(_) => brokers::allocate_id(draft),
        Command::RemoveShards(command) => Ok(shards::remove(draft, &command)),
        Command::ChangeUsers(command) => Ok(users::change_users(draft, command)),
        Command::ChangeAcls(command) => users::change_acls(draft, &command),
        Command::ChangeQuotas(command) => users::change_quotas(draft, command),
        Command::ChangeTokens(command) => users::change_tokens(draft, command),
        Command::ChangeTopology(command) => topology::change(draft, command, index),
        Command::ChangeMirror(command) => mirrors::change(draft, command, index),
    }
}

/// Allocates the next block of producer ids. Ids are never used again, even if a block was lost.
fn allocate_producer_ids(draft: &mut Draft, command: &AllocateProducerIds) -> Result<Outcome, Rejection> {
    brokers::registered_broker(draft, command.broker)?;
    let first = draft.image().next_producer_id();
    let end = first.checked_add(i64::from(command.count)).filter(|end| *end > first);
    let end = end.ok_or_else(|| Rejection::invalid_request("A block of producer ids must hold at least one id."))?;
    draft.set_next_producer_id(end);
    Ok(Outcome::ProducerIds(first..end))
}
