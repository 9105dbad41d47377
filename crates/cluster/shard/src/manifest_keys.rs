//! The keys of a shard's manifest:
//! * `m`: the shard itself.
//! * `p` + topic id + partition: a partition.
//! * `o` + name: an object in the bucket that no segment needs.
//! * `g` + topic id + partition + the record's key: a coordinator's record in that partition of an internal topic.

use bytes::{BufMut, Bytes, BytesMut};
use model::PartitionId;

pub(crate) const META_KEY: &[u8] = b"m";
pub(crate) const PARTITION_PREFIX: u8 = b'p';
pub(crate) const COORDINATOR_PREFIX: u8 = b'g';
pub(crate) const OBJECT_PREFIX: u8 = b'o';
/// Bytes of a prefix, a topic id and a partition number.
pub(crate) const PARTITION_KEY_BYTES: usize = 21;

/// Returns the key of a partition, or the common prefix of its coordinator's records.
pub(crate) fn partition_key(prefix: u8, id: PartitionId) -> BytesMut {
    let mut key = BytesMut::with_capacity(PARTITION_KEY_BYTES);
    key.put_u8(prefix);
    key.put_slice(id.topic.0.as_bytes());
    key.put_i32(id.index);
    key
}

/// Returns the key of an object that no segment needs.
pub(crate) fn object_key(name: &str) -> Bytes {
    [&[OBJECT_PREFIX], name.as_bytes()].concat().into()
}

/// Returns the key of a coordinator's record in a partition.
pub(crate) fn coordinator_record_key(id: PartitionId, key: &[u8]) -> Bytes {
    let mut whole = partition_key(COORDINATOR_PREFIX, id);
    whole.put_slice(key);
    whole.freeze()
}
