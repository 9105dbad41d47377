//! Reports a restarted broker as not ready until its replicas have caught up.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::RaftGroupId;
use node::{Node, Problem};
use tokio::time::Instant;

use crate::Health;

/// The interval at which a broker that has just started checks if it has caught up.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Notes when this broker has caught up. If nobody asked until a later failure, that would look like the start.
pub async fn watch_catch_up(health: Arc<Health>) {
    while health.tick(CHECK_INTERVAL).await && health.catch_up.problem(&health).await.is_some() {}
}

/// Remembers if this broker has caught up since its start.
pub(crate) struct CatchUp {
    started: Instant,
    is_over: AtomicBool,
}

impl Default for CatchUp {
    fn default() -> Self {
        CatchUp { started: Instant::now(), is_over: AtomicBool::new(false) }
    }
}

impl CatchUp {
    pub(crate) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// Returns a problem until every local replica has caught up at least once since startup. A rolling restart must wait
    /// for this. Otherwise, only one running replica might have the newest records.
    ///
    /// A replica that falls behind later is no reason to send clients away.
    pub(crate) async fn problem(&self, node: &Node) -> Option<Problem> {
        if self.is_over.load(Ordering::Relaxed) {
            return None;
        }
        let image = node.image();
        let own_id = node.id();
        let controllers = image.controllers();
        let is_voter = controllers.len() > 1 && controllers.contains(&own_id);
        let shards = image.shards().filter(|shard| shard.members.len() > 1 && shard.members.contains(&own_id));
        let groups = shards.map(|shard| shard.id).chain(is_voter.then_some(RaftGroupId::CONTROLLER));
        let groups: Vec<RaftGroupId> = groups.collect();
        // A replica has caught up since startup if its `caught_up_ms` is less than this uptime.
        let uptime = self.uptime();
        let reports = node.reports(groups.iter().copied()).await;
        let has_caught_up = |(_, report): &&(RaftGroupId, node::Report)| {
            let here = report.members.iter().find(|it| it.broker == own_id.0 && it.directory == node.meta.directory_id);
            let caught_up = here.filter(|member| member.votes).and_then(|member| member.caught_up_ms);
            caught_up.is_some_and(|ago| Duration::from_millis(ago) < uptime)
        };
        let behind = groups.len() - reports.iter().filter(has_caught_up).count();
        if behind == 0 {
            self.is_over.store(true, Ordering::Relaxed);
            return None;
        }
        let what =
            format!("{behind} of {} Raft groups on this broker are still catching up after its start", groups.len());
        let hint = if reports.len() < groups.len() {
            "some have no leader; if that lasts, `tidelog cluster status` names the cause: don't stop another broker"
        } else {
            "it catches up automatically: don't stop another broker until then"
        };
        Some(Problem::down(what, hint))
    }
}
