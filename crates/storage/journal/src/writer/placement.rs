//! Decides on which thread the writer runs with `durability=fsync`.
//!
//! A dedicated thread lets the groups prepare the next write during a sync. But with a single client there is no next
//! write, and the two handovers take as long as a fast sync. So while requests come one at a time, the writer moves to the
//! thread that makes them. That thread also serves clients, so the writer stays only while syncs are quick.

use std::time::Duration;

/// The maximum size of a light write.
const MAX_LIGHT_BYTES: u64 = 32 << 10;

/// The maximum duration of a light write's sync.
const MAX_LIGHT_SYNC: Duration = Duration::from_millis(1);

/// The number of consecutive light writes after which the writer moves to the callers' thread.
const LIGHT_WRITES_TO_MOVE: u32 = 16;

/// The number of writes after which the writer returns in any case. Only the dedicated thread sees if requests arrive
/// during a sync.
const MAX_WRITES_AWAY: u32 = 512;

/// The recent history of the writes.
#[derive(Default)]
pub(super) struct Placement {
    light_writes: u32,
}

impl Placement {
    /// Records a synced write. `is_alone` is true if it had one entry, and no other entry is waiting.
    pub(super) fn synced(&mut self, bytes: u64, duration: Duration, is_alone: bool) {
        let is_light = is_alone && bytes <= MAX_LIGHT_BYTES && duration <= MAX_LIGHT_SYNC;
        self.light_writes =
            if is_light { (self.light_writes + 1) % (LIGHT_WRITES_TO_MOVE + MAX_WRITES_AWAY) } else { 0 };
    }

    /// Returns true if the callers' thread should make the next write, which has `queued_bytes` of entries.
    pub(super) fn is_with_callers(&mut self, queued_bytes: u64) -> bool {
        if queued_bytes > MAX_LIGHT_BYTES {
            self.light_writes = 0;
        }
        self.light_writes >= LIGHT_WRITES_TO_MOVE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUICK: Duration = Duration::from_micros(200);

    fn after_light_writes(count: u32) -> Placement {
        let mut placement = Placement::default();
        (0..count).for_each(|_| placement.synced(1000, QUICK, true));
        placement
    }

    #[test]
    fn the_writer_moves_after_some_light_writes_and_returns_regularly() {
        let is_with_callers = |count| after_light_writes(count).is_with_callers(1000);
        assert_eq!([15, 16, 527, 528, 544].map(is_with_callers), [false, true, true, false, true]);
    }

    #[test]
    fn one_large_or_slow_or_shared_write_brings_the_writer_back() {
        for (bytes, duration, is_alone) in [(1 << 20, QUICK, true), (1000, 10 * QUICK, true), (1000, QUICK, false)] {
            let mut placement = after_light_writes(100);
            placement.synced(bytes, duration, is_alone);
            assert!(!placement.is_with_callers(1000));
        }
        assert!(!after_light_writes(100).is_with_callers(1 << 20), "even before the write");
    }
}
