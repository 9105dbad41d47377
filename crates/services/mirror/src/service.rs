//! The mirrors of a broker, and the services that they use.

use std::ops::Deref;
use std::sync::Arc;

use groups::Groups;
use node::Node;
use partitions::{Partitions, wait_for_disk};
use shard::Shard;

use crate::link::Mirrors;
use crate::report::MirrorMetrics;

/// The mirrors of a broker.
pub struct MirrorService {
    node: Arc<Node>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) mirrors: Mirrors,
}

impl MirrorService {
    /// Creates the service.
    pub fn new(node: Arc<Node>, partitions: Arc<Partitions>, groups: Arc<Groups>) -> Arc<Self> {
        Arc::new(MirrorService { mirrors: Mirrors::default(), node, partitions, groups })
    }

    pub(crate) fn node(&self) -> &Node {
        &self.node
    }

    /// Returns the metrics of the mirrors, as far as this broker copies them.
    pub fn metrics(&self) -> Vec<MirrorMetrics> {
        self.mirrors.metrics(self)
    }

    /// Waits until the disk can take a write, as a produce request does. The error is the reason why it can't.
    pub(crate) async fn admit(&self, shard: &Shard, bytes: usize) -> Result<(), String> {
        wait_for_disk(&self.partitions).await;
        self.partitions.admit_bytes(shard, bytes).map_err(|rejected| rejected.message.unwrap_or_default())
    }
}

impl Deref for MirrorService {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
