//! Selects the files that recovery reads, by the first pages of all files. Rejects a newer format, and files of another
//! data directory.

use super::scan::Scan;
use crate::files::{Dir, OpenFile};
use crate::format::file_header::FileHeader;
use crate::format::write::WriteHeader;
use crate::format::{PAGE_BYTES, VERSION};
use crate::{Corruption, JournalError};

/// The selected files.
pub(super) struct SelectedFiles {
    /// Files that no group needs.
    pub(super) free: Vec<OpenFile>,
    /// The files before a gap in the generations. If the missing file was needed, these are needed too.
    pub(super) before_gap: Vec<OpenFile>,
    /// The files from the oldest needed one on, without a gap, and the unused ones after them.
    pub(super) files: Vec<OpenFile>,
}

/// Reads the first pages of all files. The first write of the newest file in use records the generation of the oldest
/// needed file.
pub(super) fn choose(dir: &Dir, identity: [u8; 16], files: Vec<OpenFile>) -> Result<SelectedFiles, JournalError> {
    let mut oldest_needed = 0;
    let mut newest_used = None;
    for (number, file) in files.iter().enumerate() {
        if let Some(head) = first_head(dir, identity, file)? {
            oldest_needed = oldest_needed.max(head.oldest_generation);
            newest_used = Some(number);
        }
    }
    let newest_used = newest_used.unwrap_or(0);
    let follows_previous = |number: usize| files[number - 1].generation + 1 == files[number].generation;
    // An unused file must follow the newest file in use. Otherwise a file in use is missing.
    if newest_used + 1 < files.len() && !follows_previous(newest_used + 1) {
        let what = "the file is missing, though the next one exists".to_owned();
        let file = dir.file_path(files[newest_used + 1].generation - 1);
        return Err(JournalError::Corrupt(Corruption { file, position: 0, group: None, what }));
    }
    // `oldest_needed` dates from the first write of the newest file. Files may have been recycled since then, so a gap
    // is not an error here. If a missing file was needed, the replay reports its entries as missing.
    let oldest = files[..newest_used].partition_point(|file| file.generation < oldest_needed);
    let first = (oldest + 1..=newest_used).rfind(|number| !follows_previous(*number)).unwrap_or(oldest);
    let mut free = files;
    let files = free.split_off(first);
    let before_gap = free.split_off(oldest);
    Ok(SelectedFiles { free, before_gap, files })
}

/// Returns the head of a file's first write, if the file is in use. Returns an error if this journal cannot use the
/// file.
fn first_head(dir: &Dir, identity: [u8; 16], file: &OpenFile) -> Result<Option<WriteHeader>, JournalError> {
    let path = dir.file_path(file.generation);
    let error = |source| JournalError::Io { what: "read", path: path.clone(), source };
    let was_cut = |file_bytes: u64| {
        let what = format!("the file is truncated: it had at least {file_bytes} bytes");
        JournalError::Corrupt(Corruption { file: path.clone(), position: file.len, group: None, what })
    };
    let mut scan = Scan::new(file, identity);
    let Some(page) = scan.bytes(0, PAGE_BYTES).map_err(error)? else { return Err(was_cut(PAGE_BYTES)) };
    if let Some(header) = FileHeader::decode(page) {
        if header.version > VERSION {
            return Err(JournalError::NewerVersion { file: path, version: header.version, supported: VERSION });
        }
        if header.identity != identity {
            return Err(JournalError::ForeignFile { file: path });
        }
        // A recycled file has its old header until it is used.
        if header.generation == file.generation && file.len < header.file_bytes {
            return Err(was_cut(header.file_bytes));
        }
    }
    scan.head_at(PAGE_BYTES).map_err(error)
}
