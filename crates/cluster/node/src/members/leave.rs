//! Removes replicas from this broker: those of shards that it is no longer a member of, and those of shards that were
//! removed.
//!
//! A replica may still be a voter in its Raft group's configuration after the cluster image has stopped listing it. So
//! the replica is kept, even across restarts, until the group's leader reports a committed configuration without it. A
//! leader must not rely on entries that are being deleted, so the replica is stopped before the leader is asked. If the
//! broker later becomes a member again, it starts with an empty replica.
//!
//! For a shard that the cluster has removed, no leader is asked: the shard was empty and stays empty. A broker that was
//! offline finds such shards by comparing its files with the image.
//!
//! Before deleting a replica, the broker *marks it as left*: it writes the marker file `leaving` to the group's
//! directory, so that a removal interrupted by a crash is finished at the next start.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use controller::{ClusterImage, ShardImage};
use journal::Journal;
use model::{BrokerId, RaftGroupId};
use shard::{forget, is_left, mark_left, remove_left};
use tokio::time::timeout;

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::directory::{group_dir, groups_with_dirs};
use crate::host::env::Env;
use crate::leadership::report::{Report, decode_reports, encode_groups};
use crate::node::Node;

/// The maximum time for a leader to report its members. It is short, since other shards wait meanwhile.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

impl Node {
    /// Returns true if this broker stores any data of a shard: journal entries, or a manifest, which exists from the
    /// first checkpoint on.
    pub(crate) fn has_local_state(&self, group: RaftGroupId) -> bool {
        self.journal.group(group).state() != journal::GroupState::default()
            || self.env.disk.exists(&group_dir(&self.config().data_dir(), group)).unwrap_or(false)
    }

    pub(crate) fn is_member(&self, shard: &ShardImage) -> bool {
        shard.members.contains(&self.id())
    }

    /// Finishes the removal of a replica that a crash or failure has interrupted. Returns true if no removal is
    /// pending.
    pub(crate) async fn finish_removal(self: &Arc<Self>, group: RaftGroupId) -> bool {
        let dir = group_dir(&self.config().data_dir(), group);
        match is_left(&*self.env.disk, &dir) {
            Ok(false) => true,
            Ok(true) => self.remove(group, Vec::new()).await,
            Err(err) => {
                tracing::warn!(raft_group = %group, %err, "cannot check if this broker has left a shard");
                false
            }
        }
    }

    /// Removes the replicas of shards that no longer exist, and finishes the removal of those that this broker has left.
    pub(crate) async fn forget_removed_shards(self: &Arc<Self>, image: &ClusterImage) {
        let (mut removed, others): (Vec<_>, Vec<_>) =
            self.groups_here().into_iter().partition(|group| image.is_removed(*group));
        removed.retain(|group| !self.has_conflict(*group));
        let running = self.shards.load_full();
        let is_of_others = |group: &RaftGroupId| image.shard(*group).is_some_and(|shard| !self.is_member(shard));
        for group in others.into_iter().filter(|group| !running.contains_key(group) && is_of_others(group)) {
            self.finish_removal(group).await;
        }
        // Checkpoint the controller first: its manifest tells a restore that the tiered segments of these shards are no
        // longer needed.
        if !removed.is_empty()
            && let Err(error) = self.controller.checkpoint().await
        {
            tracing::debug!(%error, "no checkpoint before the removal of a shard");
        }
        for group in removed {
            tracing::info!(raft_group = %group, "the cluster has removed a shard; this broker removes its replica");
            let partition_dirs = self.stop_shard(group).await;
            self.discard(group, partition_dirs).await;
            self.untrusted.remove(group);
            self.links.restored.remove(group);
        }
    }

    /// Returns the Raft groups that run on this broker, or have journal entries or a directory here.
    fn groups_here(&self) -> BTreeSet<RaftGroupId> {
        let mut groups: BTreeSet<RaftGroupId> =
            self.shards.load().keys().copied().chain(self.journal.groups()).collect();
        groups.extend(groups_with_dirs(&*self.env.disk, &self.config().data_dir()).unwrap_or_default());
        groups
    }

    /// Removes the local replicas of shards that no longer have this broker as a member. Returns true if a replica was
    /// stopped but not removed, and so must be started again.
    pub(crate) async fn leave_shards(self: &Arc<Self>, image: &ClusterImage) -> bool {
        let running = self.shards.load_full();
        let mut needs_restart = false;
        for group in running.keys() {
            let is_member = image.shard(*group).is_none_or(|shard| self.is_member(shard));
            if !is_member && self.goes_on_without_me(*group) {
                needs_restart |= !self.leave(*group).await;
            }
        }
        needs_restart
    }

    /// Returns true if the leader has reported a settled membership without this broker. The report may be stale.
    fn goes_on_without_me(&self, group: RaftGroupId) -> bool {
        self.links.leaders.of(group).is_some_and(|lead| {
            let is_without = |members: &raft::Members| members.is_settled() && !members.all().contains(&self.voter());
            lead.leader != self.id() && lead.members.is_some_and(|members| is_without(&members))
        })
    }

    /// Stops a replica, and removes it if the leader confirms that it is no longer a member. Returns true if the leader
    /// has confirmed this.
    async fn leave(self: &Arc<Self>, group: RaftGroupId) -> bool {
        let partition_dirs = self.stop_shard(group).await;
        let leader = self.links.leaders.of(group).map(|lead| lead.leader);
        let report = match leader {
            Some(leader) => self.links.ask_of(leader, kinds::REPORT, &[group]).await.pop(),
            None => None,
        };
        if !report.is_some_and(|(_, report)| report.is_without(self.voter())) {
            return false; // the replica is started again, and this is repeated
        }
        tracing::info!(raft_group = %group, "this broker has left a shard, and removes its replica");
        self.discard(group, partition_dirs).await;
        true
    }

    /// Stops the replica if it runs. Returns the directories of its partitions.
    pub(crate) async fn stop_shard(&self, group: RaftGroupId) -> Vec<PathBuf> {
        self.links.unregister_member(group);
        let mut shards = BTreeMap::clone(&self.shards.load());
        let Some(here) = shards.remove(&group) else { return Vec::new() };
        self.shards.store(Arc::new(shards));
        here.shard.shutdown().await;
        let partitions = here.shard.partitions_with_files();
        partitions.iter().map(|partition| partition.log.dir().to_owned()).collect()
    }

    /// Removes a stopped replica that no leader relies on. The replica is first marked as left, so that it can't start
    /// again after a crash. A failure is retried later.
    async fn discard(self: &Arc<Self>, group: RaftGroupId, partition_dirs: Vec<PathBuf>) {
        let dir = group_dir(&self.config().data_dir(), group);
        match mark_left(&*self.env.disk, &dir, b"") {
            Ok(()) => drop(self.remove(group, partition_dirs).await),
            Err(err) => tracing::warn!(raft_group = %group, %err, "a replica could not be removed; the broker retries"),
        }
    }

    /// Removes a replica that is marked as left. Returns true if it is gone.
    async fn remove(self: &Arc<Self>, group: RaftGroupId, partition_dirs: Vec<PathBuf>) -> bool {
        let shards = self.shards.load_full();
        let all = shards.values().flat_map(|here| here.shard.partitions_with_files());
        let others: BTreeSet<PathBuf> = all.map(|partition| partition.log.dir().to_owned()).collect();
        remove_marked(&self.env, &self.journal, &self.config().data_dir(), group, partition_dirs, others).await
    }

    /// Asks the leaders of these groups for reports. Omits groups without a leader, or whose leader does not answer.
    pub async fn reports(&self, groups: impl IntoIterator<Item = RaftGroupId>) -> Vec<(RaftGroupId, Report)> {
        self.ask_leaders(kinds::REPORT, groups).await
    }

    /// Sends a request of this `kind` to the leaders of these groups, and returns the reports that they respond with.
    pub(crate) async fn ask_leaders(
        &self,
        kind: u8,
        groups: impl IntoIterator<Item = RaftGroupId>,
    ) -> Vec<(RaftGroupId, Report)> {
        let mut by_leader: BTreeMap<BrokerId, Vec<RaftGroupId>> = BTreeMap::new();
        for group in groups {
            if let Some(lead) = self.lead_of(group) {
                by_leader.entry(lead.leader).or_default().push(group);
            }
        }
        let asked = by_leader.iter().map(|(leader, groups)| self.links.ask_of(*leader, kind, groups));
        let mut reports = futures::future::join_all(asked).await.concat();
        reports.sort_by_key(|(group, _)| *group);
        reports
    }
}

impl Links {
    /// Asks a broker for reports on groups that it leads. The result is empty if it does not answer.
    pub(crate) async fn ask_of(
        self: &Arc<Self>,
        leader: BrokerId,
        kind: u8,
        groups: &[RaftGroupId],
    ) -> Vec<(RaftGroupId, Report)> {
        match timeout(REPORT_TIMEOUT, self.ask(leader, kind, encode_groups(groups))).await {
            Ok(Ok(answer)) => decode_reports(&answer),
            _ => Vec::new(),
        }
    }
}

/// Removes the files and journal entries of a group that is marked as left. Keeps the partition directories in
/// `others`, which belong to other groups. `partition_dirs` are the known directories of the group's partitions; they
/// are passed in because the last checkpoint may not list all of them. Returns true if everything was removed.
pub(crate) async fn remove_marked(
    env: &Env,
    journal: &Journal,
    data_dir: &Path,
    group: RaftGroupId,
    partition_dirs: Vec<PathBuf>,
    others: BTreeSet<PathBuf>,
) -> bool {
    let (dir, topics, disk) = (group_dir(data_dir, group), data_dir.join("topics"), env.disk.clone());
    let removed = match forget(&*disk, &dir, &journal.group(group)).await {
        Ok(()) => env.blocking(move || remove_left(&disk, &dir, &topics, &partition_dirs, &others)).await,
        Err(err) => Err(err),
    };
    if let Err(err) = &removed {
        tracing::warn!(raft_group = %group, %err, "a replica could not be removed; the broker retries");
    }
    removed.is_ok()
}
