//! The settings for classic groups, and two limits that are not configurable.

/// The settings for classic groups. The comments give Kafka's names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// `group.min.session.timeout.ms`: a member with a shorter session timeout is rejected.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`: a member with a longer session timeout is rejected.
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`: the time that the first rebalance of an empty group waits for more members.
    pub initial_rebalance_delay_ms: i32,
    /// `group.max.size`: the maximum number of members of one group.
    pub max_size: usize,
    /// `offset.metadata.max.bytes`, which counts UTF-16 characters in spite of its name.
    pub offset_metadata_max_chars: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: i64,
}

impl Default for Config {
    /// Returns Kafka's defaults.
    fn default() -> Self {
        Config {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: i32::MAX as usize,
            offset_metadata_max_chars: 4_096,
            offsets_retention_ms: 7 * 24 * 60 * 60 * 1_000,
        }
    }
}

/// The maximum time that the JoinGroup of a new member waits. Such a member sends no heartbeats, and older clients do
/// not even know their id yet. Without this limit, clients that time out and retry would fill a slow rebalance with
/// dead members. Kafka has the same limit.
pub(super) const NEW_MEMBER_JOIN_TIMEOUT_MS: i32 = 5 * 60 * 1_000;

/// The maximum number of pending members in one group: member ids that were given to clients which have not joined yet
/// (KIP-394). Each takes about 200 bytes until its session expires. The limit keeps a client that only requests ids
/// from exhausting memory.
pub(super) const MAX_PENDING_MEMBERS: usize = 100_000;
