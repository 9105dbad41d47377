//! The syncs that another thread runs: those that [overlap](super::overlap) with writes, and those of `durability=relaxed`,
//! where the writer's thread may also serve clients.
//!
//! A file whose entries are all purged is *dead*, and needs no sync. If it is overwritten soon enough, its bytes never
//! reach the disk. But after a power cut it may have holes, and recovery would stop at the first one. So a sync that skips
//! dead files takes three steps, in this order:
//!
//! 1. It syncs the files that are still needed. They repeat all votes, and contain the purges.
//! 2. It renames the *newest* dead file to an unused lower generation, and syncs the directory. This is the commit point,
//!    since recovery starts after the last gap in the generations. With the oldest dead file gone instead, recovery would
//!    start in a file with holes, and could miss a vote. If this step fails, the dead files are synced after all.
//! 3. Only then does the writer advance its synced position, and recycle the dead files. An earlier advance would let
//!    recovery report a hole as corruption.

use std::io;
use std::sync::Arc;

use disk::File;
use tokio::time::Instant;

use super::Writer;
use crate::files::Dir;
use crate::format::Position;

/// The number of unsynced bytes that triggers a sync, once [`Options::sync_interval`](crate::Options::sync_interval) has
/// passed.
const UNSYNCED_BYTES: u64 = 16 << 20;

/// The work of one sync.
pub(super) struct SyncJob {
    /// The files with unsynced writes that are still needed.
    pub(super) files: Vec<Arc<dyn File>>,
    /// The dead files with unsynced writes.
    pub(super) dead: Vec<Arc<dyn File>>,
    pub(super) outcome: Synced,
}

/// A gap in the generations, before the oldest needed file.
#[derive(Clone, Copy)]
pub(crate) struct Gap {
    /// The generation of the newest dead file.
    pub(super) generation: u32,
    /// An unused lower generation to rename the file to, where it waits to be recycled.
    pub(super) renamed_to: u32,
}

/// The result of a [`SyncJob`].
pub(crate) struct Synced {
    /// The end of the journal when the sync began.
    pub(super) end: Position,
    /// The generation of the oldest needed file, if there are dead files before it.
    pub(super) needed_from: Option<u32>,
    /// The gap that saves the sync of the dead files.
    pub(super) gap: Option<Gap>,
}

impl SyncJob {
    fn run(mut self, dir: &Dir) -> io::Result<Synced> {
        self.files.iter().try_for_each(|file| file.sync_data())?;
        // A rename can fail on a full disk, and the sync of a directory needs a free file descriptor.
        self.outcome.gap.take_if(|gap| dir.rename(gap.generation, gap.renamed_to).is_err());
        if self.outcome.gap.is_none() || dir.sync().is_err() {
            self.dead.iter().try_for_each(|file| file.sync_data())?;
        }
        Ok(self.outcome)
    }
}

impl Writer {
    /// Returns the time at which the next sync of `durability=relaxed` is due, or `None` if a sync is running or few bytes are unsynced.
    pub(super) fn sync_due_at(&self) -> Option<Instant> {
        let is_large = self.previous.0 - self.synced.0 >= UNSYNCED_BYTES;
        let is_wanted = !self.shared.options.sync && !self.is_syncing && is_large;
        is_wanted.then(|| self.last_sync + self.shared.options.sync_interval)
    }

    /// Starts a sync of all writes that are still needed, unless an earlier sync is running.
    pub(super) fn start_sync(&mut self) {
        if self.is_syncing {
            return;
        }
        (self.is_syncing, self.last_sync) = (true, Instant::now());
        self.overlap.syncing = std::mem::take(&mut self.overlap.ahead);
        let (job, shared) = (self.space.plan_sync(self.synced, self.previous), self.shared.clone());
        self.shared.executor.blocking(Box::new(move || {
            let begun = Instant::now();
            let result = job.run(&shared.dir);
            shared.counters.count_sync(begun.elapsed());
            shared.queue.synced(result);
        }));
    }

    /// Advances the synced position, answers the requests that have waited for it, and releases the dead files.
    pub(super) fn finish_sync(&mut self, Synced { end, needed_from, gap }: Synced) {
        (self.is_syncing, self.synced) = (false, end);
        let synced = std::mem::take(&mut self.overlap.syncing);
        if !synced.is_empty() {
            self.publish(synced, end);
        }
        if let Some(needed_from) = needed_from {
            self.space.release(needed_from, gap);
        }
        self.release_files(); // there may have been more purges since
    }

    /// Waits until all writes are synced.
    pub(super) async fn wait_until_synced(&mut self) -> io::Result<()> {
        while self.synced < self.previous {
            if let Some(error) = self.sync_error.take() {
                return Err(error);
            }
            self.start_sync();
            self.shared.queue.changed().await;
            self.take_queue_content();
        }
        Ok(())
    }
}
