//! The state of all queues on this broker.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

use access::AccessControl;
use backup_sync::BackupSync;
use groups::Groups;
use metadata::MetadataService;
use model::Mutex;
use node::Node;
use partitions::Partitions;
use push_queue::ConsumerId;
use settings::SettingsService;

use crate::lanes::Lanes;
use crate::push::PushQueues;
use crate::push::transport::BrokerTransport;
use crate::share_queues::lock::QueueLocks;
use crate::shares::Shares;
use crate::shares::workers::SessionConsumer;

/// The queues of a broker.
pub struct Queues {
    node: Arc<Node>,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) backups: Arc<BackupSync>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) metadata: Arc<MetadataService>,
    pub(crate) settings_service: Arc<SettingsService>,
    /// The share groups.
    pub shares: Shares,
    /// The lanes.
    pub lanes: Lanes,
    /// The push queues.
    pub push: PushQueues,
    /// The consumers of `tidelog queue work` and `receive` that are connected to this broker.
    pub session_consumers: Mutex<BTreeMap<ConsumerId, SessionConsumer>>,
    /// The groups that a connection has locked.
    pub(crate) locked_groups: Mutex<BTreeSet<String>>,
    /// The queues that a client is creating or deleting.
    pub(crate) queue_locks: Mutex<QueueLocks>,
}

impl Queues {
    /// Creates the service.
    pub fn new(
        node: Arc<Node>,
        access: Arc<AccessControl>,
        backups: Arc<BackupSync>,
        partitions: Arc<Partitions>,
        groups: Arc<Groups>,
        metadata: Arc<MetadataService>,
        settings_service: Arc<SettingsService>,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| {
            let push = PushQueues::new(Box::new(BrokerTransport::new(this.clone())), &node);
            let shares = Shares::new(&node.env);
            Queues {
                push,
                shares,
                lanes: Lanes::default(),
                session_consumers: Mutex::default(),
                locked_groups: Mutex::default(),
                queue_locks: Mutex::default(),
                node,
                access,
                backups,
                partitions,
                groups,
                metadata,
                settings_service,
            }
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
