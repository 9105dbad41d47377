//! The task that sends batches to the leaders of their partitions.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use model::{BrokerId, ErrorCode};
use tokio::task::JoinSet;
use wire::StrBytes;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use wire::messages::{ProduceRequest, ProduceResponse};

use super::Acks;
use super::batch::Batch;
use super::buffer::Shared;
use crate::topics::text;
use crate::{Client, ClientError, Topic};

/// The size limit for one round of requests. Brokers accept far more (`socket.request.max.bytes`).
const MAX_ROUND_BYTES: usize = 8 * 1024 * 1024;

/// Delivers batches until a permanent error occurs.
pub(super) async fn run(client: Client, topic: Topic, acks: Acks, shared: Arc<Shared>) {
    let mut delivery = Delivery { client, topic, acks, shared, pending: BTreeMap::new() };
    loop {
        let delivered = match delivery.take_batches() {
            Ok(false) => {
                delivery.shared.work.notified().await;
                continue;
            }
            Ok(true) => delivery.deliver().await,
            Err(err) => Err(err),
        };
        if let Err(err) = delivered {
            return delivery.shared.failed(err);
        }
    }
}

struct Delivery {
    client: Client,
    topic: Topic,
    acks: Acks,
    shared: Arc<Shared>,
    /// Batches by partition, in the order in which they must be written.
    pending: BTreeMap<i32, VecDeque<Batch>>,
}

impl Delivery {
    /// Takes the next batches from the buffer. Returns false if there are none.
    fn take_batches(&mut self) -> Result<bool, ClientError> {
        let (closed, open) = self.shared.lock().take_next(MAX_ROUND_BYTES);
        for batch in closed {
            self.pending.entry(batch.partition).or_default().push_back(batch);
        }
        for open in open {
            let batch = open.build()?;
            self.pending.entry(batch.partition).or_default().push_back(batch);
        }
        Ok(!self.pending.is_empty())
    }

    /// Sends the taken batches until all are acknowledged.
    async fn deliver(&mut self) -> Result<(), ClientError> {
        let mut retry = self.client.retry();
        while !self.pending.is_empty() {
            match self.send_round().await {
                Ok(()) => retry.succeeded(),
                Err(error) => {
                    retry.after(error).await?;
                    self.topic = self.client.topic(&self.topic.name).await?;
                }
            }
        }
        Ok(())
    }

    /// Sends the first batch of each partition to its leader, and handles the responses. Batches that were not
    /// acknowledged stay first in `pending`.
    async fn send_round(&mut self) -> Result<(), ClientError> {
        let mut leaders: BTreeMap<BrokerId, Vec<PartitionProduceData>> = BTreeMap::new();
        for (partition, batches) in &self.pending {
            let Some(first) = batches.front() else { continue };
            let data = PartitionProduceData::default().with_index(*partition).with_records(Some(first.bytes.clone()));
            leaders.entry(self.topic.leader(*partition)?).or_default().push(data);
        }
        let mut answers = JoinSet::new();
        for (leader, data) in leaders {
            let (client, request, is_answered) = (self.client.clone(), self.request(data), self.acks != Acks::None);
            answers.spawn(async move {
                let connection = client.broker(leader).await?;
                if is_answered {
                    connection.call(&request).await
                } else {
                    connection.post(&request).await.map(|()| response_for_acks_0(&request))
                }
            });
        }
        let mut failed = None;
        while let Some(answer) = answers.join_next().await {
            let answer = answer.map_err(|err| ClientError::Invalid(format!("a request was not sent: {err}")))?;
            if let Err(err) = answer.and_then(|response| self.handle_response(response)) {
                failed = Some(err);
            }
        }
        failed.map_or(Ok(()), Err)
    }

    fn request(&self, partitions: Vec<PartitionProduceData>) -> ProduceRequest {
        let topic = TopicProduceData::default()
            .with_name(wire::messages::TopicName(text(&self.topic.name)))
            .with_topic_id(self.topic.id.0)
            .with_partition_data(partitions);
        ProduceRequest::default()
            .with_acks(self.acks.on_the_wire())
            .with_timeout_ms(self.client.timeout_ms())
            .with_topic_data(vec![topic])
    }

    /// Handles the response for each partition. Returns the last error, if any.
    fn handle_response(&mut self, response: ProduceResponse) -> Result<(), ClientError> {
        let answers = response.responses.into_iter().flat_map(|topic| topic.partition_responses);
        let failed = answers.filter_map(|answer| self.handle_partition(&answer).err()).last();
        failed.map_or(Ok(()), Err)
    }

    fn handle_partition(&mut self, answer: &PartitionProduceResponse) -> Result<(), ClientError> {
        let Some(batches) = self.pending.get_mut(&answer.index) else { return Ok(()) };
        let Some(batch) = batches.front() else { return Ok(()) };
        match ErrorCode::from_code(answer.error_code) {
            // The broker wrote the batch at an earlier attempt, but its acknowledgement was lost.
            ErrorCode::None | ErrorCode::DuplicateSequenceNumber => {
                self.shared.acknowledged(batch, answer.base_offset);
                batches.pop_front();
            }
            code => {
                let halves = if code == ErrorCode::MessageTooLarge { batch.split()? } else { None };
                let Some(halves) = halves else { return Err(rejected(&self.topic.name, answer, code)) };
                batches.pop_front();
                halves.into_iter().rev().for_each(|half| batches.push_front(half));
            }
        }
        if batches.is_empty() {
            self.pending.remove(&answer.index);
        }
        Ok(())
    }
}

/// Builds the error for a batch that a leader rejected.
pub(crate) fn rejected(topic: &str, answer: &PartitionProduceResponse, code: ErrorCode) -> ClientError {
    // For these errors, only the record's own error message says what is wrong.
    let has_reason = matches!(code, ErrorCode::InvalidTimestamp | ErrorCode::InvalidRecord);
    let of_record = answer.record_errors.first().filter(|_| has_reason);
    let of_record = of_record.and_then(|record| record.batch_index_error_message.as_ref());
    let message = of_record.or(answer.error_message.as_ref()).map(StrBytes::to_string);
    ClientError::rejected(format!("producing to {topic}-{}", answer.index), code, message)
}

/// Builds a response in place of the broker, which does not answer a request with acks=0. It says that all records were
/// written, at unknown offsets.
fn response_for_acks_0(request: &ProduceRequest) -> ProduceResponse {
    let topics = request.topic_data.iter().map(|topic| {
        let partitions = topic
            .partition_data
            .iter()
            .map(|data| PartitionProduceResponse::default().with_index(data.index).with_base_offset(-1));
        TopicProduceResponse::default().with_name(topic.name.clone()).with_partition_responses(partitions.collect())
    });
    ProduceResponse::default().with_responses(topics.collect())
}
