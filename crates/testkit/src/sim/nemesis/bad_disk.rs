//! A disk that stays bad while its broker runs, alone or together with the loss of a second broker.
//!
//! The checks run while the faults last. Each partition with a majority of writable replicas must accept records, the
//! broker must not lead, and the [status] must tell the truth. Afterwards the broker must get its leaderships back.

use std::sync::Arc;
use std::time::Duration;

use admin::ClusterState;
use model::BrokerId;
use tokio::time::{sleep, timeout};

use super::flip::Flip;
use super::worker::Worker;
use crate::sim::client::{Admin, NewTopic};
use crate::sim::fault::{BadDisk, Cut, Down};
use crate::sim::heal::{self, FAILOVER_TIMEOUT, RECOVERY_TIMEOUT};
use crate::sim::node::Node;
use crate::sim::promises::Rule;
use crate::sim::status::{self, Faulty};
use crate::sim::topics::SimPartition;

/// The syncs, one after the other, that an election and the first write after it may take.
const SYNCS_PER_FAILOVER: u32 = 8;

/// The time within which a broker that can't write must have handed over.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);

/// The sync time from which the simulated disk is certain to be reported. Its writes take at most one sync time.
const SURELY_SLOW: Duration = Duration::from_millis(800);

/// The loss of the second broker.
#[derive(Debug, Clone, Copy)]
enum Loss {
    Down(Down),
    Pause,
    Partition,
}

impl Worker {
    /// Makes one disk bad, perhaps takes a second broker away, and repairs both after the checks.
    pub(super) async fn keep_a_disk_bad(&mut self) {
        let context = self.context.clone();
        self.expect_healthy().await;
        let nodes = context.fleet.nodes();
        let at = self.rng.index(nodes.len());
        let (node, other) = (&nodes[at], &nodes[(at + 1 + self.rng.index(nodes.len() - 1)) % nodes.len()]);
        let sync_time = Duration::from_millis(*self.rng.pick(&[100, 300, 800, 2_000, 5_000]));
        let fault = *self.rng.pick(&[
            BadDisk::Slow(sync_time),
            BadDisk::Slow(sync_time),
            BadDisk::AllSlow(sync_time),
            BadDisk::Stalled,
            BadDisk::Full,
            BadDisk::ReadOnly,
            BadDisk::Corrupt,
        ]);
        let losses = [Loss::Down(Down::Kill), Loss::Down(Down::Stop), Loss::Pause, Loss::Partition];
        let loss = (!self.rng.one_in(3)).then(|| *self.rng.pick(&losses));
        tracing::info!(?fault, broker = node.id(), ?loss, other = other.id(), "a disk stays bad");
        context.world.count("disks that stay bad");
        let Some(before) = status::fetch(&context).await else { return };

        let flip = if fault == BadDisk::Corrupt { Flip::at_random(&node.disk(), ".log", &mut self.rng) } else { None };
        let mut faulty = self.make_bad(node, fault);
        // The second broker may be lost before anybody has noticed the disk.
        if loss.is_none() || self.rng.one_in(2) {
            self.expect_served(&before, fault, node, None).await;
            self.expect_handed_over(fault, node).await;
            status::expect_truth(&context, &faulty, RECOVERY_TIMEOUT).await;
        }
        if let Some(loss) = loss {
            sleep(self.rng.millis(0..2_000)).await;
            let routes = self.routes(other, Cut::Full);
            match loss {
                Loss::Down(how) => other.down(how).await,
                Loss::Pause => other.pause(),
                Loss::Partition => context.fleet.links().cut(routes.clone()),
            }
            self.expect_served(&before, fault, node, Some(other.id())).await;
            // A client may still reach a broker that is frozen or cut off, and then learns only of that one's view.
            if fault.can_write() && matches!(loss, Loss::Down(_)) {
                faulty.entry(node.id()).and_modify(|words| *words = &[]); // it may have had nothing to write
                faulty.insert(other.id(), &["offline"]);
                status::expect_truth(&context, &faulty, RECOVERY_TIMEOUT).await;
            }
            match loss {
                Loss::Down(_) => self.up(other, false).await,
                Loss::Pause => other.resume(),
                Loss::Partition => context.fleet.links().repair(routes),
            }
        }

        nodes.iter().for_each(|node| node.set_sync_time(Duration::ZERO));
        node.disk().set_capacity(None);
        if fault == BadDisk::ReadOnly {
            node.down(Down::Kill).await;
            self.up(node, false).await;
        }
        if let Some(flip) = flip {
            heal::read_all_records(&context, "auditor-0", false).await;
            flip.restore(&node.disk()); // in a follower's active segment, nobody may have read it yet
        }
        self.expect_healthy().await;
        if led_by(&before, node) > 0 && !self.leads_within(node, true, RECOVERY_TIMEOUT).await {
            context.world.report(Rule::NotHealed, format!("broker {} does not lead again after {fault:?}", node.id()));
        }
    }

    /// Checks the status of a cluster without faults. Until the brokers are connected again, one may rightly miss its majority.
    async fn expect_healthy(&self) {
        heal::expect_all_up(&self.context).await;
        sleep(FAILOVER_TIMEOUT).await;
        status::expect_truth(&self.context, &Faulty::new(), RECOVERY_TIMEOUT).await;
    }

    /// Causes the fault, except for the flipped bit, and returns what the status must say about it.
    fn make_bad(&mut self, node: &Node, fault: BadDisk) -> Faulty {
        let words: &[&str] = match fault {
            BadDisk::Slow(time) => {
                node.set_sync_time(time);
                if has_slow_writes(node, time) { &["is slow"] } else { &[] }
            }
            BadDisk::AllSlow(time) => {
                let nodes = self.context.fleet.nodes();
                nodes.iter().for_each(|node| node.set_sync_time(time));
                // Some brokers may have nothing to write.
                return nodes.iter().map(|node| (node.id(), &[][..])).collect();
            }
            BadDisk::Stalled => {
                node.stall_disk();
                &["has not responded"]
            }
            BadDisk::Full => {
                node.leave_free(self.rng.within(0..4 << 20));
                &["is full"]
            }
            BadDisk::ReadOnly => {
                node.disk().make_read_only();
                &["has failed", "can't be written"]
            }
            BadDisk::Corrupt => &[], // repaired from another replica
        };
        Faulty::from([(node.id(), words)])
    }

    /// Checks that the partitions accept records, if a majority of their replicas can write.
    async fn expect_served(&self, state: &ClusterState, fault: BadDisk, node: &Node, lost: Option<i32>) {
        let is_writable = |id: &&BrokerId| Some(id.0) != lost && (id.0 != node.id() || fault.can_write());
        // Balancing may have moved replicas since `state` was fetched.
        let mut healthy = self.context.fleet.nodes().iter().filter(|it| it.id() != node.id() && Some(it.id()) != lost);
        let image = healthy.find_map(|it| it.broker()).expect("a third broker runs").image();
        let is_majority = |replicas: &[BrokerId]| replicas.iter().filter(is_writable).count() > replicas.len() / 2;
        let has_majority = |place: &SimPartition| {
            let moved = image.topic(&place.topic.name).and_then(|topic| topic.partition(place.index));
            let topic = state.topics.iter().find(|topic| topic.name == place.topic.name);
            let replicas = topic.map_or(&[][..], |topic| &topic.partitions[place.index as usize].replicas);
            is_majority(replicas) && moved.is_none_or(|it| is_majority(image.replicas(it)))
        };
        let time_limit = FAILOVER_TIMEOUT + fault.sync_time() * SYNCS_PER_FAILOVER;
        if !heal::are_written_within(&self.context, has_majority, lost, time_limit).await {
            let what =
                format!("with {fault:?} on broker {}, and without {lost:?}, no write for {time_limit:?}", node.id());
            self.context.world.report(Rule::Unavailable, what);
        }
    }

    async fn expect_handed_over(&self, fault: BadDisk, node: &Arc<Node>) {
        // A broker notices a bad disk only when it writes, and each broker writes the controller's entries.
        let name = format!("written-{}", self.context.world.next_number());
        let topic = NewTopic { name, partitions: 3, replicas: 3, configs: Vec::new(), nth: 0 };
        self.context.topics.add(Admin::new(&self.context, "admin").create(&topic).await);
        let time_limit = match fault {
            BadDisk::Stalled | BadDisk::Full | BadDisk::ReadOnly => HAND_OVER_TIMEOUT,
            BadDisk::Slow(time) if has_slow_writes(node, time) => FAILOVER_TIMEOUT + time * SYNCS_PER_FAILOVER,
            _ => return,
        };
        if !self.leads_within(node, false, time_limit).await {
            let what = format!("with {fault:?}, broker {} still leads after {time_limit:?}", node.id());
            self.context.world.report(Rule::Unavailable, what);
        }
    }

    /// Returns true if a broker soon leads a replicated shard, or with `leads` false, soon leads none.
    async fn leads_within(&self, node: &Node, leads: bool, time_limit: Duration) -> bool {
        let is_so = async {
            while status::fetch(&self.context).await.is_none_or(|state| (led_by(&state, node) > 0) != leads) {
                sleep(time_limit.min(FAILOVER_TIMEOUT) / 40).await;
            }
        };
        timeout(time_limit, is_so).await.is_ok()
    }
}

/// Returns true if a broker with this sync time must report its disk, and hand over.
fn has_slow_writes(node: &Node, sync_time: Duration) -> bool {
    node.syncs_each_write() && sync_time >= SURELY_SLOW
}

/// Returns the number of replicated shards that a broker leads.
fn led_by(state: &ClusterState, node: &Node) -> usize {
    state.shards.iter().filter(|shard| shard.leader == Some(BrokerId(node.id())) && shard.voters.len() > 1).count()
}
