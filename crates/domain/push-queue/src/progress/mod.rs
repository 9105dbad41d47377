//! The unfinished messages of a queue, in the form that is stored.
//!
//! All offsets from `end` on are unfinished, and were never delivered. Below `end`, a bitmap marks the unfinished ones.
//! The bitmap is split into blocks, and only blocks with unfinished messages exist. So a save writes one or two blocks,
//! whether one message is held while millions pass, or priorities scatter the finished messages over a long backlog.
//!
//! A stored block is [`WORDS`] words of 64 bits, followed by a pair for each message that was released: its position in
//! the block (2 bytes) and the number of releases (4 bytes). Numbers are big-endian.
//!
//! | module | job |
//! |---|---|
//! | `leases` | the last lease of each message |
//! | `recent` | the deduplication ids of recent messages |
//! | `table` | the stored form of both |

mod leases;
mod recent;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
pub(crate) use leases::Lease;
use leases::Leases;
use recent::RecentIds;
pub(crate) use recent::{Fingerprint, Recent};
use table::Table;

use crate::protocol::QueueId;

/// The first keys of the tables, which are beyond any offset, and the keys of two numbers of 8 bytes. Versions without
/// `queue.version` 3 can't read these blocks.
const LEASES: i64 = 1 << 60;
const RECENT_IDS: i64 = 2 << 60;
const RECENT_END: i64 = 3 << 60;
const LAST_DUE: i64 = 4 << 60;

/// The key of a third number, which needs `queue.version` 4.
const CLOSED: i64 = 5 << 60;

/// The keys of the two numbers of the last replay, which need `queue.version` 5.
const REPLAY_END: i64 = 6 << 60;
const REPLAY_TIME: i64 = 7 << 60;

const WORDS: usize = 8;

/// The number of offsets in a block. A block's key is its first offset.
const BLOCK_OFFSETS: i64 = 64 * WORDS as i64;

/// The size of a pair of position and releases.
const PAIR_BYTES: usize = 6;

/// The unfinished messages of a queue.
#[derive(Debug, Default)]
pub struct Progress {
    end: i64,
    blocks: BTreeMap<i64, [u64; WORDS]>,
    releases: BTreeMap<i64, u32>,
    /// The returns are not stored, because earlier versions would take them for releases.
    returns: BTreeMap<i64, u32>,
    /// The blocks that differ from the last snapshot.
    changed: BTreeSet<i64>,
    /// The keys of the numbers that are stored. A number that is 0 has no block.
    stored_numbers: BTreeSet<i64>,
    pub(crate) leases: Leases,
    pub(crate) recent: RecentIds,
    /// The latest due time of a published message, or 0. Until then, a new owner looks for delayed messages.
    pub(crate) last_due_ms: i64,
    /// The queue that is closed for its deletion. A later queue on the same topic inherits the progress, and has another id.
    pub(crate) closed: Option<QueueId>,
    pub(crate) replay: Replay,
}

/// The last replay of a queue. The TTLs of the messages before `log_end` count from its time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Replay {
    pub(crate) log_end: i64,
    pub(crate) at_ms: i64,
}

/// The state to store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The first unfinished offset.
    pub start: i64,
    /// The offset from which all messages are unfinished.
    pub end: i64,
    /// The offset from which no message is delivered until a later snapshot is stored. At least `end`.
    pub horizon: i64,
    /// The number of finished messages between `start` and `end`.
    pub finished: i64,
    /// The changed blocks by their keys. `None` removes a block.
    pub blocks: Vec<(i64, Option<Bytes>)>,
}

impl Progress {
    /// Returns the progress of a queue whose first message has this offset.
    pub fn new(start: i64) -> Self {
        Progress { end: start, ..Progress::default() }
    }

    /// Reads the stored `end` and all blocks. Returns `None` if a block is malformed.
    pub fn restore(end: i64, blocks: &[(i64, Bytes)]) -> Option<Self> {
        let mut progress = Progress::new(end);
        for (key, block) in blocks {
            match *key {
                ..LEASES => progress.restore_bitmap(*key, block)?,
                LEASES..RECENT_IDS => {
                    Table::decode(block)?.into_iter().for_each(|(at, it)| progress.leases.start(at, it))
                }
                RECENT_IDS..RECENT_END => {
                    Table::decode(block)?.into_iter().for_each(|(at, it)| progress.recent.insert(at, it))
                }
                RECENT_END => progress.recent.end = block.clone().try_get_i64().ok()?,
                LAST_DUE => progress.last_due_ms = block.clone().try_get_i64().ok()?,
                CLOSED => progress.closed = Some(QueueId(block.clone().try_get_u64().ok()?)),
                REPLAY_END => progress.replay.log_end = block.clone().try_get_i64().ok()?,
                REPLAY_TIME => progress.replay.at_ms = block.clone().try_get_i64().ok()?,
                _ => return None,
            }
        }
        progress.stored_numbers.extend(blocks.iter().map(|(key, _)| *key).filter(|key| *key >= RECENT_END));
        progress.forget_changes();
        Some(progress)
    }

    fn restore_bitmap(&mut self, key: i64, block: &[u8]) -> Option<()> {
        let (mut words, pairs) = block.split_at_checked(8 * WORDS)?;
        if key != key_of(key) || !pairs.len().is_multiple_of(PAIR_BYTES) {
            return None;
        }
        self.blocks.insert(key, std::array::from_fn(|_| words.get_u64()));
        for mut pair in pairs.as_chunks::<PAIR_BYTES>().0.iter().map(|pair| pair.as_slice()) {
            self.releases.insert(key + i64::from(pair.get_u16()), pair.get_u32());
        }
        Some(())
    }

    pub(crate) fn end(&self) -> i64 {
        self.end
    }

    pub(crate) fn is_unfinished(&self, offset: i64) -> bool {
        self.next_unfinished(offset) == offset
    }

    /// Returns the first unfinished offset that is at least `from`.
    pub(crate) fn next_unfinished(&self, from: i64) -> i64 {
        let mut words = self.words(from..self.end).filter(|(_, word)| *word != 0);
        words.next().map_or(self.end.max(from), |(first, word)| first + i64::from(word.trailing_zeros()))
    }

    pub(crate) fn count_unfinished(&self, offsets: Range<i64>) -> i64 {
        let marked: i64 = self.words(offsets.clone()).map(|(_, word)| i64::from(word.count_ones())).sum();
        marked + (offsets.end - offsets.start.max(self.end)).max(0)
    }

    /// Returns the words of the bitmap in a range, each with its first offset. Bits outside the range are cleared.
    fn words(&self, offsets: Range<i64>) -> impl Iterator<Item = (i64, u64)> {
        let blocks = self.blocks.range(key_of(offsets.start)..).take_while(move |(key, _)| **key < offsets.end);
        let words = blocks.flat_map(|(key, words)| (*key..).step_by(64).zip(words));
        words.map(move |(first, word)| (first, word & mask(first, &offsets)))
    }

    /// Moves `end` up to an offset. The messages in between stay unfinished.
    pub(crate) fn extend_to(&mut self, end: i64) {
        if end <= self.end {
            return;
        }
        let offsets = std::mem::replace(&mut self.end, end)..end;
        for key in (key_of(offsets.start)..end).step_by(BLOCK_OFFSETS as usize) {
            let words = self.blocks.entry(key).or_default();
            (key..).step_by(64).zip(words).for_each(|(first, word)| *word |= mask(first, &offsets));
            self.changed.insert(key);
        }
    }

    /// Marks messages as finished. The cost does not depend on the part of the range beyond `end`.
    pub(crate) fn finish(&mut self, offsets: Range<i64>) {
        if offsets.is_empty() {
            return;
        }
        self.extend_to(offsets.start);
        self.end = self.end.max(offsets.end);
        let mut from = key_of(offsets.start);
        while from < offsets.end
            && let Some((&key, words)) = self.blocks.range_mut(from..offsets.end).next()
        {
            (key..).step_by(64).zip(&mut *words).for_each(|(first, word)| *word &= !mask(first, &offsets));
            if *words == [0; WORDS] {
                self.blocks.remove(&key);
            }
            self.changed.insert(key);
            from = key + BLOCK_OFFSETS;
        }
        self.leases.remove(&offsets);
        for counts in [&mut self.releases, &mut self.returns] {
            while let Some((&offset, _)) = counts.range(offsets.clone()).next() {
                counts.remove(&offset);
            }
        }
    }

    /// Makes all messages from an offset on unfinished.
    pub(crate) fn rewind(&mut self, offset: i64) {
        if offset < self.end {
            self.finish(offset..self.end);
            self.end = offset;
        }
    }

    /// Forgets the offsets from `end` on, whose messages were lost. Returns true if any of them was finished or delivered.
    pub fn truncate(&mut self, end: i64) -> bool {
        let was_known = end < self.end;
        self.rewind(end);
        self.recent.truncate(end);
        self.replay.log_end = self.replay.log_end.min(end);
        was_known
    }

    /// Returns the number of a message's releases. A lease counts as one from its start.
    pub(crate) fn releases(&self, offset: i64) -> u32 {
        self.releases.get(&offset).copied().unwrap_or(0).saturating_add(self.leases.count(offset))
    }

    /// Counts a release of an unfinished message, and returns the total.
    pub(crate) fn count_release(&mut self, offset: i64) -> u32 {
        self.extend_to(offset + 1);
        self.changed.insert(key_of(offset));
        let releases = self.releases.entry(offset).or_default();
        *releases = releases.saturating_add(1);
        self.releases(offset)
    }

    pub(crate) fn returns(&self, offset: i64) -> u32 {
        self.returns.get(&offset).copied().unwrap_or(0)
    }

    pub(crate) fn count_return(&mut self, offset: i64) {
        let returns = self.returns.entry(offset).or_default();
        *returns = returns.saturating_add(1);
    }

    /// Forgets which blocks have changed.
    pub(crate) fn forget_changes(&mut self) {
        self.changed.clear();
        self.leases.table.forget_changes();
        self.recent.table.forget_changes();
    }

    /// Returns the state to store, with the blocks that have changed since the last call.
    pub(crate) fn snapshot(&mut self, horizon: i64) -> Snapshot {
        let mut blocks: Vec<_> =
            std::mem::take(&mut self.changed).into_iter().map(|key| (key, self.encode(key))).collect();
        blocks.extend(self.leases.table.take_blocks(LEASES));
        blocks.extend(self.recent.table.take_blocks(RECENT_IDS));
        let closed = self.closed.map_or(0, |id| id.0.cast_signed());
        for (key, number) in [
            (RECENT_END, self.recent.end),
            (LAST_DUE, self.last_due_ms),
            (CLOSED, closed),
            (REPLAY_END, self.replay.log_end),
            (REPLAY_TIME, self.replay.at_ms),
        ] {
            if number > 0 {
                self.stored_numbers.insert(key);
                blocks.push((key, Some(Bytes::copy_from_slice(&number.to_be_bytes()))));
            } else if self.stored_numbers.remove(&key) {
                blocks.push((key, None));
            }
        }
        let (start, end) = (self.next_unfinished(0), self.end);
        let finished = end - start - self.count_unfinished(start..end);
        Snapshot { start, end, horizon: horizon.max(end), finished, blocks }
    }

    fn encode(&self, key: i64) -> Option<Bytes> {
        let mut block = Vec::with_capacity(8 * WORDS);
        self.blocks.get(&key)?.iter().for_each(|word| block.put_u64(*word));
        for (offset, releases) in self.releases.range(key..key + BLOCK_OFFSETS) {
            block.put_u16((offset - key) as u16);
            block.put_u32(*releases);
        }
        Some(block.into())
    }
}

fn key_of(offset: i64) -> i64 {
    offset & !(BLOCK_OFFSETS - 1)
}

/// Returns the bits for `offsets` in the word that begins at offset `first`.
fn mask(first: i64, offsets: &Range<i64>) -> u64 {
    let below = |offset: i64| !u64::MAX.unbounded_shl(offset.saturating_sub(first).clamp(0, 64) as u32);
    below(offsets.end) & !below(offsets.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_blocks_restore_the_same_set_as_a_plain_model() {
        const OFFSETS: i64 = 2000;
        for seed in 0..20 {
            let mut random = fastrand::Rng::with_seed(seed);
            let (mut progress, mut stored) = (Progress::new(0), BTreeMap::new());
            let mut model: BTreeMap<i64, u32> = (0..OFFSETS).map(|offset| (offset, 0)).collect();
            for _ in 0..60 {
                let first = random.i64(0..OFFSETS);
                let range = first..(first + random.i64(0..2).pow(2) * random.i64(0..200) + 1).min(OFFSETS);
                match model.get_mut(&first).filter(|_| random.bool()) {
                    Some(releases) => *releases = progress.count_release(first).min(*releases + 1),
                    None => {
                        model.retain(|offset, _| !range.contains(offset));
                        progress.finish(range);
                    }
                }
                let snapshot = progress.snapshot(0);
                for (key, block) in snapshot.blocks {
                    stored.remove(&key);
                    stored.extend(block.map(|block| (key, block)));
                }
                let blocks: Vec<(i64, Bytes)> = stored.clone().into_iter().collect();
                let restored = Progress::restore(snapshot.end, &blocks).unwrap();
                let unfinished = (0..OFFSETS).filter(|offset| restored.is_unfinished(*offset));
                let unfinished: BTreeMap<i64, u32> = unfinished.map(|at| (at, restored.releases(at))).collect();
                assert_eq!(unfinished, model, "seed {seed}");
                assert_eq!(restored.count_unfinished(first..OFFSETS), model.range(first..).count() as i64);
                assert_eq!(snapshot.start, model.keys().next().copied().unwrap_or(OFFSETS));
            }
        }
    }

    #[test]
    fn one_held_message_takes_one_block_however_many_pass() {
        let mut progress = Progress::new(512);
        progress.count_release(513);
        progress.finish(512..513);
        progress.finish(514..1 << 40);
        let block = [&[0, 0, 0, 0, 0, 0, 0, 2][..], &[0; 56], &[0, 1, 0, 0, 0, 1]].concat();
        let Snapshot { start, finished, blocks, .. } = progress.snapshot(0);
        assert_eq!((start, finished, blocks), (513, (1 << 40) - 514, vec![(512, Some(block.into()))]));
    }
}
