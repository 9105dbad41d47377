//! The work that waits for a group's state machine.

use std::time::Duration;

use model::Mutex;
use tokio::time::Instant;

/// The jobs that were given to the state machine's worker, and its progress.
#[derive(Debug, Default)]
pub(crate) struct Backlog(Mutex<Jobs>);

#[derive(Debug, Default)]
struct Jobs {
    unfinished: usize,
    /// The time since which the worker could have worked on the first unfinished job.
    first_since: Option<Instant>,
    /// The index after the last entry that has reached the state machine.
    reached: u64,
}

impl Backlog {
    /// Notes a new job.
    pub(super) fn add(&self) {
        let mut jobs = self.0.lock();
        jobs.unfinished += 1;
        jobs.first_since.get_or_insert_with(Instant::now);
    }

    /// Notes the end of a job. The entries below the index `reached` have reached the state machine.
    pub(super) fn finish(&self, reached: u64) {
        let mut jobs = self.0.lock();
        let unfinished = jobs.unfinished - 1;
        *jobs = Jobs { unfinished, first_since: (unfinished > 0).then(Instant::now), reached };
    }

    /// Returns the index after the last entry that has reached the state machine.
    pub(super) fn reached(&self) -> u64 {
        self.0.lock().reached
    }

    /// Returns how long the worker has had work without finishing any.
    pub(crate) fn stall(&self) -> Duration {
        self.0.lock().first_since.map_or(Duration::ZERO, |since| since.elapsed())
    }
}
