//! Bounds the journal's live entries, if checkpoints free them too slowly or not at all.
//!
//! | live entries | a leader | a follower |
//! |---|---|---|
//! | above 7/8 of the limit | delays produce requests | delays entries |
//! | above the limit | rejects them | |
//! | above 3/2 of the limit | | refuses entries |
//!
//! A follower has more room than a leader, because it must copy a snapshot after a refusal.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use journal::Journal;
use tokio::sync::Notify;
use tokio::time::timeout;

/// The time that a follower waits for a checkpoint before it counts as hung. It is well below the leader's timeout for a reply.
const MAX_CHECKPOINT_WAIT: Duration = Duration::from_secs(10);

/// The delay of a copy while the journal refuses entries. It refuses those after the copy too, so the next copy follows at once.
const COPY_DELAY: Duration = Duration::from_secs(10);

/// The limit of a broker's journal, and the progress of its checkpoints.
pub struct JournalLimit {
    journal: Journal,
    max_bytes: u64,
    /// The bytes of all [`Arriving`] entries.
    arriving_bytes: AtomicU64,
    checkpointed_bytes: AtomicU64,
    has_checkpointed: AtomicBool,
    is_checkpoint_hung: AtomicBool,
    /// The last result of [`Self::is_full`], so that each change is logged once.
    was_full: AtomicBool,
    progress: Notify,
}

/// Entries from a leader that are on their way to the journal. They count toward its size until this value is dropped.
pub struct Arriving<'a> {
    limit: &'a JournalLimit,
    bytes: u64,
}

impl Drop for Arriving<'_> {
    fn drop(&mut self) {
        let is_awaited = self.limit.awaits_checkpoint();
        self.limit.arriving_bytes.fetch_sub(self.bytes, Relaxed);
        if is_awaited {
            self.limit.note_progress();
        }
    }
}

impl JournalLimit {
    /// Creates the state for a journal that has had no checkpoint since it was opened.
    pub fn new(journal: Journal, max_bytes: u64) -> Self {
        let (arriving_bytes, checkpointed_bytes, has_checkpointed, is_checkpoint_hung, was_full, progress) =
            Default::default();
        JournalLimit {
            journal,
            max_bytes,
            arriving_bytes,
            checkpointed_bytes,
            has_checkpointed,
            is_checkpoint_hung,
            was_full,
            progress,
        }
    }

    /// Returns true if the journal is so large that produce requests are rejected.
    pub fn is_full(&self) -> bool {
        let live_bytes = self.journal.live_bytes();
        let is_full = live_bytes > self.max_bytes;
        if is_full != self.was_full.load(Relaxed) && is_full != self.was_full.swap(is_full, Relaxed) {
            if is_full {
                tracing::error!(
                    live_bytes,
                    "the journal is full; produce requests are rejected until a checkpoint frees it"
                )
            } else {
                tracing::info!("checkpoints have freed the journal")
            }
        }
        is_full
    }

    /// Checks that a leader may propose records.
    ///
    /// # Errors
    /// The reason, if the journal is full.
    pub fn admit(&self) -> Result<(), String> {
        let reason = || format!("no checkpoint has freed the {} MiB in the broker's journal", self.max_bytes >> 20);
        if self.is_full() { Err(reason()) } else { Ok(()) }
    }

    /// Returns true if the journal is so large that a leader's entries are refused too.
    pub fn is_exhausted(&self) -> bool {
        self.journal.live_bytes() / 3 > self.max_bytes / 2
    }

    /// Records the end of a checkpoint. `written_bytes` are those of the journal when the checkpoint began.
    pub fn checkpointed(&self, written_bytes: u64) {
        self.checkpointed_bytes.store(written_bytes, Relaxed);
        self.has_checkpointed.store(true, Relaxed);
        self.is_checkpoint_hung.store(false, Relaxed);
        self.note_progress();
    }

    /// Returns the bytes that the journal had written when the last finished checkpoint began.
    pub fn checkpointed_bytes(&self) -> u64 {
        self.checkpointed_bytes.load(Relaxed)
    }

    /// Returns the bytes of the journal that are older than the last checkpoint, which therefore could not free them.
    pub fn held_bytes(&self) -> u64 {
        let new_bytes = self.journal.written_bytes().saturating_sub(self.checkpointed_bytes());
        if self.has_checkpointed.load(Relaxed) { self.journal.live_bytes().saturating_sub(new_bytes) } else { 0 }
    }

    /// Returns true if the journal is nearly full, and a checkpoint is going to free a good part of it. If that hangs, or too many
    /// bytes are [held](Self::held_bytes), waiting would only postpone the error.
    pub fn awaits_checkpoint(&self) -> bool {
        let eighth = self.max_bytes / 8;
        self.journal.live_bytes() + self.arriving_bytes.load(Relaxed) > 7 * eighth
            && self.held_bytes() < 6 * eighth
            && !self.is_checkpoint_hung.load(Relaxed)
    }

    /// Delays `bytes` of a leader's entries while the journal [awaits a checkpoint](Self::awaits_checkpoint).
    pub async fn wait_for_room(&self, bytes: usize) -> Arriving<'_> {
        if !self.wait_while(MAX_CHECKPOINT_WAIT, || self.awaits_checkpoint()).await {
            self.is_checkpoint_hung.store(true, Relaxed);
        }
        self.arriving_bytes.fetch_add(bytes as u64, Relaxed);
        Arriving { limit: self, bytes: bytes as u64 }
    }

    /// Delays the copy of a snapshot while the journal [is exhausted](Self::is_exhausted).
    pub async fn delay_copy(&self) {
        self.wait_while(COPY_DELAY, || self.is_exhausted()).await;
    }

    /// Waits while `is_behind`, which is checked after each purge and [progress](Self::note_progress). Returns false on a timeout.
    pub async fn wait_while(&self, limit: Duration, is_behind: impl Fn() -> bool) -> bool {
        if !is_behind() {
            return true;
        }
        let caught_up = async {
            loop {
                let (progress, freed) = (self.progress.notified(), self.journal.freed());
                if !is_behind() {
                    return;
                }
                tokio::select! {
                    biased;
                    () = progress => {}
                    () = freed => {}
                }
            }
        };
        Box::pin(timeout(limit, caught_up)).await.is_ok() // boxed, so that a request's future stays small
    }

    /// Wakes the callers of [`Self::wait_while`].
    pub fn note_progress(&self) {
        self.progress.notify_waiters();
    }
}
