//! The broker's settings, with types.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use model::{BrokerId, HostPort};

use crate::cluster::{self, ClusterConfig};
use crate::error::ConfigError;
use crate::http;
use crate::layers::{Given, Layers};
use crate::listeners::{self, Listener};
use crate::origin::Origin;
use crate::protocol_ports::{self, ProtocolListener};
use crate::security::Authorizer;
use crate::setting::Setting;
use crate::topic::TopicConfig;

/// All settings of this broker. They are built once at start ([`BrokerConfig::load`]), and again for each dynamic
/// change ([`BrokerConfig::with_dynamic`]). So the accessors of `broker_values!` only read a field.
#[derive(Clone, Debug)]
pub struct BrokerConfig {
    /// Settings given at start.
    pub(crate) at_start: BTreeMap<String, Given>,
    /// Unknown names in `server.properties`, each with a suggestion of what to write instead.
    pub(crate) unknown: Vec<(String, String)>,
    pub(crate) is_ephemeral: bool,
    /// Settings changed while running, for all brokers. Unknown names are kept, because another version may have stored
    /// them.
    pub(crate) for_all_brokers: BTreeMap<String, String>,
    /// Settings changed while running, for this broker. Unknown names are kept here too.
    pub(crate) for_this_broker: BTreeMap<String, String>,
    /// This machine's name. It replaces an empty host in an advertised address, as in `:9092`.
    pub(crate) host_name: String,
    /// The number of brokers in the cluster. It determines the default replication factor.
    brokers: usize,
    values: Values,
    listeners: Vec<Listener>,
    http: Option<HostPort>,
    pub(crate) amqp: Option<ProtocolListener>,
    pub(crate) amqp_plaintext: Option<ProtocolListener>,
    pub(crate) sqs: Option<ProtocolListener>,
    pub(crate) redis: Option<ProtocolListener>,
    cluster_config: Option<ClusterConfig>,
    /// The limits of connections for single addresses.
    per_ip: BTreeMap<String, i32>,
    authorizer: Option<Authorizer>,
    topic_defaults: TopicConfig,
}

/// The only value that `replica.selector.class` may have: Kafka's class of this name.
pub(crate) const RACK_AWARE_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// The moment at which a record is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// After a majority of the replicas has the record on disk.
    Fsync,
    /// After the kernels of a majority of the replicas have the record.
    Relaxed,
}

macro_rules! broker_values {
    ($($field:ident: $type:ty = $key:literal,)*) => {
        #[derive(Clone, Copy, Debug)]
        struct Values { $($field: $type,)* }

        impl Values {
            fn read(value: impl Fn(&'static str) -> String) -> Self {
                Values { $($field: value($key).parse().expect("values are checked before they are stored"),)* }
            }
        }

        /// An accessor for each number and switch that the broker uses. Times are in the unit that ends the name, sizes
        /// in bytes.
        impl BrokerConfig {
            #[cfg(test)]
            pub(crate) const KEYS: &'static [&'static str] = &[$($key),*];

            $(#[doc = concat!("`", $key, "`")]
            pub fn $field(&self) -> $type { self.values.$field })*
        }
    };
}

// Each working broker setting must be in this list, in `READ_BY_HAND`, or the default of a topic setting. A test in
// `table/tests.rs` checks that.
broker_values! {
    amqp_auto_create_vhosts_enable: bool = "amqp.auto.create.vhosts.enable",
    auto_create_topics_enable: bool = "auto.create.topics.enable",
    auto_leader_rebalance_enable: bool = "auto.leader.rebalance.enable",
    broker_replacement_ms: i64 = "broker.replacement.ms",
    broker_session_timeout_ms: i32 = "broker.session.timeout.ms",
    catch_up_max_bytes_per_second: u64 = "catch.up.max.bytes.per.second",
    connection_failed_authentication_delay_ms: i32 = "connection.failed.authentication.delay.ms",
    connections_max_idle_ms: i64 = "connections.max.idle.ms",
    controlled_shutdown_enable: bool = "controlled.shutdown.enable",
    dead_letter_topics_are_created: bool = "errors.deadletterqueue.auto.create.topics.enable",
    controller_quota_window_num: u32 = "controller.quota.window.num",
    controller_quota_window_size_seconds: u32 = "controller.quota.window.size.seconds",
    default_remote_storage_enable: bool = "default.remote.storage.enable",
    default_replication_factor: i32 = "default.replication.factor",
    delegation_token_expiry_check_interval_ms: i64 = "delegation.token.expiry.check.interval.ms",
    delegation_token_expiry_time_ms: i64 = "delegation.token.expiry.time.ms",
    delegation_token_max_lifetime_ms: i64 = "delegation.token.max.lifetime.ms",
    console_enable: bool = "console.enable",
    delete_topic_enable: bool = "delete.topic.enable",
    disk_reserve_bytes: u64 = "disk.reserve.bytes",
    fetch_max_bytes: i32 = "fetch.max.bytes",
    group_consumer_max_size: i32 = "group.consumer.max.size",
    group_initial_rebalance_delay_ms: i32 = "group.initial.rebalance.delay.ms",
    group_max_session_timeout_ms: i32 = "group.max.session.timeout.ms",
    group_max_size: i32 = "group.max.size",
    group_min_session_timeout_ms: i32 = "group.min.session.timeout.ms",
    group_share_max_share_sessions: i32 = "group.share.max.share.sessions",
    group_share_max_size: i32 = "group.share.max.size",
    group_streams_max_size: i32 = "group.streams.max.size",
    http_plaintext_login_enable: bool = "http.plaintext.login.enable",
    http_tls_enable: bool = "http.tls.enable",
    journal_burst_bytes: u64 = "journal.burst.bytes",
    journal_cache_bytes: u64 = "journal.cache.bytes",
    journal_checkpoint_bytes: u64 = "journal.checkpoint.bytes",
    journal_file_bytes: u64 = "journal.file.bytes",
    journal_renewal_ms: i64 = "journal.renewal.ms",
    log_cleaner_backoff_ms: i64 = "log.cleaner.backoff.ms",
    log_cleaner_dedupe_buffer_size: i64 = "log.cleaner.dedupe.buffer.size",
    log_cleaner_enable: bool = "log.cleaner.enable",
    log_cleaner_io_buffer_load_factor: f64 = "log.cleaner.io.buffer.load.factor",
    log_cleaner_io_max_bytes_per_second: f64 = "log.cleaner.io.max.bytes.per.second",
    log_cleaner_threads: i32 = "log.cleaner.threads",
    log_retention_check_interval_ms: i64 = "log.retention.check.interval.ms",
    log_scrub_interval_ms: i64 = "log.scrub.interval.ms",
    log_scrub_io_max_bytes_per_second: u64 = "log.scrub.io.max.bytes.per.second",
    max_connection_creation_rate: i32 = "max.connection.creation.rate",
    max_connections: i32 = "max.connections",
    max_connections_per_ip: i32 = "max.connections.per.ip",
    max_incremental_fetch_session_cache_slots: i32 = "max.incremental.fetch.session.cache.slots",
    max_request_partition_size_limit: i32 = "max.request.partition.size.limit",
    cpu_cores: usize = "cpu.cores",
    memory_limit_bytes: i64 = "memory.limit.bytes",
    metrics_partitions_enable: bool = "metrics.partitions.enable",
    num_partitions: i32 = "num.partitions",
    offset_metadata_max_bytes: i32 = "offset.metadata.max.bytes",
    offsets_commit_timeout_ms: i32 = "offsets.commit.timeout.ms",
    offsets_retention_check_interval_ms: i64 = "offsets.retention.check.interval.ms",
    offsets_retention_minutes: i32 = "offsets.retention.minutes",
    offsets_topic_num_partitions: i32 = "offsets.topic.num.partitions",
    offsets_topic_replication_factor: i16 = "offsets.topic.replication.factor",
    offsets_topic_segment_bytes: i32 = "offsets.topic.segment.bytes",
    producer_id_expiration_ms: i32 = "producer.id.expiration.ms",
    queued_max_request_bytes: i64 = "queued.max.request.bytes",
    quota_window_num: u32 = "quota.window.num",
    quota_window_size_seconds: u32 = "quota.window.size.seconds",
    redis_empty_list_ms: i64 = "redis.empty.list.ms",
    remote_check_interval_ms: i64 = "remote.check.interval.ms",
    remote_fetch_max_wait_ms: u64 = "remote.fetch.max.wait.ms",
    remote_history_ms: i64 = "remote.history.ms",
    remote_log_manager_task_interval_ms: u64 = "remote.log.manager.task.interval.ms",
    replica_lag_time_max_ms: i64 = "replica.lag.time.max.ms",
    sasl_server_max_receive_size: i32 = "sasl.server.max.receive.size",
    share_state_num_partitions: i32 = "share.coordinator.state.topic.num.partitions",
    share_state_replication_factor: i16 = "share.coordinator.state.topic.replication.factor",
    share_state_segment_bytes: i32 = "share.coordinator.state.topic.segment.bytes",
    share_state_write_timeout_ms: i32 = "share.coordinator.write.timeout.ms",
    socket_listen_backlog_size: i32 = "socket.listen.backlog.size",
    socket_request_max_bytes: i32 = "socket.request.max.bytes",
    telemetry_max_bytes: i32 = "telemetry.max.bytes",
    transaction_abort_timed_out_interval_ms: i32 = "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    transaction_max_timeout_ms: i32 = "transaction.max.timeout.ms",
    transaction_remove_expired_interval_ms: i32 = "transaction.remove.expired.transaction.cleanup.interval.ms",
    transaction_state_log_num_partitions: i32 = "transaction.state.log.num.partitions",
    transaction_state_log_replication_factor: i16 = "transaction.state.log.replication.factor",
    transaction_state_log_segment_bytes: i32 = "transaction.state.log.segment.bytes",
    transactional_id_expiration_ms: i32 = "transactional.id.expiration.ms",
}

impl Default for BrokerConfig {
    fn default() -> Self {
        let config = Self::build(BTreeMap::new(), BTreeMap::new(), BTreeMap::new(), String::new());
        config.expect("the defaults are good")
    }
}

impl BrokerConfig {
    /// Builds the typed values, and checks the rules between settings. Panics if a single value has not passed
    /// [`Setting::normalize_supported`].
    pub(crate) fn build(
        at_start: BTreeMap<String, Given>,
        for_all_brokers: BTreeMap<String, String>,
        for_this_broker: BTreeMap<String, String>,
        host_name: String,
    ) -> Result<Self, ConfigError> {
        let brokers = 1;
        let layers = Layers {
            at_start: &at_start,
            for_all_brokers: &for_all_brokers,
            for_this_broker: &for_this_broker,
            brokers,
        };
        let checked = |name| layers.value(name).expect("a setting that is read has a default").to_owned();
        let values = Values::read(checked);
        let topic_defaults = TopicConfig::read(|name| layers.topic_default(name));
        let listeners = listeners::from_settings(&layers, &host_name)?;
        let http = http::from_settings(&layers)?;
        let amqp_plaintext = protocol_ports::amqp_plaintext(&layers, &listeners)?;
        let amqp = protocol_ports::from_settings(protocol_ports::AMQP, &layers, &listeners)?;
        let sqs = protocol_ports::from_settings(protocol_ports::SQS, &layers, &listeners)?;
        let redis = protocol_ports::from_settings(protocol_ports::REDIS, &layers, &listeners)?;
        let (per_ip, authorizer) = (listeners::limits_per_address(&layers)?, Authorizer::read(&layers)?);
        let mut config = BrokerConfig {
            brokers,
            values,
            listeners,
            http,
            amqp,
            amqp_plaintext,
            sqs,
            redis,
            cluster_config: None,
            per_ip,
            authorizer,
            topic_defaults,
            unknown: Vec::new(),
            is_ephemeral: false,
            at_start,
            for_all_brokers,
            for_this_broker,
            host_name,
        };
        config.check_conflicts()?;
        // Only now are `node.id` and `broker.id` known to agree.
        config.cluster_config = cluster::from_settings(&config.layers(), config.node_id(), &config.host_name)?;
        Ok(config)
    }

    /// Returns true for a broker that was started with `--ephemeral`, whose data is for tests.
    pub fn is_ephemeral(&self) -> bool {
        self.is_ephemeral
    }

    /// Returns these settings with the changes made while running, for all brokers and for this one.
    ///
    /// # Errors
    /// Fails on the first value that is invalid or conflicts with another. `LiveConfig` in the crate `node` then omits
    /// the settings that do not fit.
    pub fn with_dynamic(
        &self,
        for_all_brokers: &BTreeMap<String, String>,
        for_this_broker: &BTreeMap<String, String>,
    ) -> Result<BrokerConfig, ConfigError> {
        let checked = |layer: &BTreeMap<String, String>| -> Result<BTreeMap<String, String>, ConfigError> {
            layer.iter().map(|(name, value)| Ok((name.clone(), normalize_known(name, value)?))).collect()
        };
        let (cluster, dynamic) = (checked(for_all_brokers)?, checked(for_this_broker)?);
        let changed = Self::build(self.at_start.clone(), cluster, dynamic, self.host_name.clone())?;
        Ok(BrokerConfig { unknown: self.unknown.clone(), is_ephemeral: self.is_ephemeral, ..changed })
    }

    /// Returns these settings as they are in a cluster with so many brokers: with at least three, `default.replication.factor`
    /// is 3 unless it is set.
    #[must_use]
    pub fn in_cluster_of(mut self, brokers: usize) -> Self {
        self.brokers = brokers;
        let factor = self.text("default.replication.factor").parse();
        self.values.default_replication_factor = factor.expect("values are checked before they are stored");
        self
    }

    /// The addresses for clients, in the given order. The list is never empty.
    pub fn listeners(&self) -> &[Listener] {
        &self.listeners
    }

    /// Returns the listener with this name.
    pub fn listener(&self, name: &str) -> Option<&Listener> {
        self.listeners.iter().find(|listener| listener.name == name)
    }

    /// Returns the super users, and the rule for resources without ACLs. `None` if there is no authorizer, so that
    /// everybody may do everything.
    pub fn authorizer(&self) -> Option<&Authorizer> {
        self.authorizer.as_ref()
    }

    /// The value of `access.key.secret`, if it is set.
    pub fn access_key_secret(&self) -> Option<&str> {
        self.value("access.key.secret").filter(|secret| !secret.is_empty())
    }

    /// The value of `delegation.token.secret.key`, if it is set.
    pub fn delegation_token_secret_key(&self) -> Option<&str> {
        self.value("delegation.token.secret.key").filter(|secret| !secret.is_empty())
    }

    /// Returns true if `secure` is set: by default, clients then need TLS, a login and ACLs.
    pub fn is_secure(&self) -> bool {
        self.value("secure") == Some("true")
    }

    /// The names in `console.hosts`.
    pub fn console_hosts(&self) -> Vec<String> {
        self.names("console.hosts")
    }

    /// The origins in `http.allowed.origins`.
    pub fn http_allowed_origins(&self) -> Vec<String> {
        self.names("http.allowed.origins")
    }

    /// The names in `certificate.hosts`.
    pub fn certificate_hosts(&self) -> Vec<String> {
        self.names("certificate.hosts")
    }

    fn names(&self, setting: &str) -> Vec<String> {
        let names = self.value(setting).unwrap_or_default().split(',').map(str::trim);
        names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    /// Returns the address for the console, metrics and health (`http`), or `None` if it is off.
    pub fn http(&self) -> Option<&HostPort> {
        self.http.as_ref()
    }

    /// Returns `node.id`, or its old name `broker.id`, where -1 means "not set".
    pub fn node_id(&self) -> BrokerId {
        let uses_node_id = self.value("broker.id") == Some("-1") || self.at_start.contains_key("node.id");
        let id = self.number(if uses_node_id { "node.id" } else { "broker.id" });
        let id = id.and_then(|id| i32::try_from(id).ok());
        BrokerId(id.expect("ids are checked before they are stored"))
    }

    /// Returns true if `node.id` or `broker.id` is set. A broker without an id gets one when it joins a cluster.
    pub fn has_node_id(&self) -> bool {
        ["node.id", "broker.id"].iter().any(|name| self.at_start.contains_key(*name))
    }

    /// The addresses and certificates by which brokers find each other. `None` if this broker is standalone.
    pub fn cluster_config(&self) -> Option<&ClusterConfig> {
        self.cluster_config.as_ref()
    }

    /// The value of `cluster.secret`, if it is set.
    pub fn cluster_secret(&self) -> Option<&str> {
        self.value("cluster.secret")
    }

    /// The value of `cluster.secret.file`, if it is set.
    pub fn cluster_secret_file(&self) -> Option<PathBuf> {
        self.value("cluster.secret.file").map(PathBuf::from)
    }

    /// `broker.rack`, unless it is empty. Kubernetes leaves the variable empty on a node without a zone.
    pub fn rack(&self) -> Option<&str> {
        self.value("broker.rack").filter(|rack| !rack.is_empty())
    }

    /// Returns the StatefulSet that this broker's pod belongs to, and the pod's number in it (`kubernetes.statefulset`).
    pub fn stateful_set(&self) -> Option<(&str, i32)> {
        let set = self.value("kubernetes.statefulset").filter(|set| !set.is_empty())?;
        Some((set, cluster::numbered(&self.host_name).filter(|(own, _)| own == set)?.1))
    }

    /// Returns true if consumers may read from followers in their own racks (`replica.selector.class`).
    pub fn reads_from_followers(&self) -> bool {
        self.value("replica.selector.class").is_some_and(|class| class == RACK_AWARE_SELECTOR)
    }

    /// The address of the bucket for old segments (`remote.storage.url`).
    pub fn remote_storage_url(&self) -> Option<&str> {
        self.value("remote.storage.url")
    }

    /// The file with the keys that encrypt the objects in the bucket (`remote.storage.key.file`).
    pub fn remote_storage_key_file(&self) -> Option<&Path> {
        self.value("remote.storage.key.file").map(Path::new)
    }

    /// The time between two copies to the bucket (`remote.sync.ms`). `None` for no backup, and zero if acknowledgements
    /// wait for the bucket.
    pub fn remote_sync(&self) -> Option<Duration> {
        self.remote_storage_url()?;
        let default = if self.cluster_config.is_none() { 5000 } else { -1 };
        let ms = self.value("remote.sync.ms").and_then(|value| value.parse().ok()).unwrap_or(default);
        u64::try_from(ms).ok().map(|ms: u64| Duration::from_millis(if ms == 0 { 0 } else { ms.max(100) }))
    }

    /// The data directory: `data-dir`, or Kafka's names `log.dirs` and `log.dir`.
    pub fn data_dir(&self) -> PathBuf {
        let given = ["data-dir", "log.dirs", "log.dir"].into_iter().find(|name| self.at_start.contains_key(*name));
        PathBuf::from(self.text(given.unwrap_or("data-dir")))
    }

    /// The directory for the journal (`journal.dir`). `None` if that is the data directory.
    pub fn journal_dir(&self) -> Option<&Path> {
        self.value("journal.dir").map(Path::new).filter(|dir| *dir != self.data_dir())
    }

    /// `errors.deadletterqueue.topic.name.prefix`
    pub fn dead_letter_topic_prefix(&self) -> &str {
        self.text("errors.deadletterqueue.topic.name.prefix")
    }

    /// `durability`
    pub fn durability(&self) -> Durability {
        if self.text("durability") == "relaxed" { Durability::Relaxed } else { Durability::Fsync }
    }

    /// `shards.per.broker`. If it is unset, the number follows the cores.
    pub fn shards_per_broker(&self) -> Option<usize> {
        self.value("shards.per.broker").and_then(|value| value.parse().ok())
    }

    /// The limit of open connections from one address: `max.connections.per.ip`, or its override for this address.
    pub fn max_connections_of(&self, address: &str) -> i32 {
        self.per_ip.get(address).copied().unwrap_or_else(|| self.max_connections_per_ip())
    }

    /// The settings of a topic that has none of its own.
    pub fn topic_defaults(&self) -> &TopicConfig {
        &self.topic_defaults
    }

    /// Returns any setting's value as text. `None` is Kafka's null.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.layers().value(name)
    }

    /// Returns a number, for settings without their own accessor.
    pub(crate) fn number(&self, name: &str) -> Option<i64> {
        self.value(name).and_then(|value| value.parse().ok())
    }

    /// Returns the origin of the value that [`BrokerConfig::value`] returns.
    pub fn origin(&self, name: &str) -> Origin {
        self.layers().origin(name)
    }

    /// Maps the name of each per-listener override to the definition of the setting that it overrides.
    pub(crate) fn of_listeners(&self) -> BTreeMap<&str, &'static Setting> {
        let names = self.at_start.keys().chain(self.for_this_broker.keys());
        names.filter_map(|name| Some((name.as_str(), listeners::listener_setting(name)?))).collect()
    }

    /// Rejects a topic's flush interval with relaxed durability: the broker could not keep its promise about unsynced
    /// records. `name` is `flush.messages` or `flush.ms`.
    pub(crate) fn check_flush_interval(&self, name: &str, value: &str) -> Result<(), ConfigError> {
        match self.durability() {
            Durability::Fsync => Ok(()),
            Durability::Relaxed => Err(ConfigError::Unsupported {
                name: name.to_owned(),
                value: value.to_owned(),
                reason: "this broker runs with durability = relaxed, which leaves syncs to the kernel",
            }),
        }
    }

    pub(crate) fn layers(&self) -> Layers<'_> {
        Layers {
            at_start: &self.at_start,
            for_all_brokers: &self.for_all_brokers,
            for_this_broker: &self.for_this_broker,
            brokers: self.brokers,
        }
    }

    fn text(&self, name: &str) -> &str {
        self.value(name).expect("a setting that is read has a default")
    }
}

/// Checks a broker setting that was changed while running, and returns the value as Kafka prints it. A value with an
/// unknown name is returned unchanged, because another version may have stored it.
fn normalize_known(name: &str, value: &str) -> Result<String, ConfigError> {
    listeners::find_setting(name).map_or_else(|| Ok(value.to_owned()), |setting| setting.normalize_supported(value))
}
