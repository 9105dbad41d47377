//! PushTelemetry (key 72), version 0 (KIP-714). The last push of each client is kept, up to a limit on memory.

use metrics::Push;
use model::ErrorCode;
use wire::messages::{PushTelemetryRequest, PushTelemetryResponse};

use crate::api::get_telemetry_subscriptions::client;
use crate::request::context::Context;

pub(crate) use crate::guards::guard::everybody as guard;

/// Keeps the metrics that a client pushes.
pub(crate) async fn handle(context: Context, request: PushTelemetryRequest) -> PushTelemetryResponse {
    let broker = &context.broker;
    if request.client_instance_id.is_nil() {
        return rejected(ErrorCode::InvalidRequest);
    }
    let push = Push {
        instance: request.client_instance_id,
        subscription: request.subscription_id,
        is_last: request.terminating,
        compression: request.compression_type,
        metrics: request.metrics,
    };
    let max_bytes = usize::try_from(broker.config().telemetry_max_bytes()).unwrap_or(0);
    let now_ms = broker.env.clock.now_ms();
    match broker.metrics.telemetry.push(&broker.image(), push, &client(&context), now_ms, max_bytes) {
        Ok(()) => PushTelemetryResponse::default(),
        Err(error) => rejected(error),
    }
}

fn rejected(error: ErrorCode) -> PushTelemetryResponse {
    PushTelemetryResponse::default().with_error_code(error.code())
}
