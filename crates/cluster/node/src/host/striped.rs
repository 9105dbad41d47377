//! Counters that many threads update concurrently. Each thread has its own copy, so that two cores never contend for
//! the same cache line.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::available_parallelism;

/// The maximum number of copies. Beyond that, several threads share one, which costs less than the memory of more
/// copies.
const MAX_COPIES: usize = 16;

static COPIES: LazyLock<usize> = LazyLock::new(|| available_parallelism().map_or(1, usize::from).min(MAX_COPIES));

static NEXT_THREAD: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The number of this thread, assigned when it first updates a counter. The threads that serve clients are among
    /// the first, so they get different copies.
    static THREAD: usize = NEXT_THREAD.fetch_add(1, Ordering::Relaxed);
}

/// One copy of `T` for each thread. `T` should fill whole cache lines.
#[derive(Debug)]
pub struct Striped<T>(Box<[T]>);

impl<T: Default> Default for Striped<T> {
    fn default() -> Self {
        Striped((0..*COPIES).map(|_| T::default()).collect())
    }
}

impl<T> Striped<T> {
    /// Returns the copy of the current thread.
    pub fn own(&self) -> &T {
        &self.0[THREAD.with(|thread| *thread) % self.0.len()]
    }

    /// Returns all copies. Their sum is the result.
    pub fn all(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }
}
