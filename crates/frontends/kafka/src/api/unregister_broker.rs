//! UnregisterBroker (key 64), version 0 (KIP-500): removes a broker from the cluster image permanently.
//!
//! A broker that still has replicas of a shard, or votes in the controller's group, is rejected. Kafka would accept it
//! and leave its replicas behind. Here these would be members that never answer.

use model::{BrokerId, ErrorCode};
use security::Operation::Alter;
use wire::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::text::text;

pub(crate) fn guard(_: &mut UnregisterBrokerRequest, access: &Access) -> Guard<UnregisterBrokerResponse> {
    Guard::require(access.cluster(Alter), |error| UnregisterBrokerResponse::default().with_error_code(error.code()))
}

/// Asks the controller to remove a broker.
pub(crate) async fn handle(context: Context, request: UnregisterBrokerRequest) -> UnregisterBrokerResponse {
    let (code, message) =
        match context.broker.metadata.unregister_broker(context.client(), BrokerId(request.broker_id.0)).await {
            Ok(()) => (ErrorCode::None, None),
            Err(rejection) => (rejection.code, Some(text(rejection.message))),
        };
    UnregisterBrokerResponse::default().with_error_code(code.code()).with_error_message(message)
}
