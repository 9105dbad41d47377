//! The services of a running broker.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use access::{AccessControl, Listener};
use backup_sync::BackupSync;
use config::{BrokerConfig, group_values_out_of_bounds};
use controller::Resource;
use groups::Groups;
use health::Health;
use maintenance::Maintenance;
use metadata::MetadataService;
use metrics::Metrics;
use mirror::MirrorService;
use node::Node;
use partitions::Partitions;
use queues::Queues;
use settings::SettingsService;
use tokio::time::timeout;
use transactions::Transactions;
use upgrades::Upgrades;

/// The maximum time that a stop waits for other brokers to take over leadership.
const TRANSFER_AT_STOP: Duration = Duration::from_millis(300);

/// Like [`TRANSFER_AT_STOP`], in a Kubernetes pod, where no user waits for the stop. The new leaders may need this long
/// on a busy machine.
const TRANSFER_IN_POD: Duration = Duration::from_secs(5);

/// A running broker without its front ends.
pub struct Broker {
    node: Arc<Node>,
    /// Listeners, logins, ACLs and quotas.
    pub access: Arc<AccessControl>,
    /// The backup, and the confirmation of changes.
    pub backups: Arc<BackupSync>,
    /// Appends and reads.
    pub partitions: Arc<Partitions>,
    /// The coordinators of groups.
    pub groups: Arc<Groups>,
    /// The coordinators of transactions.
    pub transactions: Arc<Transactions>,
    /// Share groups and push queues.
    pub queues: Arc<Queues>,
    /// The copies of other clusters' topics.
    pub mirrors: Arc<MirrorService>,
    /// Changes of settings.
    pub settings: Arc<SettingsService>,
    /// Changes of topics, users, ACLs and brokers.
    pub metadata: Arc<MetadataService>,
    /// Changes of feature levels.
    pub upgrades: Arc<Upgrades>,
    /// The background work on the logs.
    pub maintenance: Arc<Maintenance>,
    /// The broker's problems.
    pub health: Arc<Health>,
    /// The broker's metrics.
    pub metrics: Arc<Metrics>,
}

impl Broker {
    /// Creates the services of a node whose shards have not started yet.
    pub fn new(node: Arc<Node>, listeners: Vec<Arc<Listener>>) -> Arc<Self> {
        let access = AccessControl::new(node.clone(), listeners);
        let backups = BackupSync::new(node.clone());
        let groups = Groups::new(node.clone());
        let transactions = Transactions::new(node.clone(), backups.clone());
        let partitions = Partitions::new(node.clone(), access.clone(), backups.clone(), transactions.clone());
        let mirrors = MirrorService::new(node.clone(), partitions.clone(), groups.clone());
        let settings = SettingsService::new(node.clone(), backups.clone(), partitions.clone());
        let metadata = MetadataService::new(node.clone(), backups.clone());
        let queues = Queues::new(
            node.clone(),
            access.clone(),
            backups.clone(),
            partitions.clone(),
            groups.clone(),
            metadata.clone(),
            settings.clone(),
        );
        let maintenance =
            Maintenance::new(node.clone(), access.clone(), backups.clone(), partitions.clone(), queues.clone());
        let health =
            Health::new(node.clone(), access.clone(), partitions.clone(), maintenance.clone(), mirrors.clone());
        let upgrades = Upgrades::new(node.clone(), backups.clone(), health.clone());
        let metrics = Metrics::new(
            node.clone(),
            access.clone(),
            backups.clone(),
            partitions.clone(),
            groups.clone(),
            queues.clone(),
            mirrors.clone(),
            maintenance.clone(),
        );
        warn_of_settings_without_effect(&node.config());
        warn_of_groups_out_of_bounds(&node);
        if let Some(problem) = health.open_access() {
            tracing::warn!("{}; {}", problem.what, problem.hint);
        }
        Arc::new(Broker {
            node,
            access,
            backups,
            partitions,
            groups,
            transactions,
            queues,
            mirrors,
            settings,
            metadata,
            upgrades,
            maintenance,
            health,
            metrics,
        })
    }

    /// Returns the node.
    pub fn node(&self) -> &Arc<Node> {
        &self.node
    }

    /// Returns the listeners for clients.
    pub fn listeners(&self) -> &[Arc<Listener>] {
        &self.access.listeners
    }

    /// Returns the numbers of objects in memory for topics, groups and clients. A count that only grows is a leak.
    pub fn object_counts(&self) -> BTreeMap<&'static str, usize> {
        let partitions = self.shards.load().values().map(|here| here.shard.partitions_with_files().len()).sum();
        let counts = [("partitions", partitions), ("topics with traffic", self.partitions.traffic.count())];
        counts.into_iter().chain(self.groups.object_counts()).chain(self.queues.object_counts()).collect()
    }

    /// Hands over the broker's leaderships, ends all requests, and takes a last checkpoint, so that the next start has
    /// nothing to replay.
    pub async fn stop_services(&self) {
        self.queues.push.shut_down().await;
        // Transfer leadership first, so that the other brokers need not detect that this broker is gone.
        let config = self.config();
        let time_limit = if config.stateful_set().is_some() { TRANSFER_IN_POD } else { TRANSFER_AT_STOP };
        if config.controlled_shutdown_enable() && timeout(time_limit, self.links.transfer_leadership()).await.is_err() {
            tracing::info!("stopped before all leaderships were transferred; the other brokers elect new leaders");
        }
        self.stop.stop();
        self.maintenance.finish().await;
        self.node.shut_down().await;
        self.backups.back_up_at_stop().await;
    }
}

impl Deref for Broker {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

fn warn_of_settings_without_effect(config: &BrokerConfig) {
    for (reason, settings) in config.without_effect() {
        tracing::warn!("these settings have no effect: {} ({reason})", settings.join(", "));
    }
}

/// Warns of group settings that an earlier broker configuration allowed, but that are now out of bounds.
fn warn_of_groups_out_of_bounds(node: &Node) {
    let image = node.image();
    let config = node.config();
    for (resource, settings) in image.all_settings() {
        let Resource::Group(group) = resource else { continue };
        for problem in group_values_out_of_bounds(settings, &config) {
            tracing::warn!(group, "{problem}");
        }
    }
}
