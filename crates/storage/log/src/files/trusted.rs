//! The parts of an open segment that may be served without verifying their checksums.

use std::cmp::Reverse;
use std::ops::Range;

use model::Mutex;

/// The maximum number of ranges for a segment. The appends, each reader and each evicted page may add one.
const MAX_RANGES: usize = 64;

/// The ranges of a `.log` file that this process has written or verified, and that have been in the page cache since,
/// as far as it knows. No two ranges touch.
#[derive(Default)]
pub(crate) struct TrustedRanges(Mutex<Vec<Range<u64>>>);

impl TrustedRanges {
    pub(crate) fn add(&self, mut new: Range<u64>) {
        let mut ranges = self.0.lock();
        ranges.retain(|old| {
            let is_apart = old.end < new.start || new.end < old.start;
            if !is_apart {
                new = old.start.min(new.start)..old.end.max(new.end);
            }
            is_apart
        });
        ranges.push(new);
        keep_longest(&mut ranges);
    }

    pub(crate) fn remove(&self, gap: Range<u64>) {
        let mut ranges = self.0.lock();
        let parts = ranges.iter().flat_map(|old| [old.start..old.end.min(gap.start), old.start.max(gap.end)..old.end]);
        *ranges = parts.filter(|part| !part.is_empty()).collect();
        keep_longest(&mut ranges);
    }

    /// Returns the number of trusted bytes that follow `position`.
    pub(crate) fn bytes_from(&self, position: u64) -> u64 {
        self.0.lock().iter().find(|range| range.contains(&position)).map_or(0, |range| range.end - position)
    }

    /// Returns true if any byte from `position` on is trusted.
    pub(crate) fn has_any_from(&self, position: u64) -> bool {
        self.0.lock().iter().any(|range| range.end > position)
    }
}

fn keep_longest(ranges: &mut Vec<Range<u64>>) {
    if ranges.len() > MAX_RANGES {
        ranges.sort_unstable_by_key(|range| Reverse(range.end - range.start));
        ranges.truncate(MAX_RANGES);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_merged_or_split_and_the_shortest_is_forgotten_first() {
        let trusted = TrustedRanges::default();
        for range in [0..10, 20..30, 10..20, 40..41] {
            trusted.add(range);
        }
        assert_eq!([5, 30, 40].map(|position| trusted.bytes_from(position)), [25, 0, 1]);
        for start in 1..MAX_RANGES as u64 {
            trusted.add(start * 100..start * 100 + 2);
        }
        assert_eq!([5, 40, 100].map(|position| trusted.bytes_from(position)), [25, 0, 2]);
        trusted.remove(10..20);
        assert_eq!([5, 10, 20].map(|position| trusted.bytes_from(position)), [5, 0, 10]);
    }
}
