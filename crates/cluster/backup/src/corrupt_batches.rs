//! Handles record batches that are corrupt on the broker's disk. Such a batch never replaces a good copy in the backup.
//! If there is no good copy, the batch is uploaded and flagged with `corrupt_at`, so that the backup can continue. It
//! is uploaded again once it has been repaired.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::ops::Range;

use crate::backup::Origin;
use crate::directory::SourceFile;
use crate::header::AddedPiece;
use crate::state::{CopiedFile, State};

impl Origin {
    /// Returns the pieces of a file that must be uploaded: those that `reusable` does not cover. `stored` has all
    /// pieces of the file in the backup. Where the local file is corrupt, stored pieces are reused instead.
    pub(crate) fn pieces_to_upload(
        &self,
        source: &SourceFile,
        stored: Option<&CopiedFile>,
        mut reusable: CopiedFile,
    ) -> io::Result<Vec<AddedPiece>> {
        loop {
            let mut pieces = reusable.missing(source);
            let Some(position) = self.first_corruption_among(source, &pieces)? else { return Ok(pieces) };
            let mut stored = stored.into_iter().flat_map(|file| &file.pieces);
            match stored.find(|(at, piece)| *at + piece.bytes > position && !reusable.pieces.contains_key(at)) {
                Some((at, piece)) => drop(reusable.pieces.insert(*at, *piece)),
                None => {
                    let unchecked = pieces.iter_mut().filter(|piece| piece.at + piece.bytes > position);
                    unchecked.for_each(|piece| piece.corrupt_at = Some(position));
                    return Ok(pieces);
                }
            }
        }
    }

    /// Drops the pieces flagged with `corrupt_at` whose batch is now intact on disk, so that they are uploaded again.
    /// Returns true if there were any.
    pub(crate) fn forget_repaired(&self, state: &mut State, corrupt_files: &BTreeSet<String>) -> io::Result<bool> {
        let mut has_repaired = false;
        for name in corrupt_files {
            let Some(file) = state.files.get_mut(name) else { continue };
            let positions: BTreeSet<u64> = file.pieces.values().filter_map(|piece| piece.corrupt_at).collect();
            for position in positions {
                match self.first_corruption(name, position..position + 1, file.bytes) {
                    Ok(None) => {
                        file.pieces.retain(|_, piece| piece.corrupt_at != Some(position));
                        has_repaired = true;
                    }
                    Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                    _ => {}
                }
            }
        }
        Ok(has_repaired)
    }

    fn first_corruption_among(&self, source: &SourceFile, pieces: &[AddedPiece]) -> io::Result<Option<u64>> {
        if !source.name.ends_with(".log") {
            return Ok(None);
        }
        for run in pieces.chunk_by(|piece, next| piece.at + piece.bytes == next.at) {
            let range = run[0].at..run[0].at + run.iter().map(|piece| piece.bytes).sum::<u64>();
            if let Some(position) = self.first_corruption(&source.name, range, source.bytes)? {
                return Ok(Some(position));
            }
        }
        Ok(None)
    }

    fn first_corruption(&self, name: &str, range: Range<u64>, log_bytes: u64) -> io::Result<Option<u64>> {
        log::first_corrupt_batch(&*self.open(name)?, range, log_bytes)
    }
}
