//! The state of the paths on which records are written and read.

use std::ops::Deref;
use std::sync::Arc;

use access::AccessControl;
use backup_sync::BackupSync;
use node::{LogLimit, Node};
use transactions::Transactions;

use crate::append::known_schemas::KnownSchemas;
use crate::append::recompression::Recompressions;
use crate::read::beyond_copy::BeyondCopy;
use crate::read::failed_reads::FailedReads;
use crate::read::refetches::Refetches;
use crate::read::remote::RemoteReads;
use crate::traffic::TopicTraffic;

/// The partitions of a broker, as clients use them.
pub struct Partitions {
    pub(crate) node: Arc<Node>,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) backups: Arc<BackupSync>,
    pub(crate) transactions: Arc<Transactions>,
    pub(crate) recompressions: Recompressions,
    pub(crate) schemas: KnownSchemas,
    pub(crate) refetches: Refetches,
    /// The partitions that can't be read.
    pub failed_reads: FailedReads,
    /// The offsets that readers wait for in the copies of mirrors.
    pub beyond_copy: BeyondCopy,
    /// The reads of tiered segments.
    pub remote_reads: RemoteReads,
    /// The limit for warnings about records.
    pub record_warnings: Arc<LogLimit>,
    /// The traffic of each topic.
    pub traffic: TopicTraffic,
}

impl Partitions {
    /// Creates the service.
    pub fn new(
        node: Arc<Node>,
        access: Arc<AccessControl>,
        backups: Arc<BackupSync>,
        transactions: Arc<Transactions>,
    ) -> Arc<Self> {
        Arc::new(Partitions {
            access,
            backups,
            transactions,
            recompressions: Recompressions::new(node.memory.recompressions),
            schemas: KnownSchemas::default(),
            refetches: Refetches::default(),
            failed_reads: FailedReads::default(),
            beyond_copy: BeyondCopy::default(),
            remote_reads: RemoteReads::new(node.memory.bucket_reads),
            record_warnings: Arc::default(),
            traffic: TopicTraffic::default(),
            node,
        })
    }
}

impl Deref for Partitions {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
