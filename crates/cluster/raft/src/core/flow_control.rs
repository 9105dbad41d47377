//! Bounds the entries that wait for a member's disk, if that is slower than the rest of its group.
//!
//! * A leader answers a proposal once a majority has it, even if its own journal has not written it yet. So proposers
//!   also wait while too many bytes are unwritten.
//! * A follower confirms entries before it applies them. So it delays its replies while too many bytes are unapplied,
//!   and has little left to apply if it is elected.
//!
//! openraft's own backpressure is not used, because it also blocks heartbeats and votes.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use journal::{Entry, EntryId};
use model::Mutex;
use tokio::time::sleep;

use super::SharedMember;

/// Bytes that each entry counts for besides its payload: its queue slots and its channel.
pub(crate) const ENTRY_OVERHEAD_BYTES: usize = 256;

/// A follower divides the entries that it receives into *windows* of the proposal budget divided by this number. It may be
/// two windows behind.
const WINDOWS_PER_BUDGET: usize = 8;

/// The interval at which a wait for the disk looks again. Waits are rare, so progress wakes nobody.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The entries that a member has accepted, and its disk may not have caught up with.
#[derive(Debug)]
pub(super) struct FlowControl {
    budget_bytes: usize,
    unwritten_bytes: AtomicUsize,
    window: Mutex<Window>,
}

/// The window that a follower is receiving.
#[derive(Debug, Default)]
struct Window {
    bytes: usize,
    /// The index after the last committed entry, when this window began.
    committed_end: u64,
    /// The same for the previous window.
    previous_committed_end: u64,
}

impl FlowControl {
    pub(super) fn new(budget_bytes: usize) -> Self {
        FlowControl { budget_bytes, unwritten_bytes: AtomicUsize::new(0), window: Mutex::default() }
    }

    /// Counts entries that are passed to the journal. Returns their size, for [`Self::finish_write`].
    pub(super) fn begin_write(&self, entries: &[Entry]) -> usize {
        let bytes = size_of_entries(entries);
        self.unwritten_bytes.fetch_add(bytes, Ordering::Relaxed);
        bytes
    }

    pub(super) fn finish_write(&self, bytes: usize) {
        self.unwritten_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl SharedMember {
    /// Returns true if proposers must wait for this member's journal.
    pub(crate) fn is_journal_behind(&self) -> bool {
        self.flow.unwritten_bytes.load(Ordering::Relaxed) > self.flow.budget_bytes
    }

    pub(crate) async fn wait_for_journal(&self) {
        while self.is_journal_behind() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Counts entries from a leader. Returns the index below which all entries must be applied before the reply.
    pub(super) fn count_received(&self, entries: &[Entry]) -> u64 {
        if entries.is_empty() {
            return 0;
        }
        let mut window = self.flow.window.lock();
        window.bytes += size_of_entries(entries);
        if window.bytes >= self.flow.budget_bytes / WINDOWS_PER_BUDGET {
            let committed_end = EntryId::index_after(self.log.state().committed);
            *window = Window { bytes: 0, committed_end, previous_committed_end: window.committed_end };
        }
        window.previous_committed_end
    }

    /// Waits until the entries below an index have reached the state machine. Fails if that hangs.
    pub(super) async fn wait_for_apply(&self, end: u64) -> Result<(), String> {
        while self.backlog.reached() < end {
            self.check_not_hung()?;
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

fn size_of_entries(entries: &[Entry]) -> usize {
    entries.iter().map(|entry| entry.payload.len() + ENTRY_OVERHEAD_BYTES).sum()
}
