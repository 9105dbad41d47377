//! Delivers records to the consumer of a lane. A lane is a partition of a queue. Its log has a reference for each record
//! that it has delivered, so that a later leader knows which records a committed offset acknowledges.
//!
//! `reference.rs` describes the format of a reference. `Lane::deliveries` reads back what this file appends.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{ErrorCode, PartitionId, Verdict};
use node::PartitionBatch;
use record::{BatchBuilder, Header};
use tokio::time::Instant;

use crate::lanes::lane::Lane;
use crate::lanes::prefetch::PrefetchLimit;
use crate::lanes::reference::{CLIENT_HEADER, ClientTag, Reference};
use crate::lanes::source::{RETRY_BACKOFF, Taker};
use crate::lanes::take::{ATTEMPT, Message};
use crate::service::Queues;

/// The highest offset at which a new lane may begin. Late commits for higher ones lie beyond the end of a lane that begins at 0,
/// where they acknowledge nothing.
const MAX_SKIPPED: i64 = 50_000;

impl Queues {
    /// Returns a lane that this broker leads.
    pub(super) fn lane(&self, id: PartitionId) -> Result<Arc<Lane>, ErrorCode> {
        let led = self.led_at(id)?;
        let mut lanes = self.lanes.led.lock();
        if let Some(lane) = lanes.get(&id).filter(|lane| lane.partition.holds(self)) {
            return Ok(lane.clone());
        }
        lanes.retain(|_, lane| lane.partition.holds(self)); // frees those that other brokers lead now
        let image = self.image();
        let queue = image.topic_by_id(id.topic).ok_or(ErrorCode::UnknownTopicId)?;
        let lane = Arc::new(Lane::new(queue, led));
        lanes.insert(id, lane.clone());
        Ok(lane)
    }
}

impl Lane {
    /// Returns new records for the consumer and locks them for the lane, or returns `None` if there are none. `offset`
    /// is the consumer's fetch offset in the lane. Records that the lane has already delivered at or after `offset` are
    /// released first.
    pub(super) async fn deliver(
        &self,
        service: &Arc<Queues>,
        offset: i64,
        limit: &mut PrefetchLimit,
    ) -> Result<Option<Bytes>, ErrorCode> {
        let _turn = self.turn.lock().await;
        if self.partition.log.log_end() == 0 && (1..=MAX_SKIPPED).contains(&offset) {
            self.skip_to(service, offset).await?;
        }
        let end = self.partition.log.log_end();
        if !(0..=end).contains(&offset) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if offset < end {
            // The consumer that got these records is gone, or has lost them. Any lane may get them now.
            let lost = self.deliveries(service, offset.max(self.acknowledged()), end).await?;
            self.settle(service, &lost, Verdict::Release).await?;
        }
        let now = Instant::now();
        let max_count = {
            let mut held = self.held();
            let before = held.count_of(limit.holder.connection, now);
            if !held.is_of(limit.holder.connection) {
                held.holder = Some(limit.holder.clone());
            }
            held.records.retain(|(at, until)| *at < offset && *until > now);
            limit.for_next_lane(before, held.records.len())
        };
        let messages = match max_count {
            0 => Vec::new(),
            _ => {
                let taker = Taker::Lane(self.partition.id.index, limit.holder.connection);
                service.take_records(&self.queue, &self.member, &self.source, taker, max_count, &limit.worker).await?
            }
        };
        if messages.is_empty() {
            return Ok(None);
        }
        let lock_ms = u64::try_from(service.shares.settings_of(service, &self.queue).limits.lock_ms).unwrap_or(0);
        let until = now + Duration::from_millis(lock_ms);
        let first = match self.append_references(service, &messages, offset, limit.holder.client).await {
            Ok(first) => first,
            Err(err) => {
                self.release_undelivered(service, messages.iter().map(Message::reference).collect(), until);
                return Err(err);
            }
        };
        let mut held = self.held();
        held.records.extend((first..).zip(&messages).map(|(at, _)| (at, until)));
        if held.holder.as_mut().is_some_and(|holder| !std::mem::replace(&mut holder.has_received, true)) {
            service.lanes.new_holder.notify_one(); // a worker may leave its group within moments
        }
        drop(held);
        limit.held += messages.len();
        self.batch(first, &messages).map(Some)
    }

    /// Makes a new lane begin after the offsets that its consumer knows from an [earlier one](super::commit).
    async fn skip_to(&self, service: &Queues, offset: i64) -> Result<(), ErrorCode> {
        let (mut blanks, now_ms) = (BatchBuilder::new(), service.env.stable_clock.now_ms());
        (0..offset).for_each(|_| blanks.push(now_ms, None, None, &[]));
        self.append(service, &blanks).await?;
        self.trim(service, offset).await
    }

    /// Releases records that never reached the consumer, without counting a delivery attempt. A background task retries
    /// until `until`, when the locks expire anyway.
    fn release_undelivered(&self, service: &Arc<Queues>, records: Vec<Reference>, until: Instant) {
        let (service, queue, member) = (service.clone(), self.queue.clone(), self.member.clone());
        model::spawn(async move {
            while service.settle(&queue, &member, &records, Verdict::Undelivered, None).await.is_err()
                && Instant::now() < until
                && !service.stop.is_requested()
            {
                tokio::time::sleep(RETRY_BACKOFF).await;
            }
        });
    }

    /// Appends references to the lane's log, and returns the offset of the first one. That first reference has
    /// `position`, the consumer's fetch offset, as its key. The key records that all earlier references at or after
    /// `position` were released, so a later commit does not acknowledge them.
    async fn append_references(
        &self,
        service: &Arc<Queues>,
        messages: &[Message],
        position: i64,
        client: ClientTag,
    ) -> Result<i64, ErrorCode> {
        let now_ms = service.env.stable_clock.now_ms();
        let mut references = BatchBuilder::new();
        let position = position.to_be_bytes();
        let client = client.encode();
        let headers = [Header { key: CLIENT_HEADER, value: Some(&client) }];
        for (index, message) in messages.iter().enumerate() {
            let reference = message.reference().encode();
            if index == 0 {
                references.push(now_ms, Some(&position), Some(&reference), &headers);
            } else {
                references.push(now_ms, None, Some(&reference), &[]);
            }
        }
        self.append(service, &references).await
    }

    async fn append(&self, service: &Queues, batch: &BatchBuilder) -> Result<i64, ErrorCode> {
        let batch = batch.build().map_err(|_| ErrorCode::UnknownServerError)?;
        let appended = service.partitions.append_here(PartitionBatch { partition: self.partition.id, batch }).await;
        appended.map_err(|rejected| rejected.code)
    }

    /// Builds the batch that the consumer gets.
    fn batch(&self, first: i64, messages: &[Message]) -> Result<Bytes, ErrorCode> {
        let mut batch = BatchBuilder::new().base_offset(first).leader_epoch(self.partition.leader_epoch);
        for message in messages {
            let attempt = message.deliveries.to_string();
            let headers = message
                .headers
                .iter()
                .map(|(key, value)| Header { key, value: value.as_ref().map(|value| &value[..]) });
            let attempt = Header { key: ATTEMPT.as_bytes(), value: Some(attempt.as_bytes()) };
            let headers: Vec<Header<'_>> = headers.chain([attempt]).collect();
            batch.push(message.timestamp, message.key.as_deref(), message.value.as_deref(), &headers);
        }
        batch.build().map_err(|_| ErrorCode::UnknownServerError)
    }
}
