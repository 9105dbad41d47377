//! The records in the log of a lane, which is a partition of a queue. A queue delivers the records of another topic,
//! the source. The format is stored on disk, so it must not change.
//!
//! Each record refers to a record of the source topic by topic id (16 bytes), partition (4 bytes) and offset (8 bytes),
//! big-endian. The source's last leader epoch follows (4 bytes), unless an earlier version wrote the record.
//!
//! The first record of a batch also has a key: the consumer's fetch offset in the lane (8 bytes). All
//! records that were delivered earlier at or after that offset have been released. That record also has the header
//! `client`: the CRC-32 of the consumer's client id (4 bytes). Earlier versions wrote no header.

use model::{PartitionId, TopicId};
use record::RecordView;
use serde::{Deserialize, Serialize};

/// The name of the header with the [`ClientTag`].
pub(super) const CLIENT_HEADER: &[u8] = b"client";

/// A checksum of a client id. It tells the commits of a worker from those of other tools, and is not access control.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientTag(u32);

impl ClientTag {
    /// Returns the tag of a client id.
    pub fn of(client_id: Option<&str>) -> Self {
        ClientTag(crc32fast::hash(client_id.unwrap_or_default().as_bytes()))
    }

    pub(super) fn encode(self) -> [u8; 4] {
        self.0.to_be_bytes()
    }

    /// Returns the tag in a record's header.
    pub(super) fn decode(record: &RecordView<'_>) -> Option<Self> {
        let header = record.headers.iter().find(|header| header.key == CLIENT_HEADER)?;
        Some(ClientTag(u32::from_be_bytes(header.value?.try_into().ok()?)))
    }
}

/// A reference to a record of the source topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reference {
    pub(crate) partition: PartitionId,
    pub(crate) offset: i64,
    /// The [epoch of the log](crate::lost_offsets) when the record was taken.
    pub(crate) log_epoch: Option<i32>,
}

impl Reference {
    pub(super) fn encode(&self) -> Vec<u8> {
        let Reference { partition: PartitionId { topic, index }, offset, log_epoch } = self;
        let mut bytes = [&topic.0.as_bytes()[..], &index.to_be_bytes(), &offset.to_be_bytes()].concat();
        bytes.extend(log_epoch.iter().flat_map(|epoch| epoch.to_be_bytes()));
        bytes
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (topic, rest) = bytes.split_first_chunk::<16>()?;
        let (index, rest) = rest.split_first_chunk::<4>()?;
        let partition =
            PartitionId { topic: TopicId(uuid::Uuid::from_bytes(*topic)), index: i32::from_be_bytes(*index) };
        let (offset, rest) = rest.split_first_chunk::<8>()?;
        let log_epoch = rest.first_chunk().copied().map(i32::from_be_bytes);
        Some(Reference { partition, offset: i64::from_be_bytes(*offset), log_epoch })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_survives_its_encoding() {
        let partition = PartitionId { topic: TopicId(uuid::Uuid::from_u128(7 << 80 | 9)), index: 3 };
        let reference = Reference { partition, offset: 1 << 40, log_epoch: Some(5) };
        assert_eq!(Reference::decode(&reference.encode()), Some(reference));
        assert_eq!(Reference::decode(&reference.encode()[..28]), Some(Reference { log_epoch: None, ..reference }));
        assert_eq!(Reference::decode(&reference.encode()[..27]), None);
    }
}
