//! Notices that a log has lost records which the progress of a queue or a share group covers.
//!
//! After an accepted loss, new records reuse the lost offsets, and would count as finished. They may be in the log before the
//! progress is read again, so the log's end proves nothing. But they have a later leader epoch, as in KIP-320.

use node::LedPartition;
use share::ShareState;

/// Returns the value for [`ShareState::log_epoch`].
pub(crate) fn log_epoch(partition: &LedPartition) -> Option<i32> {
    Some(partition.log.latest_epoch().unwrap_or(-1))
}

/// Returns the offset from which a state can't know the records that the log has now.
pub(crate) fn known_end(partition: &LedPartition, state: &ShareState) -> i64 {
    let is_of_administrator = state.log_epoch.is_none() && state.state_epoch > 0; // who may set any offset
    if is_of_administrator { i64::MAX } else { end_of(partition, state.log_epoch) }
}

/// Returns the end of the records that the log still has from the time when it had this [`log_epoch`].
pub(crate) fn end_of(partition: &LedPartition, log_epoch: Option<i32>) -> i64 {
    let log_end = partition.log.log_end(); // read first, since a later epoch may begin meanwhile
    match log_epoch.map(|epoch| partition.log.end_offset_for_epoch(epoch)) {
        Some((_, end @ 0..)) => end,
        _ => log_end,
    }
}

/// Logs that a progress has covered the offsets from `end` on.
pub(crate) fn warn(partition: &LedPartition, group: &str, end: i64) {
    let (topic, index) = (&partition.topic, partition.id.index);
    tracing::warn!(group, %topic, index, "the records from offset {end} on were lost; new ones there are delivered");
}
