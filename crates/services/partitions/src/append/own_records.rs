//! Appends records that services write to users' topics, such as dead letters. Their partition may have its
//! leader on another broker.

use std::sync::Arc;

use bytes::Bytes;
use model::{ErrorCode, PartitionId, TopicId};
use node::{LedPartition, PartitionBatch, PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use shard::entry::AppendEntry;
use shard::{Appended, Shard};

use crate::append::admission::{check_takes_records, required_replicas};
use crate::append::deadline::Deadline;
use crate::append::rejected::Rejected;
use crate::append::schemas::NeedsSchema;
use crate::append::validation::check_batch;
use crate::service::Partitions;

/// Asks the leader of a partition to append a batch.
#[derive(Serialize, Deserialize)]
pub struct AppendRequest {
    topic: uuid::Uuid,
    partition: i32,
    #[serde(with = "serde_bytes")]
    batch: Vec<u8>,
}

impl PeerRequest for AppendRequest {
    const KIND: u8 = kinds::APPEND;
    type Service = Partitions;
    /// An error code, and the reason.
    type Response = (i16, Option<String>);

    fn answer(self, service: Arc<Partitions>) -> BoxFuture<Self::Response> {
        Box::pin(async move {
            let partition = PartitionId { topic: TopicId(self.topic), index: self.partition };
            match service.append_here(PartitionBatch { partition, batch: self.batch.into() }).await {
                Ok(_) => (ErrorCode::None.code(), None),
                Err(rejected) => (rejected.code.code(), rejected.message),
            }
        })
    }
}

impl Partitions {
    /// Appends a batch at the partition's leader, and returns when a majority has it.
    pub async fn append_own(self: &Arc<Self>, own: PartitionBatch) -> Result<(), Rejected> {
        let id = own.partition;
        let leader = self.leader_at(id)?;
        if leader == self.id() {
            return self.append_here(own).await.map(drop);
        }
        let append = AppendRequest { topic: id.topic.0, partition: id.index, batch: own.batch.into() };
        let answer = append.send(self, leader).await;
        let (code, message) = answer.map_err(|err| Rejected::because(ErrorCode::LeaderNotAvailable, err))?;
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(Rejected { message, ..Rejected::from(code) }),
        }
    }

    /// Appends a batch to a partition that this broker leads, and returns the offset of the first record.
    pub async fn append_here(&self, own: PartitionBatch) -> Result<i64, Rejected> {
        let (shard, PartitionBatch { partition, batch }) = self.check_own(own)?;
        let mut entry = AppendEntry::default();
        entry.push(partition, &batch);
        let proposal = shard.propose(entry.encode(self.env.stable_clock.now_ms())).await.map_err(|err| err.code())?;
        let results = self.replicated(&shard, proposal, None, Deadline::without_timeout()).await?;
        Ok(first_offset(results)?)
    }

    /// Proposes a batch after all earlier ones, with the checks of a client's batch. It is appended only in the term of
    /// `led`. The returned future resolves to the first offset when the batch may be confirmed. The caller must have
    /// [reserved the space](Self::reserve_space).
    pub async fn append_in_term(
        self: &Arc<Self>,
        led: &LedPartition,
        batch: Bytes,
    ) -> Result<impl Future<Output = Result<i64, Rejected>> + Send + use<>, Rejected> {
        let image = self.image();
        let topic = image.topic_by_id(led.id.topic).ok_or(ErrorCode::UnknownTopicId)?;
        check_takes_records(topic)?;
        let settings = self.topics.settings(topic);
        let replica = self.led(&image, topic, led.id.index).map_err(|_| ErrorCode::NotLeaderOrFollower)?;
        let min_replicas = required_replicas(self, &image, &replica, settings.config.min_insync_replicas)?;
        self.backups.check_fence()?;
        let (batch, _) = check_batch(self, &settings, batch, led, 1)?;
        if let Some(needs) = NeedsSchema::of(&settings.config) {
            Box::pin(self.check_schemas(&batch, needs)).await?;
        }
        let mut entry = AppendEntry::default();
        entry.push(led.id, &batch);
        let entry = entry.encode_in_term(self.env.stable_clock.now_ms(), led.term);
        let (service, shard) = (self.clone(), replica.shard);
        let deadline = Deadline::without_timeout();
        let proposal = shard.propose(entry).await.map_err(|_| ErrorCode::NotLeaderOrFollower)?;
        Ok(async move {
            let results = match service.replicated(&shard, proposal, min_replicas, deadline).await {
                Err(code) if code != ErrorCode::NotEnoughReplicasAfterAppend => Err(ErrorCode::NotLeaderOrFollower),
                results => results,
            };
            let offset = first_offset(results?)?;
            service.backups.confirm_without_timeout().await?;
            Ok(offset)
        })
    }

    /// Validates a batch for a partition that this broker leads, as if a client had sent it. Returns the shard to
    /// append to, and the batch with the topic's timestamp settings applied.
    pub fn check_own(&self, own: PartitionBatch) -> Result<(Shard, PartitionBatch), Rejected> {
        let image = self.image();
        let topic = image.topic_by_id(own.partition.topic).ok_or(ErrorCode::UnknownTopicId)?;
        let led = self.led(&image, topic, own.partition.index)?;
        // The batch is not compressed again, even if the topic asks for a codec.
        let (batch, _) = check_batch(self, &self.topics.settings(topic), own.batch, &led.partition, 1)?;
        self.reserve_space(&led.shard, batch.len())?;
        Ok((led.shard, PartitionBatch { partition: own.partition, batch }))
    }
}

/// Returns the offset of the only batch of an entry.
fn first_offset(results: Vec<Result<Appended, ErrorCode>>) -> Result<i64, ErrorCode> {
    Ok(results.into_iter().next().ok_or(ErrorCode::UnknownServerError)??.base_offset)
}
