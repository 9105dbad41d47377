//! Writes the full write buffers of the logs to their segments. A committed batch is durable in the journal, so its
//! producer need not wait for this.

use std::sync::Arc;

use tokio::sync::Notify;

use crate::service::Maintenance;

/// Writes buffers until the broker stops. This blocks, so it needs its own thread.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let (work, buffers) = (Arc::new(Notify::new()), service.files.write_behind());
    let wake = work.clone();
    buffers.enable(move || wake.notify_one());
    loop {
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            () = work.notified() => while buffers.write_next() {},
        }
    }
}
