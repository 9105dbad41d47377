//! A broker's check of its own backup. The check runs concurrently with the upload steps, on an [`Inventory`]. The next
//! step then re-uploads the content of any lost object.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::ops::Range;

use bucket::is_transient;

use crate::backup::Backup;
use crate::location::{BackupLocation, ObjectId};
use crate::pieces::CONCURRENT_READS;
use crate::state::State;

/// The number of checks that it takes to read all content: a week of hourly checks. Each check also reads the last byte
/// of every object.
const CHECKS_PER_PASS: u64 = 7 * 24;

/// The minimum number of bytes that a check reads.
const MIN_CONTENT_BYTES: u64 = 64 << 20;

/// The objects that a restore of the newest state needs.
pub struct Inventory {
    location: BackupLocation,
    state: State,
    /// The number of the object with the state. A restore reads the headers from there on.
    first_header: u64,
    /// The byte range whose content is checked, as if all pieces were concatenated. The range wraps around.
    content: Range<u64>,
}

/// The result of a check.
#[derive(Default)]
pub struct Findings {
    /// The objects that can't be read, with the reasons.
    corrupt: BTreeMap<ObjectId, String>,
    has_lost_current: bool,
    listed: BTreeSet<ObjectId>,
}

impl Backup {
    /// Returns the objects to check, or `None` if the last step has failed.
    pub fn inventory(&mut self) -> Option<Inventory> {
        let stream = self.stream.as_ref().filter(|_| self.manifests.is_some())?;
        let (first_header, total) = (stream.state_id?.number, stream.state.piece_bytes().max(1));
        let start = self.check_position % total;
        self.check_position = start + (total / CHECKS_PER_PASS).max(MIN_CONTENT_BYTES);
        let content = start..self.check_position;
        Some(Inventory { location: self.location.clone(), state: stream.state.clone(), first_header, content })
    }

    /// Schedules the repair of a check's findings: the next step re-uploads corrupt data, and objects that no state
    /// references are deleted. Returns a description of each corruption, except in objects that are no longer needed.
    pub fn repair(&mut self, findings: Findings) -> Vec<String> {
        let Some(stream) = &mut self.stream else { return Vec::new() };
        let (state, now_ms) = (&mut stream.state, self.origin.stable_clock.now_ms());
        let known = |id: &ObjectId| state.objects.get(&id.number).filter(|object| object.stream == id.stream);
        for id in findings.listed.iter().filter(|id| known(id).is_none() && id.stream != stream.owner.stream) {
            stream.orphans.entry(*id).or_insert(now_ms);
        }
        let mut corrupt = findings.corrupt;
        corrupt.retain(|id, _| known(id).is_some_and(|object| object.unused_ms.is_none()));
        let numbers: BTreeSet<u64> = corrupt.keys().map(|id| id.number).collect();
        let mut corruption: Vec<String> = corrupt.into_values().collect();
        if findings.has_lost_current {
            corruption.push(format!("{} is missing or corrupt", self.location.current_name()));
        }
        if !corruption.is_empty() {
            state.files.values_mut().for_each(|file| file.pieces.retain(|_, piece| !numbers.contains(&piece.object)));
            // The earlier states may need the lost objects too.
            state.earlier.clear();
            (stream.state_id, self.manifests) = (None, None);
        }
        corruption
    }
}

impl Inventory {
    /// Reads the objects. Blocks.
    ///
    /// # Errors
    /// The bucket can't be read. Such an error says nothing about any particular object.
    pub fn check(&self) -> io::Result<Findings> {
        let mut corrupt = BTreeMap::new();
        let mut note = |id: ObjectId, result: io::Result<()>| match result {
            Err(error) if is_transient(&error) => Err(error),
            // Any other error counts as a lost object, even for an archive storage class or a removed encryption key.
            result => {
                corrupt.extend(result.err().map(|error| (id, error.to_string())));
                Ok(())
            }
        };
        let needed = self.state.objects.iter().filter(|(_, object)| object.unused_ms.is_none());
        let ends =
            needed.map(|(number, it)| (ObjectId { stream: it.stream, number: *number }, it.head_bytes + it.bytes));
        let ends: Vec<(ObjectId, u64)> = ends.collect();
        for batch in ends.chunks(CONCURRENT_READS) {
            let read = |(id, end): &(ObjectId, u64)| {
                (*id, self.location.bucket.read(&self.location.name(*id), end.saturating_sub(1)..*end))
            };
            for (id, reading) in batch.iter().map(read).collect::<Vec<_>>() {
                let truncated = || format!("{} is corrupt: it is truncated", self.location.name(id));
                let has_end = |last_byte: bytes::Bytes| match last_byte.is_empty() {
                    true => Err(io::Error::new(ErrorKind::UnexpectedEof, truncated())),
                    false if id.number >= self.first_header => self.location.header(id).map(drop),
                    false => Ok(()),
                };
                note(id, reading().and_then(has_end))?;
            }
        }
        self.check_content(&mut corrupt)?;
        // If this read fails too, the credentials were the problem, and not the objects.
        let has_lost_current = self.location.current()?.owner.is_none();
        self.location.bucket.remove_incomplete(&self.location.folder())?;
        // Listing may be denied. The only consequence is that orphaned objects are not deleted.
        Ok(Findings { corrupt, has_lost_current, listed: self.location.list().unwrap_or_default() })
    }

    fn check_content(&self, corrupt: &mut BTreeMap<ObjectId, String>) -> io::Result<()> {
        let (mut pieces, total, mut position) = (self.state.located_pieces()?, self.state.piece_bytes(), 0);
        pieces.retain(|piece| {
            position += piece.bytes;
            let is_due = [position, position + total].iter().any(|end| self.content.contains(&(end - 1)));
            is_due && !corrupt.contains_key(&piece.object)
        });
        self.location.read_pieces(&pieces, &mut |piece, content| {
            corrupt.extend(content.err().map(|problem| (piece.object, problem)));
            Ok(())
        })
    }
}
