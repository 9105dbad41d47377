//! The newest entries of a Raft group's log, in memory. Entries that are not written yet are always here, and older
//! ones until they are released, up to `Options::cache_bytes`.

use std::collections::VecDeque;

use crate::Entry;

/// Memory of an entry in addition to its payload, as an estimate.
const ENTRY_BYTES: usize = 96;

struct CachedEntry {
    entry: Entry,
    /// The number of the group's change that appended the entry. The entry may be dropped once this change is in a
    /// file.
    step: u64,
}

/// The last entries of a log, without a gap.
#[derive(Default)]
pub(crate) struct RecentEntries {
    entries: VecDeque<CachedEntry>,
    bytes: usize,
}

impl RecentEntries {
    /// Returns the index of the oldest entry in memory.
    pub(crate) fn first(&self) -> Option<u64> {
        self.entries.front().map(|cached| cached.entry.id.index)
    }

    pub(crate) fn push(&mut self, entry: Entry, step: u64) {
        self.bytes += cost(&entry);
        self.entries.push_back(CachedEntry { entry, step });
    }

    /// Drops the entries from an index on.
    pub(crate) fn truncate(&mut self, from: u64) {
        while self.entries.back().is_some_and(|cached| cached.entry.id.index >= from) {
            self.bytes -= self.entries.pop_back().map_or(0, |cached| cost(&cached.entry));
        }
    }

    /// Drops the entries before an index.
    pub(crate) fn purge(&mut self, first: u64) {
        while self.first().is_some_and(|index| index < first) {
            self.drop_oldest();
        }
    }

    /// Drops the oldest entries while the budget is exceeded. Keeps entries that are not written yet.
    pub(crate) fn evict(&mut self, written_step: u64, budget_bytes: usize) {
        while self.bytes > budget_bytes && self.entries.front().is_some_and(|cached| cached.step <= written_step) {
            self.drop_oldest();
        }
    }

    /// Drops the entries before an index, as far as they are written.
    pub(crate) fn release(&mut self, written_step: u64, first: u64) {
        while self.entries.front().is_some_and(|cached| cached.entry.id.index < first && cached.step <= written_step) {
            self.drop_oldest();
        }
    }

    /// Returns the entries from `start` to `end`, exclusive: at least one, up to `max_bytes`. The entry `start` must be
    /// in memory.
    pub(crate) fn read(&self, start: u64, end: u64, max_bytes: usize) -> Vec<Entry> {
        let Some(skipped) = self.first().and_then(|first| start.checked_sub(first)) else { return Vec::new() };
        let mut remaining = max_bytes;
        let mut entries = Vec::new();
        for cached in self.entries.range((skipped as usize).min(self.entries.len())..) {
            let bytes = cached.entry.payload.len();
            if cached.entry.id.index >= end || (bytes > remaining && !entries.is_empty()) {
                break;
            }
            remaining = remaining.saturating_sub(bytes);
            entries.push(cached.entry.clone());
        }
        entries
    }

    fn drop_oldest(&mut self) {
        self.bytes -= self.entries.pop_front().map_or(0, |cached| cost(&cached.entry));
    }
}

fn cost(entry: &Entry) -> usize {
    entry.payload.len() + ENTRY_BYTES
}
