//! Fences: the corrupt ranges (holes) of a log that must not be served to readers.

use std::sync::MutexGuard;
use std::sync::atomic::{AtomicBool, Ordering};

use model::Mutex;

use crate::segments::name::Name;

/// The start of a hole in a segment: a position where a valid batch should start, but does not.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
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
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Hole {
    pub(crate) start: CorruptRange,
    /// The position and the offset at which the hole ends.
    pub(crate) end: (u64, i64),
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

    /// Replaces the holes of a segment, which are ordered by position.
    pub(crate) fn set(&self, name: Name, found: Vec<Hole>) {
        let mut holes = self.holes.lock();
        holes.retain(|hole| hole.start.name != name);
        holes.extend(found);
        self.any.store(!holes.is_empty(), Ordering::Release);
    }

    pub(super) fn holes(&self) -> MutexGuard<'_, Vec<Hole>> {
        self.holes.lock()
    }
}
