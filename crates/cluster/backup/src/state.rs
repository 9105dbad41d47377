//! The state of a backup: which *pieces* (byte ranges) of which files are in which objects.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::directory::SourceFile;
use crate::header::AddedPiece;

/// The maximum length of a piece. A restore keeps a few pieces in memory.
const PIECE_BYTES: u64 = 8 << 20;

/// Pieces below this size are uploaded again, merged with the bytes that follow them, so that no file has too many
/// pieces.
const SMALL_PIECE_BYTES: u64 = 1 << 20;

/// Manifests up to this size are uploaded in full with each state, so that losing an old object can't lose all
/// metadata.
const SMALL_MANIFEST_BYTES: u64 = 256 << 10;

/// The length of the checksum that follows each piece.
pub(crate) const CRC_BYTES: u64 = 4;

/// The state of a backup, as it is stored in the header of an object.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    /// The content of `tidelog.meta`.
    pub(crate) meta: String,
    /// The time at which the files had this content.
    pub(crate) time_ms: i64,
    /// The files by their path in the data directory.
    pub(crate) files: BTreeMap<String, CopiedFile>,
    /// All objects of this backup in the bucket, by number.
    pub(crate) objects: BTreeMap<u64, StoredObject>,
    /// The states before this one that can still be restored, the oldest first.
    pub(crate) earlier: Vec<EarlierState>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct CopiedFile {
    /// Distinguishes the file from an earlier file with the same name.
    pub(crate) created_ms: i64,
    pub(crate) bytes: u64,
    /// The pieces by their positions in the file.
    pub(crate) pieces: BTreeMap<u64, Piece>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Piece {
    /// The number of the object.
    pub(crate) object: u64,
    /// The position in the object, counted from the end of its header.
    pub(crate) from: u64,
    pub(crate) bytes: u64,
    /// See [`AddedPiece::corrupt_at`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "damaged_at")]
    pub(crate) corrupt_at: Option<u64>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct StoredObject {
    pub(crate) stream: Uuid,
    /// The length of the header. It is 0 for the object that contains this state, because the number would be part of
    /// the header that it measures. It is also 0 for an entry that only records the name of a failed upload.
    pub(crate) head_bytes: u64,
    /// The length of what follows the header.
    pub(crate) bytes: u64,
    /// The time since which the newest state does not need the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unused_ms: Option<i64>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct EarlierState {
    /// The number of the object with the state.
    pub(crate) object: u64,
    pub(crate) time_ms: i64,
    /// The time of the next state.
    pub(crate) until_ms: i64,
}

impl StoredObject {
    pub(crate) fn new(stream: Uuid, head_bytes: u64, pieces: &[AddedPiece]) -> Self {
        let bytes = pieces.iter().map(|piece| piece.bytes + CRC_BYTES).sum();
        StoredObject { stream, head_bytes, bytes, unused_ms: None }
    }
}

impl State {
    /// Adds the pieces of an object.
    pub(crate) fn add(&mut self, object: u64, pieces: &[AddedPiece]) {
        let mut from = 0;
        for added in pieces {
            let file = self.files.entry(added.file.clone()).or_default();
            if file.created_ms != added.created_ms {
                *file = CopiedFile { created_ms: added.created_ms, ..CopiedFile::default() };
            }
            file.bytes = added.file_bytes;
            file.pieces.retain(|at, piece| at + piece.bytes <= added.at || *at >= added.at + added.bytes);
            file.pieces.insert(added.at, Piece { object, from, bytes: added.bytes, corrupt_at: added.corrupt_at });
            from += added.bytes + CRC_BYTES;
        }
    }

    /// Drops the files and pieces that no longer exist in `sources`.
    pub(crate) fn keep(&mut self, sources: &[SourceFile]) {
        let sources: BTreeMap<&str, &SourceFile> = sources.iter().map(|file| (file.name.as_str(), file)).collect();
        self.files.retain(|name, file| {
            let source = sources.get(name.as_str()).filter(|source| source.created_ms == file.created_ms);
            source.inspect(|source| file.pieces.retain(|at, piece| at + piece.bytes <= source.used_bytes)).is_some()
        });
    }

    /// Returns the files with the pieces that are worth reusing. The other pieces are uploaded again: small manifests,
    /// small trailing pieces, and pieces in objects of which less than half is still needed.
    pub(crate) fn reusable_files(&self, sources: &[SourceFile]) -> BTreeMap<String, CopiedFile> {
        let reusable = |source: &SourceFile| {
            let is_small_manifest = is_manifest(&source.name) && source.used_bytes <= SMALL_MANIFEST_BYTES;
            let mut file = self.files.get(&source.name).filter(|_| !is_small_manifest)?.clone();
            file.join_small_pieces(source.used_bytes);
            Some((source.name.clone(), file))
        };
        let mut files: BTreeMap<String, CopiedFile> = sources.iter().filter_map(reusable).collect();
        let needed = needed_bytes(&files);
        let is_sparse = |object: &u64| {
            let stored = self.objects.get(object).map_or(u64::MAX, |stored| stored.bytes);
            needed.get(object).is_none_or(|needed| needed * 2 < stored)
        };
        files.values_mut().for_each(|file| file.pieces.retain(|_, piece| !is_sparse(&piece.object)));
        files
    }

    /// Returns the pieces of these files that are not in the backup yet.
    pub(crate) fn missing(&self, sources: &[SourceFile]) -> Vec<AddedPiece> {
        let copied = |source: &SourceFile| self.files.get(&source.name).filter(|it| it.created_ms == source.created_ms);
        sources.iter().flat_map(|source| copied(source).unwrap_or(&CopiedFile::default()).missing(source)).collect()
    }

    /// Returns the files whose copies have a corrupt batch.
    pub(crate) fn corrupt_files(&self) -> BTreeSet<String> {
        let is_corrupt = |file: &CopiedFile| file.pieces.values().any(|piece| piece.corrupt_at.is_some());
        self.files.iter().filter(|(_, file)| is_corrupt(file)).map(|(name, _)| name.clone()).collect()
    }

    /// Returns the bytes of all pieces.
    pub(crate) fn piece_bytes(&self) -> u64 {
        self.files.values().flat_map(|file| file.pieces.values()).map(|piece| piece.bytes).sum()
    }

    /// Updates `unused_ms` of all objects. An object is in use if a file has a piece in it, or if it is `own`, the
    /// object that contains this state.
    pub(crate) fn mark_unused(&mut self, own: u64, now_ms: i64) {
        let needed = needed_bytes(&self.files);
        for (number, object) in &mut self.objects {
            object.unused_ms = if *number == own || needed.contains_key(number) {
                None
            } else {
                Some(object.unused_ms.unwrap_or(now_ms))
            };
        }
    }
}

/// Returns the number of bytes that the files need of each object.
fn needed_bytes(files: &BTreeMap<String, CopiedFile>) -> BTreeMap<u64, u64> {
    let mut needed = BTreeMap::new();
    for piece in files.values().flat_map(|file| file.pieces.values()) {
        *needed.entry(piece.object).or_default() += piece.bytes + CRC_BYTES;
    }
    needed
}

impl CopiedFile {
    /// Returns the pieces of `source` that this copy lacks.
    pub(crate) fn missing(&self, source: &SourceFile) -> Vec<AddedPiece> {
        let (mut missing, mut at) = (Vec::new(), 0);
        for (next, bytes) in self.pieces.iter().map(|(at, piece)| (*at, piece.bytes)).chain([(source.used_bytes, 0)]) {
            while at < next {
                let bytes = PIECE_BYTES.min(next - at);
                missing.push(AddedPiece {
                    file: source.name.clone(),
                    created_ms: source.created_ms,
                    file_bytes: source.bytes,
                    at,
                    bytes,
                    corrupt_at: None,
                });
                at += bytes;
            }
            at = next + bytes;
        }
        missing
    }

    /// Drops trailing pieces that are small and no larger than the new bytes after them, so that both are uploaded as
    /// one piece. As a result, the number of pieces grows only logarithmically with a small file's size, and so does
    /// the number of times that a byte is uploaded.
    fn join_small_pieces(&mut self, used_bytes: u64) {
        while let Some(last) = self.pieces.last_entry() {
            let new_bytes = used_bytes - (last.key() + last.get().bytes);
            if new_bytes == 0 || last.get().bytes >= SMALL_PIECE_BYTES || last.get().bytes > new_bytes {
                return;
            }
            last.remove();
        }
    }
}

/// Returns true if a path in the data directory is that of a manifest. A backup has no other file of a group.
pub(crate) fn is_manifest(name: &str) -> bool {
    name.starts_with("groups/")
}

/// Returns true if a path in the data directory is that of a file of the journal.
pub(crate) fn is_journal(name: &str) -> bool {
    name.starts_with("journal/")
}
