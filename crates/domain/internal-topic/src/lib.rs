//! The parts that `__consumer_offsets`, `__transaction_state` and `__share_group_state` have in common. The crates
//! `coordinator` and `share` define their records.
//!
//! | module | job |
//! |---|---|
//! | `fields` | reads and writes the fields of keys and values |
//! | `store` | coordinator state, built by replaying the records of a partition |

mod fields;
mod store;

use bytes::Bytes;

pub use fields::{Reader, Writer};
pub use store::RecordStore;

/// The key and the value of a record. A record without a value is a tombstone.
pub type KeyValue = (Bytes, Option<Bytes>);

/// The maximum length of a string in a record. The older formats store it as a signed 16-bit integer.
pub const MAX_STRING_BYTES: usize = i16::MAX as usize;

/// An error from decoding a coordinator's record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// A length or a fixed-size field extends past the end of the input.
    #[error("{0} ends in the middle of a field; the record is corrupt")]
    Truncated(&'static str),
    /// A field has an invalid value: a negative length, a string that is not UTF-8, or an unterminated varint.
    #[error("{what} has an impossible {field}; the record is corrupt")]
    Malformed {
        /// The kind of key or value.
        what: &'static str,
        /// The field.
        field: &'static str,
    },
    /// The record was written by a newer version of the broker.
    #[error("{what} has version {version}, which this version of the broker does not know; upgrade it")]
    UnknownVersion {
        /// The kind of key or value.
        what: &'static str,
        /// The version in the record.
        version: i16,
    },
}
