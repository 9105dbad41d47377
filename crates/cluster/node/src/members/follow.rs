//! Applies the cluster image (the cluster's metadata) to this broker: starts and removes its shard replicas, and
//! maintains connections to all brokers. Also tells the local Raft groups when another broker's process has died.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use controller::{ClusterImage, ShardImage};
use model::{BrokerId, RaftGroupId};
use peer::PeerState;
use raft::MemberId;
use shard::Shard;

use crate::calls::transport::raft_config;
use crate::copies::catch_up::PeerCatchUp;
use crate::directory::group_dir;
use crate::error::StartError;
use crate::joining::broker_addresses;
use crate::joining::founding::founders;
use crate::members::restarts::Restarts;
use crate::node::Node;
use crate::shard_replica::ShardReplica;

/// The interval at which this broker checks if it has been removed from a shard.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Applies each new cluster image until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut image = node.controller.watch();
    let (mut must_host, mut restarts) = (false, Restarts::default());
    let (mut last_error, mut last_version) = (String::new(), None);
    loop {
        let current = image.borrow_and_update().clone();
        if last_version.replace(current.version()) != Some(current.version()) {
            node.update_peers(&current);
            node.links.leaders.forget(|group| current.is_removed(group));
            must_host = true;
        }
        node.forget_removed_shards(&current).await;
        // All three run each time. Each returns true if there is a replica to be started.
        must_host |=
            node.leave_shards(&current).await | restarts.stop_failed(&node).await | node.rejoin_shards(&current).await;
        if must_host {
            must_host = !node.try_to_host_shards(&current, &mut last_error).await;
        }
        tokio::select! {
            biased;
            runs = node.tick(CHECK_INTERVAL) => if !runs { return },
            changed = image.changed() => if changed.is_err() { return },
        }
    }
}

/// Watches the connections for dead processes, until the broker stops.
pub(crate) async fn report_dead_processes(node: Arc<Node>) {
    let Some(peers) = node.links.peers() else { return };
    let mut states = peers.states();
    let mut processes = BTreeMap::new();
    loop {
        let now = states.borrow_and_update().clone();
        report(&node, &now, &mut processes);
        tokio::select! {
            biased;
            () = node.stop.requested() => return,
            changed = states.changed() => if changed.is_err() { return },
        }
    }
}

/// Tells the local Raft groups which broker processes are known to be dead, so that they elect new leaders immediately.
/// `processes` holds the last known incarnation (a number that changes with each start) of each other broker.
fn report(node: &Node, states: &BTreeMap<BrokerId, PeerState>, processes: &mut BTreeMap<BrokerId, u64>) {
    for (id, state) in states {
        let dead = match state {
            // A broker has only one process at a time, so a new one means that the previous one is dead.
            PeerState::Up { identity, .. } => {
                processes.insert(*id, identity.incarnation).filter(|known| *known != identity.incarnation)
            }
            PeerState::Down { gone: true, .. } => processes.remove(id),
            PeerState::Down { .. } => None,
        };
        if let Some(incarnation) = dead {
            node.links.process_died(*id, incarnation);
        }
    }
}

impl Node {
    /// Keeps connections with all brokers of the cluster. Watches the controller's voters, so that this broker knows when it
    /// is cut off and they know when it is silent. Also watches fenced brokers, whose connections have probably broken.
    fn update_peers(&self, image: &ClusterImage) {
        let Some(peers) = self.links.peers() else { return };
        let mut others = founders(&self.config());
        others.extend(broker_addresses::of(image));
        others.remove(&self.id());
        peers.set_addresses(others);
        let fenced = image.brokers().filter(|broker| broker.fenced).map(|broker| broker.id);
        peers.set_watched(image.controllers().iter().copied().chain(fenced).collect());
    }

    /// Starts the shards that should run here, as [`host_shards`](Self::host_shards) does. Returns false if a shard
    /// could not be started. Logs the error unless it equals `last_error`.
    pub(crate) async fn try_to_host_shards(self: &Arc<Self>, image: &ClusterImage, last_error: &mut String) -> bool {
        let reason = self.host_shards(image).await.err().map(|reason| reason.to_string()).unwrap_or_default();
        if !reason.is_empty() && reason != *last_error {
            tracing::error!(reason, "a shard could not be started; the broker retries");
        }
        *last_error = reason;
        last_error.is_empty()
    }

    /// Starts the shards that should be running on this broker but are not: those that list this broker as a member,
    /// and those whose local replica has not been removed yet.
    ///
    /// A corrupt shard is skipped. Its partitions return a storage error, and the other shards are served. In a
    /// cluster, the corrupt replica [rejoins](crate::members::rejoin) as a new replica.
    pub(crate) async fn host_shards(self: &Arc<Self>, image: &ClusterImage) -> Result<(), StartError> {
        let running = self.shards.load_full();
        let is_here = |shard: &&Arc<ShardImage>| self.is_member(shard) || self.has_local_state(shard.id);
        let is_new = |shard: &&Arc<ShardImage>| !running.contains_key(&shard.id) && is_here(shard);
        let new: Vec<&Arc<ShardImage>> = image.shards().filter(is_new).collect();
        for shard in new {
            // Checked again, because the removal may have left no replica here.
            if !self.finish_removal(shard.id).await || !is_here(&shard) || self.is_distrusted(shard.id) {
                continue;
            }
            match self.host(image, shard).await {
                Ok(started) => {
                    self.links.corrupt_shards.lock().remove(&shard.id);
                    self.links.register_member(shard.id, Arc::new(started.group().clone()));
                    // Stored after each start: if the next shard fails, this one must not be started twice.
                    let mut shards = BTreeMap::clone(&self.shards.load());
                    shards.insert(shard.id, ShardReplica::new(started));
                    self.shards.store(Arc::new(shards));
                }
                Err(StartError::Shard(err)) if err.is_corruption() => self.note_corrupt(shard.id, &err),
                Err(err) => return Err(err),
            }
        }
        Ok(())
    }

    async fn host(&self, image: &ClusterImage, shard: &ShardImage) -> Result<Shard, StartError> {
        let me = MemberId::new(self.id(), self.meta.directory_id);
        let dir = self.config().data_dir();
        let options = shard::Options {
            raft: raft::Config {
                clock: self.env.clock.clone(),
                catch_up: PeerCatchUp::of(self),
                first_leader: shard.preferred_leader().filter(|id| self.is_live(image, *id)),
                proposal_budget_bytes: self.memory.proposal_bytes,
                ..raft_config(&self.links, self.sizes, shard.id, me, image.bootstrap_of(shard, me))
            },
            disk: self.env.disk.clone(),
            files: self.files.clone(),
            dir: group_dir(&dir, shard.id),
            topics: dir.join("topics"),
        };
        Ok(Shard::start(options, self.journal.clone(), self.workers.clone()).await?)
    }

    /// Returns true if the `groups` directory can be listed, and every Raft group in it is running. Only then does this
    /// broker know which partition files are in use.
    pub(crate) fn serves_all_groups(&self) -> bool {
        let known: BTreeSet<RaftGroupId> =
            self.shards.load().keys().copied().chain([RaftGroupId::CONTROLLER]).collect();
        let groups = self.config().data_dir().join("groups");
        let is_known = |name: &str| name.parse().is_ok_and(|id| known.contains(&RaftGroupId(id)));
        self.env.disk.list(&groups).is_ok_and(|found| found.iter().all(|entry| is_known(&entry.name)))
    }
}
