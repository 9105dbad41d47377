//! Types for ids that must not be confused. Their serialized forms are stored and sent to other brokers: never change
//! them.

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The id of a topic (KIP-516). A topic that is deleted and created again gets a new id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TopicId(pub Uuid);

impl TopicId {
    /// The id used for older requests, which identify topics by name only.
    pub const NIL: TopicId = TopicId(Uuid::nil());

    /// Builds an id from 16 random bytes. As in Kafka, the printed id never starts with `-`, so that it can be an
    /// argument on a command line.
    pub fn from_random(mut bytes: [u8; 16]) -> Self {
        if bytes[0] >> 2 == 62 {
            bytes[0] &= 0b0111_1111;
        }
        TopicId(uuid::Builder::from_random_bytes(bytes).into_uuid())
    }
}

/// Prints Kafka's form: 22 characters of unpadded URL-safe base64.
impl fmt::Display for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
        let bits = self.0.as_u128();
        for position in 0..21 {
            let sextet = (bits >> (122 - 6 * position)) & 63;
            write!(f, "{}", char::from(ALPHABET[sextet as usize]))?;
        }
        write!(f, "{}", char::from(ALPHABET[((bits << 4) & 63) as usize]))
    }
}

impl fmt::Debug for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One partition of a topic, identified by the topic's id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct PartitionId {
    /// The topic's id.
    pub topic: TopicId,
    /// The partition's index, from 0.
    pub index: i32,
}

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.index)
    }
}

/// A broker's `node.id`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct BrokerId(pub i32);

impl fmt::Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The number of a Raft group: 0 for the controller, 1 and above for shards.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct RaftGroupId(pub u32);

impl RaftGroupId {
    /// The controller's group. Its state is the cluster image.
    pub const CONTROLLER: RaftGroupId = RaftGroupId(0);
}

impl fmt::Display for RaftGroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            RaftGroupId::CONTROLLER => f.write_str("controller"),
            RaftGroupId(shard) => write!(f, "shard-{shard}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_id_prints_as_kafka_prints_it() {
        // The expected texts come from `new Uuid(1, 2)` and `Uuid.fromString("yrT5fzBzTn2SWyGBxeCbOw")` of
        // org.apache.kafka.common.Uuid.
        assert_eq!(TopicId(Uuid::from_u64_pair(1, 2)).to_string(), "AAAAAAAAAAEAAAAAAAAAAg");
        assert_eq!(TopicId::NIL.to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
    }

    #[test]
    fn a_random_topic_id_never_prints_with_a_leading_dash() {
        for first in 0..=255 {
            let id = TopicId::from_random([first; 16]);
            assert!(!id.to_string().starts_with('-'), "{id} from {first}");
        }
    }
}
