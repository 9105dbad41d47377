//! Reads entries from files, if they are not in memory any more.
//!
//! A write starts with its *control*: a head and a table of records. The records' payloads follow in the same order.

use std::io::{self, ErrorKind};
use std::ops::Range;

use bytes::{Bytes, BytesMut};
use disk::File;
use model::RaftGroupId;

use crate::Entry;
use crate::files::{ReadableFiles, file_name};
use crate::format::write::{HEAD_BYTES, Outline, Record, Tag};
use crate::format::{PAGE_BYTES, Position};

/// Reads a Raft group's entries of an index range: at least one entry, up to `max_bytes`. `writes` are the writes that
/// hold the range, each with its valid indexes.
pub(crate) fn read_entries(
    files: &ReadableFiles,
    identity: &[u8; 16],
    group: RaftGroupId,
    writes: &[(Range<u64>, Position)],
    range: Range<u64>,
    max_bytes: usize,
) -> io::Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut remaining = max_bytes as u64;
    for (valid_indexes, write) in writes {
        let next = range.start + entries.len() as u64;
        let indexes = next..range.end.min(valid_indexes.end);
        let file = files.get(write.generation()).ok_or(ErrorKind::NotFound)?;
        let found = find_entries(&*file, *write, identity, group, indexes.clone())?;
        let fits = |(record, _): &&(Record, u64)| {
            let fits = u64::from(record.len) <= remaining || record.id.index == range.start;
            remaining = remaining.saturating_sub(u64::from(record.len));
            fits
        };
        let taken = found.iter().take_while(fits).count();
        read_payloads(&*file, *write, &found[..taken], &mut entries)?;
        if taken < found.len() || indexes.end == range.end {
            break;
        }
    }
    if entries.is_empty() {
        return Err(ErrorKind::NotFound.into());
    }
    Ok(entries)
}

/// Returns the records of consecutive entries from the range's start on, with the positions of their payloads.
fn find_entries(
    file: &dyn File,
    write: Position,
    identity: &[u8; 16],
    group: RaftGroupId,
    range: Range<u64>,
) -> io::Result<Vec<(Record, u64)>> {
    let (records, mut payload) = read_control(file, write, identity)?;
    let mut found: Vec<(Record, u64)> = Vec::new();
    for record in records {
        let offset = payload;
        payload += u64::from(record.len);
        if record.tag != Tag::Entry || record.group != group || !range.contains(&record.id.index) {
            continue;
        }
        // A write may hold an index twice, with a truncation in between. The later record is valid.
        found.truncate((record.id.index - range.start) as usize);
        found.push((record, offset));
    }
    let expected = |(index, (record, _)): (u64, &(Record, u64))| record.id.index == index;
    if found.is_empty() || !(range.start..).zip(&found).all(expected) {
        return Err(corrupt(write, &format!("does not hold entry {}", range.start)));
    }
    Ok(found)
}

/// Returns the records of a write, and the position of the first payload.
fn read_control(file: &dyn File, write: Position, identity: &[u8; 16]) -> io::Result<(Vec<Record>, u64)> {
    let bad = || corrupt(write, "has a corrupt header");
    let mut control = vec![0; PAGE_BYTES as usize];
    file.read_exact_at(&mut control, write.offset())?;
    let room = file.len()?.saturating_sub(write.offset());
    let outline = Outline::peek(&control[..HEAD_BYTES], write, room).ok_or_else(bad)?;
    let read = control.len();
    control.resize(outline.control_bytes as usize, 0);
    if control.len() > read {
        file.read_exact_at(&mut control[read..], write.offset() + read as u64)?;
    }
    let (_, records) = outline.decode(&control, identity).ok_or_else(bad)?;
    Ok((records, write.offset() + outline.control_bytes))
}

/// Reads the payloads of `records`, each given with its payload's position. Neighbouring payloads are read with one
/// call.
fn read_payloads(
    file: &dyn File,
    write: Position,
    records: &[(Record, u64)],
    entries: &mut Vec<Entry>,
) -> io::Result<()> {
    let side_by_side = |a: &(Record, u64), b: &(Record, u64)| a.1 + u64::from(a.0.len) == b.1;
    for run in records.chunk_by(side_by_side) {
        let len: usize = run.iter().map(|(record, _)| record.len as usize).sum();
        let mut bytes = BytesMut::zeroed(len);
        file.read_exact_at(&mut bytes, run[0].1)?;
        let mut bytes: Bytes = bytes.freeze();
        for (record, _) in run {
            let payload = bytes.split_to(record.len as usize);
            if crc32fast::hash(&payload) != record.crc {
                return Err(corrupt(write, &format!("entry {} has a wrong checksum", record.id.index)));
            }
            entries.push(Entry { id: record.id, kind: record.kind, payload });
        }
    }
    Ok(())
}

fn corrupt(write: Position, what: &str) -> io::Error {
    let file = file_name(write.generation());
    io::Error::new(ErrorKind::InvalidData, format!("{file} is corrupt: the write at byte {} {what}", write.offset()))
}
