//! Reconciles the membership of each Raft group that this broker leads with the cluster image. The submodules manage
//! the local replicas. A replica that may have lost entries or votes is *untrusted*: it is not started, and normally
//! rejoins its group as a new, empty replica.
//!
//! | module | job |
//! |---|---|
//! | `follow` | starts and removes shards, as the cluster image says |
//! | `leave`, `lost_shards` | removes replicas; replaces shards that have lost their disks |
//! | `lost_majority` | reports groups that can't recover without their missing brokers |
//! | `restarts` | restarts replicas that have failed |
//! | `untrusted`, `power_loss`, `restored` | replicas that can not be trusted |
//! | `rejoin`, `rejoin_controller`, `removal_requests` | replaces untrusted replicas with new ones |
//! | `conflicts` | keeps replicas that have committed entries which their leader lacks |
//! | `maintenance` | automatic changes: fencing, replacement of brokers, balance |
//! | `empty_shards` | keeps empty shards that still have objects in the bucket |

pub(crate) mod conflicts;
mod empty_shards;
pub(crate) mod follow;
pub(crate) mod leave;
mod lost_majority;
pub(crate) mod lost_shards;
pub(crate) mod maintenance;
pub(crate) mod power_loss;
pub(crate) mod rejoin;
pub(crate) mod rejoin_controller;
pub(crate) mod removal_requests;
pub(crate) mod restarts;
pub(crate) mod restored;
pub(crate) mod untrusted;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use controller::ClusterImage;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::RaftGroupId;
use raft::{MemberId, Members};
use tokio::time::{Instant, sleep};

use crate::calls::member::Member;
use crate::node::Node;

/// The interval at which actual and desired members are compared even if the image has not changed. It is also the
/// backoff after a failed change.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Reconciles the membership of the groups that this broker leads, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut images = node.controller.watch();
    let mut changes = FuturesUnordered::new();
    let mut changing = BTreeSet::new();
    loop {
        let image = images.borrow_and_update().clone();
        for (group, _, member) in node.links.led() {
            let target = node.wanted_members(&image, group);
            let (voters, learners) = &target;
            // The list is empty if the image has not arrived yet or the shard is gone.
            if !voters.is_empty() && !is_as_wanted(&member.members(), voters, learners) && changing.insert(group) {
                let node = node.clone();
                let wanted_now = move || node.wanted_members(&node.controller.image(), group);
                changes.push(change(group, member, target, wanted_now));
            }
        }
        tokio::select! {
            biased;
            runs = node.tick(CHECK_INTERVAL) => if !runs { return },
            Some(group) = changes.next() => drop(changing.remove(&group)),
            changed = images.changed() => if changed.is_err() { return },
        }
    }
}

/// The voters and the learners that a group should have.
type Wanted = (BTreeSet<MemberId>, BTreeSet<MemberId>);

impl Node {
    fn wanted_members(&self, image: &ClusterImage, group: RaftGroupId) -> Wanted {
        let leaving = self.links.removal_requests.of(group, Instant::now());
        (&image.voters(group) - &leaving, &image.learners(group) - &leaving)
    }
}

/// Changes the members of one group, and logs a failure. Returns the group's id once the caller may check the group
/// again. The change may have to wait for a new member, so it is abandoned if the desired membership (`wanted_now`)
/// changes.
async fn change(
    group: RaftGroupId,
    member: Arc<dyn Member>,
    target: Wanted,
    wanted_now: impl Fn() -> Wanted,
) -> RaftGroupId {
    let shown =
        |set: &BTreeSet<MemberId>| set.iter().map(|voter| voter.broker.to_string()).collect::<Vec<_>>().join(",");
    let (voters, learners) = &target;
    tracing::info!(
        raft_group = %group,
        voters = shown(voters),
        learners = shown(learners),
        "the members of a Raft group change"
    );
    let others_are_wanted = async {
        while wanted_now() == target {
            sleep(CHECK_INTERVAL).await;
        }
    };
    let done = tokio::select! {
        biased;
        done = member.set_members(voters.clone(), learners.clone()) => done,
        () = others_are_wanted => return group,
    };
    if let Err(reason) = &done {
        tracing::warn!(
            raft_group = %group,
            reason,
            "the members of a Raft group could not be changed; the broker retries"
        );
    }
    // During a leadership transfer, the old leader may briefly still appear to lead, but can't change the membership.
    if done.is_err() || !is_as_wanted(&member.members(), voters, learners) {
        sleep(CHECK_INTERVAL).await;
    }
    group
}

/// Returns true if a group has these members, and no change is under way.
pub(crate) fn is_as_wanted(now: &Members, voters: &BTreeSet<MemberId>, learners: &BTreeSet<MemberId>) -> bool {
    now.committed && now.voters.iter().eq([voters]) && now.learners == *learners
}

#[cfg(test)]
mod tests {
    use std::future;

    use model::BrokerId;
    use peer::BoxFuture;
    use raft::transport::{Reply, Request};
    use raft::{Follower, RaftError, Status};
    use tokio::sync::watch;
    use tokio::time::Instant;

    use super::*;
    use crate::leadership::report::Report;

    /// A member that changes nothing. It waits for a new member, or no longer leads and does not know that yet.
    struct Idle {
        members: Members,
        waits: bool,
    }

    impl Member for Idle {
        fn receive(&self, _: MemberId, _: Request) -> BoxFuture<Result<Reply, RaftError>> {
            unreachable!("nobody calls")
        }

        fn status(&self) -> watch::Receiver<Status> {
            watch::channel(Status::default()).1
        }

        fn process_died(&self, _: BrokerId, _: u64) -> BoxFuture<()> {
            Box::pin(async {})
        }

        fn followers(&self) -> Vec<Follower> {
            Vec::new()
        }

        fn members(&self) -> Members {
            self.members.clone()
        }

        fn log_summary(&self) -> raft::LogSummary {
            raft::LogSummary::default()
        }

        fn set_members(&self, _: BTreeSet<MemberId>, _: BTreeSet<MemberId>) -> BoxFuture<Result<(), String>> {
            let waits = self.waits;
            Box::pin(async move { if waits { future::pending().await } else { Ok(()) } })
        }

        fn transfer_leadership(&self, _: BTreeSet<MemberId>) -> BoxFuture<()> {
            Box::pin(async {})
        }

        fn report(&self) -> Option<Report> {
            None
        }
    }

    fn voters(brokers: &[i32]) -> BTreeSet<MemberId> {
        brokers.iter().map(|id| MemberId::new(BrokerId(*id), uuid::Uuid::nil())).collect()
    }

    fn member(voting: &[i32], waits: bool) -> Arc<Idle> {
        let members = Members { voters: vec![voters(voting)], learners: voters(&[]), committed: true };
        Arc::new(Idle { members, waits })
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_that_another_leader_is_to_make_is_looked_at_again_after_a_while() {
        let looked = async |target: &[i32]| {
            let (begun, target) = (Instant::now(), (voters(target), voters(&[])));
            change(RaftGroupId(5), member(&[1, 3, 4], false), target.clone(), || target.clone()).await;
            begun.elapsed()
        };
        assert!(looked(&[3, 4, 5]).await >= CHECK_INTERVAL);
        assert!(looked(&[1, 3, 4]).await < CHECK_INTERVAL);
    }

    /// The new member that the change waits for may ask meanwhile to be removed from the group.
    #[tokio::test(start_paused = true)]
    async fn a_change_ends_when_others_are_wanted() {
        let begun = Instant::now();
        let wanted_now = || {
            if begun.elapsed() < 4 * CHECK_INTERVAL {
                (voters(&[1, 2, 3]), voters(&[]))
            } else {
                (voters(&[1, 3]), voters(&[]))
            }
        };
        change(RaftGroupId(5), member(&[1, 3], true), wanted_now(), wanted_now).await;
        assert_eq!(begun.elapsed(), 4 * CHECK_INTERVAL);
    }
}
