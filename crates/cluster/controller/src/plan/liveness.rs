//! Plans which brokers are fenced (marked as offline). Only the leader of the controller's Raft group plans this, so
//! the rules here may differ between versions.

use super::{Known, Policy, Seen};
use crate::command::FenceBroker;
use crate::image::{BrokerImage, ClusterImage};

/// Fences brokers that are offline, and unfences those that are back. A fenced broker that has no `away_since_ms` is
/// fenced again, to record that time.
///
/// A broker whose data directory differs from the registered one must register again. The old registration is treated
/// as offline once its process is known to be dead, or the new one has been live for a whole session timeout. Until then, the
/// new process could be another machine that was given the same id by mistake.
pub fn liveness(image: &ClusterImage, known: &Known, policy: &Policy, now_ms: i64) -> Vec<FenceBroker> {
    let change = |broker: &BrokerImage| {
        let seen = known.brokers.get(&broker.id)?;
        let is_away = is_away(broker, seen, policy);
        let must_fence = is_away && (!broker.fenced || broker.away_since_ms.is_none());
        // An initial member of the cluster (epoch 0) must register itself before it serves clients.
        let must_unfence = !is_away && broker.fenced && broker.epoch > 0 && seen.directory == Some(broker.directory);
        let (id, epoch, at_ms) = (broker.id, broker.epoch, Some(now_ms));
        (must_fence || must_unfence).then_some(FenceBroker { id, epoch, fenced: is_away, at_ms })
    };
    image.brokers().filter_map(|broker| change(broker)).collect()
}

fn is_away(broker: &BrokerImage, seen: &Seen, policy: &Policy) -> bool {
    let is_replaced = seen.directory.is_some_and(|it| it != broker.directory) && seen.steady >= policy.session_timeout;
    seen.gone || seen.silent >= policy.session_timeout || is_replaced
}
