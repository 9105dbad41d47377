//! The topic that `tidelog bench` writes to and reads: an existing one, or a temporary one that is deleted at the end.

use client::{Client, NewTopic, Topic};
use model::{Random, SystemRandom};

use super::Common;
use crate::Failure;

/// The topic given by the user, or a temporary topic.
pub(super) struct BenchTopic {
    client: Client,
    pub(super) topic: Topic,
    /// True if this command created the topic, and deletes it at the end.
    pub(super) is_temporary: bool,
}

impl BenchTopic {
    pub(super) async fn open(client: &Client, common: &Common) -> Result<Self, Failure> {
        if let Some(name) = &common.topic {
            return Ok(BenchTopic { client: client.clone(), topic: client.topic(name).await?, is_temporary: false });
        }
        let [a, b, c, d, ..] = SystemRandom.bytes();
        let new = NewTopic {
            name: format!("tidelog-bench-{a:02x}{b:02x}{c:02x}{d:02x}"),
            partitions: Some(common.partitions),
            replication_factor: common.replication_factor,
            settings: Vec::new(),
        };
        client.create_topic(&new).await?;
        Ok(BenchTopic { client: client.clone(), topic: client.topic(&new.name).await?, is_temporary: true })
    }

    /// Removes a temporary topic, even if the run failed.
    pub(super) async fn close<T>(self, outcome: Result<T, Failure>) -> Result<T, Failure> {
        if !self.is_temporary {
            return outcome;
        }
        let removed = self.client.delete_topic(&self.topic.name).await;
        let outcome = outcome?;
        removed.map_err(|err| format!("the temporary topic {} could not be deleted: {err}", self.topic.name))?;
        Ok(outcome)
    }
}

/// Returns random bytes for the value of all records. A codec cannot compress them.
pub(super) fn payload(bytes: u32) -> Vec<u8> {
    let [a, b, c, d, e, f, g, h, ..] = SystemRandom.bytes();
    let mut state = u64::from_be_bytes([a, b, c, d, e, f, g, h]) | 1;
    let mut next = || {
        // xorshift64
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state as u8
    };
    (0..bytes).map(|_| next()).collect()
}
