//! Delays a stop that would cost a Raft group its majority.
//!
//! A broker first sets its flag `is_exiting`, and then reads the flags of the others. So of two brokers that try at the
//! same time, at least one sees the other's flag. A broker that must wait clears its flag, so that waiting brokers never
//! block each other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use controller::ClusterImage;
use health::{Description, Health};
use model::{BrokerId, RaftGroupId};
use node::{MemberReport, Report};
use tokio::time::Instant;

use crate::api::StatefulSet;

/// A voter counts if it was caught up this recently. `replica.lag.time.max.ms` is longer than a pod's restart.
const MAX_LAG_MS: u64 = 3_000;

/// A group that has no leader for this long is not just electing one, and has nothing to lose.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(15);

/// Remembers since when this broker's groups have had no leader.
#[derive(Default)]
pub(crate) struct Majorities {
    leaderless: BTreeMap<RaftGroupId, Instant>,
}

/// Another voter of a group that this broker votes in.
#[derive(Clone, Copy)]
struct Voter {
    id: BrokerId,
    /// True if it responds.
    is_running: bool,
    /// True if it responds, is caught up, has run for `minReadySeconds`, and is not exiting.
    is_healthy: bool,
    /// True if a scale-down removes its pod.
    is_surplus: bool,
}

impl Majorities {
    /// Returns the reason to wait, or `None` if this broker may exit. It must then do so, since others wait for that.
    pub(crate) async fn try_to_stop(&mut self, health: &Arc<Health>, set: &StatefulSet) -> Option<String> {
        health.is_exiting.store(true, Ordering::SeqCst);
        let awaited = self.awaited_brokers(health, set).await;
        let first = awaited.first()?;
        health.is_exiting.store(false, Ordering::SeqCst);
        let ids: Vec<String> = awaited.iter().map(BrokerId::to_string).collect();
        Some(format!(
            "a stop would cost a Raft group its majority, because broker {} is down, behind, stopping or just \
             started; if this update repairs broker {first}, delete its pod, so that it is updated first; to stop this \
             pod anyway within about a minute, run kubectl delete pod --now",
            ids.join(" or broker ")
        ))
    }

    /// Returns the brokers that must recover before this one exits.
    async fn awaited_brokers(&mut self, health: &Arc<Health>, set: &StatefulSet) -> BTreeSet<BrokerId> {
        let image = health.image();
        let shards = image.shards().filter(|shard| shard.partitions > 0).map(|shard| (shard.id, &shard.members[..]));
        let groups: Vec<_> = shards.chain([(RaftGroupId::CONTROLLER, image.controllers())]).collect();
        let ids: Vec<RaftGroupId> = groups.iter().map(|(group, _)| *group).collect();
        let reports: BTreeMap<RaftGroupId, Report> = health.reports(ids).await.into_iter().collect();
        let described = health.describe_all().await;
        self.leaderless.retain(|group, _| !reports.contains_key(group));
        let mut awaited = BTreeSet::new();
        for (group, listed) in groups {
            let mut caught_up: BTreeMap<BrokerId, bool> = match reports.get(&group) {
                Some(report) => voters_of(report, &image),
                None if self.leaderless.entry(group).or_insert_with(Instant::now).elapsed() > ELECTION_TIMEOUT => {
                    continue;
                }
                None => listed.iter().map(|id| (*id, false)).collect(),
            };
            if caught_up.remove(&health.id()).is_none() {
                continue;
            }
            let voter = |(id, is_caught_up): (BrokerId, bool)| {
                let description = described.get(&id).and_then(Option::as_ref);
                // Kubernetes does not apply `minReadySeconds` to evictions, nor to all updates of parallel pods.
                let is_steady = |it: &Description| !it.is_exiting && it.uptime.is_none_or(|up| set.is_available(up));
                Voter {
                    id,
                    is_running: description.is_some(),
                    is_healthy: is_caught_up && description.is_some_and(is_steady),
                    is_surplus: image.broker(id).is_none_or(|it| set.is_surplus(it)),
                }
            };
            let others: Vec<Voter> = caught_up.into_iter().map(voter).collect();
            if must_wait(&others, reports.contains_key(&group)) {
                awaited.extend(others.iter().filter(|it| !it.is_healthy && !it.is_surplus).map(|it| it.id));
            }
        }
        awaited
    }
}

/// Returns the voters in a leader's report, each with true if it is caught up.
fn voters_of(report: &Report, image: &ClusterImage) -> BTreeMap<BrokerId, bool> {
    let is_caught_up = |member: &MemberReport| {
        let has_its_disk = image.broker(BrokerId(member.broker)).is_some_and(|it| it.directory == member.directory);
        has_its_disk && member.caught_up_ms.is_some_and(|ago| ago <= MAX_LAG_MS)
    };
    report.members.iter().filter(|it| it.votes).map(|it| (BrokerId(it.broker), is_caught_up(it))).collect()
}

/// Returns true if a group has a majority with this broker, has none without it, and can get one by waiting.
fn must_wait(others: &[Voter], has_leader: bool) -> bool {
    let voters = others.len() + 1;
    let majority = voters / 2 + 1;
    let count = |is: fn(&Voter) -> bool| others.iter().filter(|voter| is(voter)).count();
    let has_majority = has_leader || count(|voter| voter.is_running) + 1 >= majority;
    has_majority && count(|voter| voter.is_healthy) < majority && count(|voter| !voter.is_surplus) >= majority
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEALTHY: Voter = Voter { id: BrokerId(0), is_running: true, is_healthy: true, is_surplus: false };
    const BEHIND: Voter = Voter { is_healthy: false, ..HEALTHY };
    const DOWN: Voter = Voter { is_running: false, ..BEHIND };
    const REMOVED: Voter = Voter { is_surplus: true, ..DOWN };

    #[test]
    fn a_stop_waits_if_the_majority_depends_on_it() {
        assert!(!must_wait(&[HEALTHY, HEALTHY], true));
        assert!(must_wait(&[HEALTHY, DOWN], true));
        assert!(must_wait(&[HEALTHY, BEHIND], true));
        assert!(must_wait(&[BEHIND, DOWN], false), "an election is in progress");
        assert!(!must_wait(&[HEALTHY, HEALTHY, HEALTHY, DOWN], true));
        assert!(must_wait(&[HEALTHY, HEALTHY, DOWN, DOWN], true));
    }

    #[test]
    fn a_stop_does_not_wait_if_waiting_can_not_help() {
        assert!(!must_wait(&[], true));
        assert!(!must_wait(&[BEHIND], true), "two voters need each other");
        assert!(!must_wait(&[HEALTHY, REMOVED], true), "the third pod does not come back");
        assert!(!must_wait(&[DOWN, DOWN], false), "the majority is lost already");
    }
}
