//! The bodies of entries that open, close and configure partitions, move log starts, end transactions, and set the
//! feature level.
//!
//! Journals hold these bodies, and brokers send them to each other. Fields may be added with a default. No field may
//! change its name or its meaning.

use log::LogSettings;
use model::{PartitionId, TopicName};
use serde::{Deserialize, Serialize};

/// The settings of a partition that the state machine uses. They come with entries, never from the broker's
/// configuration, so that all replicas roll segments and expire producers in the same way.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PartitionSettings {
    /// Settings for rolling and indexing segments.
    pub log: LogSettings,
    /// Milliseconds after which an idle producer expires (`producer.id.expiration.ms`).
    pub producer_expiration_ms: i64,
    /// Milliseconds after which a dropped file is unlinked (`file.delete.delay.ms`).
    pub file_delete_delay_ms: i64,
}

/// Opens partitions in a shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenPartitions {
    /// The version of the cluster image that assigns the partitions to this shard.
    pub as_of: u64,
    /// The partitions to open.
    pub partitions: Vec<OpenPartition>,
}

/// Closes partitions of a shard and removes their files.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClosePartitions {
    /// The version of the cluster image that does not assign the partitions to this shard.
    pub as_of: u64,
    /// The partitions to close.
    pub ids: Vec<PartitionId>,
}

/// A partition to open in a shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenPartition {
    /// The partition.
    pub id: PartitionId,
    /// The topic's name, which is part of the directory's name.
    pub topic: TopicName,
    /// The partition's first settings.
    pub settings: PartitionSettings,
    /// The leader epoch in the shard's first term. Later terms add to it.
    pub epoch_base: i32,
    /// The offset of the first record: 0, unless the partition comes from another shard.
    pub start_offset: i64,
    /// True if the partition gets its records from another cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_mirror: bool,
    /// True if the partition was lost, and begins again. Files of its earlier life may still wait for their removal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_recreated: bool,
}

/// New settings for a partition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Configure {
    /// The partition.
    pub id: PartitionId,
    /// All settings of the partition, changed or not.
    pub settings: PartitionSettings,
}

/// Moves log start offsets up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct AdvanceStart {
    /// The partitions with their new log start offsets.
    pub partitions: Vec<LogStart>,
}

/// The new log start offset of a partition. It never moves backwards.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct LogStart {
    /// The partition.
    pub id: PartitionId,
    /// The first offset to keep.
    pub offset: i64,
}

/// Ends a transaction in the partitions of this shard. Applying the entry again changes nothing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndTransaction {
    /// The producer's id.
    pub producer_id: i64,
    /// The producer's epoch from here on.
    pub producer_epoch: i16,
    /// The transaction's number. Open transactions of the producer with a greater number are not touched.
    pub number: i64,
    /// True if the transaction is committed, false if it is aborted.
    pub commits: bool,
    /// The epoch of the coordinator, for the marker.
    pub coordinator_epoch: i32,
    /// The partitions.
    pub partitions: Vec<PartitionId>,
}

/// The feature level, which selects the behaviour of the state machine from this entry on.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct FeatureLevel {
    /// The level; 1 is the first.
    pub level: u16,
}
