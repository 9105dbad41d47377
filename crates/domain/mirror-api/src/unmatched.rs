//! Each side of a mirror compacts by itself, so a record may exist on one side only. A later record must then have the same
//! key. Otherwise the two sides have different histories, or one has missed a tombstone.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// The maximum number of keys that wait for a later record. Further ones are not checked.
const MAX_KEYS: usize = 200_000;

/// The keys whose last record so far exists on one side only.
#[derive(Default)]
pub struct UnmatchedKeys {
    offsets_by_hash: BTreeMap<u64, i64>,
}

impl UnmatchedKeys {
    /// Notes a record that only one side has.
    pub fn insert(&mut self, key: Option<&[u8]>, offset: i64) {
        if self.offsets_by_hash.len() < MAX_KEYS {
            self.offsets_by_hash.insert(hash(key), offset);
        }
    }

    /// Notes a later record, which explains the absence of the earlier ones with its key.
    pub fn remove(&mut self, key: Option<&[u8]>) {
        self.offsets_by_hash.remove(&hash(key));
    }

    /// Forgets the records that retention has deleted.
    pub fn forget_before(&mut self, log_start: i64) {
        self.offsets_by_hash.retain(|_, offset| *offset >= log_start);
    }

    /// Returns true if no key waits for a later record.
    pub fn is_empty(&self) -> bool {
        self.offsets_by_hash.is_empty()
    }

    /// Returns the lowest offset of an unmatched record.
    pub fn first_offset(&self) -> Option<i64> {
        self.offsets_by_hash.values().min().copied()
    }
}

fn hash(key: Option<&[u8]>) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(key)
}
