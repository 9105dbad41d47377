//! Reads pieces (byte ranges of files) from a backup's objects, and verifies their checksums.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};

use bucket::Reading;
use serde::{Deserialize, Serialize};

use crate::location::{BackupLocation, ObjectId, is_corruption};
use crate::state::{CRC_BYTES, State};

/// The maximum number of bytes that one request reads.
const READ_BYTES: u64 = 8 << 20;

/// The maximum number of read requests in flight.
pub(crate) const CONCURRENT_READS: usize = 12;

/// A piece with its positions in the bucket and in its file. The sort order is by object, then by position in the
/// object.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct LocatedPiece {
    pub(crate) object: ObjectId,
    /// The position in the object.
    start: u64,
    pub(crate) bytes: u64,
    pub(crate) file: String,
    /// The position in the file.
    pub(crate) at: u64,
}

impl State {
    /// Returns all pieces, sorted.
    pub(crate) fn located_pieces(&self) -> io::Result<Vec<LocatedPiece>> {
        let mut located = Vec::new();
        for (name, file) in &self.files {
            for (at, piece) in &file.pieces {
                let unknown = || io::Error::new(ErrorKind::InvalidData, format!("{name} is in an unknown object"));
                let stored = self.objects.get(&piece.object).ok_or_else(unknown)?;
                let object = ObjectId { stream: stored.stream, number: piece.object };
                let start = stored.head_bytes + piece.from;
                located.push(LocatedPiece { object, start, bytes: piece.bytes, file: name.clone(), at: *at });
            }
        }
        located.sort_unstable();
        Ok(located)
    }
}

/// A callback that receives the content of a piece, or a description of its corruption.
type Handler<'a> = &'a mut dyn FnMut(&LocatedPiece, Result<&[u8], String>) -> io::Result<()>;

impl BackupLocation {
    /// Reads sorted pieces concurrently, and verifies them. After an error other than corruption, the reads already in
    /// flight are still passed to `handle`, so that their progress is not lost.
    pub(crate) fn read_pieces(&self, pieces: &[LocatedPiece], handle: Handler<'_>) -> io::Result<()> {
        let (mut rest, mut failure) = (pieces, None);
        let mut in_flight: VecDeque<(&[LocatedPiece], Reading)> = VecDeque::new();
        loop {
            while in_flight.len() < CONCURRENT_READS && failure.is_none() && !rest.is_empty() {
                let (run, end) = next_run(&mut rest);
                in_flight.push_back((run, self.bucket.read(&self.name(run[0].object), run[0].start..end)));
            }
            let Some((run, reading)) = in_flight.pop_front() else { return failure.map_or(Ok(()), Err) };
            match reading() {
                Ok(bytes) => run.iter().try_for_each(|piece| {
                    let content = bytes.get((piece.start - run[0].start) as usize..).unwrap_or_default();
                    handle(piece, self.checked(piece, content))
                })?,
                Err(error) if is_corruption(&error) => {
                    run.iter().try_for_each(|piece| handle(piece, Err(error.to_string())))?;
                }
                Err(error) => drop(failure.get_or_insert(error)),
            }
        }
    }

    /// Verifies the checksum of the piece at the start of `bytes`, and returns the piece's content.
    fn checked<'a>(&self, piece: &LocatedPiece, bytes: &'a [u8]) -> Result<&'a [u8], String> {
        let split = bytes.split_at_checked(piece.bytes as usize);
        let problem = match split.and_then(|(content, rest)| Some((content, rest.first_chunk()?))) {
            Some((content, crc)) if crc32fast::hash(content) == u32::from_le_bytes(*crc) => return Ok(content),
            Some(_) => "a checksum is wrong",
            None => "it is truncated",
        };
        Err(format!("{} is corrupt: {problem}", self.name(piece.object)))
    }
}

/// Removes the leading run of adjacent pieces that one request can read. Returns the run and its end position in the
/// object.
fn next_run<'a>(pieces: &mut &'a [LocatedPiece]) -> (&'a [LocatedPiece], u64) {
    let first = &pieces[0];
    let (mut count, mut end) = (0, first.start);
    for piece in *pieces {
        let is_adjacent = piece.object == first.object && piece.start == end;
        if count > 0 && (!is_adjacent || end - first.start + piece.bytes > READ_BYTES) {
            break;
        }
        (count, end) = (count + 1, end + piece.bytes + CRC_BYTES);
    }
    let run;
    (run, *pieces) = pieces.split_at(count);
    (run, end)
}
