//! A mirrored partition that this broker leads, and what is known of its source.

use std::sync::Arc;
use std::time::Duration;

use client::SessionKey;
use mirror_api::Progress;
use model::Mutex;
use shard::{Partition, Shard};
use tokio::time::Instant;

/// The age up to which a known end of the source counts as current. Paused partitions get a new one every 5 s.
const FRESH_MS: i64 = 10_000;

/// The time for which a fetch shows that the source continues the copy.
const VERIFIED_MS: i64 = 3_000;

/// The time in which a new cursor is expected to hear from the source.
const FIRST_CONTACT: Duration = Duration::from_secs(5);

/// A partition in one term of its shard.
pub(crate) struct Cursor {
    pub(crate) key: SessionKey,
    pub(crate) partition: Arc<Partition>,
    pub(crate) shard: Shard,
    pub(crate) term: u64,
    created: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// False while the partition is paused or stopped.
    is_active: bool,
    /// The source's log start offset in the last fetch.
    source_start: Option<i64>,
    /// The source's high watermark, and the time at which it was last confirmed.
    source_end: Option<(i64, i64)>,
    /// The time of the last fetch that has continued the copy, unless there was an error or a pause since.
    verified_ms: Option<i64>,
    /// The last time at which the copy had all records.
    caught_up_ms: Option<i64>,
    /// The timestamp of the last copied batch.
    last_timestamp: Option<i64>,
    /// The reason why the partition makes no progress, while it is retried.
    problem: Option<String>,
}

impl Cursor {
    pub(super) fn new(partition: Arc<Partition>, shard: Shard, term: u64) -> Self {
        let key = (partition.topic.as_str().into(), partition.id.index);
        Cursor { key, partition, shard, term, created: Instant::now(), state: Mutex::default() }
    }

    pub(super) fn is_active(&self) -> bool {
        self.state.lock().is_active
    }

    /// Returns true if fetches keep the source's high watermark up to date.
    pub(super) fn is_fetched(&self, now_ms: i64) -> bool {
        let state = self.state.lock();
        state.is_active && state.source_end.is_some_and(|(_, seen_ms)| now_ms - seen_ms < FRESH_MS / 3)
    }

    pub(super) fn set_active(&self, is_active: bool) {
        let mut state = self.state.lock();
        state.is_active = is_active;
        state.problem.take_if(|_| !is_active);
        state.verified_ms.take_if(|_| !is_active);
    }

    /// Like [`observe`](Self::observe), for a fetch that has continued the copy.
    pub(super) fn confirm(&self, source_end: Option<i64>, now_ms: i64) {
        self.observe(source_end, now_ms);
        self.state.lock().verified_ms = Some(now_ms);
    }

    pub(super) fn set_source_start(&self, offset: i64) {
        self.state.lock().source_start = Some(offset).filter(|offset| *offset >= 0);
    }

    pub(super) fn set_unverified(&self) {
        self.state.lock().verified_ms = None;
    }

    /// Records the source's high watermark at `now_ms`. `None` confirms the known one.
    pub(super) fn observe(&self, source_end: Option<i64>, now_ms: i64) {
        let mut state = self.state.lock();
        let Some(source_end) = source_end.or(state.source_end.map(|(end, _)| end)) else { return };
        state.source_end = Some((source_end, now_ms));
        if self.partition.log.log_end() >= source_end {
            state.caught_up_ms = Some(now_ms);
        }
    }

    /// Returns the source's high watermark, and the time since it was confirmed.
    pub(super) fn source_end(&self, now_ms: i64) -> Option<(i64, Duration)> {
        let (end, seen_ms) = self.state.lock().source_end?;
        Some((end, Duration::from_millis((now_ms - seen_ms).try_into().unwrap_or(0))))
    }

    pub(super) fn set_last_timestamp(&self, timestamp: i64) {
        self.state.lock().last_timestamp = Some(timestamp).filter(|timestamp| *timestamp >= 0);
    }

    pub(super) fn set_problem(&self, problem: Option<String>) {
        self.state.lock().problem = problem;
    }

    pub(crate) fn problem(&self) -> Option<String> {
        self.state
            .lock()
            .problem
            .as_ref()
            .map(|reason| format!("{}-{} is not copied: {reason}", self.key.0, self.key.1))
    }

    /// Returns the last time at which the copy had all records, or else the time at which it began.
    pub(super) fn synced_ms(&self) -> Option<i64> {
        self.state.lock().caught_up_ms.max(self.partition.mirror()?.synced_ms)
    }

    /// Returns the lag in offsets, if the partition is being copied.
    pub(super) fn active_lag(&self) -> Option<i64> {
        let state = self.state.lock();
        let (source_end, _) = state.source_end.filter(|_| state.is_active)?;
        Some(source_end.saturating_sub(self.partition.log.log_end()).max(0))
    }

    /// Adds what is known of the source to a report.
    pub(crate) fn describe(&self, progress: &mut Progress, now_ms: i64) {
        // The stored time is that of the last copied record, so it overstates the lag of a quiet partition.
        let stored = self.partition.mirror().filter(|_| self.created.elapsed() > FIRST_CONTACT);
        let synced_ms = stored.and_then(|mirror| mirror.synced_ms);
        let state = self.state.lock();
        progress.is_unverified = state.verified_ms.is_none_or(|at_ms| now_ms - at_ms > VERIFIED_MS);
        progress.source_start = state.source_start;
        progress.source_end = state.source_end.map(|(end, _)| end);
        progress.source_end_age_ms = state.source_end.map(|(_, seen_ms)| (now_ms - seen_ms).max(0));
        let is_current = progress.lag() == Some(0) && progress.source_end_age_ms < Some(FRESH_MS);
        // A missing record is newer than both of these times. Producers choose timestamps, so future ones do not count.
        let complete_ms = state.caught_up_ms.max(state.last_timestamp.filter(|timestamp| *timestamp <= now_ms));
        progress.lag_ms = if is_current { Some(0) } else { complete_ms.or(synced_ms).map(|at| (now_ms - at).max(0)) };
    }
}
