//! Stores the progress of a durable queue as the state of a share group, so that the same fencing protects it.
//!
//! The state's start offset is the first unfinished message. Up to two batches follow: the offsets whose real state is in
//! the blocks (as archived), and those up to the horizon (as available, and perhaps delivered).

use std::sync::Arc;

use config::AMQP_GROUP_PREFIX;
use model::ErrorCode;
use node::LedPartition;
use push_queue::{Progress, Snapshot};
use share::{Delivery, ShareKey, ShareState, StateBatch};

use crate::lost_offsets;
use crate::service::Queues;

/// The stored progress of a queue.
#[derive(Clone)]
pub(super) struct StoredProgress {
    key: ShareKey,
    pub(super) state: ShareState,
    /// The [end of the records](lost_offsets::known_end) that the state knew when it was read.
    pub(super) known_end: i64,
}

impl StoredProgress {
    /// Fences earlier leaders, and reads the progress and its horizon.
    pub(super) async fn claim(service: &Arc<Queues>, led: &LedPartition) -> Result<(Self, Progress, i64), ErrorCode> {
        let key = ShareKey { group: format!("{AMQP_GROUP_PREFIX}{}", led.topic).into(), partition: led.id };
        let (mut state, blocks) = service.claim_share_blocks(&key, led.leader_epoch).await?;
        if state.start_offset < 0 {
            state.created_ms = service.env.clock.now_ms();
        }
        let start = if state.start_offset < 0 { led.log.log_start() } else { state.start_offset };
        let in_blocks = state.batches.first().filter(|batch| batch.delivery == Delivery::Archived);
        let end = in_blocks.map_or(start, |it| it.last + 1);
        let horizon = state.batches.last().map_or(start, |it| it.last + 1);
        let Some(mut progress) = Progress::restore(end, &blocks) else {
            tracing::error!(group = %key.group, "the progress of a queue can't be read");
            return Err(ErrorCode::UnknownServerError);
        };
        let known_end = lost_offsets::known_end(led, &state);
        if progress.truncate(known_end) {
            lost_offsets::warn(led, &key.group, known_end);
            (state.start_offset, state.log_epoch) = (start.min(known_end), None);
        }
        Ok((StoredProgress { key, state, known_end }, progress, horizon))
    }

    /// Writes a snapshot, and returns what is stored then. After [`ErrorCode::NotLeaderOrFollower`], the queue must be
    /// opened again. After any other error the same snapshot must be written again.
    pub(super) async fn write(
        &self,
        service: &Arc<Queues>,
        snapshot: &Snapshot,
        log_epoch: Option<i32>,
        now_ms: i64,
    ) -> Result<Self, ErrorCode> {
        let Snapshot { start, end, horizon, finished, blocks } = snapshot;
        let batch = |first: i64, end: i64, delivery| StateBatch { first, last: end - 1, delivery, deliveries: 1 };
        let batches = [batch(*start, *end, Delivery::Archived), batch(*end, *horizon, Delivery::Available)];
        let state = ShareState {
            snapshot_epoch: self.state.snapshot_epoch.wrapping_add(1),
            start_offset: *start,
            written_ms: now_ms,
            complete: i32::try_from(*finished).unwrap_or(i32::MAX),
            batches: batches.into_iter().filter(|batch| batch.first <= batch.last).collect(),
            log_epoch,
            ..self.state
        };
        let stored = service.write_share_blocks(&self.key, &state, blocks).await?;
        stored
            .is_some_and(|stored| state.is_stored_as(&stored))
            .then(|| StoredProgress { key: self.key.clone(), state, ..*self })
            .ok_or(ErrorCode::NotLeaderOrFollower)
    }
}
