//! The state from which problems are found.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use access::AccessControl;
use maintenance::Maintenance;
use mirror::MirrorService;
use node::Node;
use partitions::Partitions;

use crate::catch_up::CatchUp;
use crate::crashes::Crashes;
use crate::open_access::ignored_access_control;

/// The health of a broker.
pub struct Health {
    node: Arc<Node>,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) maintenance: Arc<Maintenance>,
    pub(crate) mirrors: Arc<MirrorService>,
    pub(crate) catch_up: CatchUp,
    /// True if the data directory had users or ACLs at the start, and the settings ignore them.
    pub(crate) ignored_access_at_start: bool,
    /// The background tasks that have panicked.
    pub crashes: Crashes,
    /// True if this pod is about to exit, so that other pods must not count on it for a majority.
    pub is_exiting: AtomicBool,
}

impl Health {
    /// Creates the service.
    pub fn new(
        node: Arc<Node>,
        access: Arc<AccessControl>,
        partitions: Arc<Partitions>,
        maintenance: Arc<Maintenance>,
        mirrors: Arc<MirrorService>,
    ) -> Arc<Self> {
        Arc::new(Health {
            catch_up: CatchUp::default(),
            ignored_access_at_start: ignored_access_control(&node.image(), &node.config()).is_some(),
            crashes: Crashes::default(),
            is_exiting: AtomicBool::new(false),
            node,
            access,
            partitions,
            maintenance,
            mirrors,
        })
    }
}

impl Deref for Health {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
