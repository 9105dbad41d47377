//! Registers this broker with the cluster. The bootstrapping broker first creates the cluster's image.
//!
//! A broker gets the controller's log only after it is registered. So it asks the brokers in its settings for the
//! addresses of all others, keeps connections with them, and learns from their heartbeats who leads the controller.
//!
//! A broker that was removed before its start joins again. A process that has been a member never does.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use config::BrokerConfig;
use controller::{Bootstrap, ClusterImage, Command, Controller, ControllerError, Registration, SubmitError};
use futures::future::join;
use model::{BrokerId, ErrorCode, HostPort, RaftGroupId, has_majority};
use peer::{CallError, Message, Peers};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::calls::kinds;
use crate::calls::links::Links;
use crate::error::StartError;
use crate::joining::broker_addresses;
use crate::joining::founding::{Backoff, founders};
use crate::leadership::cut_off::REMOVAL;
use crate::node::Node;

/// The interval at which this broker checks if the controller has a leader.
const LEADER_BACKOFF: Duration = Duration::from_millis(50);

/// The pause after a rejection. It is longer, since a rejection costs an entry in the controller's log.
const REFUSED_BACKOFF: Duration = Duration::from_millis(250);

/// The delay before a pending registration is logged. A short wait is normal when brokers start together.
const FIRST_WARNING_AFTER: Duration = Duration::from_secs(3);

/// A broker that has had nothing from the controller's leader for this long asks whether it was removed.
const REMOVAL_CHECK_INTERVAL: Duration = Duration::from_millis(1500);

/// The fix if the controller will never have a leader again.
const LOST_DISKS: &str = "; if most brokers have lost their disks, see `tidelog repair --help` for --lost-brokers";

/// Registers this broker. Resolves when its local image contains the registration. Only the broker that bootstraps the
/// cluster passes `bootstrap`.
pub(crate) async fn register(
    links: &Arc<Links>,
    config: &BrokerConfig,
    controller: &Controller,
    bootstrap: Option<Bootstrap>,
    registration: Registration,
) -> Result<(), StartError> {
    let Some(peers) = links.peers() else {
        controller.ready().await?;
        let version = try_register(controller, bootstrap.as_ref(), &registration).await?;
        return Ok(controller.wait_for_image(version).await?);
    };
    let failures = watch::Sender::new(String::new());
    let registered = async {
        let version = register_among_others(links, controller, bootstrap.as_ref(), &registration, &failures).await?;
        tokio::select! {
            biased;
            known = until_known(controller, &registration, version) => known,
            never = watch_for_removal(links, registration.id) => never,
        }
    };
    tokio::select! {
        biased;
        registered = registered => registered?,
        never = discover_brokers(links, peers, config, &failures) => never,
    }
    // The registration in the image may date from an earlier run. The image may then be stale, and lack the revocation
    // of permissions while this broker was down.
    if config.authorizer().is_some() {
        // Nobody connects to a removed broker, or sends it the image.
        let rejoin = join(discover_brokers(links, peers, config, &failures), confirm(links, controller, &registration));
        tokio::select! {
            biased;
            refreshed = controller.refresh() => if let Err(err) = refreshed {
                tracing::warn!(%err, "this broker can't reach the controller, and starts with the ACLs that it knows");
            },
            (never, ()) = rejoin => never,
        }
    }
    Ok(())
}

/// Waits until the local image has reached `version`, and has the registration.
async fn until_known(controller: &Controller, registration: &Registration, version: u64) -> Result<(), StartError> {
    if let Err(err) = controller.wait_for_image(version).await {
        controller.ready().await?; // its error names the cause
        return Err(err.into());
    }
    let is_known =
        |image: &Arc<ClusterImage>| image.broker(registration.id).is_some_and(|known| registration.is_same_as(known));
    controller.watch().wait_for(is_known).await.map_err(|_| StartError::Controller(ControllerError::Stopped))?;
    Ok(())
}

/// Notices it if this broker is removed before its image has its registration.
async fn watch_for_removal(links: &Arc<Links>, id: BrokerId) -> ! {
    loop {
        sleep(REMOVAL_CHECK_INTERVAL).await;
        if is_listed(links, id).await == Some(false) {
            stay_removed().await;
        }
    }
}

/// Waits for the operator, because a supervisor would restart a broker that exits, and it would join again.
async fn stay_removed() -> ! {
    tracing::warn!("{}; {}", REMOVAL.0, REMOVAL.1);
    std::future::pending().await
}

/// Returns true if a registration was rejected because this process had registered before, and was removed.
fn is_removal(error: &SubmitError) -> bool {
    error.code() == ErrorCode::BrokerIdNotRegistered
}

/// Tries to register until it succeeds, and returns the version of the image that has the registration. `failures` are
/// the brokers that did not answer, as text for the log.
async fn register_among_others(
    links: &Links,
    controller: &Controller,
    bootstrap: Option<&Bootstrap>,
    registration: &Registration,
    failures: &watch::Sender<String>,
) -> Result<u64, StartError> {
    let mut status = controller.status();
    let (begun, mut last_warning) = (Instant::now(), String::new());
    loop {
        let leader = status.borrow_and_update().leader.or_else(|| controller_leader(links));
        let image = controller.image();
        let (err, pause) = match leader {
            None if begun.elapsed() > FIRST_WARNING_AFTER
                && can_serve_without_controller(links, &image, registration) =>
            {
                return Ok(image.version());
            }
            Some(_) => match try_register(controller, bootstrap, registration).await {
                Ok(version) => return Ok(version),
                Err(err) if is_removal(&err) => stay_removed().await,
                Err(err) => (err.to_string(), REFUSED_BACKOFF),
            },
            None => (format!("the controller has no leader yet{}{LOST_DISKS}", *failures.borrow()), LEADER_BACKOFF),
        };
        if last_warning != err && begun.elapsed() > FIRST_WARNING_AFTER {
            tracing::warn!(err, "this broker is not registered yet");
            last_warning = err;
        }
        tokio::select! {
            biased;
            changed = status.changed() => if changed.is_err() { return Ok(controller.ready().await.map(|()| 0)?) },
            () = sleep(pause) => {}
        }
    }
}

/// Returns true if this broker is registered already, and reaches the majority of one of its shards, but not the controller's.
/// That shard may be waiting for it.
fn can_serve_without_controller(links: &Links, image: &ClusterImage, registration: &Registration) -> bool {
    let (me, connected) = (registration.id, links.connected_brokers());
    let is_reached = |members: &[BrokerId]| has_majority(members, |id| *id == me || connected.contains_key(id));
    let can_work = |members: &[BrokerId]| members.len() > 1 && members.contains(&me) && is_reached(members);
    image.broker(me).is_some_and(|known| !known.fenced && registration.is_same_as(known))
        && !is_reached(image.controllers())
        && image.shards().any(|shard| can_work(&shard.members))
}

/// Registers this broker again if the cluster removed it before its start, and notices a later removal. The log is not
/// replicated to a removed broker, so its own image may still list it, and [`register`] then had nothing to do.
pub(crate) async fn watch_registration(node: Arc<Node>) {
    if let Some(registration) = node.image().broker(node.id()).map(|own| Registration::of(own)) {
        tokio::select! {
            biased;
            () = node.stop.requested() => return,
            () = confirm(&node.links, &node.controller, &registration) => {}
        }
    }
    while node.tick(REMOVAL_CHECK_INTERVAL).await {
        let group = node.controller.group();
        let has_log = group.holds_lease() || group.kept_up_ago().is_some_and(|ago| ago < REMOVAL_CHECK_INTERVAL);
        let Some(is_listed) = (if has_log { Some(true) } else { is_listed(&node.links, node.id()).await }) else {
            continue;
        };
        if !node.is_removed.swap(!is_listed, Ordering::Relaxed) && !is_listed {
            tracing::warn!("{}; {}", REMOVAL.0, REMOVAL.1);
        }
    }
}

impl Node {
    /// Returns true if this broker learns within a few seconds that it was removed.
    pub async fn notices_removal(&self) -> bool {
        let deadline = Instant::now() + 3 * REMOVAL_CHECK_INTERVAL;
        while self.removal().is_none() && Instant::now() < deadline {
            sleep(LEADER_BACKOFF).await;
        }
        self.removal().is_some()
    }
}

/// Asks the controller's leader if it lists a broker. Returns `None` without an answer.
async fn is_listed(links: &Arc<Links>, id: BrokerId) -> Option<bool> {
    let leader = controller_leader(links)?;
    // Only a leader reports. The last known one may have returned with an empty disk, and list no broker.
    links.ask_of(leader, kinds::REPORT, &[RaftGroupId::CONTROLLER]).await.pop()?;
    let listed = links.ask(leader, kinds::BROKER_ADDRESSES, Bytes::new()).await.ok()?;
    Some(broker_addresses::decode(&listed)?.contains_key(&id))
}

/// Registers this broker if it was removed before its start: the controller's leader does not list it, and has never
/// sent its log to this process. Retries until that has succeeded.
async fn confirm(links: &Arc<Links>, controller: &Controller, registration: &Registration) {
    let attempt = async || {
        if !is_listed(links, registration.id).await? && controller.group().kept_up_ago().is_none() {
            match controller.submit(Command::RegisterBroker(registration.clone())).await {
                Ok(_) => tracing::info!("this broker was removed from the cluster, and has joined it again"),
                Err(err) => return is_removal(&err).then_some(()),
            }
        }
        Some(())
    };
    while attempt().await.is_none() {
        sleep(REFUSED_BACKOFF).await;
    }
}

fn controller_leader(links: &Links) -> Option<BrokerId> {
    links.leaders.of(RaftGroupId::CONTROLLER).map(|lead| lead.leader)
}

/// Sends the registration once. The bootstrapping broker first creates the cluster image, unless it exists already.
async fn try_register(
    controller: &Controller,
    bootstrap: Option<&Bootstrap>,
    broker: &Registration,
) -> Result<u64, SubmitError> {
    if let Some(bootstrap) = bootstrap.filter(|_| !controller.image().is_bootstrapped()) {
        controller.bootstrap(bootstrap.clone()).await?;
    }
    controller.submit_registration(broker.clone()).await
}

/// Maintains connections to the known brokers, and asks the configured brokers for the addresses of further ones. Never
/// returns. Publishes the brokers that did not respond to `failures`.
pub(crate) async fn discover_brokers(
    links: &Links,
    peers: &Peers,
    config: &BrokerConfig,
    failures: &watch::Sender<String>,
) -> ! {
    let cluster = config.cluster_config();
    let listed = cluster.into_iter().flat_map(|cluster| cluster.join.iter().chain(cluster.nodes.values()));
    let listed: Vec<HostPort> = listed.cloned().collect();
    let mut known = founders(config);
    let mut backoff = Backoff::joining();
    loop {
        known.extend(links.broker_addresses());
        let mut failed = String::new();
        for place in &listed {
            match peers.ask(place, kinds::BROKER_ADDRESSES, Message::default()).await {
                Ok((identity, brokers)) => {
                    known.insert(identity.broker, identity.address);
                    known.extend(broker_addresses::decode(&brokers).unwrap_or_default());
                }
                Err(CallError::Myself) => {}
                Err(err) => failed.push_str(&format!("; {place}: {err}")),
            }
        }
        known.remove(&peers.me().broker);
        peers.set_addresses(known.clone());
        failures.send_replace(failed);
        backoff.wait().await;
    }
}
