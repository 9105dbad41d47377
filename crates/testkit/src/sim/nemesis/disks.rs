//! Faults of disks: they fill up, fail, cannot be read, or have wrong bits.

use std::sync::Arc;

use tokio::time::sleep;

use super::flip::Flip;
use super::processes::CLUSTER_START_TIMEOUT;
use super::worker::Worker;
use crate::sim::fault::Down;
use crate::sim::heal;
use crate::sim::node::{Node, Started};

impl Worker {
    /// Lets the disk fill up, and later gives it space again.
    pub(super) async fn fill_disk(&mut self, node: &Arc<Node>) {
        self.context.world.count("full disks");
        node.leave_free(self.rng.within(0..6 << 20));
        sleep(self.rng.millis(500..6_000)).await;
        if self.rng.one_in(4) {
            // A restart must not need free space.
            self.restart_somehow(node).await;
        }
        node.disk().set_capacity(None);
        // In a cluster, another task may cause a fault now that stops writes.
        if self.context.fleet.is_alone() && node.is_up() {
            heal::expect_writable(&self.context, "a full disk").await;
        }
    }

    /// Lets a sync fail, and then restarts the broker.
    pub(super) async fn fail_a_sync(&mut self, node: &Arc<Node>, path: &str) {
        self.context.world.count("failed syncs");
        node.disk().fail_syncs(path, 1);
        sleep(self.rng.millis(100..3_000)).await;
        self.restart_somehow(node).await;
    }

    /// Lets one of the next disk operations fail, and then restarts the broker.
    pub(super) async fn fail_an_operation(&mut self, node: &Arc<Node>) {
        self.context.world.count("failed operations");
        node.disk().fail_at(self.rng.within(1..100));
        sleep(self.rng.millis(100..3_000)).await;
        self.restart_somehow(node).await;
    }

    /// Makes files unreadable for a while. The broker must continue without a restart.
    pub(super) async fn fail_reads(&mut self, node: &Node, path: &str) {
        self.context.world.count("unreadable files");
        let disk = node.disk();
        disk.fail_reads(path, 0..u64::MAX);
        sleep(self.rng.millis(100..3_000)).await;
        disk.heal();
    }

    /// Flips a bit, sometimes restarts the broker with it, and then restores the bit while the broker is down.
    pub(super) async fn flip(&mut self, node: &Arc<Node>, path: &str) {
        let world = self.context.world.clone();
        let Some(flip) = Flip::at_random(&node.disk(), path, &mut self.rng) else { return };
        tracing::info!(?flip, "a bit is wrong");
        world.count("flipped bits");
        sleep(self.rng.millis(0..1_000)).await;
        if self.rng.one_in(2) {
            node.down(*self.rng.pick(&[Down::Stop, Down::Kill])).await;
            if let Started::Failed(reason) = node.start(CLUSTER_START_TIMEOUT).await {
                // This is no finding: a broker may refuse to start with corrupt files.
                tracing::info!(%reason, "the broker refused to start with a wrong bit");
                world.count("starts refused for damage");
            }
            sleep(self.rng.millis(0..3_000)).await;
        }
        node.down(Down::Kill).await;
        if !flip.restore(&node.disk()) {
            world.count("flipped bits written over");
        }
        self.up(node, false).await;
    }
}
