//! Starts and stops a broker.
//!
//! Startup takes the same path for an empty directory and after a clean stop, a kill or a power cut. The broker reads
//! its identity and opens the journal. It then restores each Raft group from its manifest, and replays the journal.
//! Clients are accepted when all groups are ready, except that a broker in a cluster does not wait for the shards.

use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use config::{BrokerConfig, group_values_out_of_bounds};
use controller::Resource;
use node::{Descriptors, Env, Incoming, Lock, Node, Port, StartError, Workers};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

use crate::amqp_clients::{self, AmqpPort};
use crate::background;
use crate::background::backup_state::Backups;
use crate::background::bucket_state::BucketChecks;
use crate::background::checkpoints::{Troubles, checkpoint_all};
use crate::broker::Broker;
use crate::clients::accept;
use crate::clients::accept_rate::AcceptRate;
use crate::clients::budget::Budget;
use crate::clients::connections::Connections;
use crate::clients::listener::{self, Bound, Listener};
use crate::clients::stats::OpenConnections;
use crate::clients::threads::ClientThreads;
use crate::cluster::{calls, stateful_set};
use crate::fetch::{RemoteReads, Sessions};
use crate::groups::Groups;
use crate::messaging::Messaging;
use crate::problems;
use crate::produce::backpressure::Backpressure;
use crate::produce::disk_space::DiskSpace;
use crate::produce::known_schemas::KnownSchemas;
use crate::produce::recompression::Recompressions;
use crate::queues::Queues;
use crate::quotas::Quotas;
use crate::shares::Shares;
use crate::telemetry::Telemetry;
use crate::transactions::Transactions;

/// The maximum time for the last checkpoint of a stop. Users expect Ctrl-C to work within a second.
const CHECKPOINT_AT_STOP: Duration = Duration::from_millis(600);

/// The maximum time that a stop waits for other brokers to take over leadership.
const TRANSFER_AT_STOP: Duration = Duration::from_millis(300);

/// Like [`TRANSFER_AT_STOP`], in a Kubernetes pod, where no user waits for the stop. The new leaders may need this long
/// on a busy machine.
const TRANSFER_IN_POD: Duration = Duration::from_secs(5);

/// The maximum time that a stop waits for the current step of a compaction.
const COMPACTION_AT_STOP: Duration = Duration::from_millis(300);

/// A running broker with the lock on its data directory.
pub struct Running {
    /// The broker.
    pub broker: Arc<Broker>,
    /// The lock on the data directory. No other broker may open the directory while this one runs.
    pub(crate) lock: Lock,
}

impl Running {
    /// Starts a broker. It serves clients when this returns.
    pub async fn start(config: Arc<BrokerConfig>, env: Env) -> Result<Running, StartError> {
        let backlog = u32::try_from(config.socket_listen_backlog_size()).unwrap_or(1);
        let mut bound = Vec::new();
        for listener in config.listeners() {
            bound.push(listener::bind(listener, backlog, &env).await?);
        }
        let amqp = AmqpPort::bind(&config, backlog).await?;
        let listeners = bound.iter().map(|bound| bound.listener.clone()).collect();
        let port = match config.cluster_config() {
            Some(cluster) => Some(Port::bind(cluster).await?),
            None => None,
        };
        let workers = match port {
            None => Workers::together(env.executor.clone()).await,
            Some(_) => Workers::apart(env.executor.clone()),
        };
        let (broker, lock) = open(config, env, workers, listeners, port).await?;
        serve(&broker, bound).await;
        amqp.into_iter().for_each(|amqp| amqp.open(&broker));
        Ok(Running { broker, lock })
    }

    /// Starts a broker that opens no socket. Clients connect only through [`Running::attach`], and other brokers
    /// through `incoming`. The configured addresses are still advertised.
    pub async fn start_detached(
        config: Arc<BrokerConfig>,
        env: Env,
        incoming: Option<Incoming>,
    ) -> Result<Running, StartError> {
        let mut listeners = Vec::new();
        for listener in config.listeners() {
            listeners.push(listener::unbound(listener, &env).await?);
        }
        let cluster = config.cluster_config().zip(incoming);
        let port = cluster.map(|(cluster, incoming)| Port::elsewhere(cluster, incoming));
        let workers = Workers::apart(env.executor.clone());
        let (broker, lock) = open(config, env, workers, listeners, port).await?;
        background::start(&broker);
        Ok(Running { broker, lock })
    }

    /// Serves a client that connects by `stream`, as if it came from `address` to the first listener. Returns at once;
    /// the client is served until it leaves or the broker stops.
    pub fn attach<S>(&self, stream: S, address: SocketAddr)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        if let Some(listener) = self.broker.listeners.first() {
            accept::admit(&self.broker, listener, address, Box::new(stream));
        }
    }

    /// Serves a client like [`attach`](Self::attach), by the listener with this name. Does nothing if there is none.
    pub fn attach_to<S>(&self, listener: &str, stream: S, address: SocketAddr)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        if let Some(listener) = self.broker.listeners.iter().find(|it| it.name == listener) {
            accept::admit(&self.broker, listener, address, Box::new(stream));
        }
    }

    /// Serves an AMQP client like [`attach`](Self::attach). Does nothing if the setting `amqp` is off.
    pub fn attach_amqp(&self, stream: impl amqp::Stream + 'static, address: SocketAddr) {
        amqp_clients::serve(&self.broker, Box::new(stream), address);
    }

    /// Stops the broker: hands over its leaderships, ends all requests, and takes a last checkpoint, so that the next
    /// start has nothing to replay.
    pub async fn stop(self) {
        let broker = self.broker;
        broker.messaging.shut_down().await;
        // Transfer leadership first, so that the other brokers need not detect that this broker is gone.
        let config = broker.config();
        let time_limit = if config.stateful_set().is_some() { TRANSFER_IN_POD } else { TRANSFER_AT_STOP };
        if config.controlled_shutdown_enable() && timeout(time_limit, broker.links.transfer_leadership()).await.is_err()
        {
            tracing::info!("stopped before all leaderships were transferred; the other brokers elect new leaders");
        }
        broker.stop.stop();
        // No compaction may still write to the directory when the next broker opens it.
        if timeout(COMPACTION_AT_STOP, broker.compactions.ended()).await.is_err() {
            tracing::info!("stopped during a compaction, which the next start repeats");
        }
        // The next start replays whatever this checkpoint does not finish in time.
        let mut troubles = Troubles::default();
        if timeout(CHECKPOINT_AT_STOP, checkpoint_all(&broker, &mut troubles)).await.is_err() {
            tracing::info!("stopped without a last checkpoint; the next start replays the journal");
        }
        broker.node.shut_down().await;
        broker.back_up_at_stop().await;
        drop(self.lock);
    }
}

/// Opens the data directory and starts all parts of the broker that must run before clients are accepted.
pub(crate) async fn open(
    config: Arc<BrokerConfig>,
    env: Env,
    workers: Arc<Workers>,
    listeners: Vec<Arc<Listener>>,
    port: Option<Port>,
) -> Result<(Arc<Broker>, Lock), StartError> {
    let advertised = listeners.iter().map(|listener| (listener.name.clone(), listener.advertised.clone())).collect();
    stateful_set::wait_for_service(&config, &env).await;
    let other_pods = stateful_set::other_pods(&config, &env);
    let (node, lock) = Node::open(config.clone(), env, workers, advertised, port, other_pods).await?;
    let descriptors = Descriptors::within(node.env.descriptors);
    descriptors.tell_if_few(node.env.descriptors);
    let broker = Arc::new_cyclic(|this| Broker {
        messaging: Messaging::new(this.clone(), &node.env),
        amqp_url: Default::default(),
        amqp_connections: Default::default(),
        groups: Groups::default(),
        transactions: Transactions::default(),
        shares: Shares::new(&node.env),
        queues: Queues::default(),
        mirrors: Default::default(),
        quotas: Quotas::new(&config),
        sessions: Sessions::new(node.env.random.clone(), config.max_incremental_fetch_session_cache_slots()),
        backpressure: Backpressure::default(),
        disk_space: DiskSpace::new(node.env.disk.clone(), config.data_dir(), node.sizes),
        failed_reads: Default::default(),
        denied_file: Default::default(),
        missing_files: Default::default(),
        catch_up: Default::default(),
        is_exiting: Default::default(),
        budget: Budget::new(node.memory.request_bytes),
        recompressions: Recompressions::new(node.memory.recompressions),
        schemas: KnownSchemas::default(),
        compactions: Default::default(),
        uploads: Default::default(),
        tiering: Default::default(),
        remote_reads: RemoteReads::new(node.memory.bucket_reads),
        backups: Backups::of(&node),
        bucket_checks: BucketChecks::new(node.env.clock.now_ms()),
        crashes: Default::default(),
        authorizer: config.authorizer().cloned(),
        audit: Default::default(),
        connection_warnings: Default::default(),
        record_warnings: Default::default(),
        ignored_access_at_start: problems::ignored_access_control(&node.image(), &config).is_some(),
        telemetry: Telemetry::default(),
        metrics: Default::default(),
        loggers: Default::default(),
        listeners,
        connections: Connections::new(descriptors.connections),
        open_connections: OpenConnections::default(),
        accept_rate: AcceptRate::default(),
        node,
    });
    let callee: Weak<Broker> = Arc::downgrade(&broker); // weak, because the broker owns the node that gets it
    broker.set_clients(Box::new(move |kind, body| calls::answer(callee.upgrade(), kind, body)));
    broker.quotas.take(&broker.image());
    warn_of_settings_without_effect(&broker.config());
    warn_of_groups_out_of_bounds(&broker);
    if let Some(problem) = broker.open_access() {
        tracing::warn!("{}; {}", problem.what, problem.hint);
    }
    broker.disk_space.measure(&broker.journal);
    broker.node.start_shards().await?;
    Ok((broker, lock))
}

fn warn_of_settings_without_effect(config: &BrokerConfig) {
    for (reason, settings) in config.without_effect() {
        tracing::warn!("these settings have no effect: {} ({reason})", settings.join(", "));
    }
}

/// Warns of group settings that an earlier broker configuration allowed, but that are now out of bounds.
fn warn_of_groups_out_of_bounds(broker: &Broker) {
    let image = broker.image();
    let config = broker.config();
    for (resource, settings) in image.all_settings() {
        let Resource::Group(group) = resource else { continue };
        for problem in group_values_out_of_bounds(settings, &config) {
            tracing::warn!(group, "{problem}");
        }
    }
}

/// Starts the background work and accepts clients.
async fn serve(broker: &Arc<Broker>, bound: Vec<Bound>) {
    background::start(broker);
    let threads = ClientThreads::start(broker).await;
    for Bound { listener, sockets } in bound {
        for socket in sockets {
            accept::start(broker.clone(), listener.clone(), socket, threads.clone());
        }
    }
}
