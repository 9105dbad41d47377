//! Finds the schema id of a key or a value: in a header of the record, or else in its first bytes.

use record::{Header, RecordView};
use schemas::payload;

/// The identifier of a schema in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SchemaId {
    /// The id that the registry has assigned.
    Number(i32),
    /// The digest of the schema, which Confluent's serializers write into a header.
    Guid([u8; 16]),
}

/// The schema of a topic's key or value. Each context has its own ids, so the subject decides which schema is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SchemaUse {
    pub(super) id: SchemaId,
    /// The end of the subject's name: `key` or `value`.
    pub(super) part: &'static str,
}

/// A key or a value that seems to be written with a schema.
#[derive(Debug, PartialEq, Eq)]
pub struct Encoded<'a> {
    /// The schema.
    pub schema: SchemaUse,
    /// The bytes before the payload. Empty if the id is in a header.
    pub(super) prefix: &'a [u8],
    /// The bytes after the id in a header. For Protobuf, they select the message type.
    pub(super) indexes: &'a [u8],
    pub(super) bytes: &'a [u8],
}

impl<'a> Encoded<'a> {
    /// Returns the key and the value of a record, if they have a schema id.
    pub fn in_record(record: &RecordView<'a>) -> [Option<Self>; 2] {
        Encoded::find(record.key, record.value, record.headers.iter())
    }

    /// Does the same as [`in_record`](Self::in_record) for the parts of a record.
    pub fn find(
        key: Option<&'a [u8]>,
        value: Option<&'a [u8]>,
        headers: impl Iterator<Item = Header<'a>>,
    ) -> [Option<Self>; 2] {
        let (mut key_id, mut value_id) = (None, None);
        for header in headers {
            match header.key {
                b"__key_schema_id" => key_id = header.value,
                b"__value_schema_id" => value_id = header.value,
                _ => {}
            }
        }
        [("key", key, key_id), ("value", value, value_id)]
            .map(|(part, bytes, header)| Encoded::new(part, bytes?, header))
    }

    fn new(part: &'static str, bytes: &'a [u8], header: Option<&'a [u8]>) -> Option<Self> {
        let (id, indexes, payload) = match header {
            // This is a 64-bit number. Registries assign ids from 1.
            None if matches!(bytes, [0, 0, 0, 0, 0, _, _, _]) => return None,
            None => payload::split(bytes).map(|(id, bytes)| (SchemaId::Number(id), &[][..], bytes))?,
            Some([1, rest @ ..]) => {
                rest.split_first_chunk().map(|(guid, indexes)| (SchemaId::Guid(*guid), indexes, bytes))?
            }
            Some(header) => payload::split(header).map(|(id, indexes)| (SchemaId::Number(id), indexes, bytes))?,
        };
        let prefix = &bytes[..bytes.len() - payload.len()];
        Some(Encoded { schema: SchemaUse { id, part }, prefix, indexes, bytes: payload })
    }
}
