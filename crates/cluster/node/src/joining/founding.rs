//! Finds the cluster of a new broker, or bootstraps it.
//!
//! The initial members (`founders` in the code) are the brokers in `cluster.nodes`. Each one polls the others until one
//! of them belongs to a cluster. The polling broker then joins that cluster: it has lost its disk, or was started late.
//! If none belongs to a cluster, the one with the lowest id bootstraps it, but only once all others have responded. It
//! must wait for all: otherwise members that have lost their disks could bootstrap a second cluster.
//!
//! The bootstrapping broker chooses the cluster's id. It makes all initial members, itself included, the first voters
//! of the controller's Raft group, each with its directory id. The others learn the cluster's id at their next poll. So
//! a cluster is founded once, in whatever order its brokers start.
//!
//! A cluster may have outgrown its initial members. If the other brokers can be looked up, as the pods of a StatefulSet
//! can, they must all respond too before a cluster is bootstrapped.
//!
//! A broker with `cluster.join` never bootstraps a cluster. It polls those addresses until one belongs to a cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use config::{BrokerConfig, ClusterConfig, HostPort};
use futures::future::BoxFuture;
use model::{BrokerId, Random};
use peer::{Identity, Message, Peers};
use tokio::time::{Instant, sleep};

use crate::calls::kinds;
use crate::directory::meta::{ClusterToEnter, Founder, new_cluster_id};

/// The initial backoff between polling rounds. It is short, so that brokers that start together find each other
/// quickly.
const FIRST_BACKOFF: Duration = Duration::from_millis(50);

/// The maximum backoff of an initial member. It is short, since all initial members wait for each other.
const FOUNDERS_MAX_BACKOFF: Duration = Duration::from_millis(200);

/// The maximum backoff of a joining broker. It can be longer, since no other broker waits for it.
const JOINING_MAX_BACKOFF: Duration = Duration::from_secs(1);

/// The time until a missing broker is first logged. It is logged again after each `WARNING_INTERVAL`.
const FIRST_WARNING_AFTER: Duration = Duration::from_secs(3);
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// Looks up the cluster ports of all other brokers, including those that `cluster.nodes` does not list.
pub type OtherBrokers = Box<dyn Fn() -> BoxFuture<'static, Result<Vec<HostPort>, String>> + Send + Sync>;

/// Exponential backoff: each pause is twice as long as the previous one, up to `max`.
pub(crate) struct Backoff {
    next: Duration,
    max: Duration,
}

impl Backoff {
    fn up_to(max: Duration) -> Self {
        Backoff { next: FIRST_BACKOFF, max }
    }

    /// Returns the backoff for a joining broker.
    pub(crate) fn joining() -> Self {
        Backoff::up_to(JOINING_MAX_BACKOFF)
    }

    /// Sleeps for the current pause, and doubles the next.
    pub(crate) async fn wait(&mut self) {
        sleep(self.next).await;
        self.next = (self.next * 2).min(self.max);
    }
}

/// Polls the configured brokers until one of them belongs to a cluster, or until this broker may bootstrap a cluster.
/// The bootstrap happens only in memory: the caller must store the returned cluster before announcing it to other
/// brokers.
pub(crate) async fn discover_or_bootstrap(
    peers: &Peers,
    me: &Identity,
    config: &ClusterConfig,
    other_brokers: Option<OtherBrokers>,
    random: &dyn Random,
) -> ClusterToEnter {
    let mut others: BTreeMap<BrokerId, Identity> = BTreeMap::new();
    let other_founders = config.nodes.iter().filter(|(id, _)| **id != me.broker);
    let addresses: Vec<(Option<BrokerId>, HostPort)> = if config.nodes.is_empty() {
        config.join.iter().map(|place| (None, place.clone())).collect()
    } else {
        other_founders.map(|(id, place)| (Some(*id), place.clone())).collect()
    };
    let (mut backoff, message) = if config.nodes.is_empty() {
        (Backoff::joining(), "this broker is waiting for a response from the cluster that it joins")
    } else {
        (Backoff::up_to(FOUNDERS_MAX_BACKOFF), "this broker is waiting for the other initial members of the cluster")
    };
    let mut warn_at = Instant::now() + FIRST_WARNING_AFTER;
    loop {
        let mut missing = Vec::new();
        for (id, place) in &addresses {
            let answer = peers.ask(place, kinds::IDENTITY, Message::default()).await;
            match answer.map_err(|err| err.to_string()).and_then(|(identity, _)| check_id(*id, identity)) {
                Ok(Identity { cluster: Some(id), .. }) => return ClusterToEnter::existing(id),
                Ok(identity) => drop(others.insert(identity.broker, identity)),
                Err(err) => missing.push(format!("{place}: {err}")),
            }
        }
        let has_lowest_id = config.nodes.keys().next() == Some(&me.broker);
        if let Some(look_up) = other_brokers.as_ref().filter(|_| has_lowest_id) {
            match cluster_of_unlisted(peers, config, look_up).await {
                Ok(Some(cluster)) => return cluster,
                Ok(None) => {}
                Err(err) => missing.push(err),
            }
        }
        if has_lowest_id && missing.is_empty() {
            let founder = |it: &Identity| Founder { node_id: it.broker.0, directory_id: it.directory };
            let founders: Vec<Founder> = others.values().chain([me]).map(founder).collect();
            let cluster_id = new_cluster_id(random);
            tracing::info!(cluster = cluster_id, founders = founders.len(), "the cluster is bootstrapped");
            return ClusterToEnter { cluster_id, founders };
        }
        if Instant::now() >= warn_at {
            warn_at = Instant::now() + WARNING_INTERVAL;
            let waiting_for =
                if missing.is_empty() { "the bootstrapping broker".to_owned() } else { missing.join("; ") };
            tracing::warn!(waiting_for, "{message}");
        }
        backoff.wait().await;
    }
}

/// Asks the brokers that are not initial members for their cluster. Returns `None` if all respond that they have none.
async fn cluster_of_unlisted(
    peers: &Peers,
    config: &ClusterConfig,
    look_up: &OtherBrokers,
) -> Result<Option<ClusterToEnter>, String> {
    let mut missing = Vec::new();
    for unlisted in look_up().await?.iter().filter(|it| !config.nodes.values().any(|listed| listed == *it)) {
        match peers.ask(unlisted, kinds::IDENTITY, Message::default()).await {
            Ok((Identity { cluster: Some(id), .. }, _)) => return Ok(Some(ClusterToEnter::existing(id))),
            Ok(_) => {}
            Err(err) => missing.push(format!("{unlisted}: {err}")),
        }
    }
    if missing.is_empty() { Ok(None) } else { Err(missing.join("; ")) }
}

/// Checks that the broker at an address has the id that `cluster.nodes` gives for it.
fn check_id(id: Option<BrokerId>, found: Identity) -> Result<Identity, String> {
    match id {
        Some(id) if id != found.broker => Err(format!(
            "that broker has node.id {}, but cluster.nodes says {id}; give each node the same list and its own id",
            found.broker
        )),
        _ => Ok(found),
    }
}

/// Returns the initial members: the brokers in `cluster.nodes`. The list must be the same on each of them.
pub(crate) fn founders(config: &BrokerConfig) -> BTreeMap<BrokerId, HostPort> {
    let nodes = config.cluster_config().into_iter().flat_map(|cluster| &cluster.nodes);
    nodes.map(|(id, place)| (*id, place.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn joining_brokers_ask_often_at_first_and_then_once_a_second() {
        let (begun, mut backoff) = (Instant::now(), Backoff::joining());
        let mut waited = Vec::new();
        for _ in 0..7 {
            backoff.wait().await;
            waited.push(begun.elapsed().as_millis());
        }
        assert_eq!(waited, [50, 150, 350, 750, 1550, 2550, 3550]);
    }
}
