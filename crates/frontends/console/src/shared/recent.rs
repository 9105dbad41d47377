//! Keeps the cluster's answers for a moment, so that a busy client does not cause the same lookup with each request.

use std::collections::BTreeMap;
use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The time for which an answer is reused.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The maximum number of answers.
const MAX_ANSWERS: usize = 1_000;

/// Recent answers by name. Each user has their own (see `UserState`), since an answer depends on permissions.
///
/// Any change of the cluster's metadata, such as of a topic or an ACL, invalidates the answers. If the version of the
/// metadata is unknown, no answer is reused.
pub(crate) struct Recent<T>(Mutex<BTreeMap<String, (Instant, u64, T)>>);

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Recent(Mutex::default())
    }
}

impl<T: Clone> Recent<T> {
    pub(crate) fn get(&self, name: &str, version: Option<u64>) -> Option<T> {
        let answers = self.0.lock();
        let (time, answered_at, answer) = answers.get(name)?;
        (Some(*answered_at) == version && time.elapsed() < MAX_AGE).then(|| answer.clone())
    }

    /// Stores an answer. `version` must have been read before the cluster was asked.
    pub(crate) fn insert(&self, name: &str, version: Option<u64>, answer: T) {
        let Some(version) = version else { return };
        let mut answers = self.0.lock();
        if answers.len() >= MAX_ANSWERS {
            answers.clear();
        }
        answers.insert(name.to_owned(), (Instant::now(), version, answer));
    }
}
