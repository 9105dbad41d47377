//! Connects this broker's Raft groups to other brokers. [`Links`] dispatches incoming RPCs by kind, and builds the
//! *gossip*: the report, sent with the heartbeats, of which groups this broker leads or follows closely.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use controller::Controller;
use futures::future::join_all;
use model::{BrokerId, HostPort, RaftGroupId, RwLock, TimerDelay};
use peer::{BoxFuture, Identity, Message, PeerState, Peers, Urgency};
use raft::transport::{Request, decode_request, encode_reply};
use raft::{MemberId, Members, Status};
use shard::Shard;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::calls::kinds;
use crate::calls::member::Member;
use crate::copies::throttle::Throttle;
use crate::joining::broker_addresses;
use crate::leadership::leaders::{GroupReport, Leaders, gossip};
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
    me: BrokerId,
    /// This broker's member id in all Raft groups: its broker id and the id of its data directory.
    voter: MemberId,
    /// Identifies this process. It is different after each start.
    pub(crate) incarnation: u64,
    /// How late this process's timers fire, measured at its heartbeats. It grows when the CPU is overloaded.
    pub(crate) lateness: Arc<TimerDelay>,
    /// `replica.lag.time.max.ms`
    lag_ms: AtomicU64,
    groups: RwLock<BTreeMap<RaftGroupId, LocalMember>>,
    controller: OnceLock<Controller>,
    peers: OnceLock<Peers>,
    /// The shard replicas that are running on this broker.
    shards: Shards,
    /// True if consumers may read from followers (`replica.selector.class`).
    has_readable_followers: AtomicBool,
    /// Answers the calls that need a started node.
    node: OnceLock<AnswerCall>,
    /// The leaders of all groups, as far as this broker has heard.
    pub leaders: Leaders,
    /// Notifies one listener that this broker has become the leader of a group.
    pub leads_anew: Notify,
    /// The replicas that have asked to be removed from groups that this broker leads.
    pub(crate) removal_requests: RemovalRequests,
    /// The restored replicas here that have not started yet.
    pub(crate) restored: RestoredReplicas,
    /// The rate limits for copying shard snapshots and batches: inbound and outbound.
    pub(crate) copy_in: Throttle,
    pub(crate) copy_out: Throttle,
}

/// This broker's member of a group, with a watch on its status.
struct LocalMember {
    member: Arc<dyn Member>,
    status: watch::Receiver<Status>,
}

impl Links {
    pub(crate) fn new(me: &Identity) -> Arc<Links> {
        Arc::new(Links {
            me: me.broker,
            voter: MemberId::new(me.broker, me.directory),
            incarnation: me.incarnation,
            lateness: Arc::default(),
            lag_ms: AtomicU64::new(DEFAULT_LAG_MS),
            groups: RwLock::default(),
            controller: OnceLock::new(),
            peers: OnceLock::new(),
            shards: Shards::default(),
            has_readable_followers: AtomicBool::new(false),
            node: OnceLock::new(),
            leaders: Leaders::default(),
            leads_anew: Notify::new(),
            removal_requests: RemovalRequests::default(),
            restored: RestoredReplicas::default(),
            copy_in: Throttle::new(DEFAULT_COPY_RATE),
            copy_out: Throttle::new(DEFAULT_COPY_RATE),
        })
    }

    /// Returns the connections to other brokers, or `None` if the broker is standalone or has not set them up yet.
    pub fn peers(&self) -> Option<&Peers> {
        self.peers.get()
    }

    /// Connects the links with the other brokers. Call this once, before other brokers can connect.
    pub(crate) fn set_peers(&self, peers: Peers) {
        self.peers.set(peers).ok();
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
        self.groups.write().insert(group, LocalMember { member, status });
        self.restored.remove(group);
    }

    /// Returns a shard that has a replica here.
    pub fn shard(&self, group: RaftGroupId) -> Result<Shard, String> {
        let here = self.shards.load().get(&group).map(|here| here.shard.clone());
        here.ok_or_else(|| format!("{group} does not run on broker {}", self.me))
    }

    /// Removes this broker's member of a group.
    pub(crate) fn unregister_member(&self, group: RaftGroupId) {
        self.groups.write().remove(&group);
    }

    /// Returns a report on each of these groups that this broker leads.
    pub fn reports(&self, groups: &[RaftGroupId]) -> Vec<(RaftGroupId, Report)> {
        groups.iter().filter_map(|group| Some((*group, self.member(*group)?.report()?))).collect()
    }

    /// Returns this broker's report for the heartbeats: the groups that it leads, and those that it follows closely.
    /// Also records the report in `leaders`, like a report from another broker.
    pub(crate) fn gossip(&self) -> Bytes {
        let image = self.controller.get().map(Controller::image);
        let is_registered = |voter: &MemberId| {
            let known = image.as_ref().and_then(|image| image.broker(voter.broker()));
            known.is_none_or(|broker| broker.directory == voter.directory)
        };
        let states = self.peers().map(|peers| peers.states().borrow().clone()).unwrap_or_default();
        // The in-sync replicas are the members that keep up with this leader. For a limited time, they also include the
        // connected members that were in sync under the previous leader.
        let group_report = |(group, term, member): (RaftGroupId, u64, Arc<dyn Member>)| {
            let members = member.members();
            let mut keeping_up = self.leaders.inherited_in_sync(group, term, members.all_voters(), self.lag());
            keeping_up = connected(keeping_up, &states);
            keeping_up.extend(member.keeping_up(self.lag()));
            let in_sync = in_sync(self.me, &keeping_up, &members, is_registered);
            GroupReport { group, term, in_sync, members }
        };
        let led: Vec<GroupReport> = self.led().into_iter().map(group_report).collect();
        let gossip = gossip(&led, &self.readable_shards());
        self.leaders.note_report(self.me, &gossip);
        gossip
    }

    /// Returns the shards that this broker follows closely enough for consumers to read them here. The gossip reports
    /// them to the leaders.
    fn readable_shards(&self) -> Vec<RaftGroupId> {
        if !self.has_readable_followers.load(Ordering::Relaxed) {
            return Vec::new();
        }
        let shards = self.shards.load();
        let readable = shards.iter().filter(|(_, here)| here.following_term(self.me, CLOSE_BEHIND).is_some());
        readable.map(|(group, _)| *group).collect()
    }

    /// Tells all local groups that a broker's process is dead. The groups that it led hold elections immediately. Never
    /// call this for a process that is merely unreachable.
    pub(crate) fn process_died(&self, broker: BrokerId, incarnation: u64) {
        let groups = self.groups.read();
        groups.values().for_each(|here| drop(model::spawn(here.member.leader_died(broker, incarnation))));
    }

    /// Returns the groups that this broker leads, with their terms. The leader lease may have expired already.
    pub(crate) fn led(&self) -> Vec<(RaftGroupId, u64, Arc<dyn Member>)> {
        let groups = self.groups.read();
        let led = groups.iter().filter_map(|(group, here)| {
            let status = *here.status.borrow();
            let leads = status.ready && status.leader == Some(self.me);
            leads.then(|| (*group, status.term, here.member.clone()))
        });
        led.collect()
    }

    /// `replica.lag.time.max.ms`
    pub(crate) fn lag(&self) -> Duration {
        Duration::from_millis(self.lag_ms.load(Ordering::Relaxed))
    }

    /// Transfers leadership of all groups that this broker leads. Resolves when other members lead. Only connected
    /// members are chosen: a broker that has just stopped may look up to date by its last responses.
    pub async fn transfer_leadership(&self) {
        let states = self.peers().map(|peers| peers.states().borrow().clone()).unwrap_or_default();
        let candidates = |member: &dyn Member| connected(member.members().all_voters(), &states);
        let led = self.led().into_iter().map(|(_, _, member)| (candidates(&*member), member));
        let led = led.filter(|(candidates, _)| !candidates.is_empty());
        join_all(led.map(|(candidates, member)| async move { member.transfer_leadership(candidates).await })).await;
    }

    /// `catch.up.max.bytes.per.second`
    pub(crate) fn set_copy_rate(&self, bytes_per_second: u64) {
        self.copy_in.set(bytes_per_second);
        self.copy_out.set(bytes_per_second);
    }

    pub(crate) fn set_has_readable_followers(&self, has_some: bool) {
        self.has_readable_followers.store(has_some, Ordering::Relaxed);
    }

    pub(crate) fn set_lag_ms(&self, lag_ms: i64) {
        self.lag_ms.store(u64::try_from(lag_ms).unwrap_or(0), Ordering::Relaxed);
    }

    pub(crate) fn member(&self, group: RaftGroupId) -> Option<Arc<dyn Member>> {
        self.groups.read().get(&group).map(|here| here.member.clone())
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
        self.controller.get().map_or_else(|| self.connected_brokers(), |it| broker_addresses::of(&it.image()))
    }

    fn raft(&self, body: Bytes) -> Result<(Arc<dyn Member>, MemberId, Request), String> {
        let (group, to, request) = decode_request(body).ok_or("a message that this version does not know")?;
        let member = self.member(group).ok_or_else(|| format!("group {group} has no member on broker {}", self.me))?;
        Ok((member, to, request))
    }
}

/// Returns the voters with which this broker is connected.
fn connected(mut voters: BTreeSet<MemberId>, states: &BTreeMap<BrokerId, PeerState>) -> BTreeSet<MemberId> {
    voters.retain(|voter| {
        let identity = states.get(&voter.broker()).and_then(PeerState::identity);
        identity.is_some_and(|identity| identity.directory == voter.directory)
    });
    voters
}

/// Returns the ids of the in-sync replicas of a group that `me` leads, including `me`. A replica is in sync if it keeps
/// up and the group could continue with it. This excludes a member that does not vote yet. It also excludes a broker
/// whose disk was recently wiped, because the replica that kept up was in its previous data directory.
fn in_sync(
    me: BrokerId,
    keeping_up: &BTreeSet<MemberId>,
    members: &Members,
    is_registered: impl Fn(&MemberId) -> bool,
) -> Vec<BrokerId> {
    let counts = |voter: &&MemberId| is_registered(voter) && members.voters.iter().all(|set| set.contains(voter));
    let mut in_sync: Vec<BrokerId> = keeping_up.iter().filter(counts).map(|voter| voter.broker()).collect();
    in_sync.push(me);
    in_sync.sort_unstable();
    in_sync
}

/// Tells all other brokers at once when this broker becomes the leader of a group, so that they can send clients here.
/// Runs until the group ends.
async fn announce(links: Weak<Links>, mut status: watch::Receiver<Status>) {
    let mut announced_term = None;
    loop {
        let Some(links) = links.upgrade() else { return };
        let now = *status.borrow_and_update();
        // A leader that was cut off may become ready again in the same term.
        let led_term = (now.ready && now.leader == Some(links.me)).then_some(now.term);
        if std::mem::replace(&mut announced_term, led_term) != led_term && led_term.is_some() {
            links.leads_anew.notify_one();
            links.gossip();
            links.peers().into_iter().for_each(Peers::spread_gossip);
        }
        drop(links);
        if status.changed().await.is_err() {
            return;
        }
    }
}

/// The service that the connections call. It holds a weak reference, since the links own the connections and could
/// otherwise never be dropped.
pub(crate) struct PeerService(pub(crate) Weak<Links>);

impl peer::Service for PeerService {
    fn serve(&self, from: &Identity, kind: u8, body: Bytes) -> BoxFuture<Result<Message, String>> {
        match self.0.upgrade() {
            Some(links) => links.serve(MemberId::new(from.broker, from.directory), kind, body),
            None => Box::pin(async { Err("this broker has stopped".to_owned()) }),
        }
    }

    fn gossip(&self) -> Bytes {
        self.0.upgrade().map_or_else(Bytes::new, |links| links.gossip())
    }

    fn on_gossip(&self, from: &Identity, gossip: Bytes) {
        if let Some(links) = self.0.upgrade().filter(|_| !gossip.is_empty()) {
            links.leaders.note_report(from.broker, &gossip);
        }
    }
}

impl Links {
    /// Sends a request to a broker, which may be this one.
    pub async fn ask(self: &Arc<Self>, to: BrokerId, kind: u8, body: Bytes) -> Result<Bytes, String> {
        if to == self.me {
            return self.clone().serve(self.voter, kind, body).await.map(Bytes::from);
        }
        let peers = self.peers().ok_or("this broker is not in a cluster")?;
        peers.call(to, kind, Urgency::Bulk, Message::from(body)).await.map_err(|err| err.to_string())
    }

    fn serve(self: Arc<Self>, from: MemberId, kind: u8, body: Bytes) -> BoxFuture<Result<Message, String>> {
        let links = self;
        match kind {
            kinds::RAFT => {
                let received = links.raft(body).map(|(member, to, request)| member.receive(to, request));
                Box::pin(async move {
                    let reply = received?.await.map_err(|err| err.to_string())?;
                    Ok(Message::from(encode_reply(&reply)))
                })
            }
            kinds::COMMAND => Box::pin(async move {
                let controller = links.controller.get().ok_or(NOT_STARTED)?;
                Ok(Message::from(controller.receive(body).await))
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

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn voters(ids: &[(i32, u128)]) -> BTreeSet<MemberId> {
        ids.iter().map(|(id, directory)| MemberId::new(BrokerId(*id), Uuid::from_u128(*directory))).collect()
    }

    #[test]
    fn leadership_goes_to_none_that_there_is_no_connection_with() {
        let place = HostPort { host: "localhost".to_owned(), port: 9093 };
        let up = |id: i32, directory: u128| {
            let random = &model::SystemRandom;
            let directory = Uuid::from_u128(directory);
            let identity = Arc::new(Identity::new(BrokerId(id), directory, place.clone(), None, random));
            (BrokerId(id), PeerState::Up { identity })
        };
        let gone = PeerState::Down { reason: "stopped".to_owned(), gone: true, since: Instant::now() };
        let states = BTreeMap::from([up(2, 2), (BrokerId(3), gone), up(4, 9)]);
        let all = voters(&[(1, 1), (2, 2), (3, 3), (4, 4), (5, 5)]);
        assert_eq!(connected(all, &states), voters(&[(2, 2)]));
    }

    #[test]
    fn in_sync_is_who_keeps_up_and_votes_and_has_the_disk_that_kept_up() {
        let looked = |sets: &[&[(i32, u128)]], keeping_up: &[(i32, u128)]| -> Vec<i32> {
            let sets = sets.iter().map(|set| voters(set)).collect();
            let members = Members { voters: sets, learners: BTreeSet::new(), committed: true };
            let keeping_up = voters(keeping_up);
            let wiped = MemberId::new(BrokerId(3), Uuid::from_u128(3));
            in_sync(BrokerId(1), &keeping_up, &members, |voter| *voter != wiped).into_iter().map(|id| id.0).collect()
        };
        let (before, after) = ([(1, 1), (2, 2), (3, 3)], [(1, 1), (2, 2), (3, 9)]);
        assert_eq!(looked(&[&before], &[(2, 2), (3, 3)]), [1, 2], "another directory has registered");
        assert_eq!(looked(&[&before], &[(2, 2), (3, 9)]), [1, 2], "it learns");
        assert_eq!(looked(&[&before, &after], &[(2, 2), (3, 9)]), [1, 2], "it votes in one set of two");
        assert_eq!(looked(&[&after], &[(3, 9)]), [1, 3]);
    }
}
