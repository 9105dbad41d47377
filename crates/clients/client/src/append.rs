//! Writes a batch that the caller has built, and returns its offset.

use std::borrow::Cow;

use bytes::Bytes;
use model::ErrorCode;
use record::BatchView;
use wire::messages::ProduceRequest;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::produce_response::PartitionProduceResponse;

use crate::producer::rejected;
use crate::topics::text;
use crate::{Client, ClientError, Topic};

impl Client {
    /// Writes a batch, and returns the offset of its first record. All in-sync replicas have it then.
    ///
    /// Transient errors are retried. But a retry could duplicate a batch without a producer id. So if such a batch may
    /// already be in the log, the error is returned immediately, as [`ClientError::Unsure`]. A batch with a producer id
    /// is written only once, even if any client resends it within a day: the offset is that of the first write
    /// (KIP-98). If the leader has forgotten that producer meanwhile, the error is `Unsure` too.
    ///
    /// # Errors
    /// Returns the error of the partition's leader.
    pub async fn append(&self, topic: &Topic, partition: i32, batch: Bytes) -> Result<i64, ClientError> {
        let is_known = BatchView::new(&batch).is_ok_and(|batch| batch.producer_id() >= 0);
        let mut topic = Cow::Borrowed(topic);
        let mut retry = self.retry();
        let mut may_be_in_log = false;
        loop {
            let (error, may_be_written) = match self.try_append(&topic, partition, &batch).await {
                Ok(Ok(offset)) => return Ok(offset),
                // These errors occur after the leader has received the batch.
                Ok(Err(reason)) => {
                    let code = reason.code();
                    (reason, matches!(code, Some(ErrorCode::RequestTimedOut | ErrorCode::NotEnoughReplicasAfterAppend)))
                }
                Err(NotSent(reason, may_be_written)) => (*reason, may_be_written),
            };
            may_be_in_log |= may_be_written;
            if may_be_in_log && (!is_known || error.code() == Some(ErrorCode::UnknownProducerId)) {
                return Err(ClientError::Unsure { reason: Box::new(error) });
            }
            retry.after(error).await?;
            topic = Cow::Owned(self.topic(&topic.name).await?);
        }
    }

    /// Sends a batch once. The inner result is the leader's answer.
    async fn try_append(
        &self,
        topic: &Topic,
        partition: i32,
        batch: &Bytes,
    ) -> Result<Result<i64, ClientError>, NotSent> {
        let leader = topic.leader(partition).map_err(|err| NotSent(err.into(), false))?;
        let connection = self.broker(leader).await.map_err(|err| NotSent(err.into(), false))?;
        let data = PartitionProduceData::default().with_index(partition).with_records(Some(batch.clone()));
        let data = TopicProduceData::default()
            .with_name(wire::messages::TopicName(text(&topic.name)))
            .with_topic_id(topic.id.0)
            .with_partition_data(vec![data]);
        let request =
            ProduceRequest::default().with_acks(-1).with_timeout_ms(self.timeout_ms()).with_topic_data(vec![data]);
        let response = connection.call(&request).await.map_err(|err| NotSent(err.into(), true))?;
        let answer = response.responses.into_iter().flat_map(|topic| topic.partition_responses).next();
        Ok(offset(topic, &answer.unwrap_or_default()))
    }
}

/// The reason why there is no response, and whether the leader may have the batch.
struct NotSent(Box<ClientError>, bool);

fn offset(topic: &Topic, answer: &PartitionProduceResponse) -> Result<i64, ClientError> {
    match ErrorCode::from_code(answer.error_code) {
        ErrorCode::None | ErrorCode::DuplicateSequenceNumber => Ok(answer.base_offset),
        code => Err(rejected(&topic.name, answer, code)),
    }
}
