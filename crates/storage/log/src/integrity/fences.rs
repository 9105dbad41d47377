//! Fences: the corrupt ranges (holes) of a log that must not be served to readers.

use std::ops::Range;
use std::sync::MutexGuard;
use std::sync::atomic::{AtomicBool, Ordering};

use model::Mutex;
use serde::{Deserialize, Serialize};

use crate::segments::name::Name;

/// The start of a hole in a segment: a position where a valid batch should start, but does not.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CorruptRange {
    pub(crate) name: Name,
    /// The position in the segment's file.
    pub position: u64,
    /// The first offset that may be lost.
    pub from: i64,
    /// False if a header in the segment is wrong, but it is unknown which one.
    pub(crate) is_located: bool,
}

/// A hole in a segment, from its start to the next good batch or the segment's end.
///
/// Brokers send this to each other, also between versions. So no field in it may be renamed or change its meaning.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Hole {
    /// The start.
    pub start: CorruptRange,
    /// The position and the offset at which the hole ends.
    pub(crate) end: (u64, i64),
}

impl Hole {
    /// Returns the offsets that can't be read. They may be below the log start.
    pub fn offsets(&self) -> Range<i64> {
        self.start.from..self.end.1
    }

    /// Returns true if both holes are in the same segment.
    pub fn shares_segment_with(&self, other: &Hole) -> bool {
        self.start.name == other.start.name
    }
}

/// The holes that could not be repaired. Reads of them return an error, even if their bytes in the page cache are
/// trusted.
#[derive(Default)]
pub(crate) struct Fences {
    /// True if there is any hole. While it is false, readers skip the lock.
    pub(super) any: AtomicBool,
    pub(super) holes: Mutex<Vec<Hole>>,
}

impl Fences {
    /// Returns the first hole in the segment that ends after `position`.
    pub(crate) fn after(&self, name: Name, position: u64) -> Option<Hole> {
        if !self.any.load(Ordering::Acquire) {
            return None;
        }
        let holes = self.holes.lock();
        holes.iter().find(|hole| hole.start.name == name && hole.end.0 > position).cloned()
    }

    /// Returns the position after the last hole of a segment that ends at or before `offset`, or 0. A search for this
    /// offset must not begin earlier, since it could not pass a corrupt header.
    pub(crate) fn end_before(&self, name: Name, offset: i64) -> u64 {
        if !self.any.load(Ordering::Acquire) {
            return 0;
        }
        let holes = self.holes.lock();
        holes.iter().rfind(|hole| hole.start.name == name && hole.end.1 <= offset).map_or(0, |hole| hole.end.0)
    }

    /// Replaces the holes of a segment, which are ordered by position.
    pub(crate) fn set(&self, name: Name, found: Vec<Hole>) {
        let mut holes = self.holes.lock();
        holes.retain(|hole| hole.start.name != name);
        holes.extend(found);
        self.any.store(!holes.is_empty(), Ordering::Release);
    }

    /// Adds another replica's holes to the local segment `name`. They come after the holes that it has.
    pub(crate) fn add(&self, name: Name, copied: Vec<Hole>) {
        for hole in copied {
            self.holes.lock().push(Hole { start: CorruptRange { name, ..hole.start }, ..hole });
            self.any.store(true, Ordering::Release);
        }
    }

    pub(super) fn holes(&self) -> MutexGuard<'_, Vec<Hole>> {
        self.holes.lock()
    }
}
