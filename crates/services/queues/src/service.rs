//! The state of all queues on this broker.

use std::ops::Deref;
use std::sync::Arc;

use backup_sync::BackupSync;
use groups::Groups;
use node::Node;
use partitions::Partitions;

use crate::lanes::Lanes;
use crate::push::transport::BrokerTransport;
use crate::push::{PushQueues, RouteDeadLetter};
use crate::shares::Shares;

/// The queues of a broker.
pub struct Queues {
    node: Arc<Node>,
    pub(crate) backups: Arc<BackupSync>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) groups: Arc<Groups>,
    /// The share groups.
    pub shares: Shares,
    /// The lanes.
    pub lanes: Lanes,
    /// The push queues.
    pub push: PushQueues,
}

impl Queues {
    /// Creates the service. `route_dead_letter` decides where the dead letters of push queues go.
    pub fn new(
        node: Arc<Node>,
        backups: Arc<BackupSync>,
        partitions: Arc<Partitions>,
        groups: Arc<Groups>,
        route_dead_letter: RouteDeadLetter,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| {
            let client = Box::new(BrokerTransport::new(this.clone()));
            let push = PushQueues::new(client, route_dead_letter, &node.env);
            Queues { push, shares: Shares::new(&node.env), lanes: Lanes::default(), node, backups, partitions, groups }
        })
    }

    /// Returns the numbers of objects in memory, to find leaks.
    pub fn object_counts(&self) -> impl Iterator<Item = (&'static str, usize)> {
        let lanes = [("lanes", self.lanes.lane_count())];
        lanes.into_iter().chain(self.shares.object_counts()).chain(self.push.object_counts())
    }
}

impl Deref for Queues {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
