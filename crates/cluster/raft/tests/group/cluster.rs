//! A cluster for tests: several members in one process, over a transport that passes messages in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use disk::{Disk, Open, SimDisk};
use model::{Clock, Mutex, RaftGroupId, TimerDelay};
use raft::transport::{
    Call, Request, Transport, Unreachable, decode_reply, decode_request, encode_reply, encode_request,
};
use raft::{
    Admitting, CatchUp, ChangeError, Config, Fetching, Group, Kept, MAX_PROPOSED_BYTES, MAX_RETAINED_BYTES, MemberId,
    RaftError, Status,
};

use crate::support::{Broker, GROUP, History, Recorder, staged, voter};

/// The time from sending a message to its arrival.
pub(crate) const LATENCY: Duration = Duration::from_millis(1);
/// The time after which a call over a cut connection fails. It is longer than any caller waits.
const NO_ANSWER: Duration = Duration::from_secs(5);

/// A wall clock that moves only by hand.
#[derive(Default)]
pub(crate) struct ManualClock(pub(crate) AtomicI64);

impl Clock for ManualClock {
    fn now_ms(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The network of the cluster: it knows each running member and each cut connection.
#[derive(Default)]
pub(crate) struct Switchboard {
    members: Mutex<BTreeMap<i32, Group<Recorder>>>,
    histories: Mutex<BTreeMap<i32, Arc<Mutex<History>>>>,
    /// The cut connections, each for one direction only.
    cut: Mutex<BTreeSet<(i32, i32)>>,
    /// The sender, the receiver and the kind of each request.
    calls: Mutex<Vec<(i32, i32, &'static str)>>,
    load: Mutex<Load>,
    /// The delay of messages beyond [`LATENCY`].
    delay: Mutex<Duration>,
    /// The extra delay of each member's answers.
    late: Mutex<BTreeMap<i32, Duration>>,
    /// The brokers that have space only for entries that are not committed yet.
    pub(crate) full: Mutex<BTreeSet<i32>>,
}

/// The maximum number of appends and bytes that were in flight at once.
#[derive(Default, Clone, Copy)]
pub(crate) struct Load {
    /// The appends with entries that are in flight now, and their bytes, over all members.
    now: (usize, usize),
    pub(crate) max_appends: usize,
    pub(crate) max_bytes: usize,
    /// The payload bytes of the largest append with more than one entry.
    pub(crate) largest: usize,
    /// The payload bytes of all appends.
    pub(crate) total_bytes: usize,
}

/// Counts an append as in flight from sending until it is answered or given up.
struct InFlight(Arc<Switchboard>, usize);

impl InFlight {
    fn new(board: &Arc<Switchboard>, request: &Request) -> Option<InFlight> {
        let Request::Append(append) = request else { return None };
        let bytes: usize = append.entries.iter().map(|entry| entry.payload.len()).sum();
        if bytes == 0 {
            return None;
        }
        let mut load = board.load.lock();
        load.now = (load.now.0 + 1, load.now.1 + bytes);
        load.total_bytes += bytes;
        load.max_appends = load.max_appends.max(load.now.0);
        load.max_bytes = load.max_bytes.max(load.now.1);
        if append.entries.len() > 1 {
            load.largest = load.largest.max(bytes);
        }
        Some(InFlight(board.clone(), bytes))
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        let mut load = self.0.load.lock();
        load.now = (load.now.0 - 1, load.now.1 - self.1);
    }
}

/// One member's transport to the others, and the disk for the state that it fetches from them.
struct MemberTransport(Arc<Switchboard>, MemberId, SimDisk);

impl std::fmt::Debug for MemberTransport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("MemberTransport")
    }
}

/// Copies the offered state of another member, in two steps.
impl CatchUp for MemberTransport {
    fn admit(&self, _: RaftGroupId, _: usize, are_committed: bool) -> Admitting<'_> {
        let has_space = !are_committed || !self.0.full.lock().contains(&self.1.broker);
        Box::pin(async move { has_space.then(|| Box::new(()) as _) })
    }

    fn fetch(&self, _: RaftGroupId, from: MemberId, _: u64, offer: Bytes) -> Fetching {
        let MemberTransport(board, me, disk) = self;
        let (board, me, disk) = (board.clone(), me.broker, disk.clone());
        Box::pin(async move {
            let number = u64::from_be_bytes(offer[..].try_into().unwrap()) as usize;
            let file = disk.open(&staged(&offer), Open::Create)?;
            let history = board.histories.lock().get(&from.broker).cloned();
            let state = history.and_then(|history| history.lock().offers.get(number).cloned());
            let state = state.ok_or(io::ErrorKind::NotFound)?;
            file.set_len(0)?;
            let (first, second) = state.split_at(state.len() / 2);
            for (part, offset) in [(first, 0), (second, first.len() as u64)] {
                tokio::time::sleep(LATENCY * 10).await;
                if board.is_cut(from.broker, me) || !board.members.lock().contains_key(&from.broker) {
                    return Err(io::ErrorKind::ConnectionReset.into());
                }
                file.write_all_at(&[IoSlice::new(part)], offset)?;
            }
            file.sync_data()?;
            disk.sync_dir(Path::new(""))?;
            Ok(Box::new(()) as Kept)
        })
    }
}

impl Transport for MemberTransport {
    /// Encodes and decodes each message. A message on a cut connection is lost, and the caller gets no response.
    fn call(&self, group: RaftGroupId, to: MemberId, request: Request) -> Call {
        let MemberTransport(board, from, _) = self;
        let (board, from) = (board.clone(), from.broker);
        board.calls.lock().push((from, to.broker, kind(&request)));
        if let Request::Append(append) = &request {
            assert!(append.committed.is_none_or(|id| id.term <= append.term_vote.term), "a later leader's commit");
        }
        let in_flight = InFlight::new(&board, &request);
        let (head, parts) = encode_request(group, to, &request);
        let mut frame = BytesMut::from(head);
        parts.iter().for_each(|part| frame.extend_from_slice(part));
        Box::pin(async move {
            let unreachable = |reason: &str| Unreachable { to, reason: reason.to_owned() };
            let _in_flight = in_flight;
            let delay = *board.delay.lock();
            tokio::time::sleep(LATENCY + delay).await;
            if board.is_cut(from, to.broker) {
                tokio::time::sleep(NO_ANSWER).await;
                return Err(unreachable("cut off"));
            }
            let member = board.members.lock().get(&to.broker).cloned();
            let member = member.ok_or_else(|| unreachable("connection refused"))?;
            let (group, to, request) = decode_request(frame.freeze()).expect("what was sent is understood");
            assert_eq!(group, member.id());
            let reply = member.receive(to, request).await.map_err(|error| unreachable(&error.to_string()))?;
            if board.is_cut(to.broker, from) {
                tokio::time::sleep(NO_ANSWER).await;
                return Err(unreachable("cut off"));
            }
            // The message has left, whatever is cut from now on.
            let late = board.late.lock().get(&to.broker).copied();
            tokio::time::sleep(late.unwrap_or_default()).await;
            Ok(decode_reply(encode_reply(&reply)).expect("what was answered is understood"))
        })
    }
}

fn kind(request: &Request) -> &'static str {
    match request {
        Request::PreVote(_) => "pre-vote",
        Request::Vote(_) => "vote",
        Request::Append(append) if append.entries.is_empty() => "heartbeat",
        Request::Append(_) => "append",
        Request::TransferLeadership(_) => "transfer leadership",
        Request::Install(_) => "install",
    }
}

impl Switchboard {
    fn is_cut(&self, from: i32, to: i32) -> bool {
        self.cut.lock().contains(&(from, to))
    }

    /// Cuts the connection from one broker to another, in this direction only.
    pub(crate) fn cut(&self, from: i32, to: i32) {
        self.cut.lock().insert((from, to));
    }

    /// Cuts the connection between two brokers in both directions.
    pub(crate) fn part(&self, one: i32, other: i32) {
        self.cut(one, other);
        self.cut(other, one);
    }

    pub(crate) fn cut_off(&self, broker: i32) {
        (1..=9).filter(|other| *other != broker).for_each(|other| self.part(broker, other));
    }

    pub(crate) fn heal(&self) {
        self.cut.lock().clear();
    }

    pub(crate) fn delay(&self, delay: Duration) {
        *self.delay.lock() = delay;
    }

    /// Delays a member's answers by this much.
    pub(crate) fn answer_late(&self, broker: i32, by: Duration) {
        self.late.lock().insert(broker, by);
    }

    /// Returns the load since the last call.
    pub(crate) fn load(&self) -> Load {
        let mut load = self.load.lock();
        let fresh = Load { now: load.now, ..Load::default() };
        std::mem::replace(&mut *load, fresh)
    }

    /// Returns the number of requests that were sent to a broker since the last call.
    pub(crate) fn sent_to(&self, broker: i32) -> usize {
        let calls = std::mem::take(&mut *self.calls.lock());
        calls.iter().filter(|(_, to, _)| *to == broker).count()
    }

    /// Returns the number of requests of this kind that were sent since the last call. Each call forgets the requests
    /// of all kinds, so an empty kind only begins a new count.
    pub(crate) fn sent(&self, kind: &str) -> usize {
        let calls = std::mem::take(&mut *self.calls.lock());
        calls.iter().filter(|(_, _, sent)| *sent == kind).count()
    }
}

/// The members of a group, each with its own disk, and the network between them.
pub(crate) struct Cluster {
    pub(crate) board: Arc<Switchboard>,
    pub(crate) brokers: BTreeMap<i32, Broker>,
    /// The number of starts of each broker's process.
    lives: BTreeMap<i32, u64>,
    seed: u64,
    /// The number of brokers that are the group's first voters.
    founders: i32,
    /// The setting for brokers that are started from now on.
    pub(crate) max_retained_bytes: u64,
    budget_bytes: usize,
    /// Shared by all brokers, as they run on one machine.
    pub(crate) lateness: Arc<TimerDelay>,
    pub(crate) clock: Arc<ManualClock>,
}

impl Cluster {
    pub(crate) async fn start() -> Cluster {
        Cluster::start_with(1).await
    }

    /// Starts three members. Their directories, and so their random numbers, come from the seed.
    pub(crate) async fn start_with(seed: u64) -> Cluster {
        Cluster::found(seed, 3).await
    }

    pub(crate) async fn found(seed: u64, founders: i32) -> Cluster {
        Cluster::retaining(seed, founders, MAX_RETAINED_BYTES).await
    }

    /// Starts a cluster whose journals keep this many bytes for members that are behind.
    pub(crate) async fn retaining(seed: u64, founders: i32, max_retained_bytes: u64) -> Cluster {
        Cluster::with_limits(seed, founders, max_retained_bytes, MAX_PROPOSED_BYTES).await
    }

    /// Like [`Self::retaining`], with a budget for unanswered proposals.
    pub(crate) async fn with_limits(seed: u64, founders: i32, max_retained_bytes: u64, budget_bytes: usize) -> Cluster {
        let (board, brokers, lives) = (Arc::default(), BTreeMap::new(), BTreeMap::new());
        let (lateness, clock) = (Arc::default(), Arc::default());
        let mut cluster =
            Cluster { board, brokers, lives, seed, founders, max_retained_bytes, budget_bytes, lateness, clock };
        for broker in 1..=founders {
            cluster.start_broker(broker, &SimDisk::new(broker as u64)).await;
        }
        cluster
    }

    /// Returns the identity of a broker in this cluster.
    pub(crate) fn voter(&self, broker: i32) -> MemberId {
        let mut voter = voter(broker);
        let (_, low) = voter.directory.as_u64_pair();
        voter.directory = uuid::Uuid::from_u64_pair(self.seed, low);
        voter
    }

    pub(crate) async fn start_broker(&mut self, broker: i32, disk: &SimDisk) {
        self.start_voter(self.voter(broker), disk).await;
    }

    pub(crate) async fn start_voter(&mut self, me: MemberId, disk: &SimDisk) {
        self.try_start_voter(me, disk).await.unwrap();
    }

    /// Fails if the disk crashes meanwhile.
    pub(crate) async fn try_start_voter(&mut self, me: MemberId, disk: &SimDisk) -> Result<(), RaftError> {
        let broker = me.broker;
        // One broker bootstraps the group, for all.
        let all = (1..=self.founders).map(|broker| self.voter(broker)).collect();
        let bootstrap = if broker == 1 { all } else { BTreeSet::new() };
        let transport = Arc::new(MemberTransport(self.board.clone(), me, disk.clone()));
        let life = self.lives.entry(broker).or_default();
        *life += 1;
        let config = Config {
            bootstrap,
            transport: transport.clone(),
            catch_up: transport,
            incarnation: *life,
            max_retained_bytes: self.max_retained_bytes,
            proposal_budget_bytes: self.budget_bytes,
            lateness: self.lateness.clone(),
            clock: self.clock.clone(),
            ..Config::single(GROUP, me)
        };
        let started = Broker::start_with(disk, config).await?;
        self.board.members.lock().insert(broker, started.group.clone());
        self.board.histories.lock().insert(broker, started.history.clone());
        self.brokers.insert(broker, started);
        Ok(())
    }

    /// Returns the identities of these brokers, with their first directories.
    pub(crate) fn voters(&self, brokers: &[i32]) -> BTreeSet<MemberId> {
        brokers.iter().map(|broker| self.voter(*broker)).collect()
    }

    /// Asks the current leader, again and again, until the members are these.
    pub(crate) async fn set_members(&self, voters: &BTreeSet<MemberId>, learners: &BTreeSet<MemberId>) {
        loop {
            let (leader, _) = self.leader().await;
            match self.group(leader).set_members(voters, learners).await {
                Ok(()) => return,
                Err(ChangeError::NotLeader { .. } | ChangeError::TimedOut { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        }
    }

    /// Returns the number of the broker's process ([`Config::incarnation`]).
    pub(crate) fn life(&self, broker: i32) -> u64 {
        self.lives[&broker]
    }

    pub(crate) fn group(&self, broker: i32) -> &Group<Recorder> {
        &self.brokers[&broker].group
    }

    /// Cuts the power of one broker.
    pub(crate) async fn cut_power(&mut self, broker: i32, seed: u64) -> SimDisk {
        self.board.members.lock().remove(&broker);
        let broker = self.brokers.remove(&broker).unwrap();
        let disk = broker.disk.restart(seed);
        broker.stop().await;
        disk
    }

    /// Returns the members that take themselves for the leader and are ready, with their status.
    pub(crate) fn leading(&self) -> Vec<(i32, Status)> {
        let leading = self.brokers.iter().map(|(broker, it)| (*broker, *it.group.status().borrow()));
        leading.filter(|(broker, status)| status.ready && status.leader.unwrap().0 == *broker).collect()
    }

    /// Waits for a leader that is ready and holds its lease.
    pub(crate) async fn leader(&self) -> (i32, Status) {
        loop {
            let leading = self.leading();
            let mut leading = leading.iter().filter(|(broker, _)| self.group(*broker).holds_lease());
            if let Some(leader) = leading.next() {
                return *leader;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    pub(crate) async fn leader_other_than(&self, old: i32) -> i32 {
        loop {
            match self.leading().into_iter().find(|(broker, _)| *broker != old) {
                Some((new, _)) => return new,
                None => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
    }

    pub(crate) async fn applied_everywhere(&self, count: usize) {
        while !self.brokers.values().all(|broker| broker.entries().len() >= count) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Each member must be told to stop, since members hold one another's handles.
    pub(crate) async fn stop(self) {
        self.board.members.lock().clear();
        for broker in self.brokers.into_values() {
            broker.stop().await;
        }
    }
}
