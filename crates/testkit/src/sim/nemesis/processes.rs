//! Faults of processes: they stop, die, freeze, and come back. Other brokers take over.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use disk::{Disk, Entry};
use tokio::time::{sleep, timeout};

use super::worker::Worker;
use crate::sim::client::Admin;
use crate::sim::fault::{Cut, Down};
use crate::sim::heal;
use crate::sim::node::{Node, START_TIMEOUT, Started};
use crate::sim::promises::Rule;

/// The timeout for a power cut that was planned for a later disk operation. After it, the power is cut at once.
const CRASH_TIMEOUT: Duration = Duration::from_secs(2);

/// The time to wait for the start of a broker in a cluster. The start may need other brokers that are down, and then
/// continues in the background.
pub(super) const CLUSTER_START_TIMEOUT: Duration = Duration::from_secs(3);

impl Worker {
    /// Takes a broker down, and starts it again. A power cut becomes a kill if the broker must not lose power now.
    pub(super) async fn take_down(&mut self, node: &Arc<Node>, how: Down) {
        let how = if how == Down::PowerCut && !self.reserve_power_cut(node).await { Down::Kill } else { how };
        self.context.world.count(match how {
            Down::PowerCut => "power cuts",
            Down::Kill => "kills",
            Down::Stop => "stops",
        });
        if how == Down::PowerCut {
            self.crash_at_some_operation(node).await;
        }
        self.restart(node, how).await;
    }

    pub(super) async fn cut_power_without_newest(&mut self, node: &Arc<Node>) {
        let others: Vec<Arc<Node>> =
            self.context.fleet.nodes().iter().filter(|it| it.id() != node.id()).cloned().collect();
        let [behind, newest] = &others[..] else { return };
        if !self.reserve_power_cut(node).await {
            return;
        }
        let routes = self.routes(behind, Cut::Full);
        self.context.fleet.links().cut(routes.clone());
        sleep(self.rng.millis(2_000..4_000)).await;
        newest.pause();
        node.down(Down::PowerCut).await;
        self.context.fleet.links().repair(routes);
        self.up(node, false).await;
        sleep(self.rng.millis(3_000..6_000)).await;
        newest.resume();
    }

    pub(super) async fn pause(&mut self, node: &Node) {
        self.context.world.count("pauses");
        node.pause();
        sleep(self.rng.millis(100..8_000)).await;
        node.resume();
    }

    /// Takes all brokers down, one right after another, and starts them again.
    pub(super) async fn take_all_down(&mut self, how: Down) {
        self.context.world.count("ends of a whole cluster");
        let nodes = self.context.fleet.nodes().to_vec();
        for node in &nodes {
            node.down(how).await;
        }
        for node in &nodes {
            sleep(self.rng.millis(0..500)).await;
            self.up(node, false).await;
        }
    }

    /// Makes a broker dead, frozen or unreachable. Other brokers must soon lead in its place. Does nothing if the
    /// cluster has not recovered from earlier faults.
    pub(super) async fn fail_over(&mut self, node: &Arc<Node>) {
        let is_well = heal::is_led(&self.context, None).await && heal::is_whole(&self.context).await;
        if !is_well || !self.can_be_spared(node).await {
            return;
        }
        self.context.world.count("failovers");
        let routes = self.routes(node, Cut::Full);
        let how = match *self.rng.pick(&["death", "power cut", "pause", "partition"]) {
            "power cut" if !self.reserve_power_cut(node).await => "death",
            how => how,
        };
        tracing::info!(how, broker = node.id(), "others have to take over");
        match how {
            "death" => node.down(Down::Kill).await,
            "power cut" => node.down(Down::PowerCut).await,
            "pause" => node.pause(),
            _ => self.context.fleet.links().cut(routes.clone()),
        }
        if !heal::is_led(&self.context, Some(node.id())).await {
            let what =
                format!("{:?} after the {how} of broker {} others do not lead", heal::FAILOVER_TIMEOUT, node.id());
            self.context.world.report(Rule::Unavailable, what);
        }
        match how {
            "pause" => node.resume(),
            "partition" => self.context.fleet.links().repair(routes),
            _ => self.up(node, false).await,
        }
    }

    /// Returns true if a broker may lose power now, and then records that it does. With `durability=relaxed` only one
    /// broker at a time may: the others then still have all acknowledged records.
    async fn reserve_power_cut(&self, node: &Node) -> bool {
        if self.fsync {
            return true;
        }
        let last = self.state.lock().last_power_cut;
        if !self.can_be_spared(node).await {
            return false;
        }
        let mut state = self.state.lock();
        // The other task may have cut the power of another broker during the check.
        let is_unchanged = state.last_power_cut == last;
        if is_unchanged {
            state.last_power_cut = Some(node.id());
        }
        is_unchanged
    }

    /// Returns true if no other broker is still recovering from a power cut with `durability=relaxed`. Such a broker
    /// can seem well before it has replaced its replicas.
    async fn can_be_spared(&self, node: &Node) -> bool {
        let other = self.state.lock().last_power_cut.filter(|last| *last != node.id());
        match other {
            Some(other) => self.has_recovered(other).await,
            None => true,
        }
    }

    /// Returns true if a broker has replaced all replicas that it lost in a power cut, and no fault affects it now.
    async fn has_recovered(&self, id: i32) -> bool {
        let has_fault = self.state.lock().ids.contains(&id);
        let Some(node) = self.context.fleet.nodes().iter().find(|node| node.id() == id && node.is_up() && !has_fault)
        else {
            return false;
        };
        let (disk, groups) = (node.disk(), Path::new("data/groups"));
        // The broker marks replicas that it can't trust after the power cut (`crates/cluster/shard/src/leave.rs`).
        let is_marked = |group: &Entry| disk.exists(&groups.join(&group.name).join("distrusted")).unwrap_or(true);
        disk.list(groups).is_ok_and(|members| !members.iter().any(is_marked))
            && matches!(Admin::new(&self.context, "electrician").shards_are_whole().await, Ok(true))
    }

    /// Restarts a broker with an empty disk, once in a run. A broker that is still to join has nothing to lose, and is
    /// omitted.
    pub(super) async fn wipe(&mut self, node: &Arc<Node>) {
        if !node.was_started() || std::mem::replace(&mut self.state.lock().wiped, true) {
            return;
        }
        self.context.world.count("wiped disks");
        node.down(*self.rng.pick(&[Down::Stop, Down::Kill, Down::PowerCut])).await;
        node.wipe();
        sleep(self.rng.millis(0..2_000)).await;
        self.up(node, false).await;
    }

    /// Starts the broker that was not there from the beginning, unless it has joined already.
    pub(super) async fn join(&mut self, node: &Arc<Node>) {
        if !node.was_started() {
            self.context.world.count("brokers joined");
            self.up(node, false).await;
        }
    }

    /// Cuts the power at one of the next disk operations. Returns without that if the broker is too idle: the caller
    /// then cuts the power.
    async fn crash_at_some_operation(&mut self, node: &Node) {
        let disk = node.disk();
        disk.crash_at(self.rng.within(1..200));
        let crashed = async {
            while !disk.crashed() {
                sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(CRASH_TIMEOUT, crashed).await.ok();
    }

    pub(super) async fn restart_somehow(&mut self, node: &Arc<Node>) {
        let how = *self.rng.pick(&[Down::PowerCut, Down::Kill, Down::Stop]);
        self.restart(node, how).await;
    }

    async fn restart(&mut self, node: &Arc<Node>, how: Down) {
        node.down(how).await;
        sleep(self.rng.millis(0..2_000)).await;
        let power_fails_again = how == Down::PowerCut && self.rng.one_in(3);
        self.up(node, power_fails_again).await;
    }

    /// Starts the broker. The start must succeed, but with `power_fails_again` the power fails during up to three
    /// starts. In a cluster, the start may continue in the background.
    pub(super) async fn up(&mut self, node: &Arc<Node>, power_fails_again: bool) {
        let mut power_fails = if power_fails_again { self.rng.within(1..4) } else { 0 };
        let alone = self.context.fleet.is_alone();
        loop {
            if power_fails > 0 {
                node.disk().crash_at(self.rng.within(1..60));
            }
            let started = node.start(if alone { START_TIMEOUT } else { CLUSTER_START_TIMEOUT }).await;
            match started {
                _ if node.disk().crashed() => {}
                Started::Up => break,
                Started::NotYet if !alone => break,
                Started::NotYet => {
                    self.context.world.report(Rule::Unavailable, format!("a start took more than {START_TIMEOUT:?}"));
                    break;
                }
                Started::Failed(reason) => {
                    let what = format!("broker {} did not start on a sound disk: {reason}", node.id());
                    self.context.world.report(Rule::Unavailable, what);
                    break;
                }
            }
            self.context.world.count("power cuts during starts");
            power_fails = u64::saturating_sub(power_fails, 1);
            node.down(Down::PowerCut).await;
        }
        node.disk().heal(); // a planned power cut may not have come
    }
}
