//! The addresses at which clients reach the brokers.

use access::Listener;
use broker_core::Broker;
use controller::{ClusterImage, PartitionImage};
use model::BrokerId;
use wire::StrBytes;

/// A broker's address, as the clients of one listener see it.
pub(crate) struct BrokerEndpoint {
    pub(crate) id: BrokerId,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) rack: Option<String>,
}

/// Returns the cluster id that clients are told.
pub(crate) fn advertised_cluster_id(broker: &Broker, image: &ClusterImage) -> StrBytes {
    StrBytes::from_string(broker.config().advertised_cluster_id(image.cluster_id()).to_owned())
}

/// Returns the addresses of all live brokers, for a client of `listener`.
pub(crate) fn endpoints<'a>(image: &'a ClusterImage, listener: &'a Listener) -> impl Iterator<Item = BrokerEndpoint> {
    image.live_brokers().filter_map(|broker| {
        let endpoint = broker.listeners.get(&listener.name)?;
        Some(BrokerEndpoint {
            id: broker.id,
            host: endpoint.host.clone(),
            port: endpoint.port,
            rack: broker.rack.clone(),
        })
    })
}

/// Returns the address of a live broker, for a client of `listener`.
pub(crate) fn endpoint(image: &ClusterImage, listener: &Listener, id: BrokerId) -> Option<BrokerEndpoint> {
    endpoints(image, listener).find(|broker| broker.id == id)
}

/// Returns the replicas of a partition that clients of `listener` can't reach.
pub(crate) fn offline_replicas(image: &ClusterImage, listener: &Listener, place: &PartitionImage) -> Vec<BrokerId> {
    let is_reachable = |id: BrokerId| {
        image.broker(id).is_some_and(|broker| !broker.fenced && broker.listeners.contains_key(&listener.name))
    };
    image.replicas(place).iter().copied().filter(|id| !is_reachable(*id)).collect()
}

/// Converts broker ids for a response.
pub(crate) fn wire_ids(ids: &[BrokerId]) -> Vec<wire::messages::BrokerId> {
    ids.iter().map(|id| wire::messages::BrokerId(id.0)).collect()
}
