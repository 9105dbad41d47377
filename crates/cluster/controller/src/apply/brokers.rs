//! Applies the commands about brokers. Every replica must get the same result, using only the image and the command.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{BrokerId, ErrorCode};

use super::{Outcome, Rejection};
use crate::command::{DrainBroker, FenceBroker, Registration, UnregisterBroker};
use crate::image::{BrokerImage, Draft, Resource};

/// The setting that lists the drained brokers. It is a cluster-wide broker default, so Kafka's tools can read and
/// change it. Each broker's `drained` field mirrors the setting, and `update_drained_fields` keeps the two in sync.
pub const DRAINED: &str = "drained.brokers";

/// Registers a broker. A registration with a different data directory comes from a different broker, which may take
/// over the id only if the registered broker is fenced.
pub(super) fn register(draft: &mut Draft, command: Registration, index: u64) -> Result<Outcome, Rejection> {
    if !draft.image().is_bootstrapped() {
        // The bootstrap command registers the founders as fenced, which would undo this registration.
        return Err(Rejection::stale("The cluster is not bootstrapped yet."));
    }
    let known = draft.image().broker(command.id);
    if known.is_some_and(|known| known.directory != command.directory && !known.fenced) {
        let message = "Another broker is registered with that broker id.";
        return Err(Rejection::new(ErrorCode::DuplicateBrokerRegistration, message));
    }
    store_registration(draft, command, index);
    Ok(Outcome::BrokerRegistered { epoch: index })
}

/// Allocates an id that no broker has or ever had.
pub(super) fn allocate_id(draft: &mut Draft) -> Result<Outcome, Rejection> {
    let image = draft.image();
    let last = image.brokers().map(|broker| broker.id.0).max().unwrap_or(0);
    let id = image.next_broker().max(last.saturating_add(1));
    if id == i32::MAX {
        return Err(Rejection::new(
            ErrorCode::PolicyViolation,
            "All automatic broker ids are in use: set node.id on the new broker.",
        ));
    }
    draft.set_next_broker(id + 1);
    Ok(Outcome::BrokerId(BrokerId(id)))
}

/// Stores a broker's registration, and unfences the broker.
pub(super) fn store_registration(draft: &mut Draft, broker: Registration, epoch: u64) {
    let drained = drained_ids(draft).contains(&broker.id);
    draft.put_broker(BrokerImage { drained, ..to_image(broker, epoch) });
}

pub(super) fn to_image(broker: Registration, epoch: u64) -> BrokerImage {
    let Registration { id, directory, rack, listeners, cluster, shards } = broker;
    let (fenced, drained, away_since_ms) = (false, false, None);
    BrokerImage { id, directory, rack, listeners, fenced, epoch, cluster, shards, drained, away_since_ms }
}

/// Fences or unfences a broker. Fencing a broker again keeps its original `away_since_ms`.
pub(super) fn fence(draft: &mut Draft, command: &FenceBroker) -> Result<Outcome, Rejection> {
    let mut broker = BrokerImage::clone(registered_broker(draft, command.id)?.as_ref());
    if broker.epoch != command.epoch {
        let message = format!("Expected broker epoch {}, but got broker epoch {}", broker.epoch, command.epoch);
        return Err(Rejection::new(ErrorCode::StaleBrokerEpoch, message));
    }
    broker.away_since_ms = if command.fenced { broker.away_since_ms.or(command.at_ms) } else { None };
    broker.fenced = command.fenced;
    draft.put_broker(broker);
    Ok(Outcome::BrokerFenced)
}

/// Drains or undrains a broker by updating the `drained.brokers` setting, from which the broker's `drained` field is
/// derived.
pub(super) fn drain(draft: &mut Draft, command: &DrainBroker) -> Result<Outcome, Rejection> {
    registered_broker(draft, command.id)?;
    set_drained(draft, command.id, command.drained);
    Ok(Outcome::BrokerDrained)
}

fn set_drained(draft: &mut Draft, id: BrokerId, is_drained: bool) {
    let mut ids = drained_ids(draft);
    let changed = if is_drained { ids.insert(id) } else { ids.remove(&id) };
    if !changed {
        return;
    }
    let mut settings = draft.image().settings(&Resource::ClusterDefault).cloned().unwrap_or_default();
    let list = ids.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(",");
    if list.is_empty() {
        settings.remove(DRAINED)
    } else {
        settings.insert(DRAINED.to_owned(), list)
    };
    draft.put_settings(Resource::ClusterDefault, settings);
    update_drained_fields(draft);
}

/// Returns the brokers that the setting lists, registered or not.
fn drained_ids(draft: &Draft) -> BTreeSet<BrokerId> {
    let settings = draft.image().settings(&Resource::ClusterDefault);
    let list = settings.and_then(|settings| settings.get(DRAINED)).map_or("", String::as_str);
    list.split(',').filter_map(|id| id.trim().parse().ok()).map(BrokerId).collect()
}

/// Updates the `drained` field of all brokers from the setting.
pub(super) fn update_drained_fields(draft: &mut Draft) {
    let ids = drained_ids(draft);
    let differs = |broker: &&Arc<BrokerImage>| broker.drained != ids.contains(&broker.id);
    let others: Vec<BrokerImage> = draft.image().brokers().filter(differs).map(|it| BrokerImage::clone(it)).collect();
    for broker in others {
        draft.put_broker(BrokerImage { drained: !broker.drained, ..broker });
    }
}

/// Removes a broker, unless it still has replicas or is a controller voter. Kafka would leave the broker's replicas
/// assigned, but here they would be Raft voters that never respond.
pub(super) fn unregister(draft: &mut Draft, command: &UnregisterBroker) -> Result<Outcome, Rejection> {
    let id = command.id;
    let image = draft.image();
    if image.broker(id).is_none() {
        let message = format!("Broker ID {id} is not currently registered");
        return Err(Rejection::new(ErrorCode::BrokerIdNotRegistered, message));
    }
    let carried = image.shards().filter(|shard| shard.members.contains(&id)).count();
    if carried > 0 {
        return Err(Rejection::has_replicas(id, carried));
    }
    if image.controllers().contains(&id) {
        return Err(Rejection::invalid_request(format!(
            "Broker {id} votes in the controller's group: drain it (`tidelog cluster drain {id}`) first."
        )));
    }
    let next = image.next_broker().max(id.0.saturating_add(1));
    draft.set_next_broker(next); // the next broker to join must not get this id
    set_drained(draft, id, false);
    draft.remove_broker(id);
    Ok(Outcome::BrokerUnregistered)
}

impl Rejection {
    /// Rejects the removal of a broker that this many shards need.
    pub fn has_replicas(id: BrokerId, shards: usize) -> Self {
        Rejection::invalid_request(format!(
            "Broker {id} has replicas in {shards} shard(s): drain it (`tidelog cluster drain {id}`) and wait until others have them."
        ))
    }
}

/// Returns a registered broker, or BROKER_ID_NOT_REGISTERED 102.
pub(super) fn registered_broker(draft: &Draft, id: BrokerId) -> Result<Arc<BrokerImage>, Rejection> {
    let unknown = || Rejection::new(ErrorCode::BrokerIdNotRegistered, format!("Broker ID {id} not found."));
    draft.image().broker(id).cloned().ok_or_else(unknown)
}
