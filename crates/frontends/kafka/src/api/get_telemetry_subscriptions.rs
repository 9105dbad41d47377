//! GetTelemetrySubscriptions (key 71), version 0 (KIP-714).

use metrics::Client;
use uuid::Builder;
use wire::messages::{GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse};

use crate::request::context::Context;
use crate::request::text::{string, text};

pub(crate) use crate::guards::guard::everybody as guard;

/// The accepted codecs, the preferred one first: zstd, lz4, gzip, snappy.
const COMPRESSION_TYPES: [i8; 4] = [4, 3, 1, 2];

/// Returns the metrics that a client must push. A client without an instance id gets a new one.
pub(crate) async fn handle(
    context: Context,
    request: GetTelemetrySubscriptionsRequest,
) -> GetTelemetrySubscriptionsResponse {
    let broker = &context.broker;
    let instance = match request.client_instance_id {
        none if none.is_nil() => Builder::from_random_bytes(broker.env.random.bytes()).into_uuid(),
        known => known,
    };
    let client = client(&context);
    let now_ms = broker.env.clock.now_ms();
    let response = GetTelemetrySubscriptionsResponse::default();
    match broker.metrics.telemetry.subscribe(&broker.image(), instance, &client, now_ms) {
        Err(error) => response.with_error_code(error.code()),
        Ok(subscription) => response
            .with_client_instance_id(instance)
            .with_subscription_id(subscription.id)
            .with_accepted_compression_types(COMPRESSION_TYPES.to_vec())
            .with_push_interval_ms(subscription.interval_ms)
            .with_telemetry_max_bytes(broker.config().telemetry_max_bytes())
            .with_delta_temporality(true)
            .with_requested_metrics(subscription.metrics.iter().map(text).collect()),
    }
}

/// Returns the client's own description, as far as its connection has sent it.
pub(super) fn client(context: &Context) -> Client {
    let (software_name, software_version) = context.peer.stats.software.get().cloned().unwrap_or_default();
    Client {
        id: context.client_id.as_ref().map(string).unwrap_or_default(),
        software_name,
        software_version,
        address: context.peer.address,
    }
}
