//! Handles failed deliveries: saves the delivery counts, and reports dropped records in logs and metrics.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use share::Failures;
use tokio::time::Instant;

use crate::service::Queues;
use crate::shares::partition::SharePartition;

/// The minimum time between two log lines about the dropped records of a partition.
const REPORT_BACKOFF: Duration = Duration::from_secs(10);

impl SharePartition {
    /// Handles deliveries that have failed without an acknowledgement, because a lock expired or the member left. Saves
    /// the delivery counts. Otherwise a record that crashes its consumers would be redelivered forever.
    pub(super) fn handle_failures(self: &Arc<Self>, service: &Arc<Queues>) {
        let failures = {
            let mut flight = self.flight();
            let failures = flight.records.take_failures();
            flight.version += u64::from(failures.any);
            failures
        };
        self.report_dropped(service, &failures);
        if failures.any && !service.stop.is_requested() {
            let (this, service) = (self.clone(), service.clone());
            model::spawn(async move {
                if let Err(err) = this.save(&service).await {
                    tracing::debug!(group = %this.key.group, err = err.name(), "failed attempts are not saved yet");
                }
            });
        }
        self.write_dead_letters(service);
    }

    /// Counts and logs records that the log has deleted before they were finished.
    fn report_deleted(&self, service: &Queues, count: i64) {
        service.shares.deleted_unfinished.fetch_add(count.unsigned_abs(), Ordering::Relaxed);
        let mut dropped = self.dropped.lock();
        dropped.deleted = Some((dropped.deleted.map_or(0, |(before, _)| before) + count, Instant::now()));
        let (group, topic, partition) = (&self.key.group, &self.partition.topic, self.partition.id.index);
        tracing::warn!(
            %group, %topic, partition, up_to = count, below = self.partition.log.log_start(),
            "records were deleted from the topic before the group had finished them; check its retention"
        );
    }

    /// Counts and logs records that were deleted from the log, or were discarded because the group has no dead-letter
    /// topic.
    pub(super) fn report_dropped(&self, service: &Queues, failures: &Failures) {
        if failures.deleted > 0 {
            self.report_deleted(service, failures.deleted);
        }
        let Some(offset) = failures.last_dropped else { return };
        service.shares.dropped_records.fetch_add(failures.dropped.unsigned_abs(), Ordering::Relaxed);
        let mut dropped = self.dropped.lock();
        dropped.count += failures.dropped;
        if dropped.reported.is_some_and(|reported| reported.elapsed() < REPORT_BACKOFF) {
            return;
        }
        let (group, topic, partition) = (&self.key.group, &self.partition.topic, self.partition.id.index);
        let count = std::mem::take(&mut dropped.count);
        dropped.reported = Some(Instant::now());
        tracing::warn!(
            %group, %topic, partition, offset, count,
            "failed records were dropped; set errors.deadletterqueue.topic.name of the group to keep them"
        );
    }
}
