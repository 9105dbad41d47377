//! Measures the free space on the disk. Records are rejected while there is too little (`crate::produce::disk_space`).
//! This is a separate task, because a checkpoint may take long, especially on a full disk. It also logs a disk that hangs.

use std::sync::Arc;
use std::time::Duration;

use crate::broker::Broker;

/// The interval at which the free space is measured.
const MEASURE_INTERVAL: Duration = Duration::from_millis(250);

/// Measures the free space until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut was_hung = false;
    loop {
        tokio::select! {
            biased;
            () = broker.stop.requested() => return,
            () = tokio::time::sleep(MEASURE_INTERVAL) => {}
        }
        let hung = broker.hung_disk();
        match (std::mem::replace(&mut was_hung, hung.is_some()), hung) {
            (false, Some(problem)) => tracing::error!("{}; {}", problem.what, problem.hint),
            (true, None) => tracing::info!("the disk responds again"),
            _ => {}
        }
        if let Some(available_bytes) = broker.disk_space.measure(&broker.journal) {
            broker.metrics.disk.note(available_bytes);
        }
    }
}
