//! Connects this broker's Raft groups to other brokers, and dispatches their RPCs by kind.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use controller::Controller;
use futures::future::join_all;
use model::{BrokerId, Cadence, Clock, HostPort, Mutex, RaftGroupId, TimerDelay};
use peer::{BoxFuture, Identity, Message, Peers, Urgency};
use raft::{MemberId, Status};
use shard::Shard;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::calls::gossip::{announce, connected, refresh_regularly};
use crate::calls::kinds;
use crate::calls::member::Member;
use crate::copies::progress::RunningCopies;
use crate::copies::throttle::Throttle;
use crate::directory::followed::FollowedLeaders;
use crate::host::read_mostly::ReadMostly;
use crate::joining::broker_addresses;
use crate::leadership::conditions::{Condition, Conditions};
use crate::leadership::leaders::Leaders;
use crate::leadership::report::{self, Report};
use crate::members::removal_requests::RemovalRequests;
use crate::members::restored::RestoredReplicas;
use crate::shard_replica::Shards;

/// `replica.lag.time.max.ms` until the settings are known.
const DEFAULT_LAG_MS: u64 = 30_000;

/// `catch.up.max.bytes.per.second` until the settings are known.
const DEFAULT_COPY_RATE: u64 = 1 << 20;

/// The maximum lag of a follower that the leader may redirect consumers to. It is twice the time needed to detect a
/// dead connection ([`peer::MAX_SILENCE`]), so that a consumer does not wait at the follower for records that the
/// leader has already returned.
pub const CLOSE_BEHIND: Duration = Duration::from_secs(1);

/// The error for calls that come while this broker starts.
const NOT_STARTED: &str = "the controller is not started yet";

/// Answers calls of other brokers, by their [kind](crate::calls::kinds) and their body.
pub type AnswerCall = Box<dyn Fn(u8, Bytes) -> BoxFuture<Result<Message, String>> + Send + Sync>;

/// The local state that RPCs from other brokers can reach. It is created before the [`Node`](crate::Node), because the
/// node needs other brokers in order to start.
pub struct Links {
    pub(super) me: BrokerId,
    /// This broker's member id in all Raft groups: its broker id and the id of its data directory.
    voter: MemberId,
    /// Identifies this process. It is different after each start.
    pub(crate) incarnation: u64,
    /// The threads of the connections and of the Raft groups' replication. A standalone broker has none.
    pub(crate) replication_threads: Vec<Handle>,
    /// The times of this broker's periodic work.
    pub(crate) cadence: Cadence,
    /// How late this process's timers fire, measured at its heartbeats. It grows when the CPU is overloaded.
    pub(crate) lateness: Arc<TimerDelay>,
    /// `replica.lag.time.max.ms`
    lag_ms: AtomicU64,
    groups: ReadMostly<RaftGroupId, LocalMember>,
    pub(super) controller: OnceLock<Controller>,
    peers: OnceLock<Peers>,
    /// The shard replicas that are running on this broker.
    pub(super) shards: Shards,
    /// True if consumers may read from followers (`replica.selector.class`), and this broker serves partitions.
    pub(crate) has_readable_followers: AtomicBool,
    /// This broker's current report for the others.
    pub(super) gossip: Mutex<Bytes>,
    /// Answers the calls that need a started node.
    node: OnceLock<AnswerCall>,
    /// The leaders of all groups, as far as this broker has heard.
    pub leaders: Leaders,
    /// The faults that the brokers have reported about themselves.
    pub(crate) conditions: Conditions,
    /// The leaders that the replicas here have followed.
    pub(crate) followed: FollowedLeaders,
    /// Notifies one listener that this broker has become the leader of a group.
    pub became_leader: Notify,
    /// The replicas that have asked to be removed from groups that this broker leads.
    pub(crate) removal_requests: RemovalRequests,
    /// The shards of a standalone broker that could not start, because they are corrupt.
    pub(crate) corrupt_shards: Mutex<BTreeSet<RaftGroupId>>,
    /// The restored replicas here that have not started yet.
    pub(crate) restored: RestoredReplicas,
    /// The rate limits for copying shard snapshots and batches: inbound and outbound.
    pub(crate) copy_in: Throttle,
    pub(crate) copy_out: Throttle,
    /// The shard snapshots that this broker is copying.
    pub(crate) copies: RunningCopies,
}

/// This broker's member of a group, with a watch on its status.
#[derive(Clone)]
struct LocalMember {
    member: Arc<dyn Member>,
    status: watch::Receiver<Status>,
}

impl Links {
    pub(crate) fn new(me: &Identity, clock: &dyn Clock, replication_threads: Vec<Handle>) -> Arc<Links> {
        Arc::new(Links {
            me: me.broker,
            voter: MemberId::new(me.broker, me.directory),
            incarnation: me.incarnation,
            replication_threads,
            cadence: Cadence::by(clock),
            lateness: Arc::default(),
            lag_ms: AtomicU64::new(DEFAULT_LAG_MS),
            groups: ReadMostly::default(),
            controller: OnceLock::new(),
            peers: OnceLock::new(),
            shards: Shards::default(),
            has_readable_followers: AtomicBool::new(false),
            gossip: Mutex::default(),
            corrupt_shards: Mutex::default(),
            node: OnceLock::new(),
            leaders: Leaders::default(),
            conditions: Conditions::default(),
            followed: FollowedLeaders::default(),
            became_leader: Notify::new(),
            removal_requests: RemovalRequests::default(),
            restored: RestoredReplicas::default(),
            copy_in: Throttle::new(DEFAULT_COPY_RATE),
            copy_out: Throttle::new(DEFAULT_COPY_RATE),
            copies: RunningCopies::default(),
        })
    }

    /// Returns the thread that replicates a group, and its number.
    pub(super) fn thread_of(&self, group: RaftGroupId) -> Option<(usize, &Handle)> {
        let number = (group.0 as usize).checked_rem(self.replication_threads.len())?;
        Some((number, &self.replication_threads[number]))
    }

    /// Returns the connections to other brokers, or `None` if the broker is standalone or has not set them up yet.
    pub fn peers(&self) -> Option<&Peers> {
        self.peers.get()
    }

    /// Connects the links with the other brokers. Call this once, before other brokers can connect.
    pub(crate) fn set_peers(self: &Arc<Self>, peers: Peers) {
        self.peers.set(peers).ok();
        let thread = self.replication_threads.first().cloned().unwrap_or_else(Handle::current);
        model::spawn_in(&thread, refresh_regularly(Arc::downgrade(self)));
    }

    /// Connects the started node, so that it can answer other brokers' requests. Call this once.
    pub(crate) fn set_node(&self, node: AnswerCall) {
        self.node.set(node).ok();
    }

    /// Returns this broker's member id, which is the same in all Raft groups.
    pub(crate) fn voter(&self) -> MemberId {
        self.voter
    }

    /// Returns the shard replicas that are running on this broker.
    pub(crate) fn shards(&self) -> &Shards {
        &self.shards
    }

    /// Connects the controller's replica, so that the other members of its group can reach it. Call this once.
    pub(crate) fn set_controller(self: &Arc<Self>, controller: Controller) {
        self.register_member(RaftGroupId::CONTROLLER, Arc::new(controller.clone()));
        self.controller.set(controller).ok();
    }

    /// Adds this broker's member of a group, so that other members can reach it.
    pub(crate) fn register_member(self: &Arc<Self>, group: RaftGroupId, member: Arc<dyn Member>) {
        let status = member.status();
        model::spawn(announce(Arc::downgrade(self), status.clone()));
        self.groups.change(|groups| groups.insert(group, LocalMember { member, status }));
        self.restored.remove(group);
    }

    /// Returns a shard that has a replica here.
    pub fn shard(&self, group: RaftGroupId) -> Result<Shard, String> {
        let here = self.shards.load().get(&group).map(|here| here.shard.clone());
        here.ok_or_else(|| format!("{group} does not run on broker {}", self.me))
    }

    /// Returns the cluster image, once the controller runs.
    pub(crate) fn image(&self) -> Option<Arc<controller::ClusterImage>> {
        self.controller.get().map(Controller::image)
    }

    /// Removes this broker's member of a group.
    pub(crate) fn unregister_member(&self, group: RaftGroupId) {
        self.groups.change(|groups| groups.remove(&group));
    }

    /// Returns a report on each of these groups that this broker leads.
    pub fn reports(&self, groups: &[RaftGroupId]) -> Vec<(RaftGroupId, Report)> {
        groups.iter().filter_map(|group| Some((*group, self.member(*group)?.report()?))).collect()
    }

    /// Tells all local groups that a broker's process is dead. The groups that it led hold elections immediately. Never
    /// call this for a process that is merely unreachable.
    pub(crate) fn process_died(&self, broker: BrokerId, incarnation: u64) {
        self.leaders.note_death(broker);
        let groups = self.groups.load();
        groups.values().for_each(|here| drop(model::spawn(here.member.process_died(broker, incarnation))));
    }

    /// Returns the groups that this broker leads, with their terms. The leader lease may have expired already.
    pub(crate) fn led(&self) -> Vec<(RaftGroupId, u64, Arc<dyn Member>)> {
        let groups = self.groups.load();
        let led = groups.iter().filter_map(|(group, here)| {
            let status = *here.status.borrow();
            let leads = status.ready && status.leader == Some(self.me);
            leads.then(|| (*group, status.term, here.member.clone()))
        });
        led.collect()
    }

    /// Returns those of the voters with which this broker is connected.
    pub(crate) fn connected(&self, voters: BTreeSet<MemberId>) -> BTreeSet<MemberId> {
        connected(voters, &self.peers().map(|peers| peers.states().borrow().clone()).unwrap_or_default())
    }

    /// `replica.lag.time.max.ms`
    pub(crate) fn lag(&self) -> Duration {
        Duration::from_millis(self.lag_ms.load(Ordering::Relaxed))
    }

    /// Transfers leadership of all groups before this broker stops. Resolves when other members lead. Only connected
    /// members are chosen: a broker that has just stopped may look up to date by its last responses.
    pub async fn transfer_leadership(&self) {
        self.set_condition(Condition { is_stopping: true, ..self.conditions.of(self.me) });
        let candidates = |member: &dyn Member| self.best_successors(self.connected(member.members().all_voters()));
        let led = self.led().into_iter().map(|(_, _, member)| (candidates(&*member), member));
        let led = led.filter(|(candidates, _)| !candidates.is_empty());
        join_all(led.map(|(candidates, member)| async move { member.transfer_leadership(candidates).await })).await;
    }

    /// `catch.up.max.bytes.per.second`
    pub(crate) fn set_copy_rate(&self, bytes_per_second: u64) {
        self.copy_in.set(bytes_per_second);
        self.copy_out.set(bytes_per_second);
    }

    pub(crate) fn set_lag_ms(&self, lag_ms: i64) {
        self.lag_ms.store(u64::try_from(lag_ms).unwrap_or(0), Ordering::Relaxed);
    }

    pub(crate) fn member(&self, group: RaftGroupId) -> Option<Arc<dyn Member>> {
        self.groups.load().get(&group).map(|here| here.member.clone())
    }

    /// Returns a `node.id` that no broker has had.
    async fn next_id(&self) -> Result<Bytes, String> {
        let controller = self.controller.get().ok_or(NOT_STARTED)?;
        let id = controller.allocate_broker_id().await.map_err(|err| err.to_string())?;
        Ok(Bytes::copy_from_slice(&id.0.to_le_bytes()))
    }

    /// Returns the addresses of the cluster's brokers, according to this broker's image. Until the controller runs,
    /// returns those of the connected brokers instead, because restored brokers must find each other before they start
    /// it.
    pub(crate) fn broker_addresses(&self) -> BTreeMap<BrokerId, HostPort> {
        self.image().map_or_else(|| self.connected_brokers(), |image| broker_addresses::of(&image))
    }

    /// Sends a request to a broker, which may be this one.
    pub async fn ask(self: &Arc<Self>, to: BrokerId, kind: u8, body: Bytes) -> Result<Bytes, String> {
        if to == self.me {
            return self.clone().serve(self.voter, self.incarnation, kind, body).await.map(Bytes::from);
        }
        let peers = self.peers().ok_or("this broker is not in a cluster")?;
        // Behind the records of a full connection, a healthy broker would seem to give no report.
        let urgency = if matches!(kind, kinds::REPORT | kinds::DESCRIBE) { Urgency::Urgent } else { Urgency::Bulk };
        peers.call(to, kind, urgency, Message::from(body)).await.map_err(|err| err.to_string())
    }

    pub(super) fn serve(
        self: Arc<Self>,
        from: MemberId,
        incarnation: u64,
        kind: u8,
        body: Bytes,
    ) -> BoxFuture<Result<Message, String>> {
        let links = self;
        match kind {
            kinds::COMMAND => Box::pin(async move {
                let controller = links.controller.get().ok_or(NOT_STARTED)?;
                Ok(Message::from(controller.receive(body, incarnation).await))
            }),
            kinds::IDENTITY => Box::pin(async { Ok(Message::default()) }),
            kinds::BROKER_ADDRESSES => {
                Box::pin(async move { Ok(Message::from(broker_addresses::encode(&links.broker_addresses()))) })
            }
            kinds::REPORT => Box::pin(async move {
                let groups: Vec<RaftGroupId> = report::decode_groups(&body).collect();
                Ok(Message::from(report::encode_reports(&links.reports(&groups))))
            }),
            kinds::REJOIN => Box::pin(async move {
                let groups: Vec<RaftGroupId> = report::decode_groups(&body).collect();
                let reports = links.reports(&groups);
                reports.iter().for_each(|(group, _)| links.removal_requests.note(*group, from, Instant::now()));
                Ok(Message::from(report::encode_reports(&reports)))
            }),
            kinds::JOIN => Box::pin(async move { links.next_id().await.map(Message::from) }),
            kinds::LOG_REPORTS if links.node.get().is_none() => {
                Box::pin(async move { Ok(Message::from(links.log_reports(&body, &|_| false))) })
            }
            other => match links.node.get() {
                Some(answer) => answer(other, body),
                None => Box::pin(async move { Err(format!("broker {} is starting", links.me)) }),
            },
        }
    }
}
