//! Writes the full write buffers of the logs to their segments. A committed batch is durable in the journal, so its
//! producer need not wait for this.

use std::sync::Arc;

use futures::FutureExt;
use tokio::sync::Notify;

use crate::service::Maintenance;

/// Starts the threads that write buffers until the broker stops.
pub(crate) fn start(service: &Arc<Maintenance>) {
    let work = Arc::new(Notify::new());
    let wake = work.clone();
    service.files.write_behind().enable(move || wake.notify_one());
    for number in 0..service.memory.stage_threads {
        service.env.executor.worker(&format!("segments-{number}"), run(service.clone(), work.clone()).boxed());
    }
}

async fn run(service: Arc<Maintenance>, work: Arc<Notify>) {
    loop {
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            () = work.notified() => while service.files.write_behind().write_next() {},
        }
    }
}
