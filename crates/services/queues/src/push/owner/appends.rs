//! Stores the messages that are published to a queue, or blocks their publishers while there is no room.

use std::time::Duration;

use partitions::wait_for_disk;
use push_queue::{Batch, QueueError};
use tokio::time::Instant;

use super::{Backing, FAILURE_BACKOFF_MS, Log, Owner};
use crate::push::log::AppendError;

/// The maximum number of batches that are being appended. Messages gather for the next batch meanwhile.
const MAX_APPENDS: usize = 4;

/// The maximum size of a batch with several messages in a temporary queue.
const TEMPORARY_BATCH_BYTES: usize = 256 << 10;

impl Owner {
    /// Frees the finished messages of a temporary queue, and stores one batch. Returns false if it has stored none.
    pub(super) async fn append_in_memory(&mut self, now_ms: i64) -> bool {
        let Backing::Temporary(temporary) = &mut self.messages else { return false };
        self.queue.take_finished().for_each(|offsets| temporary.remove(offsets));
        let Some(bytes) = self.queue.next_append_bytes() else { return false };
        let free = temporary.free_memory();
        let fits = bytes <= free;
        self.queue.set_blocked(!fits && (!temporary.may_spill() || self.service.disk_space.is_low()));
        if self.queue.is_blocked() {
            self.retry_ms.get_or_insert(now_ms + FAILURE_BACKOFF_MS);
            let problem = "a temporary queue is full, and blocks its publishers";
            // Thousands of them may be full for the same reason.
            if self.service.partitions.record_warnings.allows_once(problem.to_owned()) {
                self.warn(problem, "consume faster, or make it durable");
            }
            return false;
        }
        let max_bytes = if fits { free.min(TEMPORARY_BATCH_BYTES) } else { TEMPORARY_BATCH_BYTES };
        let Some(batch) = self.queue.take_batch(max_bytes, now_ms) else { return false };
        let first = self.queue.log_end();
        if fits {
            temporary.keep(first, batch.messages());
        } else if let Err(err) = temporary.spill(&self.service, first, batch.messages().to_vec()).await {
            self.reject(batch, format!("its memory is full, and its file can't be written: {err}"), now_ms);
            return true;
        }
        self.queue.appended(batch, Ok(first), now_ms);
        true
    }

    /// Proposes the waiting messages.
    pub(super) async fn append(&mut self, now_ms: i64) {
        while let (Some(bytes), Some(Log { led, .. })) = (self.queue.next_append_bytes(), self.messages.log())
            && self.appends.len() < MAX_APPENDS
            && !self.must_end
        {
            let service = &self.service;
            wait_for_disk(&service.partitions).await;
            let admit = |bytes| service.partitions.reserve_space(&led.here.shard, bytes);
            self.queue.set_blocked(admit(bytes).is_err());
            if self.queue.is_blocked() {
                self.retry_ms.get_or_insert(now_ms + FAILURE_BACKOFF_MS);
                return;
            }
            let Some(batch) = self.queue.take_batch(service.batch_bytes(led.id.topic), now_ms) else { return };
            // The rest of the batch is small enough for the disk's reserve.
            admit(batch.messages().iter().skip(1).map(|message| message.size_bytes()).sum()).ok();
            match service.append_messages(led, batch.messages()).await {
                Ok(append) => self.appends.push_back((batch, append)),
                Err(error) => self.complete(batch, Err(error)),
            }
        }
    }

    /// Takes the result of the oldest append.
    pub(super) fn appended(&mut self, result: Result<i64, AppendError>) {
        if let Some((batch, _)) = self.appends.pop_front() {
            self.complete(batch, result);
        }
    }

    fn complete(&mut self, batch: Batch, result: Result<i64, AppendError>) {
        let now_ms = self.service.env.stable_clock.now_ms();
        match (result, self.messages.log()) {
            (Ok(first), Some(_)) => self.queue.appended(batch, Ok(first), now_ms),
            (Err(AppendError::Rejected(reason)), _) => self.reject(batch, reason, now_ms),
            _ => {
                // Later batches must not be confirmed before the gateway has sent this one again.
                self.appends.clear();
                self.must_end = true;
            }
        }
    }

    fn reject(&mut self, batch: Batch, reason: String, now_ms: i64) {
        self.warn("a queue rejects messages", &reason);
        self.queue.appended(batch, Err(QueueError::NotStored(reason)), now_ms);
    }

    fn warn(&mut self, problem: &str, reason: &str) {
        if self.warned.is_none_or(|warned| warned.elapsed() >= Duration::from_secs(60)) {
            self.warned = Some(Instant::now());
            tracing::warn!(queue = %self.definition.name, reason, "{problem}");
        }
    }
}
