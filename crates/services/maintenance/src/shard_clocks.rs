//! Keeps the clock of a shard running after a broker with a wrong clock has set it ahead.
//!
//! The clock of a shard (Raft group) is the latest timestamp in its entries. Without this task, a clock that is ahead
//! would stand still until real time has caught up, and no idle producer would expire meanwhile.

use std::sync::Arc;
use std::time::Duration;

use node::ShardReplica;
use shard::entry;

use crate::service::Maintenance;

/// The interval at which a clock that is ahead is advanced. Each tick adds only half the interval, so that real time
/// catches up.
const TICK: Duration = Duration::from_secs(60);
const STEP_MS: i64 = TICK.as_millis() as i64 / 2;

/// A shard's clock that is ahead by at most this much is not advanced: it stands still until real time catches up.
const MAX_IDLE_LEAD_MS: i64 = 3_600_000;

/// Returns the time by which a shard's clock is ahead of this broker's, or 0.
pub(crate) fn clock_lead_ms(service: &Maintenance, here: &ShardReplica) -> i64 {
    here.shard.view().clock_ms().saturating_sub(service.env.stable_clock.now_ms()).max(0)
}

/// Advances the clocks that are far ahead, in the shards that this broker leads, until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    loop {
        if service.stop.requested_within(TICK).await {
            return;
        }
        for here in service.shards.load_full().values() {
            if clock_lead_ms(&service, here) > MAX_IDLE_LEAD_MS && here.leading_term(service.id()).is_some() {
                let no_change = entry::configure(here.shard.view().clock_ms().saturating_add(STEP_MS), &[]);
                if let Err(err) = here.shard.submit(no_change).await {
                    tracing::debug!(shard = %here.shard.id(), %err, "a shard's clock could not be advanced");
                }
            }
        }
    }
}
