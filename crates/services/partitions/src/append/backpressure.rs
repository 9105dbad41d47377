//! Delays produce requests while the disk is slower than the producers.
//!
//! With `durability=relaxed` nothing else makes them wait for the disk. Unwritten segments would pile up in memory, the
//! next checkpoint would take seconds, and the journal would meanwhile grow until requests are rejected.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use crate::service::Partitions;

/// The bytes of segments that may wait for the disk. A checkpoint must wait for them all.
const MAX_BACKLOG_BYTES: u64 = 64 << 20;

/// The maximum delay of a request. If the disk hangs, requests go on to fill the journal, and then get an error.
const MAX_DELAY: Duration = Duration::from_secs(2);

/// The state that delayed requests wait for.
#[derive(Default)]
pub struct Backpressure {
    /// The bytes of the journal that the last checkpoint could not free.
    held_bytes: AtomicU64,
    progress: Notify,
}

impl Backpressure {
    /// Records the bytes of the journal that checkpoints can't free, and lets delayed requests look at the journal again.
    pub fn set_held_bytes(&self, bytes: u64) {
        self.held_bytes.store(bytes, Ordering::Relaxed);
        self.progress.notify_waiters();
    }

    /// Returns the bytes that checkpoints can't free, which are at most the journal's `live_bytes`. A checkpoint ends just
    /// before its purge takes effect, and fast producers refill the journal soon after. So each request looks.
    pub fn held_bytes(&self, live_bytes: u64) -> u64 {
        let held_bytes = self.held_bytes.load(Ordering::Relaxed);
        if live_bytes < held_bytes {
            self.held_bytes.fetch_min(live_bytes, Ordering::Relaxed);
        }
        held_bytes.min(live_bytes)
    }
}

/// Waits until the disk has caught up, and returns the time that this has taken.
pub async fn wait_for_disk(service: &Partitions) -> Duration {
    if !is_disk_behind(service) {
        return Duration::ZERO;
    }
    let begun = Instant::now();
    let caught_up = async {
        loop {
            let progress = service.backpressure.progress.notified();
            if !is_disk_behind(service) {
                return;
            }
            progress.await;
        }
    };
    Box::pin(timeout(MAX_DELAY, caught_up)).await.unwrap_or_default(); // boxed, so that a request's future stays small
    begun.elapsed()
}

fn is_disk_behind(service: &Partitions) -> bool {
    let live_bytes = service.journal.live_bytes();
    let held_bytes = service.backpressure.held_bytes(live_bytes);
    service.files.write_back().backlog_bytes() > MAX_BACKLOG_BYTES
        || service.disk_space.awaits_checkpoint(live_bytes, held_bytes)
}

/// Writes segments back to the disk until the broker stops.
pub async fn write_back(service: Arc<Partitions>) {
    let work = Arc::new(Notify::new());
    let wake = work.clone();
    service.files.write_back().enable(move || wake.notify_one());
    loop {
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            () = work.notified() => {}
        }
        let shared = service.clone();
        let write = move || {
            let progressed = || shared.backpressure.progress.notify_waiters();
            shared.files.write_back().run(&*shared.env.disk, progressed);
        };
        service.env.blocking(write).await;
    }
}
