//! Rows about single messages, which are stored beside the bitmap.
//!
//! A stored block is a MessagePack array of pairs of offset and row. A row is an array of its fields, so a new field must
//! come last, and have a default. The block's key is the table's base plus its first offset.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The number of offsets in a block. Each change writes its whole block.
const BLOCK_OFFSETS: i64 = 16;

/// Rows by offset.
#[derive(Debug)]
pub(super) struct Table<T> {
    rows: BTreeMap<i64, T>,
    /// The first offsets of the blocks that differ from the last snapshot.
    changed: BTreeSet<i64>,
}

impl<T: Serialize + DeserializeOwned> Table<T> {
    pub(super) fn decode(block: &[u8]) -> Option<Vec<(i64, T)>> {
        rmp_serde::from_slice(block).ok()
    }

    pub(super) fn insert(&mut self, offset: i64, row: T) {
        self.changed.insert(offset - offset % BLOCK_OFFSETS);
        self.rows.insert(offset, row);
    }

    pub(super) fn remove(&mut self, offset: i64) -> Option<T> {
        let row = self.rows.remove(&offset)?;
        self.changed.insert(offset - offset % BLOCK_OFFSETS);
        Some(row)
    }

    pub(super) fn forget_changes(&mut self) {
        self.changed.clear();
    }

    /// Returns the blocks that have changed since the last call. `None` removes a block.
    pub(super) fn take_blocks(&mut self, base: i64) -> impl Iterator<Item = (i64, Option<Bytes>)> {
        std::mem::take(&mut self.changed).into_iter().map(move |first| {
            let rows: Vec<(&i64, &T)> = self.rows.range(first..first + BLOCK_OFFSETS).collect();
            let encode = || rmp_serde::to_vec(&rows).expect("writing to memory cannot fail").into();
            (base + first, (!rows.is_empty()).then(encode))
        })
    }
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Table { rows: BTreeMap::new(), changed: BTreeSet::new() }
    }
}

impl<T> Deref for Table<T> {
    type Target = BTreeMap<i64, T>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}
