//! The schema ids that this broker knows, for the validation of records.

use std::collections::{BTreeMap, BTreeSet};

use model::{Mutex, TopicId};
use schemas::Registry;
use tokio::time::Instant;

/// The maximum number of ids to remember. Clusters rarely have more than some thousand schemas.
const MAX_IDS: usize = 100_000;

/// The schemas that this broker knows.
#[derive(Default)]
pub(crate) struct KnownSchemas {
    pub(super) ids: Mutex<IdCache>,
    /// The state of the registry, if this broker leads `_schemas`.
    pub(super) led: Mutex<Led>,
}

/// The ids that were in the registry, each with the time until which it is accepted without another lookup.
#[derive(Default)]
pub(super) struct IdCache(BTreeMap<i32, Instant>);

impl IdCache {
    /// Returns the ids that need a lookup.
    pub(super) fn missing_or_expired(&self, ids: &BTreeSet<i32>) -> Vec<i32> {
        let now = Instant::now();
        ids.iter().copied().filter(|id| self.0.get(id).is_none_or(|expires| *expires <= now)).collect()
    }

    /// Returns true if all ids are cached, even if they have expired.
    pub(super) fn has_all(&self, ids: &[i32]) -> bool {
        ids.iter().all(|id| self.0.contains_key(id))
    }

    /// Stores the result of a lookup of `ids`.
    pub(super) fn update(&mut self, ids: &[i32], unknown: &BTreeSet<i32>, expires: Instant) {
        if self.0.len() > MAX_IDS {
            self.0.clear();
        }
        for id in ids {
            if unknown.contains(id) {
                self.0.remove(id);
            } else {
                self.0.insert(*id, expires);
            }
        }
    }
}

#[derive(Default)]
pub(super) struct Led {
    pub(super) topic: Option<TopicId>,
    pub(super) next: i64,
    /// The time at which `next` was last the end of the log.
    pub(super) read_at: Option<Instant>,
    pub(super) registry: Registry,
}
