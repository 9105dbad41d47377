//! DescribeCluster (key 60), versions 0 to 2 (KIP-700).
//!
//! | version | change |
//! |---|---|
//! | 1 | the request asks for brokers or for controllers (KIP-919); only brokers are served |
//! | 2 | the request can ask for fenced brokers too (KIP-1073) |

use model::ErrorCode;
use wire::StrBytes;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::messages::{BrokerId, DescribeClusterRequest, DescribeClusterResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::guards::operations::Operations;
use crate::request::context::Context;
use crate::request::endpoints::advertised_cluster_id;
use crate::request::text::text;

/// The `endpoint_type` of a broker's listener.
const BROKERS: i8 = 1;

/// The `endpoint_type` of a controller's listener. Tidelog has none.
const CONTROLLERS: i8 = 2;

pub(crate) fn guard(_: &mut DescribeClusterRequest, access: &Access) -> Guard<DescribeClusterResponse> {
    access.mask(Guard::Pass, |response, access| {
        access.limit_cluster_operations(&mut response.cluster_authorized_operations);
    })
}

/// Returns the brokers with their addresses on the client's listener. A broker that is offline counts as fenced.
pub(crate) async fn handle(context: Context, request: DescribeClusterRequest) -> DescribeClusterResponse {
    match request.endpoint_type {
        BROKERS => {}
        CONTROLLERS => {
            let reason =
                "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER";
            return rejected(ErrorCode::MismatchedEndpointType, reason.to_owned());
        }
        other => return rejected(ErrorCode::UnsupportedEndpointType, format!("Unsupported endpoint type {other}")),
    }
    let image = context.broker.image();
    let is_live = |id| context.broker.is_live(&image, id);
    let brokers = image.brokers().filter(|broker| is_live(broker.id) || request.include_fenced_brokers);
    let brokers = brokers.filter_map(|broker| {
        let place = broker.listeners.get(&context.peer.listener.name)?;
        let described = DescribeClusterBroker::default()
            .with_broker_id(BrokerId(broker.id.0))
            .with_host(StrBytes::from_string(place.host.clone()))
            .with_port(i32::from(place.port))
            .with_rack(broker.rack.clone().map(StrBytes::from_string));
        let is_away = context.broker.is_offline(&image, broker.id);
        // `is_fenced` exists only in version 2, the only one that can ask for fenced brokers.
        Some(described.with_is_fenced(is_away && request.include_fenced_brokers))
    });
    DescribeClusterResponse::default()
        .with_endpoint_type(BROKERS)
        .with_cluster_id(advertised_cluster_id(&context.broker, &image))
        .with_controller_id(BrokerId(context.broker.administrator(&image).0))
        .with_brokers(brokers.collect())
        .with_cluster_authorized_operations(Operations::CLUSTER.if_asked(request.include_cluster_authorized_operations))
}

fn rejected(error: ErrorCode, reason: String) -> DescribeClusterResponse {
    DescribeClusterResponse::default().with_error_code(error.code()).with_error_message(Some(text(reason)))
}
