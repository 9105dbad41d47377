//! The sources of metrics.

use std::ops::Deref;
use std::sync::Arc;

use access::AccessControl;
use backup_sync::BackupSync;
use groups::Groups;
use maintenance::Maintenance;
use mirror::MirrorService;
use node::Node;
use partitions::Partitions;
use queues::Queues;

use crate::telemetry::Telemetry;

/// The metrics of a broker.
pub struct Metrics {
    node: Arc<Node>,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) backups: Arc<BackupSync>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) queues: Arc<Queues>,
    pub(crate) mirrors: Arc<MirrorService>,
    pub(crate) maintenance: Arc<Maintenance>,
    /// The metrics that clients push.
    pub telemetry: Telemetry,
}

impl Metrics {
    /// Creates the service.
    #[expect(clippy::too_many_arguments, reason = "metrics come from every service")]
    pub fn new(
        node: Arc<Node>,
        access: Arc<AccessControl>,
        backups: Arc<BackupSync>,
        partitions: Arc<Partitions>,
        groups: Arc<Groups>,
        queues: Arc<Queues>,
        mirrors: Arc<MirrorService>,
        maintenance: Arc<Maintenance>,
    ) -> Arc<Self> {
        Arc::new(Metrics {
            telemetry: Telemetry::default(),
            node,
            access,
            backups,
            partitions,
            groups,
            queues,
            mirrors,
            maintenance,
        })
    }
}

impl Deref for Metrics {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
