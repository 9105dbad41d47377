//! The first part of a broker's start: gives the data directory an identity, opens the cluster port, and finds or
//! bootstraps the cluster.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use config::{BrokerConfig, ClusterConfig, HostPort};
use model::BrokerId;
use peer::{CallError, Dialer, Identity, Message, Options, Peers, Secret};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::calls::service::PeerService;
use crate::directory::meta::Meta;
use crate::error::StartError;
use crate::host::env::Env;
use crate::host::workers::Workers;
use crate::joining::certificates;
use crate::joining::founding::{OtherBrokers, discover_or_bootstrap, founders};
use crate::joining::port::Port;

/// The maximum time to wait for a `node.id` from a cluster that is still starting.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause between two requests for a `node.id`.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

/// The temporary id of a broker that asks for its `node.id`.
const JOINING_ID: BrokerId = BrokerId(i32::MAX);

/// Gives a new directory its identity, opens the cluster port, and joins or bootstraps the cluster.
pub(crate) async fn enter(
    config: &BrokerConfig,
    env: &Env,
    workers: &Workers,
    meta: Option<Meta>,
    port: Option<Port>,
    other_brokers: Option<OtherBrokers>,
    is_drill: bool,
) -> Result<(Meta, Arc<Links>), StartError> {
    let dir = &config.data_dir();
    let (Some(cluster), Some(port)) = (config.cluster_config(), port) else {
        return start_standalone(config, env, dir, meta);
    };
    let secret = secret(config)?;
    let dialer = certificates::dialer(cluster.tls.as_ref(), &secret, env, &port.address).await?;
    let mut meta = match meta {
        Some(meta) => meta,
        None => {
            let id = if config.has_node_id() || cluster.join.is_empty() {
                config.node_id()
            } else {
                ask_for_id(cluster, env, (&secret, &dialer), &port).await?
            };
            Meta::make(env, dir, id.0)?
        }
    };
    let (me, random) = (BrokerId(meta.node_id), &*env.random);
    // A restore rehearsal (`--drill`) runs copies of real brokers. A different cluster id makes the real ones reject them.
    let cluster_id = meta.cluster().map(|id| if is_drill { format!("{id}-drill") } else { id.to_owned() });
    let identity = Identity::new(me, meta.directory_id, port.address.clone(), cluster_id, random);
    let links = Links::new(&identity, &*env.clock, workers.replication());
    let peers = connections(&identity, (secret, dialer), env, &links);
    links.set_peers(peers.clone());
    port.open(&peers); // before the search for the cluster, since the other initial members poll this broker
    if meta.cluster().is_none() {
        let cluster_to_enter = if cluster.nodes.is_empty() && cluster.join.is_empty() {
            meta.new_cluster_id(env)
        } else {
            discover_or_bootstrap(&peers, &identity, cluster, other_brokers, random).await
        };
        meta.store_cluster(env, dir, cluster_to_enter)?; // before others learn the id
        peers.set_cluster(&meta.cluster_id);
    }
    let mut others = founders(config);
    others.remove(&me);
    peers.set_addresses(others);
    Ok((meta, links))
}

/// Prepares a standalone broker, which has no cluster port.
fn start_standalone(
    config: &BrokerConfig,
    env: &Env,
    dir: &Path,
    meta: Option<Meta>,
) -> Result<(Meta, Arc<Links>), StartError> {
    let meta = match meta {
        None => Meta::create_standalone(env, dir, config.node_id().0)?,
        Some(mut meta) => {
            if meta.cluster().is_none() {
                // The broker had a cluster port when it was first started, but never reached the other initial members.
                meta.store_cluster(env, dir, meta.new_cluster_id(env))?;
            }
            meta
        }
    };
    let nowhere = HostPort { host: "localhost".to_owned(), port: 0 };
    let me = Identity::new(BrokerId(meta.node_id), meta.directory_id, nowhere, None, &*env.random);
    Ok((meta, Links::new(&me, &*env.clock, Vec::new())))
}

fn connections(me: &Identity, (secret, dialer): (Secret, Arc<dyn Dialer>), env: &Env, links: &Arc<Links>) -> Peers {
    let service = Arc::new(PeerService::new(links));
    let mut threads = links.replication_threads.iter();
    let _main_connections_run_there = threads.next().map(Handle::enter);
    let channel_threads = threads.cloned().collect();
    let options =
        Options { cadence: links.cadence, lateness: links.lateness.clone(), channel_threads, ..Options::default() };
    Peers::new(me.clone(), secret, options, dialer, service, env.random.clone())
}

/// Asks the cluster that this broker joins to choose its `node.id`. Waits if the cluster is still starting.
async fn ask_for_id(
    cluster: &ClusterConfig,
    env: &Env,
    (secret, dialer): (&Secret, &Arc<dyn Dialer>),
    port: &Port,
) -> Result<BrokerId, StartError> {
    let temporary = Identity::new(JOINING_ID, Uuid::nil(), port.address.clone(), None, &*env.random);
    let peers = connections(
        &temporary,
        (secret.clone(), dialer.clone()),
        env,
        &Links::new(&temporary, &*env.clock, Vec::new()),
    );
    let begun = Instant::now();
    let result = loop {
        match ask_each(&peers, &cluster.join).await {
            Err(IdRequestError { is_starting: true, .. }) if begun.elapsed() < JOIN_TIMEOUT => {
                sleep(RETRY_BACKOFF).await
            }
            result => break result,
        }
    };
    peers.shutdown().await;
    result.map_err(|IdRequestError { reason, .. }| StartError::Join(reason))
}

/// The reason why no `node.id` was given.
struct IdRequestError {
    /// True if a broker answered but could not give an id yet.
    is_starting: bool,
    reason: String,
}

async fn ask_each(peers: &Peers, addresses: &[HostPort]) -> Result<BrokerId, IdRequestError> {
    let (mut errors, mut is_starting) = (Vec::new(), false);
    for broker in addresses {
        match peers.ask(broker, kinds::JOIN, Message::default()).await {
            Ok((_, answer)) => match <[u8; 4]>::try_from(&answer[..]) {
                Ok(id) => return Ok(BrokerId(i32::from_le_bytes(id))),
                Err(_) => errors.push(format!("{broker} responded in the format of another version")),
            },
            Err(reason) => {
                is_starting |= matches!(reason, CallError::Failed(_));
                errors.push(format!("{broker}: {reason}"));
            }
        }
    }
    Err(IdRequestError { is_starting, reason: errors.join("; ") })
}

fn secret(config: &BrokerConfig) -> Result<Secret, StartError> {
    let text = config.cluster_secret().ok_or_else(|| StartError::Secret("none is set".to_owned()))?;
    text.parse().map_err(|err: peer::SecretError| StartError::Secret(err.to_string()))
}
