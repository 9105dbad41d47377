//! The deduplication ids of recent messages, which outlast the messages.
//!
//! A publish is confirmed before its id is in a snapshot. Such a message is not finished in any snapshot either, so a new
//! owner finds its id in the log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::table::Table;
use crate::protocol::Position;

/// The hash of a deduplication id.
pub(crate) type Fingerprint = (u64, u64);

/// A stored id.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Recent {
    pub(crate) fingerprint: Fingerprint,
    pub(crate) until_ms: i64,
    pub(crate) message_id: Option<Uuid>,
}

/// The ids of a queue.
#[derive(Debug, Default)]
pub(crate) struct RecentIds {
    pub(super) table: Table<Recent>,
    offsets: BTreeMap<Fingerprint, i64>,
    /// The offset from which the log may have further ids. It is 0 in a queue without deduplication.
    pub(crate) end: i64,
}

impl RecentIds {
    pub(crate) fn len(&self) -> usize {
        self.table.len()
    }

    /// Returns the message with an id.
    pub(crate) fn find(&self, fingerprint: Fingerprint, now_ms: i64) -> Option<Position> {
        let offset = *self.offsets.get(&fingerprint)?;
        let recent = self.table.get(&offset).filter(|recent| recent.until_ms > now_ms)?;
        Some(Position { offset, duplicate_of: recent.message_id, length: 0 })
    }

    pub(crate) fn insert(&mut self, offset: i64, recent: Recent) {
        if let Some(earlier) = self.offsets.insert(recent.fingerprint, offset) {
            self.table.remove(earlier);
        }
        self.table.insert(offset, recent);
    }

    /// Forgets the ids of lost messages, so that their senders can repeat them.
    pub(super) fn truncate(&mut self, end: i64) {
        self.end = self.end.min(end);
        while let Some((&offset, recent)) = self.table.range(end..).next() {
            self.offsets.remove(&recent.fingerprint);
            self.table.remove(offset);
        }
    }

    pub(crate) fn next_expiry_ms(&self) -> Option<i64> {
        self.table.values().next().map(|recent| recent.until_ms)
    }

    pub(crate) fn expire(&mut self, now_ms: i64) {
        while let Some((&offset, recent)) = self.table.first_key_value().filter(|(_, it)| it.until_ms <= now_ms) {
            self.offsets.remove(&recent.fingerprint);
            self.table.remove(offset);
        }
    }
}
