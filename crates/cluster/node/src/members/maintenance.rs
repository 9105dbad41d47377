//! Executes the automatic cluster changes that the controller's planner decides on: fencing unresponsive brokers,
//! replacing lost or drained brokers, giving new brokers their share of the replicas, and moving leadership to the
//! preferred members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use controller::plan::{
    GroupSeen, Known, LeadershipTransfer, Policy, Seen, commands, leadership_transfers, unused_shards,
};
use controller::{BrokerImage, ClusterImage, Command, ShardImage};
use model::{BrokerId, RaftGroupId};
use peer::PeerState;
use tokio::time::Instant;

use crate::host::cores::shards_per_broker;
use crate::leadership::conditions::Condition;
use crate::members::is_as_wanted;
use crate::node::Node;

/// The interval at which the cluster is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// How long a restarted StatefulSet pod must be up before it leads again. The pod has a new IP address, and Java
/// clients cache the old one for 30 seconds.
const STEADY_IN_STATEFUL_SET: Duration = Duration::from_secs(35);

/// How far a member may be behind when it gets a leadership for balance. Writes pause until it has caught up, and an in-sync
/// replica may be behind by `replica.lag.time.max.ms`.
const MAX_SUCCESSOR_DELAY: Duration = Duration::from_secs(2);

/// Periodically observes the cluster and executes the planned changes, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut observer = Observer::new();
    while node.tick(CHECK_INTERVAL).await {
        let image = node.image();
        let unsteady = node.links.conditions.brokers(|condition| condition.has_bad_disk() || condition.is_stopping);
        observer.unsteady_at.extend(unsteady.into_iter().map(|id| (id, Instant::now())));
        if !has_to_plan(&node, &image) {
            observer.forget();
            continue;
        }
        let (brokers, empty) = (observer.look(&node, &image), observer.look_for_empty(&image));
        let groups = groups(&node, &image);
        let mut leaderless = observer.look_for_leaderless(&image, &groups);
        let bad_disks = node.links.conditions.brokers(Condition::has_bad_disk);
        // Such a shard elects a leader when the disk recovers, and a new one in its place would have none either.
        let has_bad_disk = |shard: &ShardImage| shard.members.iter().any(|id| bad_disks.contains(id));
        leaderless.retain(|shard, _| !image.shard(*shard).is_some_and(|shard| has_bad_disk(shard)));
        let (impaired, broken) = (node.links.impaired_brokers(), node.links.conditions.brokers(Condition::is_broken));
        let mut known = Known { brokers, groups, empty, leaderless, impaired, bad_disks, broken };
        let policy = policy(&node);
        act(&node, &image, &mut known, &policy).await;
        if node.config().auto_leader_rebalance_enable() {
            transfer_leadership(&node, leadership_transfers(&image, &known, &policy)).await;
        }
    }
}

/// Returns true if this broker leads the controller, or a shard whose leadership it should pass on. All others are spared
/// the look at every shard and broker of the cluster.
fn has_to_plan(node: &Node, image: &ClusterImage) -> bool {
    let is_available = image.broker(node.id()).is_some_and(|me| me.is_available());
    let stays_here =
        |group| is_available && image.shard(group).and_then(|shard| shard.preferred_leader()) == Some(node.id());
    node.links.led().iter().any(|(group, ..)| !stays_here(*group))
}

fn policy(node: &Node) -> Policy {
    let config = node.config();
    let ms = |value: i64| Duration::from_millis(u64::try_from(value).unwrap_or(0));
    let default = Policy::default();
    Policy {
        steady: if config.stateful_set().is_some() { STEADY_IN_STATEFUL_SET } else { default.steady },
        session_timeout: ms(config.broker_session_timeout_ms().into()),
        replacement: ms(config.broker_replacement_ms()),
        internal_replicas: usize::try_from(config.offsets_topic_replication_factor()).unwrap_or(1),
        shards_per_broker: shards_per_broker(&config),
        ..default
    }
}

/// Executes the planned changes, if this broker leads the controller.
async fn act(node: &Node, image: &ClusterImage, known: &mut Known, policy: &Policy) {
    let leads = node.links.led().iter().any(|(group, _, _)| *group == RaftGroupId::CONTROLLER);
    if !leads {
        return;
    }
    if node.bucket.is_some() && unused_shards(image, known, policy).is_some() {
        node.keep_shards_with_objects(known, policy).await;
    }
    for command in commands(image, known, policy, node.env.stable_clock.now_ms()) {
        log_change(&command);
        if let Err(err) = node.controller.submit(command).await {
            tracing::warn!(%err, "a planned change of the cluster failed; the broker retries");
        }
    }
}

fn log_change(command: &Command) {
    let shown = |ids: &[BrokerId]| ids.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(",");
    match command {
        Command::FenceBroker(change) if change.fenced => tracing::info!(broker = %change.id, "a broker is fenced"),
        Command::FenceBroker(change) => tracing::info!(broker = %change.id, "a broker is unfenced"),
        Command::SetControllers(change) => {
            tracing::info!(from = shown(&change.from), to = shown(&change.to), "the controller's voters change");
        }
        Command::ChangeShardMembers(change) => {
            for change in &change.shards {
                let (from, to) = (shown(&change.from), shown(&change.to));
                tracing::info!(shard = %change.shard, from, to, "the members of a shard change");
            }
        }
        Command::CreateShards(create) => {
            for wish in &create.wishes {
                tracing::info!(members = shown(&wish.members), in_all = wish.at_least, "shards are added");
            }
        }
        Command::RemoveShards(remove) => {
            remove.shards.iter().for_each(|shard| tracing::info!(%shard, "an empty shard is removed"));
        }
        Command::MovePartitions(change) => {
            for it in &change.moves {
                tracing::info!(partition = %it.partition, from = %it.from, "a partition leaves a surplus shard");
            }
        }
        other => tracing::info!(kind = other.kind(), "a change is planned"),
    }
}

/// Executes those of the `wanted` leadership transfers in which this broker is the current leader.
async fn transfer_leadership(node: &Node, wanted: Vec<LeadershipTransfer>) {
    let is_close = |it: &LeadershipTransfer| {
        let mut followers = node.links.member(it.shard).into_iter().flat_map(|member| member.followers());
        followers.any(|follower| follower.member.broker() == it.to && follower.keeps_up(MAX_SUCCESSOR_DELAY))
    };
    for LeadershipTransfer { shard, to, .. } in wanted.into_iter().filter(|it| it.from == node.id() && is_close(it)) {
        tracing::info!(%shard, %to, "leadership of a shard is transferred, for balance");
        node.links.transfer_leadership_to(shard, to).await;
    }
}

fn groups(node: &Node, image: &ClusterImage) -> BTreeMap<RaftGroupId, GroupSeen> {
    let seen = |group: RaftGroupId| {
        let lead = node.lead_of(group)?;
        let members = lead.members?;
        let in_sync = lead.in_sync.iter().copied().collect();
        let is_changing = !is_as_wanted(&members, &members.all_voters(), &image.learners(group));
        Some((group, GroupSeen { leader: lead.leader, voters: members.all_voters(), is_changing, in_sync }))
    };
    image.shards().map(|shard| shard.id).chain([RaftGroupId::CONTROLLER]).filter_map(seen).collect()
}

/// Tracks how long each shard has been empty or leaderless.
struct Observer {
    begun: Instant,
    empty: BTreeMap<RaftGroupId, Instant>,
    leaderless: BTreeMap<RaftGroupId, Instant>,
    /// The last time at which each broker had a bad disk, or was stopping.
    unsteady_at: BTreeMap<BrokerId, Instant>,
}

impl Observer {
    fn new() -> Self {
        Observer {
            begun: Instant::now(),
            empty: BTreeMap::new(),
            leaderless: BTreeMap::new(),
            unsteady_at: BTreeMap::new(),
        }
    }

    /// Forgets the times, since the shards may change while nobody looks.
    fn forget(&mut self) {
        self.empty.clear();
        self.leaderless.clear();
    }

    /// Returns the empty shards, and the time for which each has been empty.
    fn look_for_empty(&mut self, image: &ClusterImage) -> BTreeMap<RaftGroupId, Duration> {
        times_of(&mut self.empty, &image.empty_shards())
    }

    /// Returns the shards without a live leader, and the time for which each has had none.
    fn look_for_leaderless(
        &mut self,
        image: &ClusterImage,
        groups: &BTreeMap<RaftGroupId, GroupSeen>,
    ) -> BTreeMap<RaftGroupId, Duration> {
        let is_live = |id: BrokerId| image.broker(id).is_some_and(|broker| !broker.fenced);
        let has_leader = |shard: &RaftGroupId| groups.get(shard).is_some_and(|seen| is_live(seen.leader));
        let leaderless = image.shards().map(|shard| shard.id).filter(|shard| !has_leader(shard)).collect();
        times_of(&mut self.leaderless, &leaderless)
    }

    /// Returns for each broker in the image how long it has been up or unreachable, at most since this observer began.
    fn look(&self, node: &Node, image: &ClusterImage) -> BTreeMap<BrokerId, Seen> {
        let states = node.links.peers().map(|peers| peers.states().borrow().clone()).unwrap_or_default();
        let time = |since: Instant| since.max(self.begun).elapsed();
        let up = |id, since: Instant, directory| Seen {
            silent: Duration::ZERO,
            steady: time(self.unsteady_at.get(&id).map_or(since, |at| since.max(*at))),
            gone: false,
            directory: Some(directory),
        };
        let down = |since, gone| Seen { silent: time(since), steady: Duration::ZERO, gone, directory: None };
        let seen = |known: &BrokerImage| match states.get(&known.id) {
            _ if known.id == node.id() => up(known.id, self.begun, node.meta.directory_id),
            Some(PeerState::Up { identity, since }) => {
                // Another directory at the same address is no second machine, so the registered process has ended.
                let gone = identity.directory != known.directory && known.cluster.as_ref() == Some(&identity.address);
                Seen { gone, ..up(known.id, *since, identity.directory) }
            }
            Some(PeerState::Down { since, gone, .. }) => down(*since, *gone),
            None => down(self.begun, false),
        };
        image.brokers().map(|known| (known.id, seen(known))).collect()
    }
}

/// Returns how long each of these shards has been in the set `shards` without interruption. `since` stores the start
/// times between calls.
fn times_of(
    since: &mut BTreeMap<RaftGroupId, Instant>,
    shards: &BTreeSet<RaftGroupId>,
) -> BTreeMap<RaftGroupId, Duration> {
    let now = Instant::now();
    since.retain(|shard, _| shards.contains(shard));
    shards.iter().map(|shard| (*shard, now.duration_since(*since.entry(*shard).or_insert(now)))).collect()
}
