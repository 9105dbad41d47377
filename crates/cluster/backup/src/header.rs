//! The header of a backup object. It lists the pieces (byte ranges of files) that follow it, and may contain the state
//! of the whole backup.

use std::io::{self, ErrorKind};

use bytes::{BufMut, Bytes, BytesMut};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::state::State;

const MAGIC: &[u8; 8] = b"TIDECOPY";

/// Bytes before the JSON: the magic, and the length of the JSON.
pub(crate) const PREFIX_BYTES: u64 = 12;

/// The format that this version writes, and the newest that it reads.
const FORMAT: u32 = 1;

/// The start of JSON with a checksum. Eight hexadecimal digits and `",` follow.
const CHECKSUM_KEY: &[u8] = br#"{"crc32":""#;
const CHECKSUM_BYTES: usize = 10;

/// The header of an object, in JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct Header {
    format: u32,
    /// The time at which the files had this content.
    pub(crate) time_ms: i64,
    /// The pieces that follow the header, each with its CRC-32.
    pub(crate) pieces: Vec<AddedPiece>,
    /// True if the pieces continue the journal of the previous state. Otherwise they belong to the next state.
    pub(crate) extends: bool,
    /// The state of the backup, including this object. A restore starts from an object that has a state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) state: Option<State>,
}

/// A piece of a file.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct AddedPiece {
    pub(crate) file: String,
    pub(crate) created_ms: i64,
    /// The length of the whole file. If its pieces end earlier, the rest is zeros.
    pub(crate) file_bytes: u64,
    /// The position of the piece in the file.
    pub(crate) at: u64,
    pub(crate) bytes: u64,
    /// The position of a corrupt batch that the file had at the time of the upload, in this piece or before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "damaged_at")]
    pub(crate) corrupt_at: Option<u64>,
}

impl Header {
    pub(crate) fn new(time_ms: i64, pieces: Vec<AddedPiece>, extends: bool, state: Option<State>) -> Self {
        Header { format: FORMAT, time_ms, pieces, extends, state }
    }

    pub(crate) fn encode(&self) -> io::Result<Bytes> {
        let json = to_json(self)?;
        let mut bytes = BytesMut::with_capacity(json.len() + PREFIX_BYTES as usize);
        bytes.put_slice(MAGIC);
        bytes.put_u32_le(u32::try_from(json.len()).map_err(io::Error::other)?);
        bytes.put_slice(&json);
        Ok(bytes.freeze())
    }

    /// Returns the length of the JSON header, given the first bytes of an object, or `None` if they are not a valid
    /// prefix.
    pub(crate) fn json_bytes(prefix: &[u8]) -> Option<u64> {
        prefix.strip_prefix(MAGIC)?.first_chunk().map(|length| u32::from_le_bytes(*length).into())
    }

    pub(crate) fn decode(json: &[u8]) -> io::Result<Header> {
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        let Format { format } = from_json(json)?;
        if format > FORMAT {
            let message =
                format!("the backup has format {format}, this version reads up to {FORMAT}: use a later version");
            return Err(io::Error::new(ErrorKind::Unsupported, message));
        }
        from_json(json)
    }
}

/// Encodes a struct. The first key is `crc32`, with the checksum of all bytes after its value and the comma.
pub(crate) fn to_json(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let fields = &serde_json::to_vec(value)?[1..];
    Ok([CHECKSUM_KEY, checksum(fields).as_bytes(), fields].concat())
}

/// Decodes a struct, and checks its checksum. Early versions wrote none.
pub(crate) fn from_json<T: DeserializeOwned>(json: &[u8]) -> io::Result<T> {
    let checked = json.strip_prefix(CHECKSUM_KEY).and_then(|rest| rest.split_at_checked(CHECKSUM_BYTES));
    if checked.is_some_and(|(stored, fields)| stored != checksum(fields).as_bytes()) {
        return Err(io::Error::new(ErrorKind::InvalidData, "its checksum is wrong"));
    }
    serde_json::from_slice(json).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

fn checksum(fields: &[u8]) -> String {
    format!("{:08x}\",", crc32fast::hash(fields))
}
