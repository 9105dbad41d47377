//! Times the writes and syncs, so that a disk that hangs can be reported.

use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// Times one blocking call at a time. Other threads can read it during the call.
#[derive(Default)]
pub(crate) struct Stopwatch(Mutex<Option<Instant>>);

impl Stopwatch {
    /// Makes the call, and returns its result and duration.
    pub(super) fn time<T>(&self, call: impl FnOnce() -> T) -> (T, Duration) {
        let begun = Instant::now();
        *self.0.lock() = Some(begun);
        let result = call();
        *self.0.lock() = None;
        (result, begun.elapsed())
    }

    /// Returns the age of the call in progress, or zero.
    pub(crate) fn elapsed(&self) -> Duration {
        self.0.lock().map_or(Duration::ZERO, |begun| begun.elapsed())
    }
}
