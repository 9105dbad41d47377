//! Applies the command that creates the cluster. Every replica must get the same result, using only the command.

use std::collections::BTreeSet;

use model::{BrokerId, ErrorCode};

use super::brokers::{store_registration, to_image};
use super::shards::{self, FIRST_SHARD, MAX_SHARDS};
use super::{MAX_CONTROLLERS, Outcome, Rejection, features};
use crate::command::{Bootstrap, ShardRequest};
use crate::image::{BrokerImage, Draft};

/// The broker epoch of a founder (an initial member of the cluster) that has not registered itself yet. Every real
/// registration has a higher epoch.
const UNREGISTERED: u64 = 0;

/// Creates the cluster: adds its first shards and its initial brokers, and makes up to five of these brokers voters of
/// the controller's group.
pub(super) fn bootstrap(draft: &mut Draft, command: Bootstrap, index: u64) -> Result<Outcome, Rejection> {
    if draft.image().is_bootstrapped() {
        let message = format!("The cluster {} already exists.", draft.image().cluster_id());
        return Err(Rejection::new(ErrorCode::InconsistentClusterId, message));
    }
    if command.cluster_id.is_empty() || command.shards == 0 || command.shards as usize > MAX_SHARDS {
        return Err(Rejection::invalid_request("A cluster needs an id, and a broker at least one shard."));
    }
    let ids: BTreeSet<BrokerId> = [&command.broker].into_iter().chain(&command.founders).map(|it| it.id).collect();
    if ids.len() != command.founders.len() + 1 {
        return Err(Rejection::invalid_request("Two initial members of the cluster have the same broker id."));
    }
    let finalized = features::merge(draft.image().features(), &command.features, index)?;
    let members = vec![command.broker.id];
    draft.set_cluster_id(&command.cluster_id);
    draft.set_features(finalized);
    draft.set_next_shard(FIRST_SHARD);
    let mut controllers = members.clone();
    store_registration(draft, command.broker, index);
    for founder in command.founders {
        controllers.push(founder.id);
        let founder = to_image(founder, UNREGISTERED);
        draft.put_broker(BrokerImage { fenced: true, ..founder });
    }
    controllers.truncate(MAX_CONTROLLERS);
    draft.set_controllers(controllers);
    shards::create_missing(draft, &ShardRequest { members, at_least: command.shards, pinned: false });
    Ok(Outcome::Bootstrapped)
}
