//! Starts the kernel's write-back of new data early, before the data is synced.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use disk::{Disk, File, Open, pace_write_back, write_back_steps};
use model::Mutex;

/// The maximum number of steps of 1 MiB that [`WriteBack`] has in the disk's queue. Each sync waits behind them.
const MAX_IN_FLIGHT: usize = 4;

/// The maximum number of steps that wait in [`WriteBack`]. Further ones are left to the next checkpoint.
const MAX_WAITING: usize = 1024;

/// The write-back of all logs on a dedicated thread, for a broker whose appends don't wait for the disk. It keeps the
/// disk's queue short, and tells how far the disk is behind. Until it is [enabled](Self::enable), the thread that appends
/// starts the write-back itself.
#[derive(Default)]
pub struct WriteBack {
    waiting: Mutex<VecDeque<(Target, Range<u64>)>>,
    backlog_bytes: AtomicU64,
    wake: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

/// The file that a step belongs to.
pub(crate) struct Target {
    pub(crate) path: PathBuf,
    /// `sync_failed` of the [log](crate::log_state::SharedLog).
    pub(crate) sync_failed: Arc<Mutex<bool>>,
}

impl WriteBack {
    /// Queues all later write-back. `wake` is called when there is work for [`run`](Self::run).
    pub fn enable(&self, wake: impl Fn() + Send + Sync + 'static) {
        self.wake.get_or_init(|| Box::new(wake));
    }

    /// Returns the bytes that wait or are being written.
    pub fn backlog_bytes(&self) -> u64 {
        self.backlog_bytes.load(Ordering::Relaxed)
    }

    /// Reports new data in a file, between the positions `before` and `after`.
    pub(crate) fn wrote(&self, file: &dyn File, target: impl FnOnce() -> Target, before: u64, after: u64) {
        let Some(wake) = self.wake.get() else { return pace_write_back(file, before, after) };
        let Some(steps) = write_back_steps(before, after) else { return };
        let mut waiting = self.waiting.lock();
        if waiting.len() < MAX_WAITING {
            self.backlog_bytes.fetch_add(steps.end - steps.start, Ordering::Relaxed);
            waiting.push_back((target(), steps));
        }
        drop(waiting);
        wake();
    }

    /// Writes the backlog to the disk, and calls `progressed` whenever it has shrunk. Blocks until it is empty.
    pub fn run(&self, disk: &dyn Disk, progressed: impl Fn()) {
        let mut in_flight = VecDeque::with_capacity(MAX_IN_FLIGHT);
        loop {
            while in_flight.len() < MAX_IN_FLIGHT {
                let Some((target, range)) = self.waiting.lock().pop_front() else { break };
                // The wait would take a write error away from the handle that a checkpoint syncs, so it needs another
                // handle. The file may be gone by now.
                let file = disk.open(&target.path, Open::Read).ok();
                if let Some(file) = &file {
                    file.start_write_back(range.start, range.end - range.start);
                }
                in_flight.push_back((file, target, range));
            }
            let Some((file, target, range)) = in_flight.pop_front() else { return };
            if let Some(Err(error)) = file.map(|file| file.wait_for_write_back(range.start, range.end - range.start)) {
                tracing::error!(file = %target.path.display(), %error, "a segment was not written to the disk");
                *target.sync_failed.lock() = true;
            }
            self.backlog_bytes.fetch_sub(range.end - range.start, Ordering::Relaxed);
            progressed();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::path::Path;

    use disk::SimDisk;

    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn the_backlog_counts_whole_steps_and_drains_even_if_a_file_is_gone() {
        let (disk, write_back) = (SimDisk::new(1), WriteBack::default());
        let file = disk.open(Path::new("segment"), Open::Create).unwrap();
        let target = |path: &str| Target { path: path.into(), sync_failed: Arc::default() };
        let wrote = |path, before, after| write_back.wrote(&*file, || target(path), before, after);
        wrote("segment", 0, MIB);
        assert_eq!(write_back.backlog_bytes(), 0, "it is not enabled");
        write_back.enable(|| {});
        wrote("segment", MIB, 2 * MIB - 1);
        wrote("segment", 2 * MIB - 1, 3 * MIB + 1);
        wrote("removed", 0, MIB);
        assert_eq!(write_back.backlog_bytes(), 3 * MIB);
        let seen = RefCell::new(Vec::new());
        write_back.run(&disk, || seen.borrow_mut().push(write_back.backlog_bytes()));
        assert_eq!(seen.into_inner(), [MIB, 0]);
    }
}
