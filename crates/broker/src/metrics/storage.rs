//! The status of this broker's backup and tiered storage.

use wire::messages::broker_status::{BackupStatus, StorageStatus};

use crate::broker::Broker;

impl Broker {
    /// Returns the current status. Sends no request to the bucket.
    pub(crate) fn storage_status(&self) -> StorageStatus {
        // Checked before the age is read, which counts from the broker's start until the first upload completes.
        let has_backup = !self.backups.is_first_upload_pending();
        let age_ms = self.backups.age_ms(self.env.clock.now_ms());
        let problems = self.problems_of_bucket().into_iter();
        let mut status = StorageStatus {
            problems: problems.map(|problem| format!("{}; {}", problem.what, problem.hint)).collect(),
            // The URL has no secret: a broker does not start if it contains credentials or a query.
            bucket: self.config().remote_storage_url().map(str::to_owned),
            backup: age_ms.map(|age_ms| BackupStatus { age_ms: has_backup.then_some(age_ms.max(0)) }),
            ..StorageStatus::default()
        };
        let image = self.image();
        for replica in self.shards.load().values().filter(|replica| replica.leading_term(self.id()).is_some()) {
            for partition in replica.shard.view().all().iter().filter(|partition| partition.is_open()) {
                let Some(topic) = image.topic_by_id(partition.id.topic) else { continue };
                let (uploaded, not_uploaded) = partition.log.closed_bytes_by_tier();
                status.tiered_bytes += uploaded;
                if self.uploads_topic(&self.topics.settings(topic).config) {
                    status.pending_bytes += not_uploaded;
                }
            }
        }
        status
    }
}
