//! Keeps the results of lookups for a second, so that a busy client does not cause the same lookup with each request.

use std::collections::BTreeMap;
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The time for which a result is reused.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The maximum number of results.
const MAX_RESULTS: usize = 1_000;

/// Recent results by name. Each user has their own (see `UserState`), since a result depends on permissions.
///
/// Any change of the cluster's metadata, such as of a topic or an ACL, invalidates the results. If the version of the
/// metadata is unknown, no result is reused.
pub struct Recent<T>(Mutex<BTreeMap<String, (Instant, u64, T)>>);

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Recent(Mutex::default())
    }
}

impl<T: Clone> Recent<T> {
    /// Returns a result if it is recent, and was stored at this version of the metadata.
    pub fn get(&self, name: &str, version: Option<u64>) -> Option<T> {
        let results = self.0.lock();
        let (time, stored_version, result) = results.get(name)?;
        (Some(*stored_version) == version && time.elapsed() < MAX_AGE).then(|| result.clone())
    }

    /// Stores a result. `version` must have been read before the cluster was asked.
    pub fn insert(&self, name: &str, version: Option<u64>, result: T) {
        let Some(version) = version else { return };
        let mut results = self.0.lock();
        if results.len() >= MAX_RESULTS {
            results.clear();
        }
        results.insert(name.to_owned(), (Instant::now(), version, result));
    }
}
