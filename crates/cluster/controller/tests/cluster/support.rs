//! A cluster of controllers with simulated disks, a simulated network, and simulated timers, which advance only when no
//! task can run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use controller::{
    Bootstrap, Config, Controller, Environment, Forward, ForwardError, Forwarding, Layout, Registration, TopicSpec,
    initial_levels,
};
use disk::SimDisk;
use journal::{Journal, Options};
use model::{BrokerId, Inline, Mutex, RaftGroupId, Random, TopicName};
use raft::transport::{Call, Request, Transport, Unreachable};
use raft::{MemberId, Status};
use uuid::Uuid;

/// The time that a message takes.
const LATENCY: Duration = Duration::from_millis(1);

/// The timeout of commands in these tests.
const SUBMIT_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn directory(broker: i32) -> Uuid {
    Uuid::from_bytes([broker as u8; 16])
}

pub(crate) fn voter(broker: i32) -> MemberId {
    MemberId::new(BrokerId(broker), directory(broker))
}

pub(crate) fn registration(broker: i32) -> Registration {
    Registration::new(BrokerId(broker), directory(broker))
}

pub(crate) fn spec(name: &str) -> TopicSpec {
    let layout = Layout::Spread { partitions: 1, replication_factor: 1 };
    TopicSpec { name: TopicName::parse(name).unwrap(), layout, configs: [].into() }
}

/// The network: the running brokers, the brokers that are cut off, and the responses that are lost.
#[derive(Default)]
pub(crate) struct Switchboard {
    up: Mutex<BTreeMap<BrokerId, Controller>>,
    cut_off: Mutex<BTreeSet<BrokerId>>,
    /// The number of further answers to forwarded commands that are lost.
    pub(crate) answers_to_lose: AtomicU64,
    /// The number of forwarded commands that have arrived.
    pub(crate) forwarded: AtomicU64,
}

impl Switchboard {
    pub(crate) fn cut(&self, broker: i32) {
        self.cut_off.lock().insert(BrokerId(broker));
    }

    pub(crate) fn repair(&self) {
        self.cut_off.lock().clear();
    }

    fn reach(&self, from: BrokerId, to: BrokerId) -> Option<Controller> {
        let cut_off = self.cut_off.lock();
        let is_cut = cut_off.contains(&from) || cut_off.contains(&to);
        self.up.lock().get(&to).filter(|_| !is_cut).cloned()
    }

    fn loses_an_answer(&self) -> bool {
        let less = |left: u64| left.checked_sub(1);
        self.answers_to_lose.try_update(Ordering::Relaxed, Ordering::Relaxed, less).is_ok()
    }
}

/// One broker's connections to the others.
#[derive(Clone)]
struct MemberTransport(Arc<Switchboard>, BrokerId);

impl std::fmt::Debug for MemberTransport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("MemberTransport")
    }
}

impl Transport for MemberTransport {
    fn call(&self, _: RaftGroupId, to: MemberId, request: Request) -> Call {
        let MemberTransport(board, from) = self.clone();
        Box::pin(async move {
            let unreachable = |reason: &str| Unreachable { to, reason: reason.to_owned() };
            tokio::time::sleep(LATENCY).await;
            let there = board.reach(from, to.broker()).ok_or_else(|| unreachable("cut off"))?;
            there.group().receive(to, request).await.map_err(|error| unreachable(&error.to_string()))
        })
    }
}

impl Forward for MemberTransport {
    fn forward(&self, to: BrokerId, entry: Bytes) -> Forwarding {
        let MemberTransport(board, from) = self.clone();
        Box::pin(async move {
            tokio::time::sleep(LATENCY).await;
            let there = board.reach(from, to).ok_or_else(|| ForwardError::NotSent("cut off".to_owned()))?;
            board.forwarded.fetch_add(1, Ordering::Relaxed);
            let answer = there.receive(entry, 0).await;
            tokio::time::sleep(LATENCY).await;
            if board.reach(to, from).is_none() || board.loses_an_answer() {
                Err(ForwardError::Unanswered("cut off".to_owned()))
            } else {
                Ok(answer)
            }
        })
    }

    /// Returns the leader, as heartbeats would report it.
    fn leader(&self, min_term: u64) -> Option<BrokerId> {
        let up = self.0.up.lock();
        up.values().filter(|it| it.status().borrow().term >= min_term).find_map(|controller| controller.leader())
    }
}

/// A counter in place of random bytes, which gives different bytes on each broker.
struct Counting(u64, AtomicU64);

impl Random for Counting {
    fn bytes(&self) -> [u8; 16] {
        let next = self.1.fetch_add(1, Ordering::Relaxed) + 1;
        (u128::from(self.0) << 64 | u128::from(next)).to_be_bytes()
    }
}

struct Node {
    controller: Controller,
    journal: Journal,
    disk: SimDisk,
}

pub(crate) struct Cluster {
    pub(crate) board: Arc<Switchboard>,
    nodes: BTreeMap<i32, Node>,
    starts: u64,
}

impl Cluster {
    /// Starts three brokers and registers them.
    pub(crate) async fn start() -> Cluster {
        let mut cluster = Cluster { board: Arc::default(), nodes: BTreeMap::new(), starts: 0 };
        for broker in 1..=3 {
            cluster.start_broker(broker, &SimDisk::new(broker as u64)).await;
        }
        let broker = registration(1);
        let (cluster_id, features, founders) = ("kraken".into(), initial_levels(), [2, 3].map(registration).into());
        let first = Bootstrap { cluster_id, broker, shards: 2, features, founders };
        cluster.at(1).bootstrap(first).await.unwrap();
        for broker in [2, 3] {
            cluster.at(broker).register(registration(broker)).await.unwrap();
        }
        cluster
    }

    /// Starts a broker with the data on its disk.
    pub(crate) async fn start_broker(&mut self, broker: i32, disk: &SimDisk) {
        // Broker 1 founds the group for all three.
        let founders = if broker == 1 { [1, 2, 3].map(voter).into() } else { BTreeSet::new() };
        self.start_with(voter(broker), founders, disk).await;
    }

    /// Starts a broker with an empty disk and the id of an earlier one.
    pub(crate) async fn start_wiped(&mut self, broker: i32, directory: Uuid) {
        self.start_with(MemberId::new(BrokerId(broker), directory), BTreeSet::new(), &SimDisk::new(99)).await;
    }

    async fn start_with(&mut self, me: MemberId, founders: BTreeSet<MemberId>, disk: &SimDisk) {
        self.starts += 1;
        let (id, executor, shared) = (me.broker(), Arc::new(Inline), Arc::new(disk.clone()));
        let (path, identity) = (Path::new("journal"), *me.directory.as_bytes());
        let options = Options::default();
        let (journal, _) = Journal::open(shared.clone(), path, identity, options, executor.clone()).unwrap();
        let random = Arc::new(Counting(self.starts, AtomicU64::new(0)));
        let environment = Environment { disk: shared, journal: journal.clone(), executor, random };
        let transport = Arc::new(MemberTransport(self.board.clone(), id));
        let mut config = Config::single(id, me.directory, 2);
        config.raft.bootstrap = founders;
        config.raft.transport = transport.clone();
        config.forward = transport;
        config.submit_timeout = SUBMIT_TIMEOUT;
        let controller = Controller::start(config, Path::new("groups/0"), environment).await.unwrap();
        self.board.up.lock().insert(id, controller.clone());
        self.nodes.insert(id.0, Node { controller, journal, disk: disk.clone() });
    }

    /// Cuts a broker's power. Returns its disk with the synced data.
    pub(crate) async fn cut_power(&mut self, broker: i32, seed: u64) -> SimDisk {
        self.board.up.lock().remove(&BrokerId(broker));
        let node = self.nodes.remove(&broker).unwrap();
        let disk = node.disk.restart(seed);
        node.stop().await;
        disk
    }

    pub(crate) fn at(&self, broker: i32) -> Controller {
        self.nodes[&broker].controller.clone()
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Controller> {
        self.nodes.values().map(|node| &node.controller)
    }

    /// Waits for a ready leader among the brokers that are running and not cut off.
    pub(crate) async fn leader(&self) -> i32 {
        loop {
            let cut_off = self.board.cut_off.lock().clone();
            let up = self.nodes.iter().filter(|(broker, _)| !cut_off.contains(&BrokerId(**broker)));
            let leads = |(broker, node): &(&i32, &Node)| {
                let Status { leader, ready, .. } = *node.controller.status().borrow();
                ready && leader == Some(BrokerId(**broker))
            };
            if let Some((broker, _)) = up.clone().find(leads) {
                return *broker;
            }
            tokio::time::sleep(LATENCY).await;
        }
    }

    /// Returns a running broker that does not lead.
    pub(crate) async fn follower(&self) -> i32 {
        let leader = self.leader().await;
        *self.nodes.keys().find(|broker| **broker != leader).unwrap()
    }

    /// Waits until all running brokers have the newest image.
    pub(crate) async fn image_is_everywhere(&self) {
        let newest = self.all().map(|it| it.image().version()).max().unwrap_or(0);
        for controller in self.all() {
            controller.watch().wait_for(|image| image.version() >= newest).await.unwrap();
        }
    }

    /// Stops each broker. Dropping them is not enough, because they hold each other's handles.
    pub(crate) async fn stop(self) {
        self.board.up.lock().clear();
        for node in self.nodes.into_values() {
            node.stop().await;
        }
    }
}

impl Node {
    async fn stop(self) {
        self.controller.shutdown().await;
        self.journal.shutdown().await;
    }
}
