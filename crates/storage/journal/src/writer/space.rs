//! Manages the files that the writer uses: the current file, the next file (created in the background), older files
//! with needed entries, and purged files to recycle.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::background_sync::{Gap, SyncJob, Synced};
use crate::files::OpenFile;
use crate::format::{PAGE_BYTES, Position};
use crate::recovery::Tail;
use crate::shared::SharedJournal;
use crate::stats::count;

/// Time to wait before a full disk is tried again.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Bytes at the end of a file that are reserved for purges, since these free a full journal, and for the write that
/// marks a clean stop. The reserve is at most a sixteenth of the file.
const RESERVE_BYTES: u64 = 64 << 10;

/// The maximum number of files that a backup may keep from being recycled. A slow object store must not make the
/// journal fill the disk.
const MAX_HELD_FILES: u32 = 16;

/// The factor by which each file is longer than the last one, until files have their full length.
const FILE_GROWTH_FACTOR: u64 = 8;

/// The state of the file after the current one.
enum Next {
    Ready(OpenFile),
    /// A thread of the executor is making the file, from the free file of this generation or from zeros.
    Preparing {
        recycled: Option<u32>,
    },
    Missing {
        retry_at: Instant,
    },
}

/// The files of the journal, as the writer uses them.
pub(super) struct Space {
    shared: Arc<SharedJournal>,
    current: OpenFile,
    /// The position of the next write in the current file. 0 if the file has no header yet.
    offset: u64,
    next: Next,
    /// The files before the current one that hold needed entries, with the ends of their last writes.
    older: BTreeMap<u32, (OpenFile, u64)>,
    oldest_generation: u32,
    /// Files without needed entries.
    free: VecDeque<OpenFile>,
    /// Files of earlier generations are removed instead of recycled.
    renewed_from: u32,
    /// A generation that no file has, below those of all older files.
    vacant: Option<u32>,
}

impl Space {
    pub(super) fn new(shared: Arc<SharedJournal>, tail: Tail) -> Self {
        let oldest_generation = tail.older.keys().next().copied().unwrap_or(tail.current.generation);
        let lowest = tail.free.iter().map(|file| file.generation).fold(oldest_generation, u32::min);
        Space {
            oldest_generation,
            current: tail.current,
            offset: tail.offset,
            next: tail.next.map_or_else(|| Next::Missing { retry_at: Instant::now() }, Next::Ready),
            older: tail.older,
            free: tail.free.into(),
            renewed_from: 0,
            vacant: lowest.checked_sub(1),
            shared,
        }
    }

    pub(super) fn current(&self) -> &OpenFile {
        &self.current
    }

    pub(super) fn current_path(&self) -> PathBuf {
        self.shared.dir.file_path(self.current.generation)
    }

    /// Returns true if the next write is the first of the current file.
    pub(super) fn at_start(&self) -> bool {
        self.offset == 0
    }

    /// Returns the position of the next write.
    pub(super) fn position(&self) -> Position {
        Position::new(self.current.generation, self.offset.max(PAGE_BYTES))
    }

    /// Returns the generation of the oldest file that is needed.
    pub(super) fn oldest_generation(&self) -> u32 {
        self.oldest_generation
    }

    /// Returns the maximum size of the next write. `first` is the size of a write with only the first waiting request.
    /// If `first` is larger than any file, the write goes into an empty file, which then grows.
    pub(super) fn room(&self, first: u64) -> u64 {
        let reserve = RESERVE_BYTES.min(self.current.len / 16);
        let room = self.room_with_reserve().saturating_sub(reserve);
        if self.at_start() { room.max(first) } else { room }
    }

    /// Returns the bytes that are left in the current file, including those that are kept for purges.
    pub(super) fn room_with_reserve(&self) -> u64 {
        self.current.len.saturating_sub(self.position().offset())
    }

    /// Moves the position behind a write of `bytes` bytes, and returns the new position.
    pub(super) fn advance(&mut self, position: Position, bytes: u64) -> Position {
        self.offset = position.offset() + bytes;
        Position::new(self.current.generation, self.offset)
    }

    /// Plans a sync of the writes from `synced` to `end`, which skips the files that are no longer needed.
    pub(super) fn plan_sync(&mut self, synced: Position, end: Position) -> SyncJob {
        let needed_from = self.count_live();
        let unsynced = self.older.values().filter(|(file, end)| Position::new(file.generation, *end) > synced);
        let (dead, needed): (Vec<&OpenFile>, Vec<&OpenFile>) =
            unsynced.map(|(file, _)| file).partition(|file| Some(file.generation) < needed_from);
        // A short file is not recycled, so it would not give the vacant name back.
        let newest = dead.last().filter(|newest| newest.len >= self.shared.options.file_bytes);
        let gap =
            newest.and_then(|newest| Some(Gap { generation: newest.generation, renamed_to: self.vacant.take()? }));
        let files = needed.into_iter().chain([&self.current]).map(|file| file.file.clone()).collect();
        let dead = dead.into_iter().map(|file| file.file.clone()).collect();
        SyncJob { files, dead, outcome: Synced { end, needed_from, gap } }
    }

    pub(super) fn next_is_ready(&self) -> bool {
        matches!(self.next, Next::Ready(_))
    }

    pub(super) fn is_preparing(&self) -> bool {
        matches!(self.next, Next::Preparing { .. })
    }

    /// Returns the time at which to try again to make the next file.
    pub(super) fn retry_at(&self) -> Option<Instant> {
        match self.next {
            Next::Missing { retry_at } => Some(retry_at),
            Next::Ready(_) | Next::Preparing { .. } => None,
        }
    }

    /// Makes the next file the current one.
    pub(super) fn switch(&mut self) {
        let missing = Next::Missing { retry_at: Instant::now() };
        let Next::Ready(next) = std::mem::replace(&mut self.next, missing) else { return };
        let full = std::mem::replace(&mut self.current, next);
        self.older.insert(full.generation, (full, self.offset));
        self.offset = 0;
        self.shared.counters.generation.store(self.current.generation.into(), Ordering::Relaxed);
    }

    /// Discards the next file, which may be a recycled one, and all files that wait to be recycled. Call it repeatedly:
    /// it returns true once a newly created next file is ready.
    pub(super) fn renew_next(&mut self) -> bool {
        let next = self.current.generation + 1;
        if self.is_preparing() || self.renewed_from == next {
            return self.next_is_ready() && self.renewed_from == next;
        }
        self.renewed_from = next;
        self.next = Next::Missing { retry_at: Instant::now() }; // the new file replaces one of the same name
        let recycled: Vec<OpenFile> = self.free.drain(..).collect();
        self.remove(recycled);
        false
    }

    fn remove(&self, files: impl IntoIterator<Item = OpenFile>) {
        for file in files {
            let shared = self.shared.clone();
            self.shared.executor.blocking(Box::new(move || {
                if let Err(error) = shared.dir.remove(file.generation) {
                    // The next start finds the file again, still without needed entries.
                    tracing::warn!(file = %shared.dir.file_path(file.generation).display(), %error, "can't remove");
                }
            }));
        }
    }

    /// Makes the next file on another thread if it is missing. Recycles a free file, or fills a new one with zeros.
    pub(super) fn prepare_next(&mut self) {
        if self.retry_at().is_none_or(|at| at > Instant::now()) {
            return;
        }
        let generation = self.current.generation + 1;
        let len = self.current.len.saturating_mul(FILE_GROWTH_FACTOR).min(self.shared.options.file_bytes);
        let free = self.free.pop_front();
        self.next = Next::Preparing { recycled: free.as_ref().map(|file| file.generation) };
        let shared = self.shared.clone();
        self.shared.executor.blocking(Box::new(move || {
            let (made, counter) = match free {
                Some(old) => (shared.dir.recycle(&old, generation), &shared.counters.files_recycled),
                None => {
                    let made = shared.dir.zero(generation, len, || shared.queue.stopping());
                    (made, &shared.counters.files_zeroed)
                }
            };
            count(counter, u64::from(made.is_ok()));
            shared.queue.prepared(made);
        }));
    }

    /// Stores the next file. After an error it is tried again later.
    pub(super) fn set_next(&mut self, made: io::Result<OpenFile>) {
        *self.shared.counters.file_error.lock() =
            made.as_ref().err().filter(|it| !is_full(it)).map(ToString::to_string);
        match made {
            Ok(file) => {
                if let Next::Preparing { recycled: Some(generation) } = self.next {
                    self.vacant = Some(generation);
                }
                self.shared.files.insert(&file);
                self.next = Next::Ready(file);
                self.shared.counters.out_of_space.store(false, Ordering::Relaxed);
            }
            Err(error) => {
                if !self.shared.counters.out_of_space.swap(true, Ordering::Relaxed) && !self.shared.queue.stopping() {
                    let what =
                        if is_full(&error) { "no free space for a journal file" } else { "can't make a journal file" };
                    tracing::warn!(dir = %self.shared.dir.path.display(), %error, "{what}; writes will wait");
                }
                self.next = Next::Missing { retry_at: Instant::now() + RETRY_DELAY };
            }
        }
    }

    /// Updates the `live_bytes` counter. If there are files that are no longer needed, returns the generation of the
    /// oldest file to keep, to be passed to [`release`](Self::release). The file of the last acknowledged write is always
    /// needed: it has the state of the groups.
    pub(super) fn count_live(&mut self) -> Option<u32> {
        let end = Position::new(self.current.generation, self.offset);
        let (mut needed, mut from) = (end, end);
        for group in self.shared.groups.lock().values() {
            let [oldest, oldest_live] = group.oldest_writes().map(|write| write.unwrap_or(end));
            (needed, from) = (needed.min(oldest), from.min(oldest_live));
        }
        let ends = self.older.values().map(|(file, end)| Position::new(file.generation, *end)).chain([end]);
        let live = ends.filter(|end| *end > from).map(|end| {
            let start = if end.generation() == from.generation() { from.offset() } else { 0 };
            end.offset() - start
        });
        self.shared.counters.set_live_bytes(live.sum());
        self.shared.counters.generation.store(self.current.generation.into(), Ordering::Relaxed);
        let written = Position(self.shared.counters.end.load(Ordering::Acquire));
        let kept_from = self.first_kept(needed.generation().min(written.generation()));
        self.older.keys().next().is_some_and(|oldest| *oldest < kept_from).then_some(kept_from)
    }

    /// Returns the first generation to keep, given that no group needs the files before `needed_from`. The result is
    /// lower than `needed_from` if older files are held for a backup.
    fn first_kept(&self, needed_from: u32) -> u32 {
        let counters = &self.shared.counters;
        let held_from = counters.held_from.load(Ordering::SeqCst);
        let is_too_much = self.current.generation.saturating_sub(held_from) > MAX_HELD_FILES;
        if is_too_much || counters.out_of_space.load(Ordering::Relaxed) {
            needed_from
        } else {
            needed_from.min(held_from)
        }
    }

    /// Frees the files before a generation, so that they are recycled. Removes the surplus, and short files, which would
    /// be full too soon. The purges that freed the files must be synced: otherwise a crash could bring back entries whose
    /// file is gone. `gap` has the new name of the newest file, if the sync has renamed it.
    pub(super) fn release(&mut self, needed_from: u32, gap: Option<Gap>) {
        let mut unwanted = Vec::new();
        while let Some(oldest) = self.older.first_entry().filter(|oldest| *oldest.key() < needed_from) {
            let (generation, (file, _)) = oldest.remove_entry();
            self.shared.files.remove(generation);
            let name = gap.filter(|gap| gap.generation == generation).map_or(generation, |gap| gap.renamed_to);
            let file = OpenFile { generation: name, ..file };
            if generation >= self.renewed_from { self.free.push_back(file) } else { unwanted.push(file) }
        }
        self.oldest_generation = self.older.keys().next().copied().unwrap_or(self.current.generation);
        let file_bytes = self.shared.options.file_bytes;
        let (keep, short): (VecDeque<_>, VecDeque<_>) = self.free.drain(..).partition(|file| file.len >= file_bytes);
        self.free = keep;
        let surplus = self.free.len().saturating_sub(self.shared.options.spare_files);
        unwanted.extend(self.free.drain(..surplus).chain(short));
        self.remove(unwanted);
        // A freed file needs no room on the disk, so it can be the next one at once.
        if let (Next::Missing { retry_at }, false) = (&mut self.next, self.free.is_empty()) {
            *retry_at = Instant::now();
        }
    }
}

/// Returns true if the disk is full. This is not a failure, since there may be room again later.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}
