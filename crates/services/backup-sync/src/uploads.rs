//! The state of the uploads to the bucket, for the broker's problems and metrics.

use std::sync::atomic::AtomicU64;

use model::Mutex;

/// The bytes uploaded to the bucket since the broker started, and the current failure, if any.
#[derive(Default)]
pub struct Uploads {
    /// The bytes of uploaded batches.
    pub bytes: AtomicU64,
    /// The last failure, if nothing has succeeded since.
    failure: Mutex<Option<Failure>>,
}

/// An ongoing failure: when it began, and its latest error.
#[derive(Clone)]
pub struct Failure {
    /// The time of the first failed attempt, in milliseconds since 1970.
    pub since_ms: i64,
    /// The latest error.
    pub reason: String,
}

impl Uploads {
    /// Notes the result of a round. Returns true if it is the first failure after a success.
    pub fn note(&self, failure: Option<String>, now_ms: i64) -> bool {
        let mut last = self.failure.lock();
        let since_ms = last.as_ref().map(|last| last.since_ms);
        *last = failure.map(|reason| Failure { since_ms: since_ms.unwrap_or(now_ms), reason });
        last.is_some() && since_ms.is_none()
    }

    /// Returns the failure, if nothing has succeeded since.
    pub fn failure(&self) -> Option<Failure> {
        self.failure.lock().clone()
    }
}
