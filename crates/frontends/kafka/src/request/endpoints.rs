//! The addresses at which clients reach the brokers.

use broker_core::Broker;
use controller::{ClusterImage, PartitionImage};
use model::BrokerId;
use wire::StrBytes;

use crate::request::context::Context;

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

/// Returns the addresses of all live brokers, on the client's listener.
pub(crate) fn endpoints<'a>(context: &'a Context, image: &'a ClusterImage) -> impl Iterator<Item = BrokerEndpoint> {
    image.brokers().filter(|broker| context.broker.is_live(image, broker.id)).filter_map(|broker| {
        let endpoint = broker.listeners.get(&context.peer.listener.name)?;
        Some(BrokerEndpoint {
            id: broker.id,
            host: endpoint.host.clone(),
            port: endpoint.port,
            rack: broker.rack.clone(),
        })
    })
}

/// Returns the address of a live broker, on the client's listener.
pub(crate) fn endpoint(context: &Context, image: &ClusterImage, id: BrokerId) -> Option<BrokerEndpoint> {
    endpoints(context, image).find(|broker| broker.id == id)
}

/// Returns the replicas of a partition that the client can't reach.
pub(crate) fn offline_replicas(context: &Context, image: &ClusterImage, place: &PartitionImage) -> Vec<BrokerId> {
    let is_reachable = |id: BrokerId| {
        let listens = image.broker(id).is_some_and(|broker| broker.listeners.contains_key(&context.peer.listener.name));
        listens && context.broker.is_live(image, id)
    };
    image.replicas(place).iter().copied().filter(|id| !is_reachable(*id)).collect()
}

/// Converts broker ids for a response.
pub(crate) fn wire_ids(ids: &[BrokerId]) -> Vec<wire::messages::BrokerId> {
    ids.iter().map(|id| wire::messages::BrokerId(id.0)).collect()
}
