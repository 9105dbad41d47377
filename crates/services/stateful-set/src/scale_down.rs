//! Moves the replicas of a surplus pod to the pods that remain.
//!
//! Kubernetes stops all surplus pods together. Each of them computes the same plan from the cluster image. If too few
//! pods remain for the largest replication factor, the lowest surplus pods are *keepers*: they take over replicas, and
//! exit last, with their data. So after a scale-down from five pods to two, both remaining pods are in every group of
//! three, and have its majority.

use std::collections::BTreeSet;
use std::time::Duration;

use controller::{ClusterImage, Command, SubmitError, UnregisterBroker};
use health::Health;
use model::{BrokerId, RaftGroupId};
use tokio::time::timeout;

use crate::api::StatefulSet;

/// The wait for the result of the last command, which a leader that has just responded applies in milliseconds.
const UNREGISTER_TIMEOUT: Duration = Duration::from_secs(3);

/// This broker's progress in a scale-down.
#[derive(Default)]
pub(crate) struct ScaleDown {
    /// True if this broker has drained itself, and is still registered.
    has_drained: bool,
    /// True if this broker exits with its replicas, although it is surplus.
    is_keeper: bool,
}

impl ScaleDown {
    /// Takes the next step. Returns the reason to wait, or `None` if the scale-down no longer needs this broker.
    pub(crate) async fn step(&mut self, health: &Health, set: &StatefulSet) -> Option<String> {
        let image = health.image();
        let own = image.broker(health.id())?;
        let leavers = leavers(&image, set);
        let leaves = leavers.contains(&own.id);
        self.is_keeper = !leaves && set.is_surplus(own);
        // The drain of a pod that stays is the operator's, unless the set was scaled up again.
        if (set.is_surplus(own) || self.has_drained) && own.drained != leaves {
            self.has_drained |= leaves;
            if let Err(err) = health.try_set_drained(leaves).await {
                return Some(format!("the controller can't be told that this broker leaves or stays: {err}"));
            }
            self.has_drained = leaves;
        }
        if leaves {
            return self.leave(health, &image).await;
        }
        let is_needed_by = |id: &&BrokerId| {
            let has_both = |members: &[BrokerId]| members.contains(id) && members.contains(&own.id);
            image.broker(**id).is_some_and(|leaver| !leaver.fenced)
                || has_both(image.controllers())
                || image.shards().any(|shard| has_both(&shard.members))
        };
        let leaver = leavers.iter().filter(|_| self.is_keeper).find(is_needed_by)?;
        Some(format!(
            "the StatefulSet was scaled down, and broker {leaver} must move its replicas first; if that broker is \
             down, run `tidelog cluster drain {leaver}`"
        ))
    }

    /// Unregisters this broker once no Raft group has it as a member.
    async fn leave(&mut self, health: &Health, image: &ClusterImage) -> Option<String> {
        // The image lists the new members before they have copied anything. The local replica is removed only when the
        // group's leader has committed the change.
        let listed = image.shards().filter(|shard| shard.members.contains(&health.id())).map(|shard| shard.id);
        let mut groups: BTreeSet<RaftGroupId> = listed.chain(health.shards.load().keys().copied()).collect();
        let reports = health.reports([RaftGroupId::CONTROLLER]).await;
        let has_no_vote =
            |report: &node::Report| !report.members.iter().any(|it| it.votes && it.broker == health.id().0);
        if image.controllers().contains(&health.id()) || !reports.iter().any(|(_, report)| has_no_vote(report)) {
            groups.insert(RaftGroupId::CONTROLLER);
        }
        if !groups.is_empty() {
            return Some(format!(
                "the StatefulSet was scaled down, and other brokers are taking over {} Raft groups from this one; \
                 `tidelog cluster status` shows the progress",
                groups.len()
            ));
        }
        // The other brokers close their connections to this one as soon as it is unregistered, often before the
        // response arrives. So an unknown outcome is treated as success. If the command did fail,
        // `tidelog cluster status` reports this broker and the fix.
        let unregister = Command::UnregisterBroker(UnregisterBroker { id: health.id() });
        let submitted = timeout(UNREGISTER_TIMEOUT, health.controller.submit(unregister)).await;
        if let Ok(Err(err @ SubmitError::NotController { .. })) = submitted {
            return Some(format!("the cluster has not let this broker leave yet: {err}"));
        }
        self.has_drained = false;
        tracing::info!("this broker has left the cluster");
        None
    }

    /// Cancels an unfinished drain, which would otherwise continue when the broker starts again.
    pub(crate) async fn finish(self, health: &Health) {
        if self.has_drained
            && let Err(err) = health.try_set_drained(false).await
        {
            tracing::warn!(%err, "this broker stays drained; run `tidelog cluster undrain {}` when it is back", health.id());
        }
        if self.is_keeper {
            tracing::warn!(
                "this broker keeps its replicas, because there are too few other brokers: keep its volume, and scale \
                 the StatefulSet up again"
            );
        }
    }
}

/// Returns the surplus brokers that are not keepers. Returns none if the others could not take over their replicas.
fn leavers(image: &ClusterImage, set: &StatefulSet) -> BTreeSet<BrokerId> {
    let needed = image.shards().map(|shard| shard.members.len()).max().unwrap_or(1);
    let (surplus, staying): (Vec<_>, Vec<_>) = image.brokers().partition(|broker| set.is_surplus(broker));
    let missing = needed.saturating_sub(staying.iter().filter(|broker| !broker.drained).count());
    let running = surplus.iter().filter(|broker| !broker.fenced).map(|broker| broker.id);
    let keepers: Vec<BrokerId> = running.take(missing).collect();
    if keepers.len() < missing {
        return BTreeSet::new();
    }
    surplus.iter().map(|broker| broker.id).filter(|id| !keepers.contains(id)).collect()
}
