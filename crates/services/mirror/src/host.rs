//! The parts of a broker that mirrors use.

use std::collections::BTreeMap;

use client::{Committed, TopicPartition};
use controller::Settings;
use futures::future::BoxFuture;
use model::{BrokerId, ErrorCode, PartitionId};
use node::Node;
use shard::Shard;

use crate::Mirrors;

/// An offset that a group has committed in this cluster.
pub struct LocalCommit {
    /// The offset, with its metadata.
    pub committed: Committed,
    /// True if a mirror has written it, and false if a client has.
    pub is_copy: bool,
}

/// The offsets of a group in this cluster.
pub type LocalCommits = BTreeMap<TopicPartition, LocalCommit>;

/// The broker on which mirrors run.
pub trait Host: Send + Sync {
    /// Returns the broker's node.
    fn node(&self) -> &Node;

    /// Returns the state of the mirrors on this broker.
    fn mirrors(&self) -> &Mirrors;

    /// Returns true if the broker enforces ACLs.
    fn has_authorizer(&self) -> bool;

    /// Returns the settings that every new topic gets.
    fn new_topic_settings(&self) -> Settings;

    /// Waits until the disk can take a write, as a produce request does. The error is the reason why it can't.
    fn admit<'a>(&'a self, shard: &'a Shard, bytes: usize) -> BoxFuture<'a, Result<(), String>>;

    /// Returns the coordinator of a group, if it has one now.
    fn coordinator<'a>(&'a self, group: &'a str) -> BoxFuture<'a, Option<BrokerId>>;

    /// Returns the offsets of a group that this broker coordinates.
    fn commits(&self, group: &str) -> Result<LocalCommits, ErrorCode>;

    /// Commits copied offsets for such a group. Returns false if the group has members, and is left alone.
    fn commit<'a>(
        &'a self,
        group: &'a str,
        offsets: Vec<(PartitionId, Committed)>,
    ) -> BoxFuture<'a, Result<bool, ErrorCode>>;
}
