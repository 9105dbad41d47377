//! The bounds of the crate, each with its reason.

/// The maximum decompressed size of a batch of coordinator records. Coordinators write these batches themselves,
/// uncompressed and smaller than `offsets.topic.segment.bytes`, so a larger batch is not from a coordinator. All
/// replicas must have the same bound, since records of a larger batch are not applied to the coordinator's state.
pub(crate) const COORDINATOR_BATCH_BYTES: u64 = 100 * 1024 * 1024;

/// The maximum size of the description of a shard's snapshot. The leader that offers the snapshot and the member that
/// fetches it both hold the description in memory. It needs about 1 KiB for each partition, and more for producers and
/// consumer groups. If the descriptions of several offers exceed this bound together, the oldest offers are dropped.
pub(crate) const MAX_STATE_BYTES: u64 = 1024 * 1024 * 1024;

/// Milliseconds for which offered files are kept after a member has stopped fetching. This is longer than the leader's
/// retry interval.
pub(crate) const PIN_IDLE_MS: i64 = 60_000;

/// The same while the disk is nearly full. A member that was only slow gets a new offer, and keeps what it has fetched.
pub(crate) const URGENT_PIN_IDLE_MS: i64 = 10_000;

/// Milliseconds for which files are kept for a member that is still fetching. The bound keeps the leader's disk from
/// filling up.
pub(crate) const MAX_PIN_MS: i64 = 60 * 60 * 1000;

/// The maximum number of snapshot offers at a time. This is more than a shard has members.
pub(crate) const MAX_PINS: usize = 16;
