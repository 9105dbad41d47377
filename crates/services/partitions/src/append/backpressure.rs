//! Delays produce requests while the disk is slower than the producers.
//!
//! With `durability=relaxed` nothing else makes them wait for the disk. Unwritten segments would pile up in memory, the
//! next checkpoint would take seconds, and the journal would meanwhile grow until requests are rejected.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::service::Partitions;

/// The bytes of segments that may wait for the disk. A checkpoint must wait for them all.
const MAX_BACKLOG_BYTES: u64 = 64 << 20;

/// The maximum delay of a request. If the disk hangs, requests go on to fill the journal, and then get an error.
const MAX_DELAY: Duration = Duration::from_secs(2);

/// Waits until the disk has caught up, and returns the time that this has taken.
pub async fn wait_for_disk(service: &Partitions) -> Duration {
    if !is_disk_behind(service) {
        return Duration::ZERO;
    }
    let begun = Instant::now();
    service.journal_limit.wait_while(MAX_DELAY, || is_disk_behind(service)).await;
    begun.elapsed()
}

fn is_disk_behind(service: &Partitions) -> bool {
    service.files.write_back().backlog_bytes() > MAX_BACKLOG_BYTES || service.journal_limit.awaits_checkpoint()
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
            let progressed = || shared.journal_limit.note_progress();
            shared.files.write_back().run(&*shared.env.disk, progressed);
        };
        service.env.blocking(write).await;
    }
}
