//! The binary format of the entries in a shard's Raft log.
//!
//! Every entry starts with the same ten-byte header, little-endian: format version (1), kind (1), and the proposing
//! leader's clock (8, milliseconds since the Unix epoch). The body depends on the kind. Appends carry every record and
//! have a hand-written layout ([`append`]). Imports and copies have the same layout after an extra header. All
//! other kinds are rare, and are MessagePack with named fields, so that fields can be added.
//!
//! Journals hold these bytes, and brokers of different versions send them to each other. So the layout of a kind can't
//! change, and its number is never used for another kind. `tests.rs` holds the stored bytes.

pub(crate) mod append;
mod lifecycle;
mod mirror;
mod moves;
mod objects;

pub use append::{AppendEntry, Appends};
use bytes::{BufMut, Bytes, BytesMut};
pub use lifecycle::{
    AdvanceStart, ClosePartitions, Configure, EndTransaction, FeatureLevel, LogStart, OpenPartition, OpenPartitions,
    PartitionSettings,
};
pub use mirror::{Copies, CopyRange, Role, SetRoles};
pub use moves::{Adopt, Depart, Departure, Expect, Import, Stay};
pub use objects::{Objects, StoredSegments};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The format version, the only one so far.
pub const FORMAT: u8 = 1;

/// Bytes before the body of every entry.
pub const HEAD_BYTES: usize = 10;

/// The kinds of entries, with their numbers in files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Kind {
    /// Appends batches to one or more partitions.
    Append = 0,
    /// Opens partitions in this shard.
    Open = 1,
    /// Closes partitions and removes their files.
    Close = 2,
    /// Changes the settings of partitions.
    Configure = 3,
    /// Moves log start offsets up, for retention and DeleteRecords.
    AdvanceStart = 4,
    /// Sets the feature level, which selects the behaviour of the state machine from here on.
    FeatureLevel = 5,
    /// Ends a transaction in some partitions.
    EndTransaction = 6,
    // 7 was never written.
    /// An append that is valid in one term only: a coordinator computed it from its state in that term.
    AppendInTerm = 8,
    /// Creates an empty partition that will be copied from another shard.
    Expect = 9,
    /// Copies batches into a partition that [`Kind::Expect`] created.
    Import = 10,
    /// Opens a partition whose records are all copied.
    Adopt = 11,
    /// Closes a partition to new records, because it moves to another shard.
    Depart = 12,
    /// Ends a move: the partition stays in this shard.
    Stay = 13,
    /// Records which segments are in the bucket (object storage), and which objects are unused.
    Objects = 14,
    /// Appends batches from another cluster to mirrored partitions.
    Copy = 15,
    /// Turns partitions into mirrors, or opens them for writes.
    SetRoles = 16,
}

impl Kind {
    fn from_byte(byte: u8) -> Option<Kind> {
        Some(match byte {
            0 => Kind::Append,
            1 => Kind::Open,
            2 => Kind::Close,
            3 => Kind::Configure,
            4 => Kind::AdvanceStart,
            5 => Kind::FeatureLevel,
            6 => Kind::EndTransaction,
            8 => Kind::AppendInTerm,
            9 => Kind::Expect,
            10 => Kind::Import,
            11 => Kind::Adopt,
            12 => Kind::Depart,
            13 => Kind::Stay,
            14 => Kind::Objects,
            15 => Kind::Copy,
            16 => Kind::SetRoles,
            _ => return None,
        })
    }
}

/// A decoded entry.
#[derive(Debug)]
pub enum Command {
    /// See [`Kind::Append`].
    Append(Appends),
    /// See [`Kind::AppendInTerm`]: the term, then the batches.
    AppendInTerm(u64, Appends),
    /// See [`Kind::Open`].
    Open(OpenPartitions),
    /// See [`Kind::Close`].
    Close(ClosePartitions),
    /// See [`Kind::Configure`].
    Configure(Vec<Configure>),
    /// See [`Kind::AdvanceStart`].
    AdvanceStart(AdvanceStart),
    /// See [`Kind::FeatureLevel`].
    FeatureLevel(FeatureLevel),
    /// See [`Kind::EndTransaction`].
    EndTransaction(EndTransaction),
    /// See [`Kind::Expect`].
    Expect(Expect),
    /// See [`Kind::Import`].
    Import(Import),
    /// See [`Kind::Adopt`].
    Adopt(Adopt),
    /// See [`Kind::Depart`].
    Depart(Depart),
    /// See [`Kind::Stay`].
    Stay(Stay),
    /// See [`Kind::Objects`].
    Objects(Objects),
    /// See [`Kind::Copy`].
    Copy(Copies),
    /// See [`Kind::SetRoles`].
    SetRoles(SetRoles),
}

/// An error in decoding an entry. The journal's checksum was correct, so the entry is from a newer version, or the
/// program has a bug.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum EntryError {
    /// A newer version wrote the entry.
    #[error(
        "entry of format {0}, kind {1}: written by a newer version of tidelog; start that version on this directory"
    )]
    Newer(u8, u8),
    /// The body does not match the kind.
    #[error("entry of kind {kind:?} is malformed: {reason}")]
    Malformed {
        /// The kind of the entry, if it was read.
        kind: Option<Kind>,
        /// The reason in words.
        reason: String,
    },
}

impl EntryError {
    fn malformed(kind: Kind, reason: impl std::fmt::Display) -> Self {
        EntryError::Malformed { kind: Some(kind), reason: reason.to_string() }
    }
}

/// Decodes an entry into the leader's clock (milliseconds) and the command.
pub fn decode(entry: &Bytes) -> Result<(i64, Command), EntryError> {
    if entry.len() < HEAD_BYTES {
        return Err(EntryError::Malformed { kind: None, reason: format!("{} bytes, needs {HEAD_BYTES}", entry.len()) });
    }
    let (format, kind_byte) = (entry[0], entry[1]);
    let kind = match Kind::from_byte(kind_byte) {
        Some(kind) if format == FORMAT => kind,
        _ => return Err(EntryError::Newer(format, kind_byte)),
    };
    let clock_ms = i64::from_le_bytes(entry[2..HEAD_BYTES].try_into().expect("eight bytes"));
    let body = entry.slice(HEAD_BYTES..);
    let command = match kind {
        Kind::Append => Command::Append(Appends::decode(body).map_err(|reason| EntryError::malformed(kind, reason))?),
        Kind::AppendInTerm => {
            let (term, appends) =
                Appends::decode_in_term(body).map_err(|reason| EntryError::malformed(kind, reason))?;
            Command::AppendInTerm(term, appends)
        }
        Kind::Open => Command::Open(unpack(kind, &body)?),
        Kind::Close => Command::Close(unpack(kind, &body)?),
        Kind::Configure => Command::Configure(unpack(kind, &body)?),
        Kind::AdvanceStart => Command::AdvanceStart(unpack(kind, &body)?),
        Kind::FeatureLevel => Command::FeatureLevel(unpack(kind, &body)?),
        Kind::EndTransaction => Command::EndTransaction(unpack(kind, &body)?),
        Kind::Expect => Command::Expect(unpack(kind, &body)?),
        Kind::Import => Command::Import(Import::decode(body).map_err(|reason| EntryError::malformed(kind, reason))?),
        Kind::Adopt => Command::Adopt(unpack(kind, &body)?),
        Kind::Depart => Command::Depart(unpack(kind, &body)?),
        Kind::Stay => Command::Stay(unpack(kind, &body)?),
        Kind::Objects => Command::Objects(unpack(kind, &body)?),
        Kind::Copy => Command::Copy(Copies::decode(body).map_err(|reason| EntryError::malformed(kind, reason))?),
        Kind::SetRoles => Command::SetRoles(unpack(kind, &body)?),
    };
    Ok((clock_ms, command))
}

/// Encodes an entry that opens partitions.
pub fn open(clock_ms: i64, open: &OpenPartitions) -> Bytes {
    pack(clock_ms, Kind::Open, open)
}

/// Encodes an entry that closes partitions.
pub fn close(clock_ms: i64, close: &ClosePartitions) -> Bytes {
    pack(clock_ms, Kind::Close, close)
}

/// Encodes an entry that changes settings.
pub fn configure(clock_ms: i64, changes: &[Configure]) -> Bytes {
    pack(clock_ms, Kind::Configure, &changes)
}

/// Encodes an entry that moves log start offsets.
pub fn advance_start(clock_ms: i64, moves: &AdvanceStart) -> Bytes {
    pack(clock_ms, Kind::AdvanceStart, moves)
}

/// Encodes an entry that ends a transaction.
pub fn end_transaction(clock_ms: i64, end: &EndTransaction) -> Bytes {
    pack(clock_ms, Kind::EndTransaction, end)
}

/// Encodes an entry that prepares a partition to be copied from another shard.
pub fn expect(clock_ms: i64, expect: &Expect) -> Bytes {
    pack(clock_ms, Kind::Expect, expect)
}

/// Encodes an entry that opens a copied partition.
pub fn adopt(clock_ms: i64, adopt: &Adopt) -> Bytes {
    pack(clock_ms, Kind::Adopt, adopt)
}

/// Encodes an entry that closes a partition to new records before it moves away.
pub fn depart(clock_ms: i64, depart: &Depart) -> Bytes {
    pack(clock_ms, Kind::Depart, depart)
}

/// Encodes an entry that keeps a partition in this shard.
pub fn stay(clock_ms: i64, stay: &Stay) -> Bytes {
    pack(clock_ms, Kind::Stay, stay)
}

/// Encodes an entry about objects in the bucket.
pub fn objects(clock_ms: i64, objects: &Objects) -> Bytes {
    pack(clock_ms, Kind::Objects, objects)
}

/// Encodes an entry that turns partitions into mirrors, or opens them for writes.
pub fn set_roles(clock_ms: i64, roles: &SetRoles) -> Bytes {
    pack(clock_ms, Kind::SetRoles, roles)
}

fn head(clock_ms: i64, kind: Kind, capacity: usize) -> BytesMut {
    let mut entry = BytesMut::with_capacity(HEAD_BYTES + capacity);
    entry.put_u8(FORMAT);
    entry.put_u8(kind as u8);
    entry.put_i64_le(clock_ms);
    entry
}

fn pack(clock_ms: i64, kind: Kind, body: &impl Serialize) -> Bytes {
    let mut entry = head(clock_ms, kind, 256).writer();
    rmp_serde::encode::write_named(&mut entry, body).expect("writing to memory cannot fail");
    entry.into_inner().freeze()
}

fn unpack<T: DeserializeOwned>(kind: Kind, body: &[u8]) -> Result<T, EntryError> {
    rmp_serde::from_slice(body).map_err(|err| EntryError::malformed(kind, err))
}

#[cfg(test)]
mod tests;
