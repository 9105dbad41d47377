//! The state of a running broker, which all handlers share.

use std::ops::Deref;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use config::Authorizer;
use mirror::Mirrors;
use model::{ErrorCode, PartitionId};
use node::Node;

use crate::access::audit::Audit;
use crate::amqp_clients::AmqpConnections;
use crate::background::backup_state::Backups;
use crate::background::bucket_state::BucketChecks;
use crate::background::bucket_state::Tiering;
use crate::background::compactions::Compactions;
use crate::background::uploads::Uploads;
use crate::clients::accept_rate::AcceptRate;
use crate::clients::budget::Budget;
use crate::clients::connections::Connections;
use crate::clients::listener::Listener;
use crate::clients::stats::OpenConnections;
use crate::cluster::led_partition::LedPartition;
use crate::fetch::{RemoteReads, Sessions};
use crate::groups::Groups;
use crate::log_limit::LogLimit;
use crate::messaging::Messaging;
use crate::metrics::Metrics;
use crate::problems::{CatchUp, Crashes, FailedReads};
use crate::produce::backpressure::Backpressure;
use crate::produce::disk_space::DiskSpace;
use crate::produce::known_schemas::KnownSchemas;
use crate::produce::recompression::Recompressions;
use crate::queues::Queues;
use crate::quotas::Quotas;
use crate::settings::Loggers;
use crate::shares::Shares;
use crate::telemetry::{PushedMetrics, Telemetry};
use crate::transactions::Transactions;

/// A running broker: a node, plus all the state for serving clients. The fields are documented at their types.
pub struct Broker {
    pub(crate) node: Arc<Node>,
    /// `None` if everybody may do everything.
    pub(crate) authorizer: Option<Authorizer>,
    pub(crate) audit: Audit,
    /// The limit for warnings about connections that this broker closes.
    pub(crate) connection_warnings: LogLimit,
    /// The limit for warnings about records.
    pub(crate) record_warnings: Arc<LogLimit>,
    /// True if the data directory had users or ACLs at the start, and the settings ignore them.
    pub(crate) ignored_access_at_start: bool,
    pub(crate) groups: Groups,
    pub(crate) transactions: Transactions,
    pub(crate) shares: Shares,
    pub(crate) queues: Queues,
    pub(crate) messaging: Messaging,
    pub(crate) mirrors: Mirrors,
    /// The URL for AMQP clients, if the port is open.
    pub(crate) amqp_url: OnceLock<String>,
    pub(crate) amqp_connections: AmqpConnections,
    pub(crate) quotas: Quotas,
    pub(crate) sessions: Sessions,
    pub(crate) telemetry: Telemetry,
    pub(crate) metrics: Metrics,
    pub(crate) loggers: OnceLock<Arc<dyn Loggers>>,
    pub(crate) disk_space: DiskSpace,
    pub(crate) backpressure: Backpressure,
    pub(crate) failed_reads: FailedReads,
    /// A file of the data directory that the broker may not use.
    pub(crate) denied_file: model::Mutex<Option<std::path::PathBuf>>,
    /// A partition directory that was removed.
    pub(crate) missing_files: model::Mutex<Option<crate::Problem>>,
    pub(crate) catch_up: CatchUp,
    /// True if this pod is about to exit, so that other pods must not count on it for a majority.
    pub(crate) is_exiting: AtomicBool,
    pub(crate) compactions: Compactions,
    pub(crate) uploads: Uploads,
    pub(crate) tiering: Tiering,
    pub(crate) remote_reads: RemoteReads,
    pub(crate) backups: Backups,
    pub(crate) bucket_checks: BucketChecks,
    pub(crate) crashes: Crashes,
    pub(crate) listeners: Vec<Arc<Listener>>,
    pub(crate) connections: Arc<Connections>,
    pub(crate) open_connections: OpenConnections,
    pub(crate) accept_rate: AcceptRate,
    pub(crate) budget: Arc<Budget>,
    pub(crate) recompressions: Recompressions,
    pub(crate) schemas: KnownSchemas,
}

impl Deref for Broker {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

impl Broker {
    /// Returns a partition if this broker leads it.
    pub(crate) fn led_at(&self, id: PartitionId) -> Result<LedPartition, ErrorCode> {
        LedPartition::find(self, id)
    }

    /// Returns the listeners for clients.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        &self.listeners
    }

    /// Returns the URL for AMQP clients, or `None` if they are not served.
    pub fn amqp_url(&self) -> Option<&str> {
        self.amqp_url.get().map(String::as_str)
    }

    /// Lets clients read and change the log levels of this process. Only the first call has an effect.
    pub fn set_loggers(&self, loggers: Arc<dyn Loggers>) {
        self.loggers.set(loggers).ok();
    }

    /// Returns the last metrics that each client pushed (KIP-714). The metrics of the clients that have been inactive
    /// longest may have been dropped.
    pub fn client_metrics(&self) -> Vec<PushedMetrics> {
        self.telemetry.pushed()
    }
}
