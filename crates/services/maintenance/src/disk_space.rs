//! Measures the free space on the disk. Records are rejected while there is too little (`shard::DiskSpace`).
//! This is a separate task, because a checkpoint may take long, especially on a full disk. It also logs a disk that is slow.

use std::sync::Arc;
use std::time::Duration;

use crate::forecast::DiskUsage;
use crate::service::Maintenance;

/// The interval at which the free space is measured.
const MEASURE_INTERVAL: Duration = Duration::from_millis(250);

/// Measures the free space until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let (mut seemed_slow, mut was_slow) = (false, false);
    while service.tick(MEASURE_INTERVAL).await {
        service.journal.probe();
        // A process that was frozen during a write has not yet had the time to finish it. So one sample is not enough.
        let sample = service.slow_disk();
        let is_repeated = std::mem::replace(&mut seemed_slow, sample.is_some());
        let slow = sample.filter(|_| is_repeated);
        match (std::mem::replace(&mut was_slow, slow.is_some()), slow) {
            (false, Some(problem)) => tracing::error!("{}; {}", problem.what, problem.hint),
            (true, None) => tracing::info!("the disk responds again"),
            _ => {}
        }
        if let Some(available_bytes) = service.disk_space.measure(&service.journal, &service.files) {
            service.counters.disk.note(available_bytes);
        }
    }
}

impl Maintenance {
    /// Returns the size and the free space of the disk, or `None` if they are unknown.
    pub fn disk_usage(&self) -> Option<DiskUsage> {
        let dir = self.config().data_dir();
        let available_bytes = self.env.disk.available_bytes(&dir).ok()?;
        let reserve_bytes = self.sizes.reserve_bytes;
        Some(DiskUsage {
            total_bytes: self.env.disk.total_bytes(&dir).ok().flatten(),
            available_bytes,
            reserve_bytes,
            full_in: self.counters.disk.full_in(available_bytes, reserve_bytes),
        })
    }
}
