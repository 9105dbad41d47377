//! The writer: merges the waiting requests into one write and one fsync, then acknowledges them (group commit).
//!
//! Requests are written and acknowledged in order. Only purges, which drop a group's old entries, may overtake
//! others when the journal is full. With
//! `durability=fsync` no request is acknowledged before its write is synced.

mod background_sync;
mod batch;
pub(crate) mod latency;
mod overlap;
mod placement;
mod space;

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::Executor;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::format::file_header::FileHeader;
use crate::format::write::{WriteHeader, encode};
use crate::format::{PAGE_BYTES, Position};
use crate::group::Group;
use crate::queue::Request;
use crate::recovery::Tail;
use crate::shared::SharedJournal;
use crate::stats::count;
pub(crate) use background_sync::Synced;
use batch::Batch;
use overlap::{Overlap, Written, entry_bytes};
use placement::Placement;
use space::{RETRY_DELAY, Space, is_full};

const PADDING: &[u8] = &[0; PAGE_BYTES as usize];

/// The single writer of a journal.
pub(crate) struct Writer {
    shared: Arc<SharedJournal>,
    /// Requests from the queue, in order.
    waiting: VecDeque<Request>,
    /// A batch that found no room on the disk, and the time of the next try.
    unwritten: Option<(Batch, Instant)>,
    space: Space,
    placement: Placement,
    overlap: Overlap,
    /// The end of the last write.
    previous: Position,
    /// The position up to which the journal is synced.
    synced: Position,
    /// True while another thread syncs the journal.
    is_syncing: bool,
    /// The time at which the last background sync began.
    last_sync: Instant,
    /// The error of a background sync. It stops the journal.
    sync_error: Option<io::Error>,
    /// True if a switch to a new file was requested, and has not happened yet.
    is_roll_requested: bool,
    /// True if a write was requested to measure its time, and has not happened yet.
    is_probe_requested: bool,
    /// The number of times that the journal was opened. It is stored in the header of every write.
    opening: u32,
    /// True if there was a write since the journal was opened.
    wrote: bool,
    /// The groups whose state the first write must repeat ([`Tail::restored`]). No file is recycled before that.
    restored: Vec<Arc<Group>>,
    /// A reusable buffer for the parts of a write that are not payloads.
    control: Vec<u8>,
    shutdown: Option<oneshot::Sender<()>>,
}

/// The result of one attempt to write.
enum Progress {
    Wrote,
    /// There is nothing to write.
    Idle,
    /// There are requests, but they wait for room or for a sync.
    Stalled,
    Failed,
}

impl Writer {
    pub(crate) fn new(shared: Arc<SharedJournal>, mut tail: Tail) -> Self {
        let mut writer = Writer {
            waiting: VecDeque::new(),
            unwritten: None,
            placement: Placement::default(),
            overlap: Overlap::default(),
            previous: tail.end,
            synced: tail.end,
            is_syncing: false,
            last_sync: Instant::now(),
            sync_error: None,
            is_roll_requested: false,
            is_probe_requested: false,
            opening: tail.opening,
            wrote: false,
            restored: std::mem::take(&mut tail.restored),
            control: Vec::new(),
            shutdown: None,
            space: Space::new(shared.clone(), tail),
            shared,
        };
        writer.release_files(); // recovery may have read files that no group needs any more
        writer
    }

    /// Runs until the journal is shut down, has no more handles, or fails.
    pub(crate) async fn run(mut self) {
        while let Some(callers) = self.work(false).await {
            let (returns, returned) = oneshot::channel();
            let visit = async move {
                if self.work(true).await.is_some() {
                    returns.send(self).ok(); // received below, unless the process ends
                }
            };
            callers.worker("journal", Box::pin(visit));
            let Ok(writer) = returned.await else { return };
            self = writer;
        }
    }

    /// Writes until the journal ends, or until the writer should change threads. In that case returns the executor of the
    /// callers' thread.
    async fn work(&mut self, is_with_callers: bool) -> Option<Arc<dyn Executor>> {
        loop {
            if let Some(callers) = self.shared.callers.get()
                && self.placement.is_with_callers(self.shared.queue.bytes()) != is_with_callers
            {
                return Some(callers.clone());
            }
            self.take_queue_content();
            if self.sync_due_at().is_some_and(|at| at <= Instant::now()) {
                self.start_sync();
            }
            self.space.prepare_next();
            let progress = self.write_next().await;
            if self.is_between_syncs() {
                self.start_sync();
            }
            match progress {
                Progress::Wrote if is_with_callers && self.waiting.is_empty() => {}
                // Let other tasks of this thread run, so that they queue more requests to merge.
                Progress::Wrote => tokio::task::yield_now().await,
                Progress::Failed => break,
                Progress::Idle | Progress::Stalled if !self.overlap.is_empty() => self.wait().await,
                // The next file will have room, so even a shutdown waits for it.
                Progress::Stalled if self.space.is_preparing() => self.wait().await,
                Progress::Idle | Progress::Stalled if self.shutdown.is_some() => {
                    self.stop_cleanly().await;
                    break;
                }
                Progress::Idle | Progress::Stalled if self.shared.queue.abandoned() => break,
                Progress::Idle | Progress::Stalled => self.wait().await,
            }
        }
        self.shared.queue.stop_preparing();
        self.reject("the journal has ended");
        if let Some(ended) = self.shutdown.take() {
            ended.send(()).unwrap_or_default(); // the receiver may be gone
        }
        None
    }

    fn take_queue_content(&mut self) {
        let taken = self.shared.queue.take(&mut self.waiting);
        self.shutdown = self.shutdown.take().or(taken.shutdown);
        self.is_roll_requested |= taken.renews;
        self.is_probe_requested |= taken.probes;
        if let Some(prepared) = taken.prepared {
            self.space.set_next(prepared);
        }
        match taken.synced {
            Some(Ok(synced)) => self.finish_sync(synced),
            Some(Err(error)) => self.sync_error = Some(error),
            None => {}
        }
        self.sync_error = self.sync_error.take().or(taken.abort);
    }

    /// Waits until there is something new in the queue, or until it is time to sync or to try a full disk again.
    async fn wait(&mut self) {
        let timers = [self.unwritten.as_ref().map(|(_, at)| *at), self.space.retry_at(), self.sync_due_at()];
        self.shared.queue.wake_from(self.min_queued_bytes());
        let changed = self.shared.queue.changed();
        match timers.into_iter().flatten().min() {
            None => changed.await,
            Some(at) => tokio::select! {
                biased;
                () = changed => {}
                () = tokio::time::sleep_until(at) => {}
            },
        }
    }

    /// Writes once, or makes room for the next write.
    async fn write_next(&mut self) -> Progress {
        if let Some(error) = self.sync_error.take() {
            return self.fail(Batch::default(), &error);
        }
        if let Some((batch, retry_at)) = self.unwritten.take() {
            if Instant::now() < retry_at {
                self.unwritten = Some((batch, retry_at));
                return Progress::Stalled;
            }
            return self.write(batch).await;
        }
        if self.must_wait_for_sync() {
            return Progress::Stalled;
        }
        if self.is_roll_requested && self.space.renew_next() {
            self.is_roll_requested = false;
            self.space.switch();
            return self.write(self.new_batch()).await; // the state of the groups
        }
        let is_probe_requested = std::mem::take(&mut self.is_probe_requested);
        if !self.waiting.iter().any(Request::needs_write) {
            return if is_probe_requested || self.is_between_syncs() { self.probe().await } else { Progress::Idle };
        }
        let mut batch = self.new_batch();
        let first = self.waiting.front().map_or(0, |request| batch.bytes_with(request));
        batch.add_requests(&mut self.waiting, self.space.room(first));
        if batch.is_empty() {
            if self.space.next_is_ready() {
                self.space.switch();
                return Progress::Wrote;
            }
            batch.add_purges(&mut self.waiting, self.space.room_with_reserve());
            if batch.is_empty() {
                count(&self.shared.counters.stalls, 1);
                return Progress::Stalled;
            }
        }
        self.write(batch).await
    }

    /// Writes a batch without requests, if the file has room for it.
    async fn probe(&mut self) -> Progress {
        let batch = self.new_batch();
        if batch.padded_bytes() > self.space.room(0) {
            self.shared.queue.written(0, self.has_unanswered());
            return Progress::Idle;
        }
        self.write(batch).await
    }

    fn new_batch(&self) -> Batch {
        let mut batch = Batch::default();
        if self.space.at_start() {
            batch.add_group_states(self.shared.groups.lock().values());
        } else {
            batch.add_group_states(self.restored.iter());
        }
        batch
    }

    async fn write(&mut self, batch: Batch) -> Progress {
        let (position, result) = self.write_out(&batch);
        match result {
            Ok(()) => {}
            Err(error) if is_full(&error) => {
                // Nothing is lost: the batch is written again at the same position.
                self.shared.counters.out_of_space.store(true, Ordering::Relaxed);
                self.unwritten = Some((batch, Instant::now() + RETRY_DELAY));
                return Progress::Stalled;
            }
            Err(error) => return self.fail(batch, &error),
        }
        self.wrote = true;
        self.restored.clear();
        self.previous = self.space.advance(position, batch.padded_bytes());
        if self.should_overlap(&batch) {
            self.overlap.ahead.push((batch, position));
            return Progress::Wrote;
        }
        let synced = match (self.shared.options.sync, batch.must_sync) {
            (true, _) => self.sync(&batch),
            (false, true) => self.wait_until_synced().await,
            (false, false) => Ok(()),
        };
        if let Err(error) = synced {
            return self.fail(batch, &error);
        }
        self.publish([(batch, position)], self.previous);
        self.release_files();
        Progress::Wrote
    }

    /// Writes the batch with one call, without copying payloads.
    fn write_out(&mut self, batch: &Batch) -> (Position, io::Result<()>) {
        let position = self.space.position();
        let head = WriteHeader {
            position,
            previous: self.previous,
            synced: self.synced,
            oldest_generation: self.space.oldest_generation(),
            opening: self.opening,
            clean_stop: batch.clean_stop,
        };
        encode(&mut self.control, &head, &batch.records, &self.shared.identity);
        let file = self.space.current();
        let header =
            self.space.at_start().then(|| FileHeader::new(self.shared.identity, file.generation, file.len).encode());
        let payload_bytes: usize = batch.payloads.iter().map(|payload| payload.len()).sum();
        let padding = batch.padded_bytes() as usize - self.control.len() - payload_bytes;
        let mut parts = Vec::with_capacity(batch.payloads.len() + 3);
        parts.extend(header.as_ref().map(|page| IoSlice::new(page)));
        parts.push(IoSlice::new(&self.control));
        parts.extend(batch.payloads.iter().map(|payload| IoSlice::new(payload)));
        parts.push(IoSlice::new(&PADDING[..padding]));
        let offset = if header.is_some() { 0 } else { position.offset() };
        (position, file.file.write_all_at(&parts, offset))
    }

    /// Syncs the last write on this thread. All earlier ones must be synced.
    fn sync(&mut self, last: &Batch) -> io::Result<()> {
        let begun = Instant::now();
        self.space.current().file.sync_data()?;
        let duration = begun.elapsed();
        self.shared.counters.count_sync(duration);
        let is_alone = last.payloads.len() == 1 && self.shared.queue.bytes() == last.entry_bytes;
        self.placement.synced(last.entry_bytes, duration, is_alone);
        self.synced = self.previous;
        Ok(())
    }

    /// Applies the changes of written batches to the state of their groups, and answers their requests. They end at `end`.
    fn publish(&self, writes: impl AsRef<[Written]> + IntoIterator<Item = Written>, end: Position) {
        let shared = &self.shared;
        shared.counters.end.store(end.0, Ordering::Release);
        for (batch, position) in writes.as_ref() {
            for (group, change, step) in &batch.changes {
                group.apply_written(change, *position, *step, shared.cache_bytes());
            }
            shared.counters.count_write(batch.padded_bytes());
            count(&shared.counters.requests, batch.dones.len() as u64);
        }
        let bytes = entry_bytes(writes.as_ref());
        shared.queue.subtract_bytes(bytes);
        shared.queue.written(bytes, self.has_unanswered());
        // A successful write clears `out_of_space`, unless the next file is still not ready.
        shared.counters.out_of_space.fetch_and(!self.space.next_is_ready(), Ordering::Relaxed);
        writes.into_iter().for_each(|(batch, _)| batch.finish(|| Ok(())));
    }

    /// Returns true if requests that were taken from the queue still wait for the disk.
    fn has_unanswered(&self) -> bool {
        !self.overlap.is_empty() || self.unwritten.is_some() || self.waiting.iter().any(Request::needs_write)
    }

    /// Releases the files without needed entries, so that they are recycled. If the purges that freed them are not synced
    /// yet, the next sync releases them when it ends.
    fn release_files(&mut self) {
        match self.space.count_live().filter(|_| self.restored.is_empty()) {
            Some(needed_from) if self.synced == self.previous && !self.is_syncing => {
                self.space.release(needed_from, None);
            }
            Some(_) if !self.shared.options.sync => self.start_sync(),
            Some(_) | None => {}
        }
    }

    /// Ends the journal with a write that has the `clean_stop` flag. This last write also carries the waiting committed
    /// ids, and its header records how far the journal was synced.
    async fn stop_cleanly(&mut self) {
        let only_committed_ids = !self.waiting.iter().any(Request::needs_write);
        if only_committed_ids && self.unwritten.is_none() && (self.wrote || !self.waiting.is_empty()) {
            self.write_stop_mark().await;
        }
        self.shared.queue.stop_preparing();
        // After a failure the results of the jobs have been discarded, so the wait would never end.
        if !self.shared.queue.failed() {
            self.wait_for_jobs().await;
        }
    }

    async fn write_stop_mark(&mut self) {
        if self.space.room_with_reserve() < PAGE_BYTES {
            self.wait_for_jobs().await;
            if !self.space.next_is_ready() {
                return;
            }
            self.space.switch();
        }
        let mut batch = self.new_batch();
        batch.clean_stop = true;
        batch.must_sync = true;
        batch.add_requests(&mut self.waiting, self.space.room_with_reserve());
        self.write(batch).await; // if this fails, the next start does not find the mark, and recovers as after a crash
    }

    /// Waits for the jobs on other threads that rename files.
    async fn wait_for_jobs(&mut self) {
        while self.space.is_preparing() || (self.is_syncing && self.sync_error.is_none()) {
            self.shared.queue.changed().await;
            self.take_queue_content();
        }
    }

    /// Ends the journal after a failed write or sync. The batch may or may not be on the disk, and no later sync could
    /// tell.
    fn fail(&mut self, batch: Batch, error: &io::Error) -> Progress {
        let file = self.space.current_path();
        tracing::error!(file = %file.display(), %error, "the journal failed, and accepts no more writes");
        let reason = format!("the journal failed, restart the broker: {}: {error}", file.display());
        self.shared.queue.set_failed();
        self.unwritten = Some((batch, Instant::now())); // `reject` answers its requests
        self.reject(&reason);
        Progress::Failed
    }

    /// Closes the queue, and answers all waiting requests with an error.
    fn reject(&mut self, reason: &str) {
        let taken = self.shared.queue.close(reason.to_owned(), &mut self.waiting);
        self.shutdown = self.shutdown.take().or(taken.shutdown);
        let Overlap { syncing, ahead } = std::mem::take(&mut self.overlap);
        let written = syncing.into_iter().chain(ahead).map(|(batch, _)| batch);
        for batch in written.chain(self.unwritten.take().map(|(batch, _)| batch)) {
            batch.finish(|| Err(io::Error::other(reason.to_owned())));
        }
        for done in self.waiting.drain(..).filter_map(|request| request.done) {
            done(Err(io::Error::other(reason.to_owned())));
        }
    }
}
