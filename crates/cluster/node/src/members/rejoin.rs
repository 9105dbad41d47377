//! Automatically replaces an untrusted replica with a new, empty one.
//!
//! A replica's promises (its votes, and the entries that it confirmed) count in majorities, even if the replica has
//! forgotten them. It may have forgotten them if its part of the journal or its manifest is corrupt. Such a replica is
//! not started, so it can't break its promises. It rejoins in these steps:
//!
//! 1. The broker asks the leader of the Raft group to remove the replica. This is an ordinary membership change, and
//!    requires a majority of the other members.
//! 2. The leader reports that the committed membership no longer includes the replica. Now no quorum relies on it.
//! 3. The broker marks the replica as left (with a marker file), deletes its files ([`leave`](crate::members::leave)),
//!    and starts a new, empty replica.
//! 4. The leader is no longer asked to remove the replica, so it adds it again as a learner. The replica votes once it
//!    has caught up.
//!
//! These cases are safe too:
//!
//! * **Crashes.** Before the marker is written, the untrusted files still exist, and the next start detects them again.
//!   Once it is written, the next start finishes the removal. After the removal, the replica is new, and the leader
//!   adds it at its next membership check.
//! * **Changes of leader.** A leader keeps the removal request only in memory, for a few seconds, and the broker
//!   repeats the request to each new leader. A leader that has not received the request may add the replica again, as a
//!   learner. That learner is not running, so it acknowledges nothing that the later removal could lose.
//! * **Old messages.** Messages for the replica are dropped until the new replica runs. The new replica starts with a
//!   vote in the term in which the old one was removed. So it never votes in an earlier term, and does not mistake the
//!   group for a new group that the initial members must bootstrap. Nor can it help a candidate of the old membership
//!   to win: a majority without this replica has ended that membership.
//! * **No majority.** If too many members are offline or untrusted, there is no leader. The broker waits and logs that.
//!   It never guesses; an operator who knows better can use `tidelog repair --accept-loss`.

use std::collections::BTreeMap;
use std::sync::Arc;

use controller::ClusterImage;
use model::RaftGroupId;
use raft::{MemberId, vote_after};
use shard::{ShardError, distrusted, is_left, mark_left};

use crate::calls::kinds;
use crate::directory::group_dir;
use crate::leadership::report::Report;
use crate::members::conflicts::{self, DISCARDED};
use crate::members::power_loss::IN_DOUBT;
use crate::members::restored::{self, Decision, RESTORED};
use crate::members::untrusted::Reason;
use crate::node::Node;
use crate::problem::Problem;

impl Node {
    /// Returns true if the replica is marked as untrusted and must not start. Also records the reason, so that the
    /// replica [rejoins](Self::rejoin_shards). A standalone broker ignores the marker, since no other broker has the
    /// entries.
    pub(crate) fn is_distrusted(&self, group: RaftGroupId) -> bool {
        if self.links.peers().is_none() {
            return false;
        }
        if self.untrusted.reason(group).is_some() {
            return true;
        }
        let reason = match distrusted(&*self.env.disk, &group_dir(&self.config().data_dir(), group)) {
            Ok(None) => return false,
            Ok(Some(reason)) if reason == IN_DOUBT => Reason::InDoubt,
            Ok(Some(reason)) if reason == RESTORED => Reason::Restored,
            Ok(Some(reason)) if reason == DISCARDED => Reason::Corrupt,
            Ok(Some(_)) => Reason::Conflict,
            Err(reason) => {
                tracing::error!(raft_group = %group, %reason, "the mark of an untrusted replica can't be read");
                return true; // it may be the mark of a replica that must be kept
            }
        };
        self.untrusted.add(group, reason);
        true
    }

    /// Notes that a replica could not start because it is corrupt. In a cluster it [rejoins](Self::rejoin_shards).
    pub(crate) fn note_corrupt(&self, group: RaftGroupId, reason: &ShardError) {
        tracing::error!(raft_group = %group, %reason, "a shard is corrupt; its partitions are not served");
        if self.links.peers().is_some() {
            self.untrusted.add(group, Reason::Corrupt);
        } else {
            self.links.corrupt_shards.lock().insert(group);
        }
    }

    /// Returns a problem if corrupt replicas here wait to be replaced.
    pub fn corrupt_replicas(&self) -> Option<Problem> {
        let corrupt = self.untrusted.all().into_iter().filter(|(_, reason)| *reason == Reason::Corrupt);
        let names: Vec<String> = corrupt.map(|(group, _)| group.to_string()).collect();
        let hint = "the other replicas replace them if they are a majority; otherwise see \"Corruption in a cluster\" in \
                    docs/troubleshooting.md";
        (!names.is_empty()).then(|| Problem::limited(format!("its replicas of {} are corrupt", names.join(", ")), hint))
    }

    /// Advances the recovery of each untrusted replica by one step. Returns true if any replica may start now. Called
    /// about twice a second; each call repeats the removal requests to the leaders.
    pub(crate) async fn rejoin_shards(self: &Arc<Self>, image: &ClusterImage) -> bool {
        self.keep_conflicting_replicas().await;
        let decisions = self.start_restored_replicas(image).await;
        let mut needs_restart = decisions.values().any(|decision| *decision == Decision::Start);
        let mut distrusted = self.untrusted.all();
        distrusted.retain(|group, _| !matches!(decisions.get(group), Some(Decision::Start | Decision::Wait)));
        for (group, _) in distrusted.extract_if(.., |_, reason| *reason == Reason::Conflict) {
            let Problem { what, hint, .. } = conflicts::problem(&[group.0].into());
            self.untrusted.log_state(group, &format!("{what}; {hint}"));
        }
        let has_others = |group: &RaftGroupId| {
            image.shard(*group).is_some_and(|shard| shard.members.iter().any(|member| *member != self.id()))
        };
        let reports = self.ask_leaders(kinds::REJOIN, distrusted.keys().copied().filter(has_others)).await;
        let reports: BTreeMap<RaftGroupId, Report> = reports.into_iter().collect();
        for (group, reason) in distrusted {
            match reports.get(&group) {
                None if reason == Reason::InDoubt
                    && let Some(Decision::Rejoin(brokers) | Decision::NoMajority(brokers)) = decisions.get(&group)
                    && !brokers.is_empty() =>
                {
                    let brokers = restored::list(brokers);
                    let state = format!(
                        "it may have lost records, and waits for the replica of broker {brokers}; if that is lost, see \
                         `tidelog repair --help`"
                    );
                    self.untrusted.log_state(group, &state);
                }
                None if let Some(Decision::Rejoin(unreported)) = decisions.get(&group)
                    && !unreported.is_empty() =>
                {
                    self.untrusted.log_state(group, &restored::waiting_for(unreported));
                }
                None if let Some(Decision::NoMajority(absent)) = decisions.get(&group) => {
                    self.untrusted.log_state(group, &restored::lacking_majority(absent));
                }
                _ if !has_others(&group) => {
                    self.untrusted.log_state(group, "no other broker has its records; see `tidelog repair`")
                }
                Some(report) if report.is_without(self.voter()) => {
                    needs_restart |= self.replace_replica(image, group, report).await
                }
                Some(_) => self
                    .untrusted
                    .log_state(group, "the leader is asked to remove it, so that it can rejoin as a new replica"),
                None => self.untrusted.log_state(
                    group,
                    "it is waiting for a leader that can remove it, which requires a majority of the members",
                ),
            }
        }
        needs_restart
    }

    /// Removes a replica that is no longer a member. Returns true if a new one may start.
    async fn replace_replica(self: &Arc<Self>, image: &ClusterImage, group: RaftGroupId, report: &Report) -> bool {
        let dir = group_dir(&self.config().data_dir(), group);
        let comes_back = image.shard(group).is_some_and(|shard| self.is_member(shard));
        let vote = if comes_back { vote_of(report) } else { Vec::new() }; // empty: no new replica follows
        if !is_left(&*self.env.disk, &dir).unwrap_or(false)
            && let Err(err) = mark_left(&*self.env.disk, &dir, &vote)
        {
            tracing::warn!(raft_group = %group, %err, "a replica could not be removed; the broker retries");
            return false;
        }
        let is_free = self.finish_removal(group).await;
        if is_free {
            tracing::warn!(
                raft_group = %group,
                "the group has removed this broker's replica, which rejoins as a new one"
            );
            self.untrusted.remove(group);
            self.links.restored.remove(group);
        }
        is_free
    }
}

/// Returns the encoded vote that a rejoining replica starts with: a vote for the leader that reported its removal.
pub(crate) fn vote_of(report: &Report) -> Vec<u8> {
    let leader = report.members.iter().find(|member| member.broker == report.leader);
    leader.map_or_else(Vec::new, |leader| {
        vote_after(report.term, MemberId { broker: leader.broker, directory: leader.directory }).to_vec()
    })
}
