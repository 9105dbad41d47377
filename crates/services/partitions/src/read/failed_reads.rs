//! Remembers the partitions that can't be read here. A file that can't be opened is found only by a read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use log::LogError;
use model::{ErrorCode, Mutex, PartitionId};
use node::{Node, Problem, RepairState};
use shard::Partition;
use tokio::time::Instant;

use crate::service::Partitions;

/// The maximum number of partitions that are remembered. Any further failures would only share the same cause.
const MAX_PARTITIONS: usize = 100;

/// The time after which a failure is forgotten unless it repeats. Its reader has then skipped the records, or uses another broker.
const MAX_AGE: Duration = Duration::from_secs(60);

impl Partitions {
    /// Logs a failed read from `offset` on, lists it as a problem, and requests a repair. Returns the client's error code.
    pub fn report_failed_read(&self, partition: &Partition, offset: i64, reason: &LogError) -> ErrorCode {
        if reason.is_out_of_descriptors() {
            if self.record_warnings.allows_once("no descriptor".to_owned()) {
                tracing::error!(%reason, "a read failed: raise the hard limit of open files (ulimit -Hn, LimitNOFILE=)");
            }
        } else if !matches!(reason, LogError::OffsetOutOfRange { .. }) {
            let corrupt_from = reason.corrupt_from().unwrap_or(offset);
            self.report_unreadable(partition.id, offset, corrupt_from, &reason.to_string());
        }
        // Java's consumer throws an exception at CORRUPT_MESSAGE, but retries after this error.
        if self.may_be_repaired(partition, reason) { ErrorCode::KafkaStorageError } else { log_error_code(reason) }
    }

    /// Returns true if a read has found corruption on this disk, and another replica may have an intact copy.
    fn may_be_repaired(&self, partition: &Partition, reason: &LogError) -> bool {
        let LogError::Corrupt { from, to, .. } = *reason else { return false };
        let image = self.image();
        let has_other_replicas = image.partition(partition.id).is_some_and(|place| image.replicas(place).len() > 1);
        let is_lost = match self.repair_requests.state(partition.id) {
            Some(RepairState::Lost(lost)) => lost.iter().any(|lost| lost.start < to && from < lost.end),
            _ => false,
        };
        has_other_replicas && !is_lost && !partition.log.is_remote(from)
    }

    /// Does the same for records that can't be decoded. The repair begins at `corrupt_from`.
    pub fn report_unreadable(&self, id: PartitionId, offset: i64, corrupt_from: i64, reason: &str) {
        if self.record_warnings.allows_once(format!("{id} {reason}")) {
            let topic = self.image().topic_by_id(id.topic).map(|topic| topic.name.to_string());
            tracing::error!(topic = %topic.unwrap_or_default(), partition = id.index, offset, %reason, "a read failed");
        }
        self.failed_reads.add(id, offset, &reason);
        self.repair_requests.add(id, corrupt_from);
    }
}

/// Returns the error code for a client whose partition log can't be read.
pub fn log_error_code(error: &LogError) -> ErrorCode {
    match error {
        LogError::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        LogError::Corrupt { .. } => ErrorCode::CorruptMessage,
        LogError::NotAtEnd { .. } => ErrorCode::UnknownServerError,
        LogError::Io { .. }
        | LogError::NoFreeName { .. }
        | LogError::SyncFailed { .. }
        | LogError::SyncFailedBefore { .. } => ErrorCode::KafkaStorageError,
    }
}

/// The reads that have failed, and have not succeeded since.
#[derive(Default)]
pub struct FailedReads {
    /// False while `failed` is empty, so that a successful read takes no lock.
    has_any: AtomicBool,
    /// The offset of the last failed read of each partition, the reason, and the time.
    failed: Mutex<BTreeMap<PartitionId, (i64, String, Instant)>>,
}

impl FailedReads {
    /// Notes that the records from this offset on can't be read.
    pub fn add(&self, partition: PartitionId, offset: i64, reason: &dyn std::fmt::Display) {
        let mut failed = self.failed.lock();
        if failed.len() < MAX_PARTITIONS || failed.contains_key(&partition) {
            failed.insert(partition, (offset, reason.to_string(), Instant::now()));
            self.has_any.store(true, Ordering::Relaxed);
        }
    }

    /// Notes that the records from this offset on were read.
    pub fn remove(&self, partition: PartitionId, offset: i64) {
        if !self.has_any.load(Ordering::Relaxed) {
            return;
        }
        let mut failed = self.failed.lock();
        if failed.get(&partition).is_some_and(|(known, ..)| *known == offset) {
            failed.remove(&partition);
        }
        self.has_any.store(!failed.is_empty(), Ordering::Relaxed);
    }

    /// Returns the offset at which a partition has recently failed to be read.
    pub fn offset_in(&self, partition: PartitionId) -> Option<i64> {
        self.failed.lock().get(&partition).filter(|(.., time)| time.elapsed() < MAX_AGE).map(|(offset, ..)| *offset)
    }

    /// Returns the problem, unless there is none.
    pub fn problem(&self, node: &Node) -> Option<Problem> {
        let image = node.image();
        let mut failed = self.failed.lock();
        failed.retain(|partition, (offset, _, time)| is_current(node, *partition, *offset, *time));
        let mut all = node.repair_requests.unreadable(); // these stay without further reads
        all.extend(failed.iter().map(|(partition, (offset, reason, _))| ((*partition, *offset), reason.clone())));
        let ((partition, offset), reason) = all.first_key_value()?;
        let name = image.topic_by_id(partition.topic).map(|topic| topic.name.to_string()).unwrap_or_default();
        let more = match all.keys().map(|(partition, _)| partition).collect::<BTreeSet<_>>().len() {
            1 => String::new(),
            all => format!(" (and {} more partitions)", all - 1),
        };
        let what =
            format!("{name}-{} can't be read on this broker from offset {offset}: {reason}{more}", partition.index);
        let hint = "the broker repairs corrupt batches from another replica. If the problem stays, make the file or the \
                    object readable again, or restore it; the next read of that offset clears this problem";
        Some(Problem::limited(what, hint))
    }
}

/// Returns false if the records of a failed read have been deleted or repaired since. Fenced records are reported as
/// corrupt instead.
fn is_current(node: &Node, id: PartitionId, offset: i64, failed_at: Instant) -> bool {
    let shards = node.shards.load();
    let Some(partition) = shards.values().find_map(|here| here.shard.view().get(id)) else { return false };
    let is_repaired = matches!(node.repair_requests.state(id), Some(RepairState::Repaired(at)) if at >= failed_at);
    let is_fenced = partition.log.corrupt_ranges().iter().any(|range| range.contains(&offset));
    failed_at.elapsed() < MAX_AGE && offset >= partition.log.log_start() && !is_repaired && !is_fenced
}

#[cfg(test)]
mod tests {
    use model::TopicId;

    use super::*;

    #[test]
    fn a_read_is_forgotten_when_the_same_records_were_read() {
        let (reads, id) = (FailedReads::default(), PartitionId { topic: TopicId(uuid::Uuid::from_u128(1)), index: 0 });
        let known = || reads.failed.lock().len();
        reads.add(id, 7, &"denied");
        reads.remove(id, 8);
        assert_eq!(known(), 1, "other records");
        reads.remove(id, 7);
        assert_eq!((known(), reads.has_any.load(Ordering::Relaxed)), (0, false));
    }
}
