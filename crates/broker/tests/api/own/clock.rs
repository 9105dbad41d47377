//! A wall clock for tests that wait for a time of day, such as that of a delayed record.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use broker::Running;
use disk::SimDisk;
use model::{Clock, SystemClock};
use tokio::time::Instant;

use crate::own::{LISTENERS, SETTINGS, in_process};

/// A wall clock that follows the simulated timers, with an error.
pub(crate) struct SimulatedClock {
    started: (i64, Instant),
    pub(crate) error_ms: AtomicI64,
}

impl SimulatedClock {
    pub(crate) fn new(error_ms: i64) -> Arc<Self> {
        Arc::new(SimulatedClock { started: (SystemClock.now_ms(), Instant::now()), error_ms: error_ms.into() })
    }
}

impl Clock for SimulatedClock {
    fn now_ms(&self) -> i64 {
        self.started.0 + self.started.1.elapsed().as_millis() as i64 + self.error_ms.load(Ordering::Relaxed)
    }
}

/// Starts a broker with another clock.
pub(crate) async fn start_by(clock: Arc<dyn Clock>, disk: &SimDisk, settings: &[&str]) -> Running {
    in_process::start_in(in_process::env(Arc::new(disk.clone()), clock), settings).await
}

/// Starts a broker whose wall clock follows the simulated timers.
pub(crate) async fn start_with_simulated_clock() -> Running {
    start_by(SimulatedClock::new(0), &SimDisk::new(0), &[SETTINGS, LISTENERS].concat()).await
}
