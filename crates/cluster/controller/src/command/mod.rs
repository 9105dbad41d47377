//! The commands that change the cluster image. They are the entries of the controller's log.
//!
//! An entry is one byte for the format version, one byte for the kind, and the command's fields as a MessagePack map
//! with names (`docs/architecture/cluster-image.md`).
//!
//! A new field needs a default that applies when the field is missing. A change that older versions must not ignore
//! raises the format version or gets a new kind. Older versions then reject the command with a typed error.

mod bodies;
mod mirrors;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::format::{self, FormatError};

pub use bodies::{
    AllocateBrokerId, AllocateProducerIds, Arrival, Bootstrap, ChangeAcls, ChangeQuotas, ChangeShardMembers,
    ChangeTokens, ChangeTopology, ChangeUsers, CreatePartitions, CreateShards, CreateTopics, DeleteTopics, DrainBroker,
    FenceBroker, FinishMoves, MembersChange, MovePartitions, NewPartitions, NewTopic, PartitionMove, Precondition,
    QuotaChange, Registration, RemoveShards, SetControllers, SetFeatures, SetSettings, SettingChange, SettingsChange,
    ShardRequest, UnregisterBroker, UserChange,
};
pub use mirrors::{ChangeMirror, MirrorChange};

/// The format version of the entries that this build writes, and the newest that it reads.
pub const COMMAND_VERSION: u8 = 1;

/// The maximum size of an entry, which must be replicated and applied within a few heartbeats. Kafka's controllers have
/// a similar limit. The limit is checked before an entry is written, not when it is applied, so it may change between
/// versions.
pub const MAX_COMMAND_BYTES: usize = 8 * 1024 * 1024;

macro_rules! commands {
    ($($(#[$doc:meta])* $name:ident($body:ty) = $kind:literal;)*) => {
        /// A change to the cluster image.
        #[derive(Clone, PartialEq, Debug)]
        pub enum Command {
            $($(#[$doc])* $name($body),)*
        }

        impl Command {
            /// Returns the byte that identifies this command's kind in an entry. The number of a kind is never reused.
            pub fn kind(&self) -> u8 {
                match self {
                    $(Command::$name(_) => $kind,)*
                }
            }

            /// Encodes the command as an entry.
            pub fn encode(&self) -> Bytes {
                match self {
                    $(Command::$name(body) => entry($kind, body),)*
                }
            }

            /// Decodes an entry. Returns an error for an entry of a newer version.
            pub fn decode(entry: &[u8]) -> Result<Command, FormatError> {
                let (kind, body) = kind_and_body(entry)?;
                match kind {
                    $($kind => Ok(Command::$name(fields(body)?)),)*
                    unknown => Err(FormatError::UnknownKind { kind: unknown }),
                }
            }
        }
    };
}

commands! {
    /// Creates the cluster: its id, its initial brokers, and the shards of the first broker.
    Bootstrap(Bootstrap) = 1;
    /// Registers a broker with its addresses.
    RegisterBroker(Registration) = 2;
    /// Fences a broker, which hides it from clients, or unfences it.
    FenceBroker(FenceBroker) = 3;
    /// Creates shards.
    CreateShards(CreateShards) = 4;
    /// Creates topics. Each succeeds or fails by itself.
    CreateTopics(CreateTopics) = 5;
    /// Deletes topics. Each succeeds or fails by itself.
    DeleteTopics(DeleteTopics) = 6;
    /// Adds partitions to topics. Each topic succeeds or fails by itself.
    CreatePartitions(CreatePartitions) = 7;
    /// Changes the settings of resources. Each resource succeeds or fails by itself.
    SetSettings(SetSettings) = 8;
    /// Allocates a block of producer ids for one broker.
    AllocateProducerIds(AllocateProducerIds) = 9;
    /// Sets feature levels, either all or none.
    SetFeatures(SetFeatures) = 10;
    /// Removes a broker that has no replicas and no vote.
    UnregisterBroker(UnregisterBroker) = 11;
    /// Drains a broker, so that other brokers take over its replicas and votes, or undrains it.
    DrainBroker(DrainBroker) = 12;
    /// Changes the members of shards. Each shard succeeds or fails by itself.
    ChangeShardMembers(ChangeShardMembers) = 13;
    /// Sets the voters of the controller's group.
    SetControllers(SetControllers) = 14;
    /// Starts or cancels moves of partitions to other shards. Each partition succeeds or fails by itself.
    MovePartitions(MovePartitions) = 15;
    /// Finishes moves: the partitions are in their new shards from now on. Each partition succeeds or fails by itself.
    FinishMoves(FinishMoves) = 16;
    /// Allocates an id for a broker that joins without one.
    AllocateBrokerId(AllocateBrokerId) = 17;
    /// Removes empty shards. Each shard succeeds or fails by itself.
    RemoveShards(RemoveShards) = 18;
    /// Changes the passwords of users. Each change succeeds or fails by itself.
    ChangeUsers(ChangeUsers) = 19;
    /// Adds and removes ACLs, either all or none.
    ChangeAcls(ChangeAcls) = 20;
    /// Changes quotas, either all or none.
    ChangeQuotas(ChangeQuotas) = 21;
    /// Creates, renews and removes delegation tokens, either all or none.
    ChangeTokens(ChangeTokens) = 22;
    /// Changes exchanges, queues or bindings. It needs level 1 of `amqp.version`.
    ChangeTopology(ChangeTopology) = 23;
    /// Changes a mirror or its topics. It needs level 1 of `mirror.version`.
    ChangeMirror(ChangeMirror) = 24;
}

impl Command {
    /// Returns true if applying the command twice is safe. Such a command is resent if its result is unknown. At worst
    /// some ids are wasted, or a broker gets a higher epoch.
    pub fn is_repeatable(&self) -> bool {
        use Command::{AllocateBrokerId, AllocateProducerIds, ChangeTopology, CreateShards, RegisterBroker};
        matches!(
            self,
            AllocateBrokerId(_) | AllocateProducerIds(_) | ChangeTopology(_) | CreateShards(_) | RegisterBroker(_)
        )
    }
}

fn entry(kind: u8, body: &impl Serialize) -> Bytes {
    let mut entry = vec![COMMAND_VERSION, kind];
    format::write_fields(&mut entry, body);
    entry.into()
}

fn kind_and_body(entry: &[u8]) -> Result<(u8, &[u8]), FormatError> {
    let body = format::check_version("command", COMMAND_VERSION, entry)?;
    let (kind, fields) = body.split_first().ok_or(FormatError::Empty { what: "command" })?;
    Ok((*kind, fields))
}

fn fields<T: DeserializeOwned>(body: &[u8]) -> Result<T, FormatError> {
    format::read_fields("command", body)
}
