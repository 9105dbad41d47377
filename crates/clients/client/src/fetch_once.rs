//! Reads the records that exist now, without waiting for new ones. Console pages and searches read a topic this way, in
//! chunks.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use model::{BrokerId, ErrorCode, TopicId};
use tokio::time::{Instant, sleep};
use wire::messages::fetch_request::FetchPartition;
use wire::messages::fetch_response::PartitionData;
use wire::messages::{FetchRequest, FetchResponse};

use crate::reader::fetch_topic;
use crate::{Client, ClientError, Fetched, Topic};

/// The size limit of a response. Its first batch may be larger.
const RESPONSE_BYTES: i32 = 16 * 1024 * 1024;

/// The size limit for one partition in a response.
const PARTITION_BYTES: i32 = 1024 * 1024;

/// The time for which a corrupt batch is fetched again. A cluster repairs it from another replica meanwhile.
const REPAIR_TIME: Duration = Duration::from_secs(3);

impl Client {
    /// Returns records starting at the given offsets: one size-limited response from each leader. Partitions may be
    /// omitted, but the result is empty only if no partition has a record at or after its offset.
    ///
    /// # Errors
    /// Fails if a partition can't be read, or has no leader in time.
    pub async fn fetch_now(&self, topic: &Topic, positions: &BTreeMap<i32, i64>) -> Result<Vec<Fetched>, ClientError> {
        self.fetch_once(topic, positions, false).await
    }

    /// Like [`fetch_now`](Self::fetch_now). With `read_committed`, partitions end at their last stable offset.
    ///
    /// # Errors
    /// Fails if a partition can't be read, or has no leader in time.
    pub async fn fetch_once(
        &self,
        topic: &Topic,
        positions: &BTreeMap<i32, i64>,
        read_committed: bool,
    ) -> Result<Vec<Fetched>, ClientError> {
        self.fetch_up_to(topic, positions, read_committed, PARTITION_BYTES).await
    }

    /// Returns only the batch at or after `offset`, if it is below the last stable offset.
    ///
    /// # Errors
    /// Fails if the partition can't be read, or has no leader in time.
    pub async fn fetch_batch(
        &self,
        topic: &Topic,
        partition: i32,
        offset: i64,
    ) -> Result<Option<Fetched>, ClientError> {
        // The first batch of a response is whole, even if it exceeds the limit.
        Ok(self.fetch_up_to(topic, &BTreeMap::from([(partition, offset)]), true, 1).await?.pop())
    }

    async fn fetch_up_to(
        &self,
        topic: &Topic,
        positions: &BTreeMap<i32, i64>,
        read_committed: bool,
        partition_bytes: i32,
    ) -> Result<Vec<Fetched>, ClientError> {
        let mut topic = topic.clone();
        let (mut retry, begun) = (self.retry(), Instant::now());
        loop {
            match self.try_fetch_once(&topic, positions, read_committed, partition_bytes).await {
                Ok(fetched) => return Ok(fetched),
                Err(error) if error.code() == Some(ErrorCode::CorruptMessage) && begun.elapsed() > REPAIR_TIME => {
                    return Err(error);
                }
                Err(error) => retry.after(error).await?,
            }
            topic = self.topic(&topic.name).await?;
        }
    }

    async fn try_fetch_once(
        &self,
        topic: &Topic,
        positions: &BTreeMap<i32, i64>,
        read_committed: bool,
        partition_bytes: i32,
    ) -> Result<Vec<Fetched>, ClientError> {
        let mut leaders: BTreeMap<BrokerId, Vec<FetchPartition>> = BTreeMap::new();
        for (&index, &offset) in positions {
            let partition = FetchPartition::default().with_partition(index).with_fetch_offset(offset);
            let partition = partition.with_partition_max_bytes(partition_bytes);
            leaders.entry(topic.leader(index)?).or_default().push(partition);
        }
        let fetches = leaders.into_iter().map(|(leader, partitions)| async move {
            let topics = vec![fetch_topic(topic, partitions)];
            let request = FetchRequest::default().with_max_bytes(RESPONSE_BYTES).with_topics(topics);
            let request = request.with_isolation_level(i8::from(read_committed));
            let connection = self.broker(leader).await?;
            loop {
                let response = connection.fetch(&request, topic.id != TopicId::NIL, self.options().timeout).await?;
                // A throttled client gets no records, although there are some.
                let pause = u64::try_from(response.throttle_time_ms).unwrap_or(0);
                if pause == 0 || !response.responses.is_empty() {
                    return Ok::<_, ClientError>(response);
                }
                sleep(Duration::from_millis(pause).min(self.options().timeout)).await;
            }
        });
        let mut all = Vec::new();
        let mut has_more = false;
        for response in try_join_all(fetches).await? {
            let FetchResponse { error_code, responses, .. } = response;
            ClientError::check(error_code, || format!("reading {}", topic.name), None)?;
            for data in responses.into_iter().flat_map(|topic| topic.partitions) {
                let end = if read_committed { data.last_stable_offset } else { data.high_watermark };
                let is_behind = positions.get(&data.partition_index).is_some_and(|at| *at < end);
                has_more |= is_behind && data.records.as_ref().is_none_or(|records| records.is_empty());
                all.extend(records(&topic.name, positions, data)?);
            }
        }
        // A broker responds without the records that it is still reading from tiered storage.
        if all.is_empty() && has_more {
            return Err(ClientError::rejected(format!("reading {}", topic.name), ErrorCode::RequestTimedOut, None));
        }
        Ok(all)
    }
}

fn records(topic: &str, positions: &BTreeMap<i32, i64>, data: PartitionData) -> Result<Option<Fetched>, ClientError> {
    let index = data.partition_index;
    let Some(position) = positions.get(&index) else { return Ok(None) };
    match ErrorCode::from_code(data.error_code) {
        ErrorCode::None => {
            let fetched = Fetched::new(topic, index, *position, data.high_watermark, data.records.unwrap_or_default())?;
            Ok(fetched.map(|fetched| fetched.without(data.aborted_transactions.unwrap_or_default())))
        }
        ErrorCode::OffsetOutOfRange => Ok(None),
        code => Err(ClientError::not_read(topic, index, *position, code)),
    }
}
