//! ListConfigResources (key 74), versions 0 and 1: lists resources that can have settings.
//!
//! | version | change |
//! |---|---|
//! | 1 | all types of resources, or those that the client asks for (KIP-1142); before, only client metrics (KIP-714) |

use std::collections::BTreeSet;

use controller::{ClusterImage, Resource};
use model::ErrorCode;
use security::Operation::DescribeConfigs;
use settings::resource_type::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};
use wire::messages::list_config_resources_response::ConfigResource;
use wire::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(_: &mut ListConfigResourcesRequest, access: &Access) -> Guard<ListConfigResourcesResponse> {
    Guard::require(access.cluster(DescribeConfigs), |error| {
        ListConfigResourcesResponse::default().with_error_code(error.code())
    })
}

/// Lists the resources of the requested types, in Kafka's order: that of the types, the last one first. An empty list asks for
/// all types. A request of version 0 comes here with the type of client metrics.
pub(crate) async fn handle(context: Context, request: ListConfigResourcesRequest) -> ListConfigResourcesResponse {
    let all = BTreeSet::from([TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP]);
    let requested: BTreeSet<i8> =
        if request.resource_types.is_empty() { all.clone() } else { request.resource_types.into_iter().collect() };
    let response = ListConfigResourcesResponse::default();
    if !requested.is_subset(&all) {
        return response.with_error_code(ErrorCode::UnsupportedVersion.code());
    }
    let image = context.broker.image();
    let resources =
        requested.into_iter().rev().flat_map(|kind| names(&image, kind).into_iter().map(move |n| (kind, n)));
    let resources =
        resources.map(|(kind, name)| ConfigResource::default().with_resource_type(kind).with_resource_name(text(name)));
    response.with_config_resources(resources.collect())
}

fn names(image: &ClusterImage, kind: i8) -> Vec<String> {
    match kind {
        TOPIC => image.topics().map(|topic| topic.name.to_string()).collect(),
        BROKER | BROKER_LOGGER => image.live_brokers().map(|broker| broker.id.to_string()).collect(),
        _ => {
            let of_kind = image.all_settings().filter(|(resource, _)| resource.kind() == kind);
            of_kind.map(|(resource, _)| Resource::name(resource)).collect()
        }
    }
}
