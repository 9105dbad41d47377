//! The state of tiered storage and of the bucket checks, which the status and the metrics read.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicI64;

use model::{BrokerId, Mutex};
use tokio::time::Instant;

/// The state of tiered storage on this broker.
#[derive(Default)]
pub(crate) struct Tiering {
    /// For each broker that has responded, the reason why it can't read this broker's uploads, or `None` if it can.
    pub(crate) readers: Mutex<BTreeMap<BrokerId, Option<String>>>,
    /// The last time that a comparison showed that all brokers can read this broker's uploads.
    pub(crate) compared_at: Mutex<Option<Instant>>,
    /// The objects whose deletion was denied, each with the time and the error.
    pub(crate) denied: Mutex<BTreeMap<String, (Instant, String)>>,
}

impl Tiering {
    /// Returns the error if an object can't be deleted.
    pub(crate) fn undeletable(&self) -> Option<String> {
        self.denied.lock().values().next().map(|(_, error)| error.clone())
    }
}

/// The results of the checks.
pub(crate) struct BucketChecks {
    /// The time of the last check that found no problem, or the broker's start time before such a check.
    pub(crate) good_ms: AtomicI64,
    /// The objects that the last check could not read: those of the backup, and those of tiered segments.
    pub(crate) backup_corruption: Mutex<Vec<String>>,
    pub(crate) segment_corruption: Mutex<Vec<String>>,
}

impl BucketChecks {
    pub(crate) fn new(now_ms: i64) -> Self {
        BucketChecks {
            good_ms: now_ms.into(),
            backup_corruption: Mutex::default(),
            segment_corruption: Mutex::default(),
        }
    }
}
