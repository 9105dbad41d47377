//! The problems with tiered storage and the backup, and the comparison of the brokers' buckets.

use std::collections::BTreeMap;
use std::time::Duration;

use backup_sync::Failure;
use futures::future::join_all;
use model::BrokerId;
use node::{Effect, Problem, kinds};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::service::Maintenance;

/// The maximum time for a broker to describe itself.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The bucket that a broker uses. Sent to other brokers, so the fields keep their names and types.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct BucketDescription {
    /// The bucket's id. `None` if the broker has no bucket, or has never reached it.
    id: Option<String>,
    /// The ids of the broker's encryption keys. The first key is used to encrypt uploads.
    keys: Vec<String>,
}

/// The part of another broker's response to [`kinds::DESCRIBE`] that is about its bucket.
#[derive(Deserialize)]
pub(crate) struct BucketReport {
    settings: BTreeMap<String, String>,
    #[serde(default)]
    bucket: Option<BucketDescription>,
}

/// Asks a broker to describe itself.
#[derive(Serialize)]
struct Describe {}

impl BucketDescription {
    /// Returns the reason why another broker can't read what this one uploads.
    pub(crate) fn unreadable_for(&self, id: BrokerId, other: &BucketReport) -> Option<String> {
        let has_url = other.settings.get("remote.storage.url").is_some_and(|url| url != "unset");
        match &other.bucket {
            _ if !has_url => Some(format!("broker {id} has no remote.storage.url")),
            None => None, // an earlier version
            Some(BucketDescription { id: None, .. }) => Some(format!("broker {id} has not reached the bucket yet")),
            Some(theirs) if theirs.id != self.id => Some(format!("broker {id} uses another bucket")),
            Some(theirs) => self.missing_key(theirs).map(|key| format!("broker {id} does not have the key {key}")),
        }
    }

    fn missing_key(&self, other: &BucketDescription) -> Option<&String> {
        self.keys.first().filter(|key| !other.keys.contains(key))
    }
}

impl Maintenance {
    /// Returns the reports of all brokers. A broker that does not respond has `None`.
    pub(crate) async fn bucket_reports(&self) -> BTreeMap<BrokerId, Option<BucketReport>> {
        let report = |id: BrokerId| async move {
            if id == self.id() {
                let settings = self.config().shared().into_iter().map(|(name, value)| (name.to_owned(), value));
                return Some(BucketReport { settings: settings.collect(), bucket: Some(self.describe_bucket()) });
            }
            let response = timeout(RESPONSE_TIMEOUT, self.links.ask(id, kinds::DESCRIBE, node::encode(&Describe {})));
            rmp_serde::from_slice(&response.await.ok()?.ok()?).ok()
        };
        let ids: Vec<BrokerId> = self.image().brokers().map(|broker| broker.id).collect();
        let reports = join_all(ids.iter().copied().map(report)).await;
        ids.into_iter().zip(reports).collect()
    }

    /// Returns the bucket that this broker uses.
    pub fn describe_bucket(&self) -> BucketDescription {
        let describe = |bucket: &bucket::Bucket| BucketDescription {
            id: self.bucket_access.id(),
            keys: bucket.keys().ids().iter().map(ToString::to_string).collect(),
        };
        self.bucket.as_ref().map(describe).unwrap_or_default()
    }

    /// Returns this broker's problems with its bucket.
    pub fn problems_of_bucket(&self) -> Vec<Problem> {
        if let Some((what, hint)) = self.fencing() {
            return vec![Problem::down(what, hint)];
        }
        let mut found = Vec::from_iter(self.missing_bucket().map(|(what, hint)| Problem::limited(what, hint)));
        let lasting = |what: &str, Failure { since_ms, reason }: Failure| {
            format!("{what} for {} min: {reason}", self.env.clock.now_ms().saturating_sub(since_ms) / 60_000)
        };
        if let Some(failure) = self.uploads.failure() {
            let what = lasting("old segments can't be moved to the bucket", failure);
            found.push(Problem::limited(what, "they stay on the disk: fix the cause before the disk is full"));
        }
        if let Some(failure) = self.backups.failure(self.env.clock.now_ms()) {
            let what = lasting("the backup has not been uploaded to the bucket", failure);
            found.push(Problem::limited(
                what,
                "the newest data would be lost with this machine: fix the cause; the broker retries",
            ));
        }
        if let Some(error) = self.bucket_access.failure().filter(|_| found.is_empty()) {
            found.push(Problem::limited(
                format!("the bucket can't be used: {error}"),
                "fix the cause; the broker retries",
            ));
        }
        if let Some(corruption) = summary(&self.bucket_checks.backup_corruption.lock()) {
            let hint = "the broker uploads these parts again; check the bucket's lifecycle rules";
            found.push(Problem::limited(format!("the backup can't be restored: {corruption}"), hint));
        }
        if let Some(files) = summary(&Vec::from_iter(self.backups.corrupt_files().iter().cloned())) {
            let what = format!("the backup has record batches that were already corrupt on the disk: {files}");
            found.push(Problem::limited(what, "the broker uploads them again once the files are repaired"));
        }
        if let Some(corruption) = summary(&self.bucket_checks.segment_corruption.lock()) {
            let hint = "put the objects back, or delete their records with `tidelog topic delete-records`";
            found.push(Problem::limited(format!("tiered segments can't be read: {corruption}"), hint));
        }
        if let Some(topics) = summary(&self.uncompactable_topics()) {
            let what = format!(
                "topics with segments in the bucket are not compacted, because their uploads are off: {topics}"
            );
            found.push(Problem::limited(what, "set remote.storage.enable=true and remote.log.copy.disable=false"));
        }
        if let Some(error) = self.backups.undeletable().or_else(|| self.tiering.undeletable()) {
            let what = format!("expired objects stay in the bucket: {error}");
            found.push(Problem::new(Effect::Notice, what, "allow their deletion; the broker retries"));
        }
        found
    }
}

fn summary(errors: &[String]) -> Option<String> {
    match errors {
        [] => None,
        [only] => Some(only.clone()),
        [first, others @ ..] => Some(format!("{first} (and {} more)", others.len())),
    }
}

/// Returns the problems of brokers that can't read each other's uploads.
pub fn bucket_differences<'a>(buckets: impl Iterator<Item = (BrokerId, &'a BucketDescription)>) -> Vec<Problem> {
    let buckets: Vec<_> = buckets.filter(|(_, bucket)| bucket.id.is_some()).collect();
    let mut by_id: BTreeMap<&Option<String>, Vec<String>> = BTreeMap::new();
    for (broker, bucket) in &buckets {
        by_id.entry(&bucket.id).or_default().push(broker.to_string());
    }
    let mut found = Vec::new();
    if by_id.len() > 1 {
        let groups: Vec<String> = by_id.values().map(|brokers| format!("one on {}", brokers.join(", "))).collect();
        let hint = "no segment is uploaded until all brokers reach the same one: check their endpoints and mounts";
        found.push(Problem::limited(format!("the brokers use different buckets: {}", groups.join("; ")), hint));
    }
    for (writer, bucket) in &buckets {
        let lacking = buckets.iter().filter(|(_, other)| bucket.missing_key(other).is_some());
        let lacking: Vec<String> = lacking.map(|(reader, _)| reader.to_string()).collect();
        if let Some(key) = bucket.keys.first().filter(|_| !lacking.is_empty()) {
            let what =
                format!("broker {writer} encrypts with the key {key}, which is missing on {}", lacking.join(", "));
            found.push(Problem::limited(
                what,
                "it uploads no segment until remote.storage.key.file has that key on all",
            ));
        }
    }
    found
}
