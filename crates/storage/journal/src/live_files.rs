//! Gives a backup access to the files of a running journal, and keeps them from being recycled while they are copied.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use disk::File;

use crate::Journal;
use crate::files::file_name;
use crate::format::Position;
use crate::shared::SharedJournal;
use crate::stats::NOTHING_HELD;

/// The files that a restart would read now. While this value exists, the files are not recycled, unless too many are
/// held or the disk has no space for another file. Only one `LiveFiles` may exist at a time.
pub struct LiveFiles {
    shared: Arc<SharedJournal>,
    /// The files, the oldest first.
    pub files: Vec<LiveFile>,
}

/// A file of the journal.
pub struct LiveFile {
    /// The name in the journal's directory.
    pub name: String,
    /// The number of bytes, from the start of the file, that a restart needs.
    pub used_bytes: u64,
    /// The length of the file.
    pub bytes: u64,
    /// The open file.
    pub file: Arc<dyn File>,
    generation: u32,
}

impl Journal {
    /// Returns the position after the last acknowledged write. The number only grows while the journal is open.
    pub fn end(&self) -> u64 {
        self.handle.shared.counters.end.load(Ordering::Acquire)
    }

    /// Returns the files that a restart would read now.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn live_files(&self) -> io::Result<LiveFiles> {
        let shared = self.handle.shared.clone();
        shared.counters.held_from.store(0, Ordering::SeqCst);
        let mut live = LiveFiles { shared, files: Vec::new() }; // ends the hold after an error, too
        let shared = &live.shared;
        let end = Position(self.end());
        let oldest = shared.groups.lock().values().filter_map(|group| group.oldest_needed_write()).min();
        let first = oldest.map_or(end.generation(), Position::generation).min(end.generation());
        for generation in first..=end.generation() {
            let Some(file) = shared.files.get(generation) else { continue }; // `are_whole` tells
            let bytes = file.len()?;
            let used_bytes = if generation == end.generation() { end.offset() } else { bytes };
            live.files.push(LiveFile { name: file_name(generation), used_bytes, bytes, file, generation });
        }
        live.shared.counters.held_from.store(first, Ordering::SeqCst);
        Ok(live)
    }
}

impl LiveFiles {
    /// Returns true if none of the files has been recycled since they were listed, so that the bytes read from them are
    /// valid.
    pub fn are_whole(&self) -> bool {
        let all = self.files.windows(2).all(|pair| pair[0].generation + 1 == pair[1].generation);
        all && self.files.iter().all(|file| self.shared.files.get(file.generation).is_some())
    }
}

impl Drop for LiveFiles {
    fn drop(&mut self) {
        self.shared.counters.held_from.store(NOTHING_HELD, Ordering::SeqCst);
    }
}
