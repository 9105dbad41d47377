//! ApiVersions (key 18), versions 0 to 5.
//!
//! | version | change |
//! |---|---|
//! | 3 | the request names the client's library (KIP-511); the response has the cluster's features (KIP-584) |
//! | 4 | the supported features include those that start at level 0 (KAFKA-17011) |
//! | 5 | the request may name the cluster and the broker, which detects misrouted connections (KIP-1242) |
//!
//! A request in an unsupported version is answered in version 0 before it reaches this handler (see
//! [`wire::parse_request`]).

use controller::supported;
use wire::messages::{ApiVersionsRequest, ApiVersionsResponse};
use wire::{ApiKey, Feature};

use crate::request::context::Context;
use crate::request::text::string;

pub(crate) use crate::guards::guard::everybody as guard;

/// The first version in which clients send the name and version of their library.
const SOFTWARE_SINCE: i16 = 3;

/// The longest name and version that are kept. They stay in memory as long as the connection, and no real library's are
/// longer.
const MAX_SOFTWARE_BYTES: usize = 256;

/// The APIs that are listed only while a subscription asks for metrics, as in Kafka. A client that sees them asks for
/// its subscription at once, and librdkafka logs a line for that.
const TELEMETRY: [ApiKey; 2] = [ApiKey::GetTelemetrySubscriptions, ApiKey::PushTelemetry];

/// Returns the APIs of [`wire::APIS`] and the cluster's features.
pub(crate) async fn handle(context: Context, request: ApiVersionsRequest) -> ApiVersionsResponse {
    let image = context.broker.image();
    let finalized = image.features();
    let features = supported().map(|feature| Feature {
        name: feature.name,
        min: feature.min,
        max: feature.max,
        finalized: Some(finalized.level(feature.name)).filter(|level| *level > 0),
    });
    let features: Vec<Feature> = features.collect();
    let config = context.broker.config();
    let cluster_id = config.advertised_cluster_id(image.cluster_id());
    let node_id = context.broker.id().0;
    let epoch = i64::try_from(finalized.epoch).unwrap_or(i64::MAX);
    let mut response = wire::api_versions_response(context.version, &request, cluster_id, node_id, &features, epoch);
    let (name, version) = (&request.client_software_name, &request.client_software_version);
    let is_kept = context.version >= SOFTWARE_SINCE && name.len() + version.len() <= MAX_SOFTWARE_BYTES;
    if is_kept && response.error_code == 0 {
        context.peer.stats.software.set((string(name), string(version))).ok(); // only the first valid request sets it
    }
    if !context.broker.metrics.telemetry.is_wanted(&image) {
        response.api_keys.retain(|api| !TELEMETRY.iter().any(|key| key.code() == api.api_key));
    }
    response
}
