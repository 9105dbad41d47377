//! The records of `__consumer_offsets` and `__transaction_state`, with the same bytes as Kafka's.
//!
//! Keys and values start with a version of two bytes. The version of a key is the *kind* of the record; see [`Key`].
//! Every version that Kafka ever wrote can be read. The coordinator writes the versions of Kafka 4.4: GroupMetadata 3
//! and OffsetCommit 4, or 1 if an old client requests an expiry time. The records of consumer groups (KIP-848), share
//! groups (KIP-932) and streams groups (KIP-1071) have only version 0, and grow by tagged fields.

mod consumer_group;
mod group_metadata;
mod key;
mod offset_commit;
mod share_group;
mod streams_group;
mod subscription;
#[cfg(test)]
mod tests;
mod transaction;

pub use consumer_group::{
    decode_consumer_group, decode_consumer_member, decode_current, decode_pattern, decode_target, decode_target_epoch,
    encode_consumer_group, encode_consumer_member, encode_current, encode_pattern, encode_target, encode_target_epoch,
};
pub use group_metadata::{decode_group, encode_group};
pub use key::Key;
pub use offset_commit::{decode_offset, encode_offset};
pub use share_group::{
    decode_share_current, decode_share_group, decode_share_member, encode_share_current, encode_share_group,
    encode_share_member,
};
pub use streams_group::{
    decode_streams_current, decode_streams_group, decode_streams_member, decode_task_target, decode_topology,
    encode_streams_current, encode_streams_group, encode_streams_member, encode_task_target, encode_topology,
};
pub(crate) use subscription::CONSUMER_PROTOCOL_TYPE;
pub use subscription::{
    NamedPartitions, Subscription, decode_assignment, decode_subscription, encode_assignment, has_assignors_data,
    subscribed_topics,
};

pub use transaction::{decode_transaction, decode_transactional_id, encode_transaction, encode_transactional_id};
