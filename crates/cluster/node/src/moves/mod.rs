//! Moves partitions from one shard to another. The leader of the target shard fetches their batches. `moves.rs` in the
//! crate `shard` applies the Raft entries of a move, and `docs/architecture/shard-entries.md` describes the order of
//! the steps.
//!
//! The partition's batches go through the target shard's log, like the records of clients. So a majority has them, and
//! a new leader continues where the old one stopped. When little is left to copy, the old shard closes the partition
//! for new records. The rest is fetched, the target shard adopts the partition, and the cluster image is updated.
//! Clients get a retriable error, and find the new shard when they retry.

mod mover;
mod rate;
mod source;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use controller::Move;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::PartitionId;
use tokio::time::sleep;

use crate::copies::throttle::Meter;
use crate::node::Node;
use crate::shard_replica::ShardReplica;
use mover::Mover;

pub(crate) use source::MoveRequest;

/// The maximum number of partitions that are fetched at a time. Each has a response of a megabyte in flight.
const MAX_MOVES_AT_ONCE: usize = 4;

/// The interval at which moves are checked even if the image has not changed, and the pause after a failure.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Fetches the partitions that move to shards which this broker leads, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut images = node.controller.watch();
    let mut running = FuturesUnordered::new();
    let mut under_way = BTreeSet::new();
    let meter = Arc::new(Meter::default());
    loop {
        let image = images.borrow_and_update().clone();
        for (partition, to) in image.moves() {
            let here = node.shards.load().get(&to.to).cloned();
            let leads = |here: &ShardReplica| here.leading_term(node.id()).is_some();
            if let Some(here) = here.filter(leads)
                && under_way.len() < MAX_MOVES_AT_ONCE
                && under_way.insert(partition)
            {
                running.push(move_partition(node.clone(), here, partition, to, meter.clone()));
            }
        }
        tokio::select! {
            biased;
            runs = node.tick(CHECK_INTERVAL) => if !runs { return },
            Some(partition) = running.next() => drop(under_way.remove(&partition)),
            changed = images.changed() => if changed.is_err() { return },
        }
    }
}

/// Moves one partition to its new shard, or logs the failure. Returns the partition.
async fn move_partition(
    node: Arc<Node>,
    here: ShardReplica,
    partition: PartitionId,
    to: Move,
    meter: Arc<Meter>,
) -> PartitionId {
    if let Err(reason) = Mover::new(&node, &here, partition, to, &meter).run().await {
        tracing::warn!(%partition, to = %to.to, reason, "the move of a partition failed; the broker retries");
        sleep(CHECK_INTERVAL).await;
    }
    partition
}
