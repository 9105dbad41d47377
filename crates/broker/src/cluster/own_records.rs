//! Appends records that the broker itself writes to users' topics, such as dead letters. Their partition may have its
//! leader on another broker.

use std::sync::Arc;

use model::{ErrorCode, PartitionId, TopicId};
use node::kinds;
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use shard::entry::AppendEntry;
use shard::{Outcome, Shard};

use crate::broker::Broker;
use crate::cluster::calls::PeerRequest;
use crate::cluster::led_partition::PartitionBatch;
use crate::produce::admission::check_batch;
use crate::produce::deadline::Deadline;
use crate::produce::produced::Rejected;

/// Asks the leader of a partition to append a batch.
#[derive(Serialize, Deserialize)]
pub(crate) struct Append {
    topic: uuid::Uuid,
    partition: i32,
    #[serde(with = "serde_bytes")]
    batch: Vec<u8>,
}

impl PeerRequest for Append {
    const KIND: u8 = kinds::APPEND;
    /// An error code, and the reason.
    type Answer = (i16, Option<String>);

    fn answer(self, broker: Arc<Broker>) -> BoxFuture<Self::Answer> {
        Box::pin(async move {
            let partition = PartitionId { topic: TopicId(self.topic), index: self.partition };
            match broker.append_here(PartitionBatch { partition, batch: self.batch.into() }).await {
                Ok(_) => (ErrorCode::None.code(), None),
                Err(rejected) => (rejected.code.code(), rejected.message),
            }
        })
    }
}

impl Broker {
    /// Appends a batch at the partition's leader, and returns when a majority has it.
    pub(crate) async fn append_own(self: &Arc<Self>, own: PartitionBatch) -> Result<(), Rejected> {
        let id = own.partition;
        let leader = self.leader_at(id)?;
        if leader == self.id() {
            return self.append_here(own).await.map(drop);
        }
        let append = Append { topic: id.topic.0, partition: id.index, batch: own.batch.into() };
        let answer = self.ask(leader, append).await;
        let (code, message) = answer.map_err(|err| Rejected::because(ErrorCode::LeaderNotAvailable, err))?;
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(Rejected { message, ..Rejected::from(code) }),
        }
    }

    /// Appends a batch to a partition that this broker leads, and returns the offset of the first record.
    pub(crate) async fn append_here(&self, own: PartitionBatch) -> Result<i64, Rejected> {
        let (shard, PartitionBatch { partition, batch }) = self.check_own(own)?;
        let mut entry = AppendEntry::default();
        entry.push(partition, &batch);
        let proposal = shard.propose(entry.encode(self.env.stable_clock.now_ms())).await.map_err(|err| err.code())?;
        let outcome =
            Deadline::without_timeout().wait(self, &shard, proposal).await.ok_or(ErrorCode::RequestTimedOut)?;
        match outcome.map_err(|err| err.code())?.1 {
            Outcome::Appended(results) => {
                let first = results.into_iter().next().unwrap_or(Err(ErrorCode::UnknownServerError));
                first.map(|appended| appended.base_offset).map_err(Rejected::from)
            }
            Outcome::Rejected(code) => Err(code.into()),
            _ => Err(ErrorCode::UnknownServerError.into()),
        }
    }

    /// Validates a batch for a partition that this broker leads, as if a client had sent it. Returns the shard to
    /// append to, and the batch with the topic's timestamp settings applied.
    pub(crate) fn check_own(&self, own: PartitionBatch) -> Result<(Shard, PartitionBatch), Rejected> {
        let image = self.image();
        let topic = image.topic_by_id(own.partition.topic).ok_or(ErrorCode::UnknownTopicId)?;
        let led = self.led(&image, topic, own.partition.index)?;
        // The batch is not compressed again, even if the topic asks for a codec.
        let (batch, _) = check_batch(self, &self.topics.settings(topic), own.batch, &led.partition, 1)?;
        self.disk_space.admit(led.shard.health(), self.journal.live_bytes(), batch.len())?;
        Ok((led.shard, PartitionBatch { partition: own.partition, batch }))
    }
}
