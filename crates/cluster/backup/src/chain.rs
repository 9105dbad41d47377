//! Reads a *chain*: the object with a state, and the objects uploaded after it. The objects of a stream are numbered
//! consecutively, so a reader increments the number until it finds no object.

use std::io::{self, ErrorKind};

use crate::current::Owner;
use crate::header::{AddedPiece, Header, PREFIX_BYTES};
use crate::location::{BackupLocation, ObjectId, is_corruption};
use crate::state::{State, StoredObject};

/// Bytes of an object that are read to get its header. Most headers are shorter.
const HEADER_GUESS_BYTES: u64 = 8 << 10;

/// A state with what was uploaded after it.
#[derive(Clone, Default)]
pub(crate) struct Chain {
    /// The state, with the later pieces of the journal.
    pub(crate) state: State,
    /// The object with the state.
    pub(crate) id: Option<ObjectId>,
    /// The time of the most recent pieces in the chain.
    pub(crate) time_ms: i64,
    /// The first object that is not included.
    pub(crate) next: ObjectId,
    /// The error from reading `next`. `None` if the chain ends because `next` is newer than the requested time.
    pub(crate) end: Option<(ErrorKind, String)>,
    /// Pieces for a state that was not stored yet, by the number of their object.
    unfinished: Vec<(u64, Vec<AddedPiece>)>,
}

impl Chain {
    /// Returns the state, including the pieces already uploaded for the unfinished next state, so that they need not be
    /// uploaded again.
    pub(crate) fn with_unfinished(mut self) -> State {
        for (object, pieces) in self.unfinished {
            self.state.add(object, &pieces);
        }
        self.state
    }
}

impl BackupLocation {
    /// Reads the header of an object, and returns it with its length.
    pub(crate) fn header(&self, id: ObjectId) -> io::Result<(Header, u64)> {
        let name = self.name(id);
        let corrupt = |problem: &str| io::Error::new(ErrorKind::InvalidData, format!("{name} is corrupt: {problem}"));
        let start = self.bucket.read(&name, 0..HEADER_GUESS_BYTES)()?;
        let end = PREFIX_BYTES + Header::json_bytes(&start).ok_or_else(|| corrupt("it has no header"))?;
        let whole = if end <= start.len() as u64 { start } else { self.bucket.read(&name, 0..end)()? };
        let json = whole.get(PREFIX_BYTES as usize..end as usize).ok_or_else(|| corrupt("it is truncated"))?;
        match Header::decode(json) {
            Err(error) if is_corruption(&error) => Err(corrupt(&format!("its header is invalid: {error}"))),
            header => Ok((header?, end)),
        }
    }

    /// Reads the state in an object, and what was uploaded after it up to `until_ms`.
    pub(crate) fn follow(&self, from: ObjectId, until_ms: i64) -> io::Result<Chain> {
        match self.walk(from, until_ms, Chain::default())? {
            chain if chain.id.is_some() => Ok(chain),
            Chain { end: Some((kind, message)), next, .. } if next == from => Err(io::Error::new(kind, message)),
            _ => Err(io::Error::new(ErrorKind::InvalidData, format!("{} has no state", self.name(from)))),
        }
    }

    /// Adds the objects of a stream to a chain.
    pub(crate) fn walk(&self, from: ObjectId, until_ms: i64, chain: Chain) -> io::Result<Chain> {
        let mut chain = Chain { next: from, end: None, ..chain };
        loop {
            let id = chain.next;
            let (header, header_bytes) = match self.header(id) {
                Err(error) if is_corruption(&error) => {
                    return Ok(Chain { end: Some((error.kind(), error.to_string())), ..chain });
                }
                read => read?,
            };
            if id != from && header.time_ms > until_ms {
                return Ok(chain);
            }
            let object = StoredObject::new(id.stream, header_bytes, &header.pieces);
            if let Some(state) = header.state {
                chain = Chain { state, id: Some(id), time_ms: header.time_ms, ..Chain::default() };
            } else if header.extends {
                chain.state.add(id.number, &header.pieces);
                chain.time_ms = header.time_ms;
            } else {
                chain.unfinished.push((id.number, header.pieces));
            }
            chain.state.objects.insert(id.number, object);
            chain.next = ObjectId { number: id.number + 1, ..id };
        }
    }

    /// Returns the problem if a chain ends at a lost object, and not at the end of its stream.
    pub(crate) fn gap(&self, owner: Option<&Owner>, chain: &Chain) -> io::Result<Option<String>> {
        let Some((kind, message)) = &chain.end else { return Ok(None) };
        if *kind != ErrorKind::NotFound {
            return Ok(Some(message.clone()));
        }
        let was_written =
            owner.is_some_and(|owner| owner.stream == chain.next.stream && owner.next > chain.next.number);
        if !was_written && self.last_listed(chain.next)?.is_none() {
            return Ok(None);
        }
        // A running broker may have written the object meanwhile.
        match self.header(chain.next) {
            Err(error) if is_corruption(&error) => Ok(Some(error.to_string())),
            read => read.map(|_| None),
        }
    }
}
